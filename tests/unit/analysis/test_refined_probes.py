"""An answer does not depend on when gossim looks: each scenario runs with its default probes, and with dense ones.

A probe does not affect a run, so every difference is an error of measurement. The manual names those that remain.
"""

import math
from pathlib import Path

import pandas as pd
import pytest
import yaml

import gossim
from gossim.analysis import per_seed
from gossim.analysis.answer import compare_results
from gossim.analysis.measures.final_measures import TO_TARGET
from gossim.analysis.measures.floors import floors_of
from gossim.analysis.measures.target import is_higher_better, is_met
from gossim.scenario.default_probes import median_step_s

SCENARIOS = yaml.safe_load((Path(__file__).parents[2] / "data" / "refined_probes.yaml").read_text(encoding="utf-8"))

DENSE_STEPS = 0.382
"""The dense probes are this many steps apart, which is in step with no short period."""

TOLERANCE = 0.1


def run(name, probe):
    scenario = dict(SCENARIOS[name])
    scenario["probe"] = scenario.get("probe", {}) | probe
    metric = scenario.pop("metric", None)
    vary = scenario.pop("vary", None)
    results = gossim.run(scenario, vary=vary, quiet=True, jobs=1)
    return results.with_metric(metric) if metric else results


def medians(results):
    """Return each number of the arms, and the throughputs around each disturbance, by arm and column."""
    tasks = per_seed(results).set_index("arm").select_dtypes("number").groupby("arm").median()
    throughputs = results.disturbances.groupby("arm")[["steps_per_s_before", "steps_per_s_during"]].median()
    return tasks.join(throughputs).stack()


def wavering_arms(*runs):
    """Return the arms whose score misses the target again between the first arrivals of two runs."""
    target = runs[0].scenario.target
    if target is None:
        return set()

    probes = pd.concat([results.probes.assign(run=number) for number, results in enumerate(runs)], ignore_index=True)
    probes["is_met"] = is_met(probes[target.measure], target.goal, is_higher_better(runs[0].scenario, target.measure))
    arms = set()
    for (arm, _), task in probes.groupby(["arm", "seed"]):
        arrivals_s = task[task["is_met"]].groupby("run")["time_s"].min().reindex([0, 1]).fillna(math.inf)
        between = task[task["time_s"].between(arrivals_s.min(), arrivals_s.max(), inclusive="neither")]
        if not between["is_met"].all():
            arms.add(arm)
    return arms


@pytest.mark.slow
@pytest.mark.release
@pytest.mark.parametrize("name", SCENARIOS)
def test_dense_probes_change_no_verdict_and_no_number(name):
    default = run(name, {})
    step_s = min(map(median_step_s, default.scenario.arms.values()))
    dense = run(name, {"every_s": DENSE_STEPS * step_s})

    comparisons = (compare_results(results).followed for results in (default, dense))
    for (_, pair), (_, refined) in zip(*comparisons, strict=True):
        if pair and (pair.has_clear_lead or refined.has_clear_lead):
            assert pair.winner == refined.winner

    # The first arrival of a noisy score moves, and with `until.target` so does the end of the run.
    wavering = wavering_arms(default, dense)
    floors = floors_of(dense)
    shown, true = medians(default).align(medians(dense))
    moved = {}
    for arm, column in shown.index:
        values = shown[arm, column], true[arm, column]
        floor = floors.get(arm, {}).get(column)
        is_exempt = (column in TO_TARGET and arm in wavering) or (floor and max(values) <= floor.reach)
        is_exempt = is_exempt or (column == "consensus_distance" and default.has_stopped_tasks)
        if not is_exempt and values[0] != pytest.approx(values[1], rel=TOLERANCE, abs=1e-12, nan_ok=True):
            moved[arm, column] = values
    assert not moved
