"""The controls of earlier releases, with which a comparison that one of them began continues."""

from __future__ import annotations

from typing import Any, ClassVar

from ..cluster.network.section import NetworkSettings
from ..controls.arms import ControlRules
from ..controls.batches import accumulating
from ..controls.subcluster import relative_step_times
from ..controls.synchronous import (
    ROUNDS,
    allreduce_steps_per_s,
    best_allreduce,
    fast_workers,
    round_of,
    round_timeout_s,
)
from ..scenario.arm import Arm
from ..scenario.overrides import ScenarioDict
from ..scenario.scenario import Scenario
from ..settings import Settings


class _NetworkAtStart(NetworkSettings):
    """Up to gossim 0.12, a replayed network was judged by its start, and collectives kept their formulas on it."""

    @property
    def is_sampled_over_time(self) -> bool:
        return False

    @property
    def needs_messages(self) -> bool:
        return self.has_jitter_or_loss


class ControlRules012(ControlRules):
    """The rules of gossim 0.12."""

    CAVEAT = (
        "an earlier gossim began this comparison, so its baselines are older: they were chosen for the start of the "
        "replayed series, and their stored runs escaped its delays; for fair controls, pass --force or another --out"
    )

    @classmethod
    def caveats(cls, scenario: Scenario) -> list[str]:
        """Return the `CAVEAT` if it applies. That of 0.12 concerns only replayed networks."""
        is_replayed = scenario.network is not None and scenario.network.changes
        return [cls.CAVEAT] if is_replayed or cls is not ControlRules012 else []

    def runs_out_of_workers(self, control: Arm) -> bool:
        return False

    @staticmethod
    def as_timed(arm: Arm) -> Arm:
        if arm.network is None or not arm.network.changes:
            return arm
        network = _NetworkAtStart.model_construct(arm.network.model_fields_set, **dict(arm.network))
        return arm.model_copy(update={"network": network})


class ControlRules011(ControlRules012):
    """The rules of gossim 0.11."""

    CAVEAT = (
        "an earlier gossim began this comparison, so its baselines are older: if workers fail, only they detect that, "
        "and almost at once; if delays are random or steps have a fixed cost, they may be too weak; for fair "
        "controls, pass --force or another --out"
    )
    SHARES_DETECTOR = False
    proportional_times = staticmethod(relative_step_times)

    @staticmethod
    def draws_for(cluster: Settings) -> int:
        return 1

    @staticmethod
    def with_detector_of_arms(cluster: Scenario, scenario: Scenario) -> tuple[Scenario, list[str]]:
        return cluster, []

    def backups_for_failures(self) -> int:
        return 0


class ControlRules010(ControlRules011):
    """The rules of gossim 0.10."""

    CAVEAT = (
        "an earlier gossim began this comparison, so its baselines are older: it lacks local SGD that averages by the "
        "clock, which may be the fastest if workers wait for each other; to include it, pass --force or another --out"
    )

    def with_timed_average(self) -> None:
        return None


class ControlRules09(ControlRules010):
    """The rules of `--controls` in gossim 0.7 to 0.9."""

    CAVEAT = (
        "an earlier gossim began this comparison, so its baselines are older: late workers leave a step at no cost, "
        "and accumulation stretches limits and schedules in steps; for fair controls, pass --force or another --out"
    )
    LATE_WORKERS: ClassVar[ScenarioDict] = {}

    @staticmethod
    def accumulating(cluster: Arm, count: int, timeout_s: float | None) -> ScenarioDict:
        values = accumulating(cluster, count, timeout_s)
        return {key: value for key, value in values.items() if not key.endswith("steps")}


class ControlRules06(ControlRules09):
    """The rules of gossim 0.6, which `map` and `rank` kept until 0.9."""

    CAVEAT = (
        "an earlier gossim began this comparison, so its baselines are older: it lacks the one-hop collective and "
        "delayed averaging, and late workers leave a step at no cost; for fair controls, pass --force or another --out"
    )
    HAS_ONE_HOP = False

    def averaging_s(self, cluster: Arm, members: list[int]) -> float:
        return round_of(cluster, members).averaging_s

    def with_delayed_average(self) -> None:
        return None


class ControlRules05(ControlRules06):
    """The rules of gossim 0.4 and 0.5."""

    CAVEAT = (
        "an earlier gossim began this comparison, so it lacks a candidate for synchronous SGD that may be faster; "
        "for fair controls, pass --force or another --out"
    )

    def fast_members(self) -> list[int]:
        return fast_workers(self.cluster) or list(range(self.cluster.workers))

    def with_absent_workers(self, members: list[int]) -> ScenarioDict:
        self.on_workers(members)  # raises InputError if files number the workers
        return super().with_absent_workers(members)

    def with_balanced_batches(self) -> None:
        return None

    def with_accumulation(self) -> None:
        return None


class ControlRules03(ControlRules05):
    """Has no overlap and no tuned timeout under faults, no momentum, and gives the fast workers all the data."""

    CAVEAT = (
        "gossim 0.3.0 began this comparison, so its controls have no overlap and no tuned timeout if workers fail, "
        "have no Nesterov momentum, and keep the data of workers that they leave out; for fair controls, pass --force "
        "or another --out"
    )

    def allreduce(self, cluster: Arm, **fixed: Any) -> ScenarioDict:
        best = best_allreduce(cluster, not cluster.faults, **fixed, **self.fixed)
        if "timeout_s" in best:
            speed = allreduce_steps_per_s(cluster, best, ROUNDS * cluster.workers)
            best["timeout_s"] = round_timeout_s((cluster.workers - fixed.get("backup", 0)) / speed)
        return best

    def with_absent_workers(self, members: list[int]) -> ScenarioDict:
        return self.on_workers(members)

    def with_nesterov(self) -> None:
        return None
