"""The weights in the animation's data sum to 1 at every time, and the page says when they are only those of probes."""

from __future__ import annotations

from dataclasses import replace
from itertools import pairwise

import numpy as np
import pytest

import gossim
from gossim.report import animation_page
from gossim.testing import events
from support.algorithms import UNRELIABLE, WEIGHTED
from support.commands import gossim_command
from support.on_vectors import algorithm_of
from support.reports import data_of, weight_at
from support.scenarios import scenario
from support.stored import unpacked

pytestmark = pytest.mark.system

LOSSY = {"latency_s": {"distribution": "expon", "scale": 0.05}, "bandwidth_bytes_per_s": None, "loss": 0.1}
CHURN = [{"name": "churn", "mean_up_s": 1.0, "mean_down_s": 0.2, "parameters": "fetched"}]


def arms_of(results):
    return data_of(animation_page(results))["animation"]["arms"]


def parts_at(arm, time_s):
    """Return the weight of the workers, that of the messages, and the lost weight."""
    weights = arm["weights"]
    held = sum(weight_at(changes, time_s) for changes in [*weights["workers"], weights.get("others")])
    carried = weight_at(weights.get("messages"), time_s)
    if "at_probes" not in weights:
        flights = zip(*(arm["messages"][key] for key in ("sent", "ended", "alpha")), strict=True)
        carried = sum(alpha for sent, ended, alpha in flights if sent <= time_s < ended)
    return held, carried, weight_at(weights["lost"], time_s)


def check_sum(arm):
    changes = [time_s for worker in arm["weights"]["workers"] for time_s in worker["from"]]
    for time_s in [*changes[:200], *np.linspace(0, max(changes), 50)]:
        assert sum(parts_at(arm, time_s)) == pytest.approx(1, abs=1e-6)


@pytest.mark.parametrize("name", WEIGHTED)
def test_the_weights_are_those_of_the_events_despite_losses_and_crashes(name):
    described = scenario(algorithm=UNRELIABLE[name], network=LOSSY, faults=CHURN, until={"time_s": 2.0})
    (arm,) = arms_of(gossim.run(described, quiet=True))
    assert "at_probes" not in arm["weights"]
    check_sum(arm)
    after = {}
    for world, _ in events(described):
        held = sum(worker.alpha for worker in world.workers)
        after[world.clock.now_s] = held, world.alpha_in_flight(), world.network.alpha_lost
    for time_s, next_s in pairwise(after):
        if next_s - time_s > 1e-3:
            assert parts_at(arm, (time_s + next_s) / 2) == pytest.approx(after[time_s], abs=1e-6)
    assert after[2.0][2] > 0


def test_messages_without_latency_wait_in_the_mailbox():
    (arm,) = arms_of(gossim.average(range(8), rounds=5, algorithm="gosgd_push"))
    check_sum(arm)
    assert parts_at(arm, 2.5)[1] > 0
    assert arm["messages"]["there"] == arm["messages"]["sent"]


@pytest.mark.parametrize("release", ["0.1", "0.2", "0.3"])
@pytest.mark.slow
@pytest.mark.release
def test_runs_of_earlier_releases_are_replayed(release):
    runs = [gossim.Results.open(path.parent) for path in unpacked(release).glob("*/timeline.parquet")]
    arms = [arm for results in runs if not results.timeline.empty for arm in arms_of(results) if arm["weights"]]
    assert any("at_probes" not in arm["weights"] for arm in arms)
    for arm in arms:
        check_sum(arm)


def pushes(w):
    while True:
        for message in w.receive():
            w.merge(message)
        yield from w.compute_gradient(counts=False)
        w.push((w.index + 1) % w.workers)


@pytest.mark.slow
def test_custom_code_is_replayed_only_if_it_is_trusted(tmp_path):
    described = scenario(algorithm=algorithm_of(pushes, weighted=True), until={"time_s": 1.0})
    gossim.run(described, tmp_path / "run", figures=False, quiet=True)
    for options, reason in (([], "use --import"), (["--import"], "")):
        assert gossim_command("report", "run", *options, cwd=tmp_path).returncode == 0
        (arm,) = data_of((tmp_path / "run" / "report.html").read_text(encoding="utf-8"))["animation"]["arms"]
        check_sum(arm)
        assert ("at_probes" in arm["weights"]) == bool(reason)
        assert reason in arm["weights"].get("at_probes", "")


def test_a_replay_that_differs_is_not_shown():
    results = gossim.run(scenario())
    (arm,) = arms_of(replace(results, scenario=results.scenario.override({"network.latency_s": 0.2})))
    assert "a replay differs" in arm["weights"]["at_probes"]
    check_sum(arm)


def test_workers_that_are_not_shown_count_in_the_sum():
    (arm,) = arms_of(gossim.average(range(70), rounds=3, algorithm="gosgd_push"))
    assert "not all of its workers" in arm["weights"]["at_probes"]
    check_sum(arm)
