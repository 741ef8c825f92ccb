"""A worker that fails and recovers."""

from __future__ import annotations

from collections.abc import Generator
from functools import cached_property
from typing import Any

import numpy as np
import simpy

from ...optimizers import Optimizer
from ...program import INITIAL_ROW
from ...rng import Purpose, stream
from ..network.message import Message
from .rpc import Asking


class Recovering(Asking):
    """Fails and recovers.

    Its parameters are then `kept`, `reset`, or `fetched` from another worker, as `returns` says.
    """

    optimizer: Optimizer | None
    running: simpy.Process
    returns: str = "kept"

    @cached_property
    def _random(self) -> np.random.Generator:
        return stream(self.context.seed, Purpose.FETCHES, self.index)

    def crash(self, permanently: bool) -> None:
        """Go down. What its process holds, has received or has not sent is lost. If it is `gone` for good, so is its
        weight.
        """
        context = self.context
        self.stop_stepping()
        self.up, self.gone, self.takes_part = False, permanently, False
        context.watches.changed(self.index)
        self.activity.enter("down")
        for row in sorted(self.drafts):
            context.program.rows.release(row)
        self.drafts.clear()
        self.receive()
        for message in self.in_hand:
            context.network.lose(message)
        self.in_hand.clear()
        self.rounds.forget()
        if self.asked is not None and not self.asked.triggered:
            self.asked.succeed(None)
        context.network.crashed(self.index)
        if permanently:
            self._lose_weight()

    def come_back(self) -> Generator[simpy.Event, Any, None]:
        """Recover, with parameters that are kept, reset, or fetched from a random worker that takes part."""
        answer = (yield from self._fetch()) if self.returns == "fetched" else None
        if answer is not None:
            self._lose_weight()
            self.combine(self.row, (1.0, answer.row))
            self.alpha, self.version = answer.alpha, answer.version or 0
            self.use_up(answer)
            if self.optimizer:
                self.optimizer.restart()
        else:
            self.begin_alone()
        self.round = max([self.round, *(other.round for other in self.peers.workers if other.takes_part)])
        self.takes_part = True

    def begin_alone(self) -> None:
        """Continue with its own parameters, or the initial ones, because there is no worker to ask or nothing to ask
        for.
        """
        if self.returns == "reset":
            self.combine(self.row, (1.0, INITIAL_ROW))
            self.version = 0
            if self.optimizer:
                self.optimizer.restart()

    def take_over(self, other: Recovering) -> None:
        """Set x and the optimizer's state to those of `other`."""
        self.combine(self.row, (1.0, other.row))
        if self.optimizer and other.optimizer:
            self.optimizer.take_over(other.optimizer)

    def _fetch(self) -> Generator[simpy.Event, Any, Message | None]:
        """Ask other workers until one answers. A partition leaves out those that it cannot reach, if it can reach any.

        Returns:
            The answer. It is None if no other worker takes part, and this one is drawn to start first.
        """
        first: object = None
        while True:
            peers = [worker for worker in self.peers.workers if worker.takes_part]
            if not peers and first is self:
                return None
            if not peers:
                first = yield self.context.lottery.enter(self)
                continue
            first = None
            peers = [worker for worker in peers if not self._is_cut_off_from(worker.index)] or peers
            peer = peers[int(self._random.random() * len(peers))]
            answer = yield self.ask(peer.index, "give_half", reliable=True)
            if answer is not None:
                return answer

    def _is_cut_off_from(self, other: int) -> bool:
        return self.context.network.parted(self.index, other, self.context.clock.now)

    def stop_stepping(self) -> None:
        """Give up the gradient that it is computing."""

    def _lose_weight(self) -> None:
        if self.alpha is not None:
            self.context.network.alpha_lost += self.alpha * self.context.network.unit
            self.alpha = 0 * self.alpha
