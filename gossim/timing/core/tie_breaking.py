"""Random tie-breaking for simultaneous events whose order affects the result.

A fixed order would systematically favour the workers with the lowest indices.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import cached_property
from typing import TypeVar

import numpy as np
import simpy

from ...base.rng import Purpose, stream
from .clock import Clock

T = TypeVar("T")


class Ties:
    """Breaks ties at random, using a dedicated random stream. Nothing is drawn unless there is a tie."""

    def __init__(self, seed: int, purpose: Purpose = Purpose.TIES):
        self.seed = seed
        self.purpose = purpose

    @cached_property
    def _random(self) -> np.random.Generator:
        return stream(self.seed, self.purpose)

    def shuffled(self, tied: Sequence[T]) -> list[T]:
        """Return the items of `tied` in a uniformly random order."""
        if len(tied) < 2:
            return list(tied)
        numbers = self._random.random(len(tied))
        return [tied[index] for index in numbers.argsort(kind="stable")]


class Lottery:
    """Picks one winner at random among the participants that enter at the same tick."""

    def __init__(self, clock: Clock, ties: Ties):
        self.clock = clock
        self.ties = ties
        self._entered: list[object] = []
        self._drawn = clock.event()

    def enter(self, participant: object) -> simpy.Event:
        """Enter the draw at the end of the current tick. Returns an event whose value is the winner."""
        if not self._entered:
            self.clock.at_deadline(0, self._draw)
        self._entered.append(participant)
        return self._drawn

    def _draw(self) -> None:
        entered = self._entered
        drawn = self._drawn
        self._entered = []
        self._drawn = self.clock.event()
        drawn.succeed(self.ties.shuffled(entered)[0])


class Departures:
    """Starts all transfers of a tick at the end of that tick, in random order.

    Transfers with the same sender and receiver keep their relative order.
    """

    def __init__(self, clock: Clock, seed: int):
        self.clock = clock
        self.ties = Ties(seed, Purpose.DEPARTURES)
        self._waiting: dict[tuple[int, int], list[Callable[[], None]]] = {}

    def start(self, link: tuple[int, int], begin: Callable[[], None]) -> None:
        """Call `begin` at the end of the current tick, to start a transfer on `link`, a (sender, receiver) pair."""
        if not self._waiting:
            self.clock.at_deadline(0, self._start_all)
        self._waiting.setdefault(link, []).append(begin)

    def _start_all(self) -> None:
        waiting = self._waiting
        self._waiting = {}
        for transfers in self.ties.shuffled(list(waiting.values())):
            for begin in transfers:
                begin()


class Turns:
    """Serves requests in order of arrival, and simultaneous requests in random order.

    A request is served once all messages of its tick have arrived, before any work completes at that tick. Requests
    that were also *sent* at that tick are served together at its end, before any reply arrives, because work that
    completes at the tick may send more of them.
    """

    def __init__(self, clock: Clock, ties: Ties):
        self.clock = clock
        self.ties = ties
        # Queues by node. The key None is for requests that were sent at the current tick.
        self._waiting: dict[int | None, list[Callable[[], None]]] = {}

    def serve(self, node: int, sent: int, callback: Callable[[], None]) -> None:
        """Queue a request that was sent at the tick `sent` and has just reached `node`.

        `callback` is called to serve it, still at the current tick.
        """
        queue = None if sent == self.clock.now else node
        if queue in self._waiting:
            self._waiting[queue].append(callback)
        elif queue is None:
            self._waiting[queue] = [callback]
            self.clock.at_deadline(0, lambda: self._serve_all(queue))
        elif self.clock.more_messages():
            self._waiting[queue] = [callback]
            self.clock.after_messages(lambda: self._serve_all(queue))
        else:
            callback()

    def _serve_all(self, queue: int | None) -> None:
        for callback in self.ties.shuffled(self._waiting.pop(queue)):
            callback()
