"""Tune gossip and synchronous SGD alike on a cluster, and compare them on fresh seeds."""

from __future__ import annotations

import math
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

import gossim
from gossim.analysis.controls.arms import LOCAL_DELAYED, ComparisonRules, ControlRules, describe_control
from gossim.analysis.significance import compare_times, median, verdict
from gossim.decide.map.contest import TRIAL_OFFSET, TRIAL_SEEDS, TUNED
from gossim.decide.map.entrants import GOSSIP, Entrant, entrants_of
from gossim.decide.map.grid import ALONE
from gossim.decide.study.axes import MOMENTUM, Axis, Grid
from gossim.decide.study.score import Score, search_order
from gossim.decide.study.search import screen, tune
from gossim.decide.study.trials import Trials, evaluate, with_values
from gossim.formatting import round_significant
from gossim.process.call_cache import one_call
from gossim.scenario.overrides import LEARNING_RATE, Sections
from gossim.scenario.scenario import Scenario

PLAIN = "plain all-reduce"
DELAYED = "delayed averaging"

MOMENTA = (0.0, 0.6, 0.9, 0.97)
"""Every search starts at the second of these, and so tries at least the first three."""

CHECKED_MOMENTA = (*MOMENTA, 0.99)
"""The momenta of the checks, which have one more because gossip mostly chose the largest."""

HALF_LIFE_SAMPLES = 640
MAX_SAMPLES = 80_000
TIMED_STEPS = 100


class Start(NamedTuple):
    """An entrant and the hyperparameters from which its search starts. `others` has further values by dotted key."""

    entrant: str
    momentum: float
    learning_rate: float
    others: Sections | None = None

    def values(self, grid: Grid) -> Sections:
        """Return all values of the first trial. An axis without a given value starts where a screening would."""
        values: Sections = {}
        for axis in grid.screened:
            values |= axis.points[axis.start]
        values |= self.others or {}
        return values | _nesterov(self.momentum) | {LEARNING_RATE: self.learning_rate}


def _nesterov(momentum: float) -> Sections:
    return {MOMENTUM: momentum, "optimizer.nesterov": momentum > 0}


def cluster_of(changes: Sections) -> Scenario:
    """Return the task of the published map with these changes, by dotted key."""
    task = gossim.load(Path(__file__).parents[1] / "maps.yaml")
    return task.override({"arms": {ALONE: {"algorithm": "sgd"}}, **changes})


@one_call()
def best_of(changes: Sections, family: str, start: Start | None = None) -> dict[str, Any]:
    """Screen a family's entrants, tune the best two, and return the fields of the winner's `Score`.

    A check gives `start`, and then only that entrant is tuned. The checks have no one-hop collective.
    """
    cluster = cluster_of(changes)
    momenta = CHECKED_MOMENTA if start else MOMENTA
    everyone = _entrants(cluster, momenta, ControlRules if start else ComparisonRules)
    entrants = {name: entrant for name, entrant in everyone.items() if entrant.family == family}
    first = cluster.seed + TRIAL_OFFSET
    if start:
        candidates = [(start.entrant, start.values(entrants[start.entrant].grid))]
    else:
        candidates = _screened(cluster, entrants, first)
    tunings = {}
    for name, values in candidates:
        data = _scaled(cluster, with_values(entrants[name].arm, values))
        trials = Trials(data, range(first + 1, first + 1 + TRIAL_SEEDS), limits=False)
        tunings[name] = tune(trials, entrants[name].grid, values)
    best = search_order(tunings)[0]
    arm = with_values(entrants[best].arm, tunings[best].chosen or {})
    score = evaluate(_scaled(cluster, arm, probes=4), limits=False)
    return score._replace(notes=[*tunings[best].notes, *score.notes])._asdict()


def _screened(cluster: Scenario, entrants: dict[str, Entrant], seed: int) -> list[tuple[str, Sections]]:
    screenings = {}
    for name, entrant in entrants.items():
        trials = Trials(_scaled(cluster, entrant.arm), range(seed, seed + 1), limits=False)
        screenings[name] = screen(trials, entrant.grid)
    return [(name, screenings[name].chosen or {}) for name in search_order(screenings)[:TUNED]]


def _entrants(cluster: Scenario, momenta: tuple[float, ...], rules: type[ControlRules]) -> dict[str, Entrant]:
    """Return the entrants of a map, plain all-reduce, delayed averaging and `osgp`, each with a momentum to tune."""
    entrants = entrants_of(cluster, rules).by_name
    if delayed := rules(cluster, is_searched=True).controls().arms.get(LOCAL_DELAYED):
        first = delayed["algorithm"]["period"]
        periods = sorted({1, *(math.ceil(first * factor) for factor in (0.25, 0.5, 0.75, 1, 1.5, 2, 4))})
        axis = Axis([{"algorithm.period": period} for period in periods], periods.index(first))
        entrants[LOCAL_DELAYED] = Entrant(DELAYED, delayed, Grid(entrants["adpsgd"].grid.rate, [axis], []))
    entrants[PLAIN] = Entrant(
        PLAIN, {"algorithm": {"name": "allreduce"}}, Grid(entrants["sync_best"].grid.rate, [], [])
    )
    overlapping = {"algorithm": {"name": "osgp"}, "topology": {"name": "one_peer_exponential"}}
    entrants.setdefault("osgp", Entrant(GOSSIP, overlapping, Grid(entrants["adpsgd"].grid.rate, [], [])))
    nesterov = Axis([_nesterov(value) for value in momenta], 1)
    momentum = cluster.written()["optimizer"]["momentum"]
    for name, (family, arm, grid) in entrants.items():
        if name == "qg_dsgdm":  # its own momentum replaces that of the optimizer
            wider = Grid(grid.rate, [*grid.screened, Axis([{"algorithm.beta": value} for value in momenta], 1)], [])
        else:
            wider = Grid(grid.rate / (1 - momentum), [*grid.screened, nesterov], [])
        entrants[name] = Entrant(family, arm, wider)
    return entrants


def _scaled(cluster: Scenario, arm: Sections, probes: int = 2) -> Sections:
    """Return the scenario of an arm whose running average, probes and end span fixed numbers of samples.

    With fixed times, an arm that waits would average fewer steps, and would seem to need more samples for that reason.
    `probes` is the number of probes in a half-life.
    """
    data = cluster.written() | {"arms": {"arm": arm}}
    steps = TIMED_STEPS * arm.get("workers", cluster.workers)
    timed = gossim.run(data | {"repeats": 1, "until": {"gradient_steps": steps}}, gradients=False, quiet=True, jobs=1)
    last = timed.probes.iloc[-1]
    sample_s = last["time_s"] / last["gradient_steps"] / _samples_per_step(data)
    half_life_s = round_significant(HALF_LIFE_SAMPLES * sample_s, 3)
    probe = {"every_s": half_life_s / probes, "running_average": {"half_life_s": half_life_s}}
    return data | {"probe": probe, "until": {"time_s": round_significant(MAX_SAMPLES * sample_s, 3)}}


def _samples_per_step(data: Sections) -> float:
    arm = Scenario.parse(data).arms["arm"]
    return arm.accumulate * float(np.mean(arm.batch_sizes))


def compared(gossip: Score, baseline: Score) -> dict[str, Any]:
    """Return gossip's two factors and its speedup, each with its 95% interval, and the settings of both arms."""
    scores = {"gossip": gossip, "baseline": baseline}
    samples = [np.array(each.spent["gradient_steps"]) * _samples_per_step(each.scenario) for each in scores.values()]
    verdicts = {
        "throughput": verdict(samples[0] / gossip.times_s, samples[1] / baseline.times_s),
        "samples": verdict(samples[0], samples[1], resolution=HALF_LIFE_SAMPLES / 4),
        "speedup": compare_times(baseline.times(), gossip.times()),
    }
    row: dict[str, Any] = {}
    for name, found in verdicts.items():
        row |= {name: found.estimate, f"{name}_low": found.low, f"{name}_high": found.high}
    if np.isnan([*gossip.times_s, *baseline.times_s]).any():  # throughput is measured up to the target
        row |= dict.fromkeys(["throughput", "throughput_low", "throughput_high"], np.nan)
    row["significant"] = verdicts["speedup"].outcome != "unresolved"
    for name, score in scores.items():
        row[f"{name}_s"] = median(score.times_s)
        row[f"{name}_missed"] = int(np.isnan(score.times_s).sum())
        row[f"{name}_settings"] = describe_control(Scenario.parse(score.scenario).arms["arm"])
    return row | {"notes": " ".join([*gossip.notes, *baseline.notes])}
