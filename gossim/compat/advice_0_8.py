"""The rules of the advice in gossim 0.6 to 0.8, under which advice that these releases began continues."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ..decide.advice.answer import Answer
from ..decide.advice.training import Training
from ..formatting import round_significant
from ..scenario.overrides import ScenarioDict
from .advice_0_9 import Advisor09
from .sampling_0_8 import with_earlier_sampling


class Training08(Training):
    """Gives every candidate the same number of probes, however long it runs."""

    PROBES = 100
    CAVEATS = (
        "An earlier gossim began this advice, so each method has its own interval between probes, and some are noticed "
        "later at the target than others. For equal probes, pass --force or another --out.",
    )

    def _probe(self, sections: ScenarioDict, end_s: float) -> ScenarioDict:
        return {"every_s": round_significant(end_s / self.PROBES, 2)}


class Advisor08(Advisor09):
    TRAINING = Training08

    def answer(self, what_if: Mapping[str, Any]) -> Answer:
        self.request.sections = with_earlier_sampling(self.request.sections)
        return super().answer(what_if)
