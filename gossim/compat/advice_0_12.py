"""The rules of the advice in gossim 0.12, under which advice that this release began continues."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ..decide.advice.advisor import Advisor
from ..decide.advice.answer import Answer
from ..decide.advice.candidates import AS_TIMED, settings_of
from .controls import ControlRules012


class Advisor012(Advisor):
    """Sets up the candidates with the formulas of their collectives, even under a replayed latency."""

    def answer(self, what_if: Mapping[str, Any]) -> Answer:
        network = settings_of(self.request.sections).network
        if network is not None and network.latency_changes:
            self.request.assumed.append(
                "An earlier gossim began this advice, so its stored all-reduces escaped the replayed delays that "
                "gossip paid. To correct that, pass --force or another --out."
            )

        token = AS_TIMED.set(ControlRules012.as_timed)
        try:
            return super().answer(what_if)
        finally:
            AS_TIMED.reset(token)
