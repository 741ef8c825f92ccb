"""No two arms share a colour, and a common algorithm has the same colour in every run."""

from __future__ import annotations

from typing import Any

import gossim
from gossim.plots import arm_colours
from support.scenarios import scenario

PUSH = {"algorithm": {"name": "gosgd_push", "push_probability": 0.5}}
ALLREDUCE = {"algorithm": {"name": "allreduce"}}
ALONE = {"algorithm": {"name": "sgd"}}


def colours(**arms: Any) -> dict[str, tuple[float, ...]]:
    return arm_colours(gossim.run(scenario(arms=arms, until={"time_s": 0.1}), gradients=False))


def test_an_algorithm_keeps_its_colour_under_any_name_and_in_any_place() -> None:
    first = colours(gossip=PUSH, synchronous=ALLREDUCE, alone=ALONE)
    second = colours(single=ALONE | {"workers": 1}, backup=ALLREDUCE, allreduce=ALLREDUCE, silent=ALONE, push=PUSH)
    assert [second["push"], second["allreduce"], second["silent"]] == list(first.values())
    assert not {second["single"], second["backup"]} & set(first.values())


def test_more_arms_than_the_palette_has_colours_all_differ() -> None:
    assert len(set(colours(**{f"arm_{number}": PUSH for number in range(20)}).values())) == 20
