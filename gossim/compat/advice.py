"""Find the rules under which stored advice continues, so that it keeps its runs."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

from ..decide.advice.advisor import Advisor
from ..decide.advice.workspace import PILOT, RUN
from ..errors import InputError
from ..tables.run_directory import RunDirectory
from .advice_0_2 import Advisor02
from .advice_0_3 import Advisor03
from .advice_0_5 import Advisor05
from .advice_0_8 import Advisor08
from .advice_0_9 import Advisor09
from .advice_0_11 import Advisor011
from .advice_0_12 import Advisor012
from .releases import Release, rules_of

ADVISORS: dict[Release, type[Advisor]] = {
    (0, 2): Advisor02,
    (0, 3): Advisor03,
    (0, 5): Advisor05,
    (0, 8): Advisor08,
    (0, 9): Advisor09,
    (0, 11): Advisor011,
    (0, 12): Advisor012,
}


def advisor_for(out: Path) -> type[Advisor]:
    for name in (PILOT, RUN):
        with suppress(InputError):
            version = RunDirectory(out / name).manifest()["versions"]["gossim"]
            return rules_of(version, ADVISORS) or Advisor
    return Advisor
