"""The local search finds known optima, and an evaluation gives the times of full runs."""

from __future__ import annotations

import math

import numpy as np
import pytest

import gossim
from gossim.analysis import per_seed
from gossim.decide.study import trials
from gossim.decide.study.axes import Axis, Grid
from gossim.decide.study.candidate import Candidate
from gossim.decide.study.score import SCORE, TUNING
from gossim.decide.study.search import RATE_STEP
from gossim.decide.study.trials import evaluate, with_values
from gossim.runner.tuning.early_stopping import BatchResult
from support.rankings import MOMENTUM, PERIOD, QUADRATIC, RATE, bowl

pytestmark = pytest.mark.system

GRID = Grid(0.1, [Axis.extended(PERIOD, [2, 4, 8])], [Axis.of(MOMENTUM, [0.0, 0.5, 0.8, 0.9, 0.95])])
CANDIDATE = Candidate(QUADRATIC, GRID, first_trial_seed=2, trial_seeds=2)


@pytest.mark.parametrize(
    "changes",
    [
        {"target": {"train_loss": 0.5, "hold_probes": 2}},
        {"arms": {"a": {"algorithm": {"name": "allreduce"}}}},
        {
            "arms": {"a": {"algorithm": {"name": "gosgd_push", "push_probability": 0.5}}},
            "faults": [{"name": "crash", "workers": [1], "at_s": 0.1}],
        },
    ],
)
def test_runs_that_stop_at_the_target_spend_what_full_runs_do(changes):
    score, full = evaluate(QUADRATIC | changes), per_seed(gossim.run(QUADRATIC | changes, quiet=True))
    assert score.spent["time_s"] == full["time_to_target_s"].tolist()
    assert score.times_s == full["time_to_model_s"].tolist()
    assert score.sizes_bytes == full["bytes_to_model"].tolist()


def test_a_seed_that_diverges_is_a_miss_and_the_others_still_run():
    score = evaluate(QUADRATIC | {"optimizer": {"learning_rate": 1e30}})
    assert np.isnan(score.times_s).all()
    assert [note.split(": ")[:2] for note in score.notes] == [["Seed 0", "diverged"], ["Seed 1", "diverged"]]


def test_warnings_about_the_entrant_become_notes():
    arm = {"algorithm": {"name": "allreduce"}, "topology": "ring"}
    (note,) = evaluate(QUADRATIC | {"unused": "warn", "arms": {"a": arm}, "until": {"time_s": 0.2}}).notes
    assert "has no effect" in note


# The search.


def searched(monkeypatch, time_of):
    """Screen and tune on a known function of the period, the momentum and the rate, in place of races."""

    def race(scenario, batch, limits):
        arms = scenario.arms.items()
        times = {n: time_of(a.algorithm.period, a.optimizer.momentum, a.optimizer.learning_rate) for n, a in arms}
        return BatchResult({name: time_s and (0, time_s, 0) for name, time_s in times.items()}, {})

    monkeypatch.setattr(trials, "run_batch_locally", race)
    return CANDIDATE.run_up_to(TUNING, {}, True)[TUNING]


@pytest.mark.parametrize(("period", "momentum", "step"), [(4, 0.8, 0.1), (32, 0.95, 1.3), (1, 0.0, 0.004)])
def test_the_search_finds_a_distant_optimum(period, momentum, step, monkeypatch):
    score = searched(monkeypatch, bowl(period, momentum, step))
    assert (score.chosen[PERIOD], score.chosen[MOMENTUM], score.notes) == (period, momentum, [])
    assert abs(math.log(score.chosen[RATE] / (1 - momentum) / step, RATE_STEP)) < 0.51


@pytest.mark.slow
def test_the_search_says_if_it_ends_while_improving_or_finds_nothing(monkeypatch):
    assert "still improving" in searched(monkeypatch, lambda period, momentum, rate: 1 / rate).notes[0]
    assert searched(monkeypatch, lambda period, momentum, rate: 1 / rate if rate < 0.001 else None).spent
    assert not searched(monkeypatch, lambda period, momentum, rate: None).spent


@pytest.mark.slow
def test_the_search_chooses_the_best_of_its_trials_run_in_full():
    score = CANDIDATE.run_up_to(TUNING, {}, True)[TUNING]
    arms = {str(number): with_values(QUADRATIC["arms"]["a"], values) for number, values in enumerate(score.trials)}
    runs = per_seed(gossim.run(QUADRATIC | {"seed": 3, "arms": arms}, quiet=True))
    times = runs["time_to_target_s"].fillna(math.inf).groupby(runs["arm"]).mean()
    assert times[str(score.trials.index(score.chosen))] == pytest.approx(times.min())


def test_an_evaluation_that_gets_more_seeds_equals_one_that_had_them_from_the_start():
    data = QUADRATIC | {"probe": {"every_s": 0.01}}
    few = Candidate(data, Grid(0.1, [], []), first_trial_seed=10)
    many = few._replace(data=data | {"repeats": 4})
    stored = few.run_up_to(SCORE, {}, True)
    extended = many.run_up_to(SCORE, stored, True)[SCORE]
    assert extended == many.run_up_to(SCORE, {}, True)[SCORE]
    assert len(set(extended.times_s)) > 1
    assert extended.first(2).spent == stored[SCORE].spent
