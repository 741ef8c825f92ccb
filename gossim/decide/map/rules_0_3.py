"""The rules of gossim 0.3, under which the maps that it began continue.

Every family has up to three fixed entrants, each with a tuned learning rate, and all seeds run to their end. The folder
of a cell is a run directory.
"""

from __future__ import annotations

import math
from pathlib import Path
from typing import Any

from ...analysis.controls.arms import SYNC_BEST, SYNCHRONOUS, WITHOUT_COMMUNICATION, describe_control
from ...analysis.controls.rules_0_3 import ControlRules03
from ...analysis.controls.synchronous import round_timeout_s
from ...analysis.final_average import average_over_links
from ...analysis.significance import by_median, median
from ...analysis.summary import TIME_TO_MODEL
from ...analysis.verdicts.paired import RunComparison
from ...errors import InputError, RunError, ScenarioError, error_summary
from ...estimates.cost import mean_gradient_s
from ...estimates.recorded_values import values_budget_of
from ...results import Results
from ...runner.manifest import finished_results
from ...runner.run import run
from ...runner.tuning.search import sort_key
from ...runner.tuning.stages import tune_rates
from ...scenario.arm import Arm
from ...scenario.overrides import Sections
from ...scenario.scenario import Scenario
from ...scenario.vary import Variant, with_arms
from ...tables.run_directory import TRIALS
from .decision import Decision, column_of, row_of
from .entrants import FAMILIES, GOSSIP, LOCAL, SYNC
from .grid import ALONE, cluster_of

CAVEAT = (
    "gossim 0.3.0 began this map, so it continues with the entrants and the fixed number of seeds of that version; "
    "for the current rules, pass --force or another --out"
)


def is_begun(folder: Path) -> bool:
    """Return whether gossim 0.3 began the cell in this folder. Only its trials have folders of their own."""
    trials = folder / TRIALS
    return trials.is_dir() and any(path.is_dir() for path in trials.iterdir())


@values_budget_of(0)
def run_cell(data: Sections, factor: float, out: Path, **options: Any) -> tuple[dict[str, Any], list[str]]:
    """Run a cell or resume it, and return its row and warnings.

    Args:
        data: The shared sections of its scenario, with its number of seeds.
        factor: How many times as long its slow gradients take.
        out: Its folder.
        **options: `force`, `limits` and `jobs`, as for `run`.
    """
    scenario, families, notes = _entrants(data, factor, f"the cell {out.name}")
    tuned, trials, warnings = tune_rates(scenario, list(scenario.arms), out, **options)
    keys = {arm: sort_key(rows[TIME_TO_MODEL], rows["train_loss"].astype(float)) for arm, rows in trials.groupby("arm")}
    chosen = {family: min(families[family], key=keys.__getitem__) for family in FAMILIES if family in families}
    chosen |= {control: control for control in WITHOUT_COMMUNICATION if control in tuned.arms}
    final = with_arms(tuned, [Variant(arm, {}, name) for name, arm in chosen.items()], "the map")
    try:
        results = run(final, out, figures=False, quiet=True, **options)
    except RunError as error:  # a seed that diverges counts as a miss
        results = finished_results(error, final)
    return _row(results), [CAVEAT, *notes, *warnings]


def _entrants(data: Sections, factor: float, source: str) -> tuple[Scenario, dict[str, list[str]], list[str]]:
    """Return the scenario with the entrants and the controls as arms, the arms of each family, and notes."""
    cluster = cluster_of(data, source)
    controls = ControlRules03(cluster).controls()
    if SYNC_BEST not in controls.arms:
        raise InputError(f"{source}: {'; '.join(controls.notes)}")
    algorithms = _algorithms(cluster.arms[ALONE], factor, controls.arms[SYNC_BEST]["algorithm"])
    arms = dict(controls.arms)
    families = {SYNC: [name for name in controls.arms if name in SYNCHRONOUS]}
    for family, by_name in algorithms.items():
        for name, algorithm in by_name.items():
            try:
                Scenario.parse(data | {"arms": {name: {"algorithm": algorithm}}}, source)
            except ScenarioError as error:
                controls.notes.append(f"{algorithm['name']} is left out: {error_summary(error)}")
            else:
                arms[name] = {"algorithm": algorithm}
                families.setdefault(family, []).append(name)
    return Scenario.parse(data | {"arms": arms}, source), families, controls.notes


def _algorithms(arm: Arm, factor: float, allreduce: Sections) -> dict[str, dict[str, Sections]]:
    """Return the algorithms of gossip and local SGD, by family and name.

    Their intervals between exchanges follow from the time of one average.

    Args:
        arm: The cluster of a cell.
        factor: How many times as long its slow gradients take.
        allreduce: Its best all-reduce, whose parameters local SGD gets.
    """
    step_s = mean_gradient_s(arm, math.inf)
    average_s = average_over_links(arm).time_s
    interval = min(max(1, math.ceil(average_s / step_s)), 10**6)

    def timeout_s(steps: int) -> float:
        return round_timeout_s(steps * step_s * factor + average_s)

    gossip: dict[str, Sections] = {}
    for period in (2 * interval, 10 * interval):
        gossip[f"push_{period}"] = {"name": "gosgd_push", "push_probability": 1 / period}
    gossip["pairwise"] = {"name": "adpsgd", "local_steps": interval}
    if arm.faults or (arm.network and arm.network.can_lose_messages):
        gossip["pairwise"]["timeout_s"] = timeout_s(interval)

    shared = {key: value for key, value in allreduce.items() if key != "timeout_s"}
    local = {}
    for multiple in (1, 4, 16):
        period = max(2, interval) * multiple
        algorithm = shared | {"name": "local_sgd", "period": period}
        if arm.faults and not arm.restart:
            algorithm["timeout_s"] = timeout_s(period)
        local[f"local_{period}"] = algorithm
    return {GOSSIP: gossip, LOCAL: local}


def _row(results: Results) -> dict[str, Any]:
    """Return the row of a cell, in which every pair of families counts as a comparison."""
    comparison = RunComparison(results)
    arms = results.scenario.arms
    times = dict(iter(comparison.runs.groupby("arm")[TIME_TO_MODEL]))
    families = [name for name in arms if name in FAMILIES]
    leader, *others = by_median({name: times[name] for name in families})
    pairs = max(1, math.comb(len(families), 2))
    verdicts = {other: comparison.verdict(other, leader, TIME_TO_MODEL, pairs) for other in others}
    rivals = [name for name, found in verdicts.items() if found.outcome == "unresolved"]
    decision = Decision(leader, rivals, verdicts, dict.fromkeys(families, results.scenario.repeats))
    medians_s = {name: median(times[name]) for name in arms}
    least_leads = [comparison.least_median_s(other, leader) / (medians_s[leader] or math.nan) for other in others]
    row = row_of(decision, medians_s, least_leads, leader in comparison.against_controls().winners)
    return row | {column_of(name): describe_control(arms[name]) for name in families}
