"""The thread of a worker that computes gradients, and sleeps the rest of their time.

If the controller knows what will probably follow a gradient, the worker does not wait for the command: it takes the
step on a copy, and begins the next gradient. That is used only if the command then asks for the same minibatch at the
same parameters. So a wrong guess costs time, and changes no parameter.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Sequence
from functools import partial
from queue import SimpleQueue
from typing import NamedTuple

import torch

from ..problems.problem import Problem
from .allreduce import Sums
from .vectors import Vectors


class SpeculativeStep(NamedTuple):
    """What follows a gradient g at x.

    Attributes:
        step: `keep` and `rate`, if the next gradient is at keep · x − rate · g.
        listens: Whether a message that has arrived meanwhile comes first.
        average: A share and a size in bytes, if g first becomes the sum of share · g over all workers.
    """

    step: Sequence[float] | None = None
    listens: bool = False
    average: tuple[float, int] | None = None


class _Gradient(NamedTuple):
    number: int
    at: torch.Tensor
    vector: torch.Tensor
    begun_s: float
    seconds: float


class Stepper:
    """Carries out `gradient` and `work` in the order of their calls. `report` gets each ticket, start and end."""

    def __init__(self, worker: int, problem: Problem | None, vectors: Vectors, sums: Sums, report: Callable[..., None]):
        self.worker, self.problem, self.vectors, self.sums, self.report = worker, problem, vectors, sums, report
        self.has_news = False
        self._todo, self._given_up = SimpleQueue[Callable[[], None]](), threading.Event()
        self._last = _Gradient(-1, vectors.like, vectors.like, 0.0, 0.0)
        self._guess: _Gradient | None = None
        self._spent_s = 0.0  # on gradients since the last work

    def run(self) -> None:
        while True:
            self._todo.get()()

    def gradient(self, out: int, at: int, number: int) -> None:
        read = SimpleQueue[torch.Tensor]()
        self.vectors.when([at], read.put)
        self._todo.put(lambda: self._gradient(out, read.get(), number))

    def work(self, ticket: int, seconds: float, speculative_step: SpeculativeStep) -> None:
        """Let the gradients since the last call last at least `seconds`. Earlier work that still sleeps is given up."""
        self._given_up.set()
        self._given_up = threading.Event()
        self._todo.put(partial(self._work, ticket, seconds, SpeculativeStep(*speculative_step), self._given_up))

    def _gradient(self, out: int, at: torch.Tensor, number: int) -> None:
        if self._guess and self._guess.number == number and torch.equal(self._guess.at, at):
            self._last = self._guess
        else:
            self._guess = None
            if self.vectors.is_wanted(out):  # a slow worker would fall behind with gradients that it has given up
                self._last = self._computed(at, number)
        self._spent_s += self._last.seconds
        self.vectors.put(out, self._last.vector)

    def _computed(self, at: torch.Tensor, number: int) -> _Gradient:
        begun_s = time.monotonic()
        vector = self.problem.gradient(at, self.worker, number) if self.problem else at
        if vector.is_cuda:
            torch.cuda.synchronize(vector.device)
        return _Gradient(number, at, vector, begun_s, time.monotonic() - begun_s)

    def _work(self, ticket: int, seconds: float, speculative_step: SpeculativeStep, given_up: threading.Event) -> None:
        begun_s = self._guess.begun_s if self._guess else time.monotonic() - self._spent_s
        seconds, self._spent_s, self._guess = max(seconds, self._spent_s), 0.0, None
        if (left_s := begun_s + seconds - time.monotonic()) > 0:
            given_up.wait(left_s)
            seconds = max(seconds, time.monotonic() - begun_s)
        with self.vectors.lock:  # so that the controller hears of a message in the same order
            has_news, self.has_news, now_s = self.has_news, False, time.monotonic()
            self.report("ended", ticket, now_s - seconds, now_s)
        number, at, vector, _, _ = self._last
        if speculative_step.average:
            vector = self.sums.add_ahead(speculative_step.average[0] * vector, speculative_step.average[1])
        if speculative_step.step and not (speculative_step.listens and has_news) and not given_up.is_set():
            begun_s, (keep, rate) = time.monotonic(), speculative_step.step
            guess = self._computed(self.vectors.combined([keep, -rate], at, vector), number + 1)
            self._guess = guess._replace(begun_s=begun_s, seconds=time.monotonic() - begun_s)
