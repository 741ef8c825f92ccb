"""The order of events at the same tick, in cases in which it decides whose work counts."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import cached_property
from typing import TypeVar

import numpy as np
import simpy

from ...rng import Purpose, stream
from .clock import Clock

T = TypeVar("T")


class Ties:
    """Breaks ties of one run at random, from a separate stream. Without a tie, nothing is drawn."""

    def __init__(self, seed: int, purpose: Purpose = Purpose.TIES):
        self.seed, self.purpose = seed, purpose

    @cached_property
    def _random(self) -> np.random.Generator:
        return stream(self.seed, self.purpose)

    def shuffled(self, tied: Sequence[T]) -> list[T]:
        """Return all of `tied` in a new random order. All orders are equally likely."""
        if len(tied) < 2:
            return list(tied)
        numbers = self._random.random(len(tied))
        return [tied[index] for index in numbers.argsort(kind="stable")]


class Lottery:
    """Draws one of the participants that enter at the same tick."""

    def __init__(self, clock: Clock, ties: Ties):
        self.clock = clock
        self.ties = ties
        self._entered: list[object] = []
        self._drawn = clock.event()

    def enter(self, participant: object) -> simpy.Event:
        """Take part in the draw at the end of this instant. The event's value is the one that is drawn."""
        if not self._entered:
            self.clock.at_deadline(0, self._draw)
        self._entered.append(participant)
        return self._drawn

    def _draw(self) -> None:
        entered, drawn = self._entered, self._drawn
        self._entered, self._drawn = [], self.clock.event()
        drawn.succeed(self.ties.shuffled(entered)[0])


class Departures:
    """Starts the transfers of one tick at its end, in a random order.

    Those with the same sender and receiver keep their order.
    """

    def __init__(self, clock: Clock, seed: int):
        self.clock = clock
        self.ties = Ties(seed, Purpose.DEPARTURES)
        self._waiting: dict[tuple[int, int], list[Callable[[], None]]] = {}

    def start(self, link: tuple[int, int], begin: Callable[[], None]) -> None:
        """Call `begin`, which starts a transfer from the first to the second worker of `link`, at the end of this
        instant.
        """
        if not self._waiting:
            self.clock.at_deadline(0, self._start_all)
        self._waiting.setdefault(link, []).append(begin)

    def _start_all(self) -> None:
        waiting, self._waiting = self._waiting, {}
        for transfers in self.ties.shuffled(list(waiting.values())):
            for begin in transfers:
                begin()


class Turns:
    """Serves requests in the order of arrival, but those of the same tick in a random order.

    A request is served when all messages of its tick have arrived, before the work that ends at that tick. Requests
    that were sent at this very tick are served together at the end of the instant, before any answer arrives, because
    more of them may follow from work that ends at it.
    """

    def __init__(self, clock: Clock, ties: Ties):
        self.clock = clock
        self.ties = ties
        self._waiting: dict[
            int | None, list[Callable[[], None]]
        ] = {}  # by node; None for requests that were sent at this tick

    def serve(self, node: int, sent: int, callback: Callable[[], None]) -> None:
        """Call `act` when it is its turn, at this tick. It serves a request that was sent at the tick `sent` and has
        reached `node`.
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
