"""The algorithms that fit a cluster, with parameters that follow from its clock."""

from __future__ import annotations

import math
from typing import Any, NamedTuple

import pandas as pd

from ..algorithms import ALGORITHMS
from ..algorithms._by_path import algorithm_class, is_path
from ..analysis.summary import per_seed
from ..errors import InputError, RunError, ScenarioError
from ..estimates.cost import mean_gradient_s
from ..runner.progress import NoProgress
from ..runner.run import run
from ..scenario.overrides import get_path
from ..scenario.scenario import Scenario

Sections = dict[str, Any]

BASELINE = "allreduce"
"""The arm with which all are compared."""

RATE = "optimizer.learning_rate"

ROUNDS, LEAST_PERIOD, MOST_PERIOD = 100, 4, 200


class Candidate(NamedTuple):
    """An `arm` of a scenario, and the `words` for it in a sentence."""

    arm: Sections
    words: str


class _Silent(NoProgress):
    def warn(self, message: str) -> None:
        """Say nothing: in a few steps, any link may seem too full."""


def two_digits(number: float) -> float:
    return float(f"{number:.2g}")


def clock_scenario(sections: Sections, arms: dict[str, Sections], rounds: int, seeds: int = 1) -> Sections:
    """Return a scenario in which a worker takes this many steps, on average."""
    until = {"gradient_steps": rounds * sections["workers"] if type(sections["workers"]) is int else rounds}
    return {**sections, "target": None, "repeats": seeds, "until": until, "probe": {"every_s": 1e9}, "arms": arms}


def timing_totals(sections: Sections, arms: dict[str, Sections], rounds: int) -> pd.DataFrame:
    """Return the time, steps and other totals of a timing-only run with one seed, indexed by arm."""
    results = run(clock_scenario(sections, arms, rounds), gradients=False, quiet=True, progress=_Silent())
    return per_seed(results).set_index("arm")


def steps_per_s(sections: Sections, arms: dict[str, Sections], rounds: int = ROUNDS) -> pd.Series:
    """Return the steps per second of all workers together, by arm."""
    return timing_totals(sections, arms, rounds)["steps_per_s"]


def with_timeout(algorithm: Sections, timeout_s: float) -> Sections:
    """Return an algorithm that goes on without workers that fail, if it can."""
    name = str(algorithm.get("name"))
    kind = algorithm_class(name) if is_path(name) else ALGORITHMS.get(name)
    return {"timeout_s": timeout_s, **algorithm} if kind and "timeout_s" in kind.model_fields else algorithm


def error_summary(error: InputError | RunError) -> str:
    """Return the message of an error, without the heading that a ScenarioError puts above its problems."""
    return "; ".join(error.problems) if isinstance(error, ScenarioError) else str(error)


def candidates(sections: Sections, reduction_s_per_byte: float = 0.0) -> tuple[dict[str, Candidate], list[str]]:
    """Return the arms that can run on a cluster, and a sentence for each that cannot. Raises InputError."""
    push = {"algorithm": {"name": "gosgd_push", "push_probability": 0}}
    cluster = Scenario.parse(clock_scenario(sections, {"push": push}, 1), "advise").arms["push"]
    if cluster.workers < 2 or cluster.network is None:
        raise InputError("workers = 1: there is nothing to choose")
    collective, round_s, averaging_s = _collective(sections, cluster.network.uneven)
    step_s, found, without = mean_gradient_s(cluster, math.inf), {}, []
    is_alike = get_path(sections, "problem.data.partition") in (None, "iid", {"name": "iid"})
    for name, candidate in _all(collective, averaging_s / step_s, cluster.workers, is_alike).items():
        algorithm = candidate.arm["algorithm"]
        if reduction_s_per_byte and "collective" in algorithm:
            if "reduction_s_per_byte" in ALGORITHMS[algorithm["name"]].model_fields:
                algorithm["reduction_s_per_byte"] = float(f"{reduction_s_per_byte:.4g}")
            else:
                without.append(f"{name} does not include the measured reduction time, so it appears too fast.")
        if (cluster.faults or cluster.network.loses) and not (cluster.restart and "collective" in algorithm):
            steps = algorithm.get("period", algorithm.get("local_steps", 1))
            candidate.arm["algorithm"] = with_timeout(algorithm, two_digits(3 * (round_s + steps * step_s)))
        try:
            steps_per_s(sections | {"unused": "warn"}, {name: candidate.arm}, 1)
            found[name] = candidate
        except (InputError, RunError) as error:
            if name == BASELINE:
                raise
            without.append(f"{name} is left out: {error_summary(error)}")
    return found, without


def _collective(sections: Sections, sends: bool) -> tuple[Any, float, float]:
    """Return the fastest way to average, the seconds of a round with it, and those of the average itself."""
    names = ("ring", "direct" if sections["workers"] <= 64 else "rabenseifner")
    ways = {name: {"name": name, "events": True} if sends else name for name in names}
    arms = {name: {"algorithm": {"name": "allreduce", "collective": way}} for name, way in ways.items()}
    results = run(clock_scenario(sections | {"faults": []}, arms, 10), gradients=False, quiet=True)
    round_s, sending_s = results.summary()["time_s"] / 10, results.activities.groupby("arm")["sending_s"].mean() / 10
    best = names[1] if round_s[names[1]] < 0.9 * round_s["ring"] else "ring"  # libraries have a ring
    return ways[best], round_s[best], sending_s[best]


def _all(collective: Any, steps_per_average: float, workers: int, is_alike: bool) -> dict[str, Candidate]:
    """Return the usual choices. They exchange about as often as the links allow, at most half of the time."""
    between = min(max(1, math.ceil(steps_per_average)), MOST_PERIOD)
    short, push = max(between, LEAST_PERIOD), float(f"{1 / max(10, 2 * steps_per_average):.1g}")
    every = f" every {between} steps" if between > 1 else ""

    def one(words: str, name: str, more: Sections | None = None, **parameters: Any) -> Candidate:
        return Candidate({"algorithm": {"name": name, **parameters}, **(more or {})}, words)

    found = {BASELINE: one("all-reduce", "allreduce", collective=collective)}
    if is_alike and workers > 2:
        found["backup"] = one("all-reduce without the slowest gradient", "allreduce", collective=collective, backup=1)
    for period in (short, 4 * short):
        words = f"local SGD that averages every {period} steps"
        found[f"local_{period}"] = one(words, "local_sgd", period=period, collective=collective)
    found["gosgd_push"] = one("gossip by push", "gosgd_push", push_probability=push)
    found["adpsgd"] = one(f"gossip in pairs{every}", "adpsgd", local_steps=between)
    found["dpsgd"] = one(f"gossip on a ring{every}", "dpsgd", {"topology": "ring"}, local_steps=between)
    return found | ({"alone": one("worker 0 alone", "sgd", {"workers": 1})} if is_alike else {})
