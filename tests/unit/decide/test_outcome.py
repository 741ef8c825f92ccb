"""What an advice concludes from given times, without running anything."""

from __future__ import annotations

from math import nan
from types import SimpleNamespace

import pandas as pd
import pytest

from gossim.decide.advice import sentences
from gossim.decide.advice.answer import Answer
from gossim.decide.advice.candidates import Candidate, Change
from gossim.decide.advice.outcome import AdviceResults
from gossim.timing.settings import ProbeSettings

CHANGES = {
    "accumulate": Change.LARGER_BATCH,
    "local": Change.SHORT_DRIFT,
    "push": Change.GOSSIP,
    "no_communication": Change.CONTROL,
}


def outcome(times, *, trained=True, ends=None, diverged=(), step_s=None, cost=None):
    """Return an outcome whose runs have 100 steps, and last 1,000 s unless `ends` has another time."""
    seeds = list(range(len(times["ddp"])))
    times = {"allreduce": [1.5 * time for time in times["ddp"]], **times}
    runs = [
        {"arm": arm, "seed": seed, "status": "failed" if arm in diverged else "complete"}
        for arm in times
        for seed in seeds
    ]
    probes = pd.DataFrame([run | {"time_s": (ends or {}).get(run["arm"], 1000), "gradient_steps": 100} for run in runs])
    arms = dict.fromkeys(times, SimpleNamespace(probe=ProbeSettings(every_s=0.1)))
    target = SimpleNamespace(hold_probes=1, words="validation loss 0.2")
    scenario = SimpleNamespace(arms=arms, seeds=seeds, repeats=len(seeds), target=target)
    results = SimpleNamespace(scenario=scenario, probes=probes, manifest={"runs": runs})
    candidates = {arm: Candidate({}, arm, CHANGES.get(arm, Change.NONE)) for arm in times}
    spent = {"time_s": times} | ({"cost": cost} if cost else {})
    rates = dict.fromkeys(times, 0.1) if trained else {}
    return AdviceResults(results, candidates, spent, rates, dict.fromkeys(rates, 0.0), step_s or {})


TIMES = [100.0, 101.0, 102.0, 103.0, 104.0, 105.0]


@pytest.mark.parametrize(
    ("options", "is_faster"),
    [
        ({"ends": {"alone": 200}}, True),
        ({"ends": {"alone": 50}}, False),
        ({"ends": {"alone": 103.5}}, False),  # after the median, but too early for two seeds
        ({"ends": {"alone": 50}, "diverged": ["alone"]}, True),
        ({"ends": {"alone": 200}, "step_s": {"alone": 0.5}}, False),  # the short run had more than its share of stalls
    ],
)
def test_a_missed_target_is_slower_only_until_its_run_ended(options, is_faster):
    found = outcome({"ddp": TIMES, "alone": [nan] * 6}, **options)
    assert found.is_faster("ddp", "alone") == is_faster
    assert found.versus("alone", "ddp").outcome == ("higher" if is_faster else "unresolved")


@pytest.mark.parametrize(("end_s", "winner"), [(50, None), (200, "balanced")])
def test_a_baseline_that_ended_early_has_not_lost(end_s, winner):
    answer = Answer(outcome({"ddp": [nan] * 6, "balanced": TIMES}, ends={"ddp": end_s}))
    text = " ".join(sentences.after_training(answer.outcome, None))
    assert answer.winner == winner
    assert ("unlike ddp" in text, "might be faster: ddp (50 s)" in text) == (bool(winner), not winner)


@pytest.mark.parametrize(("alone_s", "words"), [(500, "at least --seeds 4"), (50, "this problem cannot tell")])
def test_too_few_seeds_are_not_blamed_on_the_task(alone_s, words):
    assert words in " ".join(sentences.after_training(outcome({"ddp": TIMES[:3], "alone": [alone_s] * 3}), None))


def test_an_unresolved_lead_of_a_synchronous_candidate_is_named():
    first, second, *_ = sentences.after_training(outcome({"ddp": TIMES[:3], "balanced": [10, 11, 12]}), None)
    assert first.startswith("Keep ddp")
    assert second.startswith(
        "Balanced has a lower median, 11 s, but its difference from ddp is not significant; a significance test needs"
    )


@pytest.mark.parametrize(("accumulate_s", "expected"), [(0.129, "accumulate"), (0.14, "local")])
def test_a_smaller_change_is_tried_first_unless_it_is_clearly_slower(accumulate_s, expected):
    times = {"ddp": [0.154], "accumulate": [accumulate_s], "local": [0.126], "push": [0.12]}
    assert outcome(times, trained=False).choice == expected


@pytest.mark.parametrize(
    ("local_cost", "words"), [(20, "costs 1.25 times as much"), (8, "money if it needs fewer than 2 times"), (2.5, "")]
)
def test_a_saving_in_time_is_not_presented_as_one_in_cost(local_cost, words):
    times = {"ddp": [135], "alone": [16], "local": [2.5]}
    cost = {"ddp": [1080], "allreduce": [1620], "alone": [16], "local": [local_cost]}
    text = " ".join(sentences.by_step_times(outcome(times, trained=False, cost=cost), None, None))
    assert "fewer than 6.4 times" in text
    assert words in text if words else "cost" not in text and "money" not in text


def test_a_slower_candidate_that_costs_much_less_is_named():
    now = outcome({"ddp": [1.5], "alone": [1.8]}, trained=False, cost={"ddp": [6], "allreduce": [9], "alone": [1.8]})
    assert "is alone: 30% of the cost of ddp, in 1.2 times the time." in sentences.by_step_times(now, None, None)[3]
