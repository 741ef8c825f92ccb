"""The rules of the advice in gossim 0.9, under which advice that this release began continues."""

from __future__ import annotations

from typing import ClassVar

from ..decide.advice.selection import CandidateSelector
from ..scenario.overrides import ScenarioDict
from .advice_0_11 import Selector011
from .advice_0_12 import Advisor012


class Selector09(Selector011):
    """Lets late workers abandon their steps, and keeps a schedule's steps when it accumulates gradients."""

    LATE_WORKERS: ClassVar[ScenarioDict] = {}

    def _with_shorter_schedule(self, arm: ScenarioDict, accumulated: int) -> ScenarioDict:
        return arm


class Advisor09(Advisor012):
    SELECTOR: ClassVar[type[CandidateSelector]] = Selector09
    CAVEATS = (
        "An earlier gossim began this advice, so its baselines are older: backup workers leave a stall at no cost, and "
        "accumulation stretches a schedule in steps. To correct both, pass --force or another --out.",
    )
