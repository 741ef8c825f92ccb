"""The rules of the advice in gossim 0.4 and 0.5, under which advice that these releases began continues."""

from __future__ import annotations

from ..scenario.arm import Arm
from .advice_0_8 import Advisor08
from .advice_0_9 import Selector09


class Selector05(Selector09):
    """Leaves out no worker for its slow link, unless it is in another region."""

    def _with_fast_links(self, cluster: Arm) -> None:
        if super()._with_fast_links(cluster) is not None:
            self.notes.append(
                "An earlier gossim began this advice, so it may lack the method that leaves out machines with slow "
                "links. To include it, pass --force or another --out."
            )


class Advisor05(Advisor08):
    SELECTOR = Selector05
