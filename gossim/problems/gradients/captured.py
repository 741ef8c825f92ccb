"""The gradient method that replays CUDA graphs on a GPU, several at a time.

Launching the kernels of a small model takes longer than running them. So each *replica* of the model records its
forward and backward pass once, on its own stream, and then replays it. A replay runs the kernels of an ordinary pass,
and therefore gives the same bits: whether a gradient is replayed changes only its speed.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Hashable
from functools import partial

import torch

from ...base.errors import error_line
from ...base.process.call_cache import warn_once
from ..problem import Numbers, Tensors
from .batch import Batch
from .copies import Copy
from .cuda_graph import Graph, replay_together
from .dropout import Masks
from .obstacles import not_replayed
from .on_copies import OnCopies
from .sampled import SampledProblem

WAVES_BEFORE_CAPTURE = 4
"""The number of waves with batches of one shape after which they are captured. Checks and short runs stay below it."""

MAX_SHAPES = 4
"""The number of batch shapes that get graphs. Each has its own memory."""


class Replicas:
    """Up to `count` captured copies of a model, for batches of one shape. Replica k uses row k of each tensor."""

    def __init__(self, count: int, x: torch.Tensor, batch: Batch):
        self.x = x.expand(count, -1).clone()
        self.out = torch.empty_like(self.x)
        self.batches = batch.repeated(count)
        self.graphs: list[Graph] = []
        self.copies: list[Copy] = []  # their tensors must outlive the graphs
        self.is_verified = False

    def capture(self, problem: SampledProblem, copy: Copy) -> None:
        """Add a replica that consists of this copy of the model."""
        number = len(self.graphs)
        x = problem.parts(self.x[number])
        out = problem.parts(self.out[number])
        compute = partial(_unseeded_gradient, copy, x, self.batches.row(number), out)
        self.graphs.append(Graph(compute, problem.device))
        self.copies.append(copy)

    def replay(self, x: torch.Tensor, batches: Tensors, out: torch.Tensor, from_torch: bool) -> None:
        """Write the gradient at each row of `x` into `out`. `batches` are the `tensors` of one batch for each row."""
        count = len(x)
        self.x[:count].copy_(x)
        for fixed, values in zip(self.batches.tensors(), batches, strict=True):
            fixed[:count].copy_(values)

        graphs = self.graphs[:count]
        if from_torch:  # the keys are then on the CPU
            for graph, key in zip(graphs, self.batches.key[:count].tolist(), strict=True):
                graph.generator.manual_seed(key)

        replay_together(graphs)
        out.copy_(self.out[:count])


def _unseeded_gradient(copy: Copy, x: Tensors, batch: Batch, out: Tensors) -> None:
    """Compute a gradient without seeding PyTorch's generator, which a capture forbids. Each replay seeds it instead."""
    if isinstance(copy.draws, Masks):
        copy.draws.begin(batch.key)
    copy.backward(x, batch, out)


class Captured(OnCopies):
    """Replays up to `count` gradients at a time, of a model for which `obstacle_to_capture` has found nothing.

    Single gradients, the first waves and probes are ordinary passes. So is everything after a capture has failed.
    """

    name = "cuda_graphs"

    def __init__(self, problem: SampledProblem, count: int):
        super().__init__(problem)
        self.count = count
        self._waves: Counter[Hashable] = Counter()
        self._replicas: dict[Hashable, Replicas] = {}

    def write_gradients(
        self, problem: SampledProblem, x: Tensors, workers: Numbers, steps: Numbers, out: Tensors
    ) -> None:
        for row, worker, step, gradient in zip(x, workers, steps, out, strict=True):
            self._write_stacked(problem, row.unsqueeze(0), problem.batch([worker], [step]), gradient.unsqueeze(0))

    def _write_stacked(self, problem: SampledProblem, x: torch.Tensor, batches: Batch, out: torch.Tensor) -> None:
        if self.obstacle or not self._replay(problem, x, batches, out):
            super()._write_stacked(problem, x, batches, out)

    def _replay(self, problem: SampledProblem, x: torch.Tensor, batches: Batch, out: torch.Tensor) -> bool:
        """Write the gradients into `out`, and return True, or return False if ordinary passes must compute them."""
        tensors = batches.tensors()
        shape = tuple((values.shape[1:], values.dtype) for values in tensors)
        replicas = self._replicas.get(shape)
        if replicas is None:
            self._waves[shape] += 1
            if self._waves[shape] >= WAVES_BEFORE_CAPTURE and len(self._replicas) < MAX_SHAPES:
                self._replicas[shape] = Replicas(self.count, x[0], batches.row(0))
                self._capture(problem, self._replicas[shape], 1)
            return False  # so that the first replay, which is verified, has other inputs than the capture

        rounds = math.ceil(len(x) / self.count)
        size = math.ceil(len(x) / rounds)
        self._capture(problem, replicas, size)
        if self.obstacle:
            return False

        for first in range(0, len(x), size):
            span = slice(first, first + size)
            replicas.replay(x[span], [values[span] for values in tensors], out[span], problem.from_torch)

        if not replicas.is_verified:
            expected = self.gradient(problem, x[0], batches.row(0))
            replicas.is_verified = problem.is_repetition(expected, out[0])
        if not replicas.is_verified:
            self._give_up("a replay gives another gradient than an ordinary pass")
        return replicas.is_verified

    def _capture(self, problem: SampledProblem, replicas: Replicas, count: int) -> None:
        """Add replicas until there are `count`, or give up."""
        try:
            while len(replicas.graphs) < count:
                replicas.capture(problem, self.copies.new_copy())
        except Exception as error:  # a custom model may raise anything; an ordinary pass reports its own errors
            cause = error_line(error)
        else:
            return
        self._give_up(f"its capture failed ({cause})")

    def _give_up(self, obstacle: str) -> None:
        torch.cuda.synchronize()  # no graph may be running when it is deleted
        self._replicas.clear()
        self.name = OnCopies.name
        self.obstacle = obstacle
        warn_once(not_replayed(obstacle))
