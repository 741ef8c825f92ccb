"""The controls of gossim 0.3, with which a comparison that this release began continues."""

from __future__ import annotations

from typing import Any

from ..analysis.controls.arms import ControlRules
from ..analysis.controls.synchronous import ROUNDS, allreduce_steps_per_s, best_allreduce, round_timeout_s
from ..scenario.arm import Arm
from ..scenario.overrides import Sections

CAVEAT = (
    "gossim 0.3.0 began this comparison, so its controls have no overlap and no tuned timeout if workers fail, have "
    "no Nesterov momentum, and keep the data of workers that they leave out; for fair controls, pass --force or "
    "another --out"
)


class ControlRules03(ControlRules):
    """Has no overlap and no tuned timeout under faults, no momentum, and gives the fast workers all the data."""

    def allreduce(self, cluster: Arm, **fixed: Any) -> Sections:
        best = best_allreduce(cluster, not cluster.faults, **fixed, **self.fixed)
        if "timeout_s" in best:
            speed = allreduce_steps_per_s(cluster, best, ROUNDS * cluster.workers)
            best["timeout_s"] = round_timeout_s((cluster.workers - fixed.get("backup", 0)) / speed)
        return best

    def without_slow(self) -> Sections | None:
        return self.on_fast_workers()

    def with_nesterov(self) -> None:
        return None
