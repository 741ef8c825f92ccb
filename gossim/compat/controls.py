"""The controls of earlier releases, with which a comparison that one of them began continues."""

from __future__ import annotations

from typing import Any

from ..analysis.controls.arms import ControlRules
from ..analysis.controls.synchronous import ROUNDS, allreduce_steps_per_s, best_allreduce, fast_workers, round_timeout_s
from ..scenario.arm import Arm
from ..scenario.overrides import Sections


class ControlRules06(ControlRules):
    """The rules of gossim 0.6."""

    CAVEAT = (
        "an earlier gossim began this comparison, so it lacks the one-hop collective and delayed averaging, which may "
        "be faster; for fair controls, pass --force or another --out"
    )


class ControlRules05(ControlRules):
    """The rules of gossim 0.4 and 0.5."""

    CAVEAT = (
        "an earlier gossim began this comparison, so it lacks a candidate for synchronous SGD that may be faster; "
        "for fair controls, pass --force or another --out"
    )

    def fast_members(self) -> list[int]:
        return fast_workers(self.cluster) or list(range(self.cluster.workers))

    def with_absent_workers(self, members: list[int]) -> Sections:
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

    def allreduce(self, cluster: Arm, **fixed: Any) -> Sections:
        best = best_allreduce(cluster, not cluster.faults, **fixed, **self.fixed)
        if "timeout_s" in best:
            speed = allreduce_steps_per_s(cluster, best, ROUNDS * cluster.workers)
            best["timeout_s"] = round_timeout_s((cluster.workers - fixed.get("backup", 0)) / speed)
        return best

    def with_absent_workers(self, members: list[int]) -> Sections:
        return self.on_workers(members)

    def with_nesterov(self) -> None:
        return None
