"""Select the candidate algorithms for a cluster, with hyperparameters derived from its step and link times."""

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
"""The arm with which the others are compared."""

LEARNING_RATE = "optimizer.learning_rate"

ROUNDS, MIN_PERIOD, MAX_PERIOD = 100, 4, 200
"""The default steps per worker in a timing-only run, and the bounds on the shorter period of local SGD."""


class Candidate(NamedTuple):
    """An algorithm to compare: the sections of its `arm`, and a readable `label` for use in sentences."""

    arm: Sections
    label: str


class _SilentProgress(NoProgress):
    def warn(self, message: str) -> None:
        """Ignore the warning: in a very short run, any link may appear overloaded."""


def round_2_digits(number: float) -> float:
    """Round to two significant digits."""
    return float(f"{number:.2g}")


def timing_scenario(sections: Sections, arms: dict[str, Sections], rounds: int, seeds: int = 1) -> Sections:
    """Return a scenario without a target that runs for `rounds` steps per worker, on average."""
    until = {"gradient_steps": rounds * sections["workers"] if type(sections["workers"]) is int else rounds}
    return {**sections, "target": None, "repeats": seeds, "until": until, "probe": {"every_s": 1e9}, "arms": arms}


def timing_totals(sections: Sections, arms: dict[str, Sections], rounds: int) -> pd.DataFrame:
    """Return the time, steps and other totals of a timing-only run with one seed, indexed by arm."""
    results = run(timing_scenario(sections, arms, rounds), gradients=False, quiet=True, progress=_SilentProgress())
    return per_seed(results).set_index("arm")


def steps_per_s(sections: Sections, arms: dict[str, Sections], rounds: int = ROUNDS) -> pd.Series:
    """Return the total gradient steps per second over all workers, by arm."""
    return timing_totals(sections, arms, rounds)["steps_per_s"]


def with_timeout(algorithm: Sections, timeout_s: float) -> Sections:
    """Return the algorithm's section with a default `timeout_s`, if the algorithm has that parameter."""
    name = str(algorithm.get("name"))
    kind = algorithm_class(name) if is_path(name) else ALGORITHMS.get(name)
    return {"timeout_s": timeout_s, **algorithm} if kind and "timeout_s" in kind.model_fields else algorithm


def error_summary(error: InputError | RunError) -> str:
    """Return the message of an error, without the heading that a ScenarioError puts above its problems."""
    return "; ".join(error.problems) if isinstance(error, ScenarioError) else str(error)


def candidates(sections: Sections, reduction_s_per_byte: float = 0.0) -> tuple[dict[str, Candidate], list[str]]:
    """Return the candidates that can run on a cluster, and notes on omitted or inexact ones. Raises InputError."""
    push = {"algorithm": {"name": "gosgd_push", "push_probability": 0}}
    cluster = Scenario.parse(timing_scenario(sections, {"push": push}, 1), "advise").arms["push"]
    if cluster.workers < 2 or cluster.network is None:
        raise InputError("workers = 1: comparing algorithms needs at least 2 workers")
    collective, round_s, averaging_s = _fastest_collective(sections, cluster.network.has_jitter_or_loss)
    step_s, runnable, notes = mean_gradient_s(cluster, math.inf), {}, []
    is_iid = get_path(sections, "problem.data.partition") in (None, "iid", {"name": "iid"})
    for name, candidate in _default_candidates(collective, averaging_s / step_s, cluster.workers, is_iid).items():
        algorithm = candidate.arm["algorithm"]
        if reduction_s_per_byte and "collective" in algorithm:
            if "reduction_s_per_byte" in ALGORITHMS[algorithm["name"]].model_fields:
                algorithm["reduction_s_per_byte"] = float(f"{reduction_s_per_byte:.4g}")
            else:
                notes.append(f"{name} does not include the measured reduction time, so it appears too fast.")
        if (cluster.faults or cluster.network.can_lose_messages) and not (
            cluster.restart and "collective" in algorithm
        ):
            steps = algorithm.get("period", algorithm.get("local_steps", 1))
            candidate.arm["algorithm"] = with_timeout(algorithm, round_2_digits(3 * (round_s + steps * step_s)))
        try:
            steps_per_s(sections | {"unused": "warn"}, {name: candidate.arm}, 1)
            runnable[name] = candidate
        except (InputError, RunError) as error:
            if name == BASELINE:
                raise
            notes.append(f"{name} is left out: {error_summary(error)}")
    return runnable, notes


def _fastest_collective(sections: Sections, per_message: bool) -> tuple[Any, float, float]:
    """Return the collective to use, the seconds per all-reduce step with it, and those of the collective alone."""
    names = ("ring", "direct" if sections["workers"] <= 64 else "rabenseifner")
    collectives = {name: {"name": name, "events": True} if per_message else name for name in names}
    arms = {
        name: {"algorithm": {"name": "allreduce", "collective": collective}} for name, collective in collectives.items()
    }
    results = run(timing_scenario(sections | {"faults": []}, arms, 10), gradients=False, quiet=True)
    round_s, sending_s = results.summary()["time_s"] / 10, results.activities.groupby("arm")["sending_s"].mean() / 10
    # Prefer the ring, which libraries implement, unless the alternative is clearly faster.
    best = names[1] if round_s[names[1]] < 0.9 * round_s["ring"] else "ring"
    return collectives[best], round_s[best], sending_s[best]


def _default_candidates(collective: Any, steps_per_average: float, workers: int, is_iid: bool) -> dict[str, Candidate]:
    """Return the common algorithms, with intervals at which communication takes at most about half of the time."""
    interval = min(max(1, math.ceil(steps_per_average)), MAX_PERIOD)
    short_period, push_probability = max(interval, MIN_PERIOD), float(f"{1 / max(10, 2 * steps_per_average):.1g}")
    every = f" every {interval} steps" if interval > 1 else ""

    def candidate(label: str, name: str, sections: Sections | None = None, **parameters: Any) -> Candidate:
        return Candidate({"algorithm": {"name": name, **parameters}, **(sections or {})}, label)

    by_name = {BASELINE: candidate("all-reduce", "allreduce", collective=collective)}
    if is_iid and workers > 2:
        by_name["backup"] = candidate(
            "all-reduce without the slowest gradient", "allreduce", collective=collective, backup=1
        )
    for period in (short_period, 4 * short_period):
        label = f"local SGD averaging every {period} steps"
        by_name[f"local_{period}"] = candidate(label, "local_sgd", period=period, collective=collective)
    by_name["gosgd_push"] = candidate("push gossip", "gosgd_push", push_probability=push_probability)
    by_name["adpsgd"] = candidate(f"pairwise gossip{every}", "adpsgd", local_steps=interval)
    by_name["dpsgd"] = candidate(f"gossip on a ring{every}", "dpsgd", {"topology": "ring"}, local_steps=interval)
    return by_name | ({"alone": candidate("worker 0 alone", "sgd", {"workers": 1})} if is_iid else {})
