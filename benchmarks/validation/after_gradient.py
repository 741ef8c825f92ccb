"""AD-PSGD as the recorded processes ran it."""

from __future__ import annotations

from collections.abc import Generator
from typing import Any

from gossim.algorithms import Worker
from gossim.algorithms.adpsgd import ADPSGD


class AveragesAfterGradient(ADPSGD):
    """A process that computes a gradient merges an answer afterwards, and not when it arrives.

    The neighbour still moves when it is asked. No step or message takes another time than in `adpsgd`.
    """

    def worker(self, w: Worker) -> Generator[Any, Any, None]:
        while (peer := w.random_peer()) is not None:
            sent = w.x
            asked = w.ask(peer, "average", [sent], by_lot=False)
            computing = w.compute_gradient(counts=False, wait=False)
            answer = yield from w.answered(asked, computing)
            gradient = yield from computing
            assert answer is not None  # there is no timeout
            w.x = w.x + answer.vectors[0] / 2 - sent / 2
            w.count_step()  # only now, so that this step does not add to the staleness of the answer
            w.step(gradient)
