"""The rules of the advice in gossim 0.2, under which advice that this release began continues."""

from __future__ import annotations

from pathlib import Path
from statistics import geometric_mean
from typing import Any

import numpy as np
import pandas as pd

from ..analysis.measures.summary import spent_to_target
from ..decide.advice.advisor import Cases
from ..decide.advice.candidates import ALLREDUCE, ALONE, Candidate, Candidates, Change, arms_of, steps_per_s
from ..decide.advice.outcome import AdviceResults
from ..decide.advice.selection import CandidateSelector, NamedCandidates, algorithm_candidate
from ..decide.advice.short_runs import ShortRuns
from ..decide.advice.timing import Timing, cover_log, min_rounds, stated_rounds
from ..decide.advice.training import SearchRules
from ..decide.advice.workspace import PILOT
from ..formatting import format_3_digits
from ..scenario.overrides import ScenarioDict
from .advice_0_3 import Selector03
from .advice_0_8 import Training08
from .advice_0_12 import Advisor012

RATE_FACTORS = (1 / 16, 1 / 8, 1 / 4, 1 / 2, 1, 2, 4)


class Selector02(Selector03):
    """Has no overlap, no remedies for slow machines and no DiLoCo."""

    def candidates(self, sections: ScenarioDict, folder: Path, trains: bool) -> Candidates:
        if not (trains and self.is_iid):
            return dict(self.algorithms)
        alone = Candidate({"algorithm": {"name": "sgd"}, "workers": 1}, "worker 0 alone")
        return self.algorithms | self._runnable(sections, {ALONE: alone})

    def _algorithms(self, usual: Any) -> NamedCandidates:
        yield ALLREDUCE, algorithm_candidate("all-reduce without overlap", Change.NONE, "allreduce", collective=usual)
        yield from self._one_backup(usual)
        yield from self._local_sgd(usual)
        yield from self._gossip()


class Timing02(Timing):
    """Gives all arms the same, full length, and all seeds."""

    def _short_plans(self) -> dict[str, ShortRuns]:
        return {}

    def _needed_seeds(self, at_most: int) -> int:
        return at_most

    def _full_scenario(self, name: str, notes: list[str]) -> ScenarioDict:
        sections, candidates = self.cases[name]
        arms = arms_of(candidates)
        at_least = max(min_rounds(arms.values()), stated_rounds(sections))
        rounds, covering = cover_log(sections, arms, at_least, self.seeds, notes)
        return self._scenario(sections, covering, rounds, steps_per_s(sections, arms, at_least))

    def _probe_count(self, arm: ScenarioDict) -> int:
        return 50


class Training02(Training08):
    """Has a fixed grid of learning rates."""

    PROBES = 150

    @property
    def rules(self) -> SearchRules:
        return SearchRules(RATE_FACTORS, widens=False, min_steps_factor=0)

    def outcome(
        self, name: str, sections: ScenarioDict, candidates: Candidates, tuned: AdviceResults | None = None
    ) -> AdviceResults:
        """Also relate the times to those that gossim 0.2.0 printed for the same runs."""
        outcome = super().outcome(name, sections, candidates, tuned)
        times = spent_to_target(outcome.results, "time_s")
        means = {arm: geometric_mean(by_seed) for arm, by_seed in times.items() if np.min(by_seed) > 0}
        listed = ", ".join(f"{arm} {format_3_digits(mean)} s" for arm, mean in means.items())
        self.workspace.note(
            name, f"The table has medians. gossim 0.2.0 listed geometric means, without the final average: {listed}."
        )
        return outcome

    def _speeds(self, sections: ScenarioDict, arms: dict[str, ScenarioDict]) -> pd.Series:
        return steps_per_s(sections, arms, min_rounds(arms.values()))


class Advisor02(Advisor012):
    SELECTOR = Selector02
    TRAINING = Training02
    TIMING = Timing02
    CAVEATS = (
        "gossim 0.2.0 began this advice, so it has only the methods of that version, and all-reduce without "
        "overlap is a weak baseline. For DDP, the plain remedies and DiLoCo, pass --force or another --out.",
    )

    def _has_time_for(self, minutes: float) -> bool:
        """Keep that version's decision whether to train."""
        return (self.out / PILOT).exists()

    def _with_16_bits(
        self, selector: CandidateSelector, sections: ScenarioDict, candidates: Candidates, assumed: list[str]
    ) -> Cases:
        return {}
