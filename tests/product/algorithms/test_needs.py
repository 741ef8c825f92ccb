"""Scenarios are refused for exactly those needs that `gossim list NAME` shows."""

from __future__ import annotations

import re
from typing import Any

import pytest

import gossim
from gossim import ScenarioError
from support.algorithms import ALGORITHMS, READING, UNRELIABLE, on_a_ring
from support.commands import ROOT, command
from support.registry import ALGORITHMS as REGISTRY
from support.scenarios import only_arm, scenario
from support.shown import listed_columns

FAMILIES = {"alone", "synchronous", "local steps", "groups", "gossip", "server"}
CRASH = {"faults": [{"name": "crash", "workers": [1], "at_s": 0.5, "back_after_s": 0.1, "parameters": "kept"}]}
NETWORK = {"latency_s": 0.01, "bandwidth_bytes_per_s": None}


def refused(algorithm: dict[str, Any], **sections: Any) -> bool:
    try:
        only_arm(
            algorithm=algorithm, **{"topology": on_a_ring(algorithm["name"]), "until": {"time_s": 3.0}, **sections}
        )
    except ScenarioError:
        return True
    return False


@pytest.mark.parametrize("name", sorted(REGISTRY))
def test_an_algorithm_is_rejected_if_its_requirements_are_not_met(name: str) -> None:
    cls, reliable, unreliable = REGISTRY[name], ALGORITHMS[name], UNRELIABLE[name]
    assert not refused(reliable)
    assert refused(unreliable, **CRASH) == cls.all_up
    assert refused(unreliable, network={**NETWORK, "loss": 0.1}) == cls.all_messages
    assert not refused(unreliable, network={**NETWORK, "loss": 0.1, "resend": True})
    mixing = {"mixing": "lazy"} if name == "d2" else {}
    assert refused(reliable, topology={"name": "static_exponential", **mixing}) == cls.undirected
    assert (
        refused(reliable, topology={"name": "matchings", "base": "ring", "activation_probability": 0.5, **mixing})
        == cls.static
    )
    assert (cls.servers > 0) == ("a server" in cls.requirements())


@pytest.mark.sample("decoupled_diloco", "eager_sgd", "gosgd_pull", "gossip_pga", "rennala")
@pytest.mark.parametrize("name", sorted(REGISTRY))
def test_another_topology_changes_the_messages_of_those_that_use_it(name: str) -> None:
    reads = name in READING
    ring, complete = (
        gossim.run(scenario(algorithm=ALGORITHMS[name], topology=topology, workers=6), gradients=reads).exchanges
        for topology in (on_a_ring(name), "complete")
    )
    assert REGISTRY[name].model_validate(ALGORITHMS[name]).sends_along_topology() != ring.equals(complete)


def test_every_algorithm_belongs_to_a_known_family() -> None:
    assert {cls.family for cls in REGISTRY.values()} == FAMILIES


def test_the_list_has_the_family_and_the_explanation_has_the_needs() -> None:
    names, families, waits = listed_columns("algorithms")
    assert sorted(names) == sorted([*REGISTRY, "phases"])
    assert set(families) == {*FAMILIES, "combination"}
    assert waits[names.index("ringmaster")] == "the server"

    explained = {name: " ".join(command("list", name)[1].split()) for name in ("gosgd_push", "ringmaster", "extra")}
    assert "Needs:" not in explained["gosgd_push"]
    assert "Needs: a server." in explained["ringmaster"]
    assert (
        "Needs: all workers up, every message, an undirected graph, a graph that does not change." in explained["extra"]
    )


def test_the_family_table_lists_every_algorithm():
    page = (ROOT / "docs" / "reference" / "algorithms.md").read_text(encoding="utf-8")
    rows = [
        line.split("|")[1:-1]
        for line in page.split("## The families")[1].split("## ")[0].splitlines()
        if line.startswith("| ")
    ]
    shown = {
        name: (row[0].strip(), cell is row[-1]) for row in rows for cell in row for name in re.findall(r"`(\w+)`", cell)
    }
    assert shown == {name: (cls.family, cls.waits_for == "nobody") for name, cls in REGISTRY.items()}
