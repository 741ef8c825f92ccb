"""Comparisons of made-up rows, which need no simulation."""

import json
import math
from functools import cache

import pandas as pd

from gossim import Scenario
from gossim.analysis.comparisons.comparison import Comparison
from gossim.analysis.measures.records import ArmDiagnostics, SweepData, Work
from gossim.analysis.measures.run import MeasuredRun
from gossim.analysis.text.screen import answer_sections
from gossim.analysis.text.sentences import sentences
from gossim.scenario.sweep import Sweep
from gossim.scenario.vary import vary_arms

TIME = "time_to_model_s"
END_S = 1000.0
LATENCY = "network.latency_s"

SECTIONS = {
    "workers": 4,
    "problem": {"model": "logistic", "data": "digits", "batch_size": 4},
    "optimizer": {"learning_rate": 0.1},
    "compute": {"time_s": 0.1},
    "network": {"latency_s": 1, "bandwidth_bytes_per_s": None},
    "until": {"time_s": END_S},
    "probe": {"every_s": 0.01},
}
TARGETS = {TIME: {"test_loss": 0.001}}


def _data(arms, measure, sections):
    """Arms whose names contain `sync` run all-reduce. The section `changes` has further settings by arm."""
    sections = dict(sections)
    changes = sections.pop("changes", {})
    algorithms = {arm: {"algorithm": "allreduce" if "sync" in arm else "adpsgd"} | changes.get(arm, {}) for arm in arms}
    seeds = len(next(iter(arms.values())))
    return json.dumps(SECTIONS | {"arms": algorithms, "repeats": seeds, "target": TARGETS.get(measure)} | sections)


@cache
def _parsed(kind, text):
    return kind.parse(json.loads(text))


def _rows(arms, measure, columns):
    """Return the rows of tasks with these values. NaN is a miss, or else a divergence. `columns` are by arm."""
    rows = []
    for arm, values in arms.items():
        for seed, value in enumerate(values):
            row = {"time_s": END_S, "gradient_steps": 400, "bytes_sent": 1e6, "steps_per_s": 0.4, "idle_share": 0.0}
            score = 0.5 if measure == TIME else math.nan
            row |= dict.fromkeys(["train_loss", "test_loss", "test_accuracy", "consensus_distance"], score)
            row |= dict.fromkeys(["time_to_target_s", TIME], value if measure == TIME else math.nan)
            row |= {measure: value, "status": "complete"} | columns.get(arm, {})
            row = {name: cell[seed] if isinstance(cell, list) else cell for name, cell in row.items()}
            if math.isnan(value) and measure != TIME:
                row = dict.fromkeys(row, math.nan) | {"status": "diverged"}
            rows.append({"arm": arm, "seed": seed, **row})
    return pd.DataFrame(rows)


def _diagnostics(rows, fields):
    """Every task uses its `gradient_steps` until the target, with four samples each."""
    diagnostics = {}
    for arm, tasks in rows.groupby("arm"):
        work = {}
        for task in tasks[tasks["status"] == "complete"].itertuples():
            time_s = task.time_s if math.isnan(task.time_to_target_s) else task.time_to_target_s
            work[task.seed] = Work(time_s, task.gradient_steps, 4 * task.gradient_steps, 4 * task.gradient_steps)
        diagnostics[arm] = ArmDiagnostics(counts_samples=True, work=work, **fields.get(arm, {}))
    return diagnostics


def compared_run(arms, measure=TIME, columns=None, diagnostics=None, metric=None, **sections):
    """Compare arms that have these values in their seeds. `columns` and `diagnostics` have further facts by arm."""
    scenario = _parsed(Scenario, _data(arms, measure, sections))
    return _compared(scenario, _rows(arms, measure, columns or {}), diagnostics or {}, metric)


def compared_variants(arms, grid, diagnostics=None):
    """Compare a varied run. Each variant has the times of its arm, and all have the same `diagnostics`."""
    scenario = vary_arms(_parsed(Scenario, _data(arms, TIME, {})), grid)
    times = {name: arms[variant.arm] for name, variant in scenario.variants.items()}
    return _compared(scenario, _rows(times, TIME, {}), dict.fromkeys(times, diagnostics or {}))


def _compared(scenario, rows, diagnostics, metric=None):
    run = MeasuredRun.__new__(MeasuredRun)
    vars(run).update(scenario=scenario, whole_scenario=scenario, tasks=rows, time=TIME, time_words="simulated time")
    run.scheduled = {}
    run.with_far_workers = lambda: run
    run.diagnostics = _diagnostics(rows, diagnostics)
    return Comparison(run, metric)


def compared_sweep(points, measure=TIME, columns=None, key=LATENCY, diagnostics=None, metric=None, **sections):
    """Like `compared_run`, for the arms at each value of a key."""
    first = next(iter(points.values()))
    sweep = _parsed(Sweep, _data(first, measure, sections | {"sweep": {key: list(points)}}))
    tables = [_rows(arms, measure, columns or {}).assign(**{key: value}) for value, arms in points.items()]
    fields = diagnostics or {}
    diagnostics = {point.name: _diagnostics(rows, fields) for point, rows in zip(sweep.points, tables, strict=True)}
    return Comparison(SweepData(sweep, pd.concat(tables, ignore_index=True), {}, diagnostics), metric)


def shown(comparison):
    """Return the lines above the table, and the table."""
    sections = answer_sections(comparison, 200)
    table = next(section.table for section in sections if section.table)
    return [line for section in sections for line in section.lines if line], table.frame()


def paragraphs_of(comparison):
    return sentences(comparison)
