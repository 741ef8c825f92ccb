"""A value that stands at several places, by an alias in the file or as one object in Python, changes at one of them."""

from __future__ import annotations

import copy
import time
from pathlib import Path
from typing import Any

import pytest

from gossim import InputError, Scenario, load
from support.files import read_yaml, write_yaml
from support.scenarios import BASE
from support.speed import UNIT_S
from support.sweeps import sweep_of, with_settings

ALIASES = """
arms:
  a: &a
    algorithm: &g {name: gosgd_push, push_probability: 0.1}
    compute: &c {time_s: 1.0}
    optimizer: &o {learning_rate: 0.1}
  b: {algorithm: *g, compute: *c}
  c: {<<: *a, workers: 3}
  d: {algorithm: *g, optimizer: *o}
"""
PUSH, TIME, RATE = "arms.a.algorithm.push_probability", "arms.a.compute.time_s", "arms.a.optimizer.learning_rate"
CHANGES = {PUSH: 0.9, TIME: 0.5, RATE: 0.2}


@pytest.fixture
def aliased(tmp_path: Path) -> Path:
    file = tmp_path / "scenario.yaml"
    file.write_text(write_yaml({key: value for key, value in BASE.items() if key != "arms"}) + ALIASES)
    return file


def written_out() -> dict[str, Any]:
    """The same scenario without aliases, and with the changes made by hand."""
    push, rate = {"name": "gosgd_push", "push_probability": 0.1}, {"learning_rate": 0.1}
    return {
        **copy.deepcopy(BASE),
        "arms": {
            "a": {
                "algorithm": {"name": "gosgd_push", "push_probability": 0.9},
                "compute": {"time_s": 0.5},
                "optimizer": {"learning_rate": 0.2},
            },
            "b": {"algorithm": {**push}, "compute": {"time_s": 1.0}},
            "c": {"algorithm": {**push}, "compute": {"time_s": 1.0}, "optimizer": {**rate}, "workers": 3},
            "d": {"algorithm": {**push}, "optimizer": {**rate}},
        },
    }


def pushes(scenario: Scenario) -> list[float]:
    return [arm.algorithm.model_dump()["push_probability"] for arm in scenario.arms.values()]


def test_a_change_concerns_only_the_place_that_it_names(aliased: Path) -> None:
    assert load(aliased).override(CHANGES) == Scenario.parse(written_out())


def test_a_sweep_changes_only_the_place_that_it_names(aliased: Path) -> None:
    data = read_yaml(aliased.read_text())
    swept = sweep_of({**data, "sweep": {PUSH: [0.2, 0.9]}})
    assert [pushes(point.scenario) for point in swept.points] == [[0.2, 0.1, 0.1, 0.1], [0.9, 0.1, 0.1, 0.1]]
    first = sweep_of(with_settings({**data, "sweep": {PUSH: [0.9]}}, {TIME: 0.5, RATE: 0.2}, "test")).points[0]
    assert first.scenario == Scenario.parse(written_out())


def test_one_dictionary_at_two_places_of_a_scenario_from_python() -> None:
    push = {"name": "gosgd_push", "push_probability": 0.1}
    shared = Scenario.parse({**BASE, "arms": {"a": {"algorithm": push}, "b": {"algorithm": push}}})
    again = shared.override({"arms.b.algorithm": push, "arms.a.algorithm": push, PUSH: 0.9})
    for each in (shared.override({PUSH: 0.9}), again):
        assert pushes(each) == [0.9, 0.1]
    assert push == {"name": "gosgd_push", "push_probability": 0.1}


def test_alias_bombs_are_rejected_before_they_are_expanded(tmp_path: Path) -> None:
    file, begun_s = tmp_path / "bomb.yaml", time.process_time()
    lines = [f"a{n}: &a{n} {{{', '.join(f'k{k}: *a{n - 1}' for k in range(10))}}}" for n in range(1, 30)]
    file.write_text("a0: &a0 {k: 1}\n" + "\n".join(lines))
    with pytest.raises(InputError, match="is 50,000 values, including those repeated by aliases"):
        load(file)
    assert time.process_time() - begun_s < UNIT_S


def test_a_list_that_contains_itself_is_rejected() -> None:
    itself: list[Any] = []
    itself.append(itself)
    for data in ({**BASE, "sweep": {"workers": itself}}, {**BASE, "compute": itself, "sweep": {"workers": [2]}}):
        with pytest.raises(InputError, match="contains itself"):
            sweep_of(data)
