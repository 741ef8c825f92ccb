"""The rules of the advice in gossim 0.10 and 0.11, under which advice that these releases began continues."""

from __future__ import annotations

from typing import ClassVar

from ..decide.advice.selection import CandidateSelector
from .advice_0_12 import Advisor012


class Selector011(CandidateSelector):
    """Times each collective once, even if its delays are random."""

    def _count_draws(self) -> int:
        if super()._count_draws() > 1:
            self.notes.append(
                "An earlier gossim began this advice, and chose its collectives from one draw of the random delays, "
                "so they may be slow. To correct that, pass --force or another --out."
            )
        return 1


class Advisor011(Advisor012):
    SELECTOR: ClassVar[type[CandidateSelector]] = Selector011
