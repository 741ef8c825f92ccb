"""The worker thread that computes gradients, and then sleeps for the rest of the scenario's compute time.

To hide the round trip to the controller, the thread works speculatively. If the controller can predict what follows a
gradient, the worker applies the step to a copy of its parameters and starts the next gradient immediately. The result
is used only if the next command asks for the same minibatch at the same parameters, so a wrong prediction costs time
but changes no parameter.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Sequence
from functools import partial
from queue import SimpleQueue
from typing import NamedTuple

import torch

from ...problems.problem import Problem
from .allreduce import AllReducer
from .vectors import Vectors


class SpeculativeStep(NamedTuple):
    """The controller's prediction of what follows a gradient g at the parameters x.

    Attributes:
        step: (keep, rate) if the next gradient is expected at keep · x − rate · g; None for no prediction.
        listens: Whether the prediction is void if a message has arrived in the meantime.
        average: (share, size in bytes) if g is first replaced by the sum of share · g over all workers.
    """

    step: Sequence[float] | None = None
    listens: bool = False
    average: tuple[float, int] | None = None


class _Gradient(NamedTuple):
    number: int
    at: torch.Tensor
    vector: torch.Tensor
    start_s: float
    seconds: float


class Stepper:
    """Execute the commands `gradient` and `work` in order, and `report` the ticket, start and end of each `work`."""

    def __init__(
        self, worker: int, problem: Problem | None, vectors: Vectors, reducer: AllReducer, report: Callable[..., None]
    ):
        self.worker = worker
        self.problem = problem
        self.vectors = vectors
        self.reducer = reducer
        self.report = report
        self.has_message = False
        self._queue = SimpleQueue[Callable[[], None]]()
        self._cancelled = threading.Event()
        self._last = _Gradient(-1, vectors.like, vectors.like, 0.0, 0.0)
        self._speculative: _Gradient | None = None
        self._spent_s = 0.0  # time spent on gradients since the last `work`

    def run(self) -> None:
        while True:
            self._queue.get()()

    def gradient(self, out: int, at: int, number: int) -> None:
        """Queue the gradient of minibatch `number` at the vector `at`, to be stored as the vector `out`."""
        read = SimpleQueue[torch.Tensor]()
        self.vectors.when_ready([at], read.put)
        self._queue.put(lambda: self._gradient(out, read.get(), number))

    def work(self, ticket: int, seconds: float, speculative_step: SpeculativeStep) -> None:
        """Extend the gradients since the last call to at least `seconds`, and cancel the sleep of any earlier call."""
        self._cancelled.set()
        self._cancelled = threading.Event()
        self._queue.put(partial(self._work, ticket, seconds, SpeculativeStep(*speculative_step), self._cancelled))

    def _gradient(self, out: int, at: torch.Tensor, number: int) -> None:
        if self._speculative and self._speculative.number == number and torch.equal(self._speculative.at, at):
            self._last = self._speculative
        else:
            self._speculative = None
            if self.vectors.is_needed(out):  # skip cancelled gradients, or a slow worker would fall behind
                self._last = self._compute(at, number)
        self._spent_s += self._last.seconds
        self.vectors.put(out, self._last.vector)

    def _compute(self, at: torch.Tensor, number: int) -> _Gradient:
        start_s = time.monotonic()
        vector = self.problem.gradient(at, self.worker, number) if self.problem else at
        if vector.is_cuda:
            torch.cuda.synchronize(vector.device)
        return _Gradient(number, at, vector, start_s, time.monotonic() - start_s)

    def _work(self, ticket: int, seconds: float, speculative_step: SpeculativeStep, cancelled: threading.Event) -> None:
        start_s = self._speculative.start_s if self._speculative else time.monotonic() - self._spent_s
        seconds = max(seconds, self._spent_s)
        self._spent_s = 0.0
        self._speculative = None
        left_s = start_s + seconds - time.monotonic()
        if left_s > 0:
            cancelled.wait(left_s)
            seconds = max(seconds, time.monotonic() - start_s)
        with self.vectors.lock:  # the controller must see this report and message arrivals in the same order
            now_s = time.monotonic()
            has_message = self.has_message
            self.has_message = False
            self.report("ended", ticket, now_s - seconds, now_s)
        number, at, vector, _, _ = self._last
        if speculative_step.average:
            vector = self.reducer.add_speculatively(speculative_step.average[0] * vector, speculative_step.average[1])
        if speculative_step.step and not (speculative_step.listens and has_message) and not cancelled.is_set():
            start_s = time.monotonic()
            keep, rate = speculative_step.step
            guess = self._compute(self.vectors.combined([keep, -rate], at, vector), number + 1)
            self._speculative = guess._replace(start_s=start_s, seconds=time.monotonic() - start_s)
