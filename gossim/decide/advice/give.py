"""Answer a saved request, under the rules of the release that began its directory."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from ...compat.advice_0_2 import Advisor02
from ...compat.advice_0_3 import Advisor03
from ...compat.advice_0_5 import Advisor05
from ...compat.advice_0_8 import Advisor08
from ...compat.advice_0_9 import Advisor09
from ...compat.advice_0_11 import Advisor011
from ...process.console import new_console
from ...runner.progress_bars import StageProgress
from .advisor import SEEDS, Advisor
from .answer import Answer
from .inputs.request import AdviceRequest
from .workspace import begun_by

EARLIER_RULES: dict[str, type[Advisor]] = {
    "0.2": Advisor02,
    "0.3": Advisor03,
    "0.4": Advisor05,
    "0.5": Advisor05,
    "0.6": Advisor08,
    "0.7": Advisor08,
    "0.8": Advisor08,
    "0.9": Advisor09,
    "0.10": Advisor011,
    "0.11": Advisor011,
}
"""The releases whose advice has other runs than today's. Advice that one of them began keeps its runs."""


def give_advice(
    request: AdviceRequest,
    out: Path,
    *,
    what_if: Mapping[str, Any],
    seeds: int | None = None,
    minutes: float = 10.0,
    jobs: int | None = None,
    force: bool = False,
    quiet: bool = False,
) -> Answer:
    """Answer a request that has been saved in `out`, and write the answer there. Progress goes to standard error."""
    console = new_console(stderr=True, quiet=quiet, highlight=False, markup=False)
    kind = Advisor if force else _advisor_for(out)
    advisor = kind(
        request,
        out,
        seeds or SEEDS,
        minutes,
        jobs,
        force,
        bars=lambda scenario: StageProgress(scenario, console),
        on_stage=console.print,
        may_reduce_seeds=seeds is None,
    )
    answer = advisor.answer(what_if)
    answer.write(out)
    return answer


def _advisor_for(out: Path) -> type[Advisor]:
    version = begun_by(out) or ""
    release = ".".join(version.split(".")[:2])
    return EARLIER_RULES.get(release, Advisor)
