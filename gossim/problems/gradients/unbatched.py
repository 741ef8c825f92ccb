"""Networks that are computed one at a time, with as many at a time as there are threads.

On a CPU, a batched convolution is slower than one network after the other. And if an operation is divided among cores,
it waits for the slowest of them, layer after layer. So each thread has a copy of the network and computes whole
gradients on one core. The results do not depend on the number of threads.
"""

from __future__ import annotations

import copy
from collections.abc import Callable, Collection, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from functools import partial
from queue import SimpleQueue
from typing import Any, NamedTuple, TypeVar

import torch
from torch import nn

from ...errors import InputError, RunError, error_line
from ..losses import Loss
from ..threads import one_thread
from .dropout import Draws, keyed_draws
from .layers import learned_parameters
from .norms import Norms, Statistics

Tensors = Sequence[torch.Tensor]
"""Parameters or their gradients, in the shapes and the order of the network."""

Found = TypeVar("Found")

CONVOLUTIONS = {nn.Conv1d, nn.Conv2d, nn.Conv3d}


class Batch(NamedTuple):
    """Inputs `(B, ...)`, labels `(B,)` or targets `(B, outputs)`, and the key for the random draws of layers."""

    inputs: torch.Tensor
    labels: torch.Tensor
    key: torch.Tensor


class _GradientSink:
    """Moves the gradient of each parameter to `out` as soon as it exists, while it is in the cache, and frees it."""

    def __init__(self) -> None:
        self.out: Tensors = ()
        self.unreached: set[int] = set()

    @torch.no_grad()
    def take(self, position: int, leaf: torch.Tensor) -> None:
        if self.out and leaf.grad is not None:  # otherwise the model has called backward while it was evaluated
            write = torch.Tensor.copy_ if position in self.unreached else torch.Tensor.add_
            write(self.out[position], leaf.grad.to_dense())
            self.unreached.discard(position)
        leaf.grad = None


class Copy:
    """A copy of a model, which computes at any given parameters.

    Args:
        layout: The memory format of its filters and images.
        borrows: Whether it may use the memory of the given parameters instead of copying them. That is safe only for
            built-in models, because a custom one may write to its parameters or keep views of them.
    """

    def __init__(
        self,
        network: nn.Module,
        draws: Draws,
        norms: Norms | None,
        loss: Loss,
        layout: torch.memory_format,
        borrows: bool,
    ):
        self.loss, self.layout = loss, layout
        self.network, self.draws, self.norms = copy.deepcopy((network, draws, norms))
        for leaf in self.network.parameters():
            leaf.data = laid_out(leaf.data, layout)
        recurrent = [module for module in self.network.modules() if isinstance(module, nn.RNNBase)]
        for module in recurrent:  # deepcopy separates the weights, which cuDNN needs in one block
            module.flatten_parameters()
        self.borrows = borrows and layout == torch.contiguous_format and not recurrent
        self.leaves = learned_parameters(self.network)
        self.names = [name for name, leaf in self.network.named_parameters() if leaf.requires_grad]
        self.missing: set[frozenset[str]] = set()  # for each minibatch so far, the parameters without a gradient
        self._sink = _GradientSink()
        for position, leaf in enumerate(self.leaves):
            leaf.register_post_accumulate_grad_hook(partial(self._sink.take, position))

    @torch.enable_grad()
    def gradient(self, x: Tensors, batch: Batch, out: Tensors) -> None:
        """Write ∇L at `x` on `batch` into `out`."""
        self._move_to(x)
        self._sink.out, self._sink.unreached = out, set(range(len(out)))
        with keyed_draws(self.draws, batch.key):
            # `torch.autograd.grad` would omit what an activation checkpoint with use_reentrant=True computes.
            self.loss.mean(self.network(self._laid_out(batch.inputs)), batch.labels).backward()
        self._sink.out = ()
        for position in self._sink.unreached:
            out[position].zero_()
        self.missing.add(frozenset(self.names[position] for position in self._sink.unreached))
        if len(self.missing) > 1:
            raise RunError(not_always_reached(frozenset.union(*self.missing) - frozenset.intersection(*self.missing)))

    @torch.no_grad()  # in torch.inference_mode, a network could not differentiate in its forward pass
    def logits(self, x: Tensors, inputs: torch.Tensor, statistics: Statistics) -> torch.Tensor:
        """Return the outputs `(B, classes)` at `x` without dropout, with these statistics of BatchNorm."""
        self._move_to(x)
        if self.norms is not None:
            self.norms.fix(statistics)
        self.network.eval()
        try:
            # A copy, because all workers share the samples, and a network may change its inputs.
            found: torch.Tensor = self.network(self._laid_out(inputs.clone()))
        finally:
            self.network.train()
        return found.detach()

    @torch.no_grad()
    def _move_to(self, x: Tensors) -> None:
        for leaf, part in zip(self.leaves, x, strict=True):
            if self.borrows:
                leaf.data = part
            else:
                leaf.copy_(part)

    def _laid_out(self, inputs: torch.Tensor) -> torch.Tensor:
        return laid_out(inputs, self.layout)


class Copies:
    """Copies of `network`: one per torch thread, but not more than there are jobs."""

    def __init__(
        self, network: nn.Module, draws: Draws, norms: Norms | None, loss: Loss, sample: torch.Tensor, borrows: bool
    ):
        self.network, self.draws, self.norms, self.loss, self.borrows = network, draws, norms, loss, borrows
        self.layout = self._fastest_layout(sample)
        self.made: list[Copy] = []
        self.missing: set[frozenset[str]] = set()
        # The threads outlive a call, because oneDNN and MKL cache kernels and buffers per thread. They start on demand,
        # and exit when this object is freed.
        self._pool: ThreadPoolExecutor | None = None
        self._pool_size = 0

    def each(self, work: Callable[..., Found], jobs: Sequence[tuple[Any, ...]]) -> list[Found]:
        """Call `work(copy, *job)` for all `jobs`, each on one thread, several at a time."""
        limit = torch.get_num_threads()
        threads = min(limit, len(jobs))
        with one_thread():
            if threads == 1:
                return self.in_turn(work, jobs)
            idle: SimpleQueue[Copy] = SimpleQueue()
            for number in range(threads):
                idle.put(self._copy(number))

            def at_work(job: tuple[Any, ...]) -> Found:
                mine = idle.get()
                try:
                    with one_thread():  # the setting is thread-local
                        return work(mine, *job)
                finally:
                    idle.put(mine)

            if self._pool is None or self._pool_size != limit:
                self._pool, self._pool_size = ThreadPoolExecutor(limit), limit
            futures = [self._pool.submit(at_work, job) for job in jobs]
            try:
                return [future.result() for future in futures]
            finally:  # after an error or an interrupt, no job may continue to write to its output
                wait([future for future in futures if not future.cancel()])

    def in_turn(self, work: Callable[..., Found], jobs: Sequence[tuple[Any, ...]]) -> list[Found]:
        """Call `work(copy, *job)` for all `jobs`, one after the other. Each operation uses all threads."""
        return [work(self._copy(0), *job) for job in jobs]

    def _copy(self, number: int) -> Copy:
        while len(self.made) <= number:
            self.made.append(self._new_copy(self.layout))
            self.made[-1].missing = self.missing
        return self.made[number]

    def _new_copy(self, layout: torch.memory_format) -> Copy:
        try:
            return Copy(self.network, self.draws, self.norms, self.loss, layout, self.borrows)
        except Exception as error:  # a custom model may hold anything
            raise InputError(f"problem.model: a copy of the network cannot be made: {error_line(error)}") from None

    def _fastest_layout(self, sample: torch.Tensor) -> torch.memory_format:
        """Return the memory format in which the model is fastest on a CPU.

        `channels_last` makes convolutions faster. The default format is kept for models that rely on it, as
        `x.view(len(x), -1)` does, and for those with GroupNorm, which loses more than the convolutions gain.
        """
        kinds = {type(module) for module in self.network.modules()}
        if not kinds & CONVOLUTIONS or nn.GroupNorm in kinds:
            return torch.contiguous_format
        trial = self._new_copy(torch.channels_last)
        try:
            parts = [leaf.detach().clone() for leaf in trial.leaves]
            trial.logits(parts, sample.clone(), self.norms.initial(parts[0]) if self.norms else ())
        except RuntimeError:
            return torch.contiguous_format
        return torch.channels_last


def not_always_reached(names: Collection[str]) -> str:
    """Return the refusal of a network in which only some minibatches reach these parameters."""
    return (
        f"problem.model: no gradient can be taken of '{min(names)}' on some minibatches, and there torch's optimizers "
        "leave it alone; every minibatch must reach the same parameters"
    )


def laid_out(x: torch.Tensor, layout: torch.memory_format) -> torch.Tensor:
    """Return `x` in this layout if it holds images or filters, with matching strides even for one channel."""
    return x.to(memory_format=layout) if x.dim() == 4 else x
