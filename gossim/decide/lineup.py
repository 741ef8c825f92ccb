"""Select the candidates for a cluster, with hyperparameters derived from its step and link times."""

from __future__ import annotations

import math
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from ..algorithms import ALGORITHMS
from ..analysis import synchronous
from ..analysis.controls import NO_COMMUNICATION
from ..analysis.subcluster import regions_of, relative_step_times, subcluster
from ..analysis.synchronous import CLEAR_GAIN
from ..cluster.buckets import DDP_BYTES
from ..errors import InputError, RunError
from ..estimates.cost import mean_gradient_s
from ..runner.run import run
from ..scenario.arm import Arm
from ..scenario.derived import message_bytes
from ..scenario.overrides import get_path
from ..units import format_3_digits
from .candidates import (
    ALLREDUCE,
    ALONE,
    BASELINE,
    MIN_GAIN,
    Candidate,
    Candidates,
    Change,
    Sections,
    error_summary,
    round_2_digits,
    settings_of,
    steps_per_s,
    timing_scenario,
    with_timeout,
)
from .remedies import balanced_batches, name_workers, without_slowest
from .short_runs import accumulation_of

MIN_PERIOD, MAX_PERIOD = 4, 200
"""The bounds on the shorter period of local SGD."""

MODERATE_ACCUMULATION, SHORT_PERIOD = 8, 32
"""Up to these numbers of steps, gradient accumulation and local SGD count as small changes to the training."""

OUTER = {"name": "sgd", "learning_rate": 0.7, "momentum": 0.9, "nesterov": True}
"""The outer optimizer of DiLoCo, as in arXiv:2311.08105."""

TUNED = "ddp_buckets"


class Lineup:
    """The candidates for a cluster, and for changed versions of it.

    Args:
        sections: The cluster and the training problem, from which intervals and collectives are derived.
        reduction_s_per_byte: The measured time that a collective spends on summing.
        released: Whether to offer only the candidates of gossim 0.2.0, so that its runs are found again.

    Attributes:
        notes: Sentences on candidates that are omitted or inexact.
        round_s: The seconds per step of all-reduce without overlap.
        averaging_s: The part of `round_s` that its collective takes.

    Raises:
        InputError: If all-reduce cannot run on the cluster.
    """

    def __init__(self, sections: Sections, reduction_s_per_byte: float = 0.0, released: bool = False):
        self.cluster = cluster = settings_of(sections)
        if cluster.workers < 2 or cluster.network is None:
            raise InputError("workers = 1: comparing algorithms needs at least 2 workers")
        self.released, self.reduction_s_per_byte, self.notes = released, reduction_s_per_byte, list[str]()
        self.is_iid = get_path(sections, "problem.data.partition") in (None, "iid", {"name": "iid"})
        self.step_s = mean_gradient_s(cluster, math.inf)
        per_message = cluster.network.has_jitter_or_loss
        collective, self.round_s, self.averaging_s, ring_s = _usual_collective(sections, per_message)
        if ring_s > self.round_s:
            self.notes.append(
                f"All-reduce uses a faster collective than a ring. If your library uses a ring, as NCCL and Gloo often "
                f"do, a step without overlap takes about {format_3_digits(ring_s)} s."
            )
        self.algorithms = self._runnable(sections, dict(self._algorithms(collective)))

    def candidates(self, sections: Sections, folder: Path, trains: bool) -> Candidates:
        """Return the algorithms, the remedies that apply to this version of the cluster and, in training, the controls.

        Logs and matrices of a part of the cluster are written to `folder`.
        """
        if self.released:
            alone = Candidate({"algorithm": {"name": "sgd"}, "workers": 1}, "worker 0 alone")
            return self.algorithms | self._runnable(sections, {ALONE: alone} if trains and self.is_iid else {})
        cluster = settings_of(sections)
        more = dict(self._remedies(sections, cluster, folder, trains))
        if trains:
            more[NO_COMMUNICATION] = Candidate({"algorithm": {"name": "sgd"}}, "no communication", Change.CONTROL)
        together = self.algorithms | self._runnable(sections, more)
        return dict(sorted(together.items(), key=lambda pair: pair[1].change != Change.NONE))

    def _algorithms(self, usual: Any) -> Iterator[tuple[str, Candidate]]:
        """Yield the algorithms, with intervals at which communication takes at most about half of the time."""

        def candidate(label: str, change: Change, name: str, **parameters: Any) -> Candidate:
            return Candidate({"algorithm": {"name": name, **parameters}}, label, change)

        steps_per_average = self.averaging_s / self.step_s
        interval = min(max(1, math.ceil(steps_per_average)), MAX_PERIOD)
        short = max(interval, MIN_PERIOD)
        collective = usual if self.released else self._best(self.cluster, overlap=False)["collective"]
        yield ALLREDUCE, candidate("all-reduce without overlap", Change.NONE, "allreduce", collective=usual)
        if not self.released:
            yield from self._overlapping(short)
        if self.is_iid and self.cluster.workers > 2:
            label = "all-reduce without the slowest gradient"
            yield "backup", candidate(label, Change.NONE, "allreduce", collective=collective, backup=1)
        for period in (short, 4 * short):
            label = f"local SGD averaging every {period} steps"
            drift = Change.SHORT_DRIFT if period <= SHORT_PERIOD else Change.LONG_DRIFT
            yield f"local_{period}", candidate(label, drift, "local_sgd", period=period, collective=collective)
        if not self.released:
            label, diloco = f"DiLoCo every {4 * short} steps", {"period": 4 * short, "collective": collective}
            yield "diloco", candidate(label, Change.OUTER_OPTIMIZER, "diloco", outer=dict(OUTER), **diloco)
        every = f" every {interval} steps" if interval > 1 else ""
        probability = float(f"{1 / max(10, 2 * steps_per_average):.1g}")
        yield "gosgd_push", candidate("push gossip", Change.GOSSIP, "gosgd_push", push_probability=probability)
        yield "adpsgd", candidate(f"pairwise gossip{every}", Change.GOSSIP, "adpsgd", local_steps=interval)
        ring = candidate(f"gossip on a ring{every}", Change.GOSSIP, "dpsgd", local_steps=interval)
        yield "dpsgd", ring._replace(arm=ring.arm | {"topology": "ring"})

    def _best(self, cluster: Arm, overlap: bool = True) -> Sections:
        """Return the fastest all-reduce on a cluster. It gets its timeout later, by the rule of all candidates."""
        best = synchronous.best_allreduce(cluster, overlap, reduction_s_per_byte=self.reduction_s_per_byte)
        return {key: value for key, value in best.items() if key not in ("timeout_s", "reduction_s_per_byte")}

    def _overlapping(self, accumulated: int) -> Iterator[tuple[str, Candidate]]:
        """Yield the baseline, the same with smaller buckets if those help, and with gradient accumulation."""
        best = self._best(self.cluster)
        baseline, gain = _with_default_buckets(self.cluster, best)
        self.notes.append(f"The baseline, {BASELINE}, uses {_describe(baseline, bool(self.cluster.faults))}.")
        yield BASELINE, Candidate({"algorithm": dict(baseline)}, "DDP")
        if gain >= MIN_GAIN:
            yield TUNED, Candidate({"algorithm": dict(best)}, f"DDP with {best['buckets']} buckets")
        if self.cluster.accumulate > 1:
            self.notes.append(
                f"A step accumulates {self.cluster.accumulate} minibatches, each of which takes the stated step time. "
                "For more gradient accumulation, pass --what-if 'optimizer.accumulate*=4'."
            )
            return
        change = Change.LARGER_BATCH if accumulated <= MODERATE_ACCUMULATION else Change.MUCH_LARGER_BATCH
        optimizer = {"accumulate": accumulated} | ({} if self.cluster.optimizer else {"learning_rate": 0.1})
        arm = {"algorithm": best if gain >= MIN_GAIN else baseline, "optimizer": optimizer}
        yield f"accumulate_{accumulated}", Candidate(arm, f"DDP accumulating {accumulated} gradients", change)

    def _remedies(
        self, sections: Sections, cluster: Arm, folder: Path, trains: bool
    ) -> Iterator[tuple[str, Candidate]]:
        """Yield the ways to keep synchronous SGD and avoid slow machines or links, where they can help."""
        times = relative_step_times(cluster)
        if balanced := balanced_batches(sections, cluster, times):
            ddp = self.algorithms.get(TUNED, self.algorithms[BASELINE])
            arm = {"algorithm": dict(ddp.arm["algorithm"]), **balanced}
            self.notes.append(
                "Balanced batches keep the global batch, and assume a step time proportional to the batch."
            )
            yield "balanced", Candidate(arm, "DDP with balanced batches")
        if not self.is_iid:
            return
        parts = {}
        if 1 < len(fast := without_slowest(times)) < cluster.workers:
            slow = sorted({*range(cluster.workers)} - {*fast})
            parts["without_slowest"] = fast, f"DDP without {name_workers(slow, 'slowest')}"
        regions = regions_of(cluster, message_bytes(cluster))
        region = max(regions, key=lambda members: len(members) / times[members].max())
        if 1 < len(region) < cluster.workers and region != fast:
            parts["one_region"] = region, f"DDP on {name_workers(region, 'closely linked')} alone"
        fastest = int(times.argmin())
        alone_s = cluster.workers * (self.round_s - self.averaging_s) * times[fastest] / times.max()
        if trains or MIN_GAIN * alone_s < self.round_s:
            parts[ALONE] = [fastest], f"worker {fastest} alone"
        for name, (members, label) in parts.items():
            try:
                arm = subcluster(cluster, members, folder)
                algorithm = self._best(settings_of(sections, arm)) if len(members) > 1 else {"name": "sgd"}
            except InputError as error:
                self.notes.append(f"{name} is left out: {error_summary(error)}")
            else:
                yield name, Candidate({"algorithm": algorithm, **arm}, label)

    def _runnable(self, sections: Sections, candidates: Candidates) -> Candidates:
        """Give the candidates the reduction time and timeouts that the cluster needs, and return those that run."""
        cluster, runnable = self.cluster, {}
        assert cluster.network is not None
        for name, candidate in candidates.items():
            algorithm = candidate.arm["algorithm"]
            if self.reduction_s_per_byte and "collective" in algorithm:
                if "reduction_s_per_byte" in ALGORITHMS[algorithm["name"]].model_fields:
                    algorithm["reduction_s_per_byte"] = float(f"{self.reduction_s_per_byte:.4g}")
                else:
                    self.notes.append(f"{name} does not include the measured reduction time, so it appears too fast.")
            can_stall = cluster.faults or cluster.network.can_lose_messages
            if can_stall and not (cluster.restart and "collective" in algorithm) and not algorithm.get("buckets"):
                steps = algorithm.get("period") or algorithm.get("local_steps") or accumulation_of(candidate.arm)
                timeout_s = round_2_digits(3 * (self.round_s + steps * self.step_s))
                candidate.arm["algorithm"] = with_timeout(algorithm, timeout_s)
            try:
                steps_per_s(sections | {"unused": "warn"}, {name: candidate.arm}, 1)
                runnable[name] = candidate
            except (InputError, RunError) as error:
                if name in (ALLREDUCE, BASELINE):
                    raise
                self.notes.append(f"{name} is left out: {error_summary(error)}")
        return runnable


def _usual_collective(sections: Sections, per_message: bool) -> tuple[Any, float, float, float]:
    """Return the collective of the arm `allreduce`, and the seconds of its step, its collective and a ring's step."""
    names = ("ring", "direct" if sections["workers"] <= 64 else "rabenseifner")
    collectives = {name: {"name": name, "events": True} if per_message else name for name in names}
    arms = {
        name: {"algorithm": {"name": "allreduce", "collective": collective}} for name, collective in collectives.items()
    }
    results = run(timing_scenario(sections | {"faults": []}, arms, 10), gradients=False, quiet=True)
    round_s, sending_s = results.summary()["time_s"] / 10, results.activities.groupby("arm")["sending_s"].mean() / 10
    # Prefer the ring, which libraries implement, unless the alternative is clearly faster.
    best = names[1] if round_s[names[1]] < 0.9 * round_s["ring"] else "ring"
    return collectives[best], round_s[best], sending_s[best], round_s["ring"]


def _with_default_buckets(cluster: Arm, best: Sections) -> tuple[Sections, float]:
    """Return the `best` all-reduce with PyTorch's default buckets, and the factor by which that is slower.

    The best buckets are kept if there would be too many default ones, or these would be slower than no overlap.
    """
    if not isinstance(best.get("buckets"), int) or message_bytes(cluster) > max(synchronous.BUCKET_COUNTS) * DDP_BYTES:
        return best, 1.0
    variants = (best, best | {"buckets": "ddp"}, best | {"buckets": None})
    tuned, default, without = (synchronous.steps_per_s(cluster, one, 2 * cluster.workers) for one in variants)
    return (variants[1], tuned / default) if MIN_GAIN * default >= without else (best, 1.0)


def _describe(allreduce: Sections, has_faults: bool) -> str:
    collective, buckets = allreduce["collective"], allreduce.get("buckets")
    start = f"the collective {collective if isinstance(collective, str) else collective['name']} and"
    if buckets is None:
        reason = "is not simulated with failures" if has_faults else f"would gain at most {CLEAR_GAIN - 1:.0%} here"
        return f"{start} no overlap, because overlap {reason}"
    sizes = "PyTorch's default" if buckets == "ddp" else buckets
    return f"{start} {sizes} buckets, which overlap with the last two thirds of a step"
