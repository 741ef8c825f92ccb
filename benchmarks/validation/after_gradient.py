"""AD-PSGD as the recorded processes ran it."""

from __future__ import annotations

from collections.abc import Generator
from typing import Any

from gossim.algorithms.adpsgd import ADPSGD
from gossim.sim.nodes.worker import Worker


class AveragesAfterGradient(ADPSGD):
    """A process that computes a gradient merges an answer afterwards, and not when it arrives.

    The neighbour still moves when it is asked. No step or message takes another time than in `adpsgd`.
    """

    def worker(self, w: Worker) -> Generator[Any, Any, None]:
        while (peer := w.random_peer()) is not None:
            sent = w.draft(w.row)
            asked = w.ask(peer, "average", [w.row], by_lot=False)
            gradient, computed = w.gradient(), w.compute()
            answer = yield from w.answered(asked, computed)
            yield computed
            assert answer is not None  # there is no timeout
            w.combine(w.row, (1.0, w.row), (0.5, answer.row), (-0.5, sent))
            w.use_up(answer)
            w.drop(sent)
            w.step(gradient)
