"""The rules of the advice in gossim 0.3, under which advice that this release began continues."""

from __future__ import annotations

from typing import Any

import numpy as np

from ..controls.subcluster import relative_step_times, subcluster
from ..decide.advice.candidates import BASELINE, MIN_GAIN, Candidates, Change
from ..decide.advice.selection import BACKUP, NamedCandidates, Subcluster, algorithm_candidate
from ..formatting import format_workers
from ..scenario.arm import Arm
from ..scenario.overrides import ScenarioDict
from .advice_0_5 import Selector05
from .advice_0_8 import Advisor08


class Selector03(Selector05):
    """Has exactly one backup worker, and overlooks slow workers that are drawn or cost less than 5%.

    It has no PowerSGD, no DiLoCo with overlap, no momentum for synchronous SGD, and no overlap if workers can fail.
    """

    def _algorithms(self, usual: Any) -> NamedCandidates:
        yield from super()._algorithms(usual)
        yield from self._one_backup(self._best_allreduce(self.cluster, overlap=False)["collective"])

    def _best_allreduce(self, cluster: Arm, overlap: bool = True, **fixed: Any) -> ScenarioDict:
        return super()._best_allreduce(cluster, overlap and not cluster.faults, **fixed)

    def _baseline_note(self, baseline: ScenarioDict) -> str:
        if self.cluster.faults:
            return f"The baseline, {BASELINE}, has no overlap, because gossim 0.3.0 did not simulate it with failures."
        return super()._baseline_note(baseline)

    def _one_backup(self, collective: Any) -> NamedCandidates:
        if self.is_iid and self.cluster.workers > 2:
            label = "all-reduce without the slowest gradient"
            yield BACKUP, algorithm_candidate(label, Change.NONE, "allreduce", collective=collective, backup=1)

    def _for_slow_links(self, diloco: ScenarioDict) -> NamedCandidates:
        return iter(())

    def _with_momentum(self, sections: ScenarioDict, candidates: Candidates) -> NamedCandidates:
        return iter(())

    def _backup(self, cluster: Arm) -> NamedCandidates:
        return iter(())

    def _fast_workers(self, cluster: Arm) -> Subcluster | None:
        times = relative_step_times(cluster)
        order = np.argsort(times, kind="stable")
        throughputs = np.arange(1, len(times) + 1) / times[order]
        count = int(throughputs.argmax()) + 1
        if count == 1 or throughputs.max() < MIN_GAIN * throughputs[-1]:
            return None
        slow = sorted(order[count:].tolist())
        return Subcluster(sorted(order[:count].tolist()), f"DDP without {format_workers(slow, 'slowest')}", subcluster)

    def _one_worker(self, cluster: Arm) -> Subcluster:
        fastest = int(relative_step_times(cluster).argmin())
        return Subcluster([fastest], f"worker {fastest} alone", subcluster)


class Advisor03(Advisor08):
    SELECTOR = Selector03
    USUAL_CANDIDATES = 12
    CAVEATS = (
        "gossim 0.3.0 began this advice, so it does not search for the best number of backup workers, and a better "
        "synchronous method may be missing. For that search, PowerSGD and DiLoCo with overlap, pass --force or "
        "another --out.",
    )
