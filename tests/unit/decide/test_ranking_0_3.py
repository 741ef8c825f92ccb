"""A ranking that gossim 0.3 started keeps its search and its entrants."""

from __future__ import annotations

import json

import pytest

from gossim.decide.ranking import search_0_3, trials
from gossim.decide.ranking.entrants import built_in
from gossim.decide.ranking.rules_0_2 import Rules02
from gossim.decide.ranking.rules_0_3 import LATER_GRIDS, Rules03
from gossim.decide.ranking.score import Score
from gossim.decide.ranking.search_0_3 import TRIALS, Grid, tuned_score
from gossim.runner.tuning.early_stopping import BatchResult
from support.commands import ROOT
from support.rankings import MOMENTUM, PERIOD, QUADRATIC, RATE, bowl

FULL = Grid(0.1, {PERIOD: [2, 4, 8]}, {MOMENTUM: [0.0, 0.6, 0.9]}, True)


def searched(monkeypatch, grid, time_of):
    """Tune on a known function of the period, the momentum and the rate, in place of races."""

    def race(scenario, heat):
        arms = scenario.arms.items()
        times = {n: time_of(a.algorithm.period, a.optimizer.momentum, a.optimizer.learning_rate) for n, a in arms}
        return BatchResult({name: time_s and (0, time_s, 0) for name, time_s in times.items()}, {})

    monkeypatch.setattr(trials, "run_batch_locally", race)
    monkeypatch.setattr(search_0_3, "evaluate", lambda data: Score(data, {"time_s": [1]}, [], []))
    return tuned_score(QUADRATIC, grid, range(2, 4))


@pytest.mark.parametrize(
    "grid",
    [FULL, FULL._replace(main={}), FULL._replace(momentum={}), FULL._replace(main={}, momentum={})],
    ids=["both", "momentum", "main", "neither"],
)
def test_every_entrant_gets_the_same_number_of_trials(grid, monkeypatch):
    assert len(searched(monkeypatch, grid, bowl(4, 0.6, 0.1)).trials) == TRIALS


def test_the_search_widens_until_it_brackets_a_distant_optimum(monkeypatch):
    score = searched(monkeypatch, FULL, bowl(32, 0.9, 0.6))
    assert (score.chosen[PERIOD], score.chosen[MOMENTUM], score.notes) == (32, 0.9, [])
    assert score.chosen[RATE] == pytest.approx(0.06, rel=0.25)


def test_the_search_says_if_it_ends_at_an_edge_or_finds_nothing(monkeypatch):
    grid = FULL._replace(main={}, momentum={})
    assert "still at an edge" in searched(monkeypatch, grid, lambda period, momentum, rate: 1 / rate).notes[0]
    assert searched(monkeypatch, grid, lambda period, momentum, rate: 1 / rate if rate < 0.01 else None).spent
    assert not searched(monkeypatch, grid, lambda period, momentum, rate: None).spent


def test_stored_rules_run_a_later_algorithm_only_if_it_is_named():
    stored = json.loads((ROOT / "tests/data/fb5b3488/ranking/rules.json").read_text())
    rules = Rules03.from_stored(stored)
    later = Rules03.from_stored(stored | {"grids": stored["grids"] | LATER_GRIDS})
    assert rules.to_stored() == stored
    assert later.entries("even", None).keys() - rules.entries("even", None).keys() == LATER_GRIDS.keys()
    assert not Rules02.of("small", {}).entries("even", None).keys() & LATER_GRIDS.keys()
    for name in LATER_GRIDS:
        assert rules.grid("even", name, built_in()[name]) == later.grid("even", name, built_in()[name])
