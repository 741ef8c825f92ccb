"""Networks that are computed one at a time, with as many at a time as there are threads.

On a CPU, a batched convolution is slower than one network after the other. And if an operation is divided among cores,
it waits for the slowest of them, layer after layer. So each thread has a copy of the network and computes whole
gradients on one core. The results do not depend on the number of threads.
"""

from __future__ import annotations

import copy
from collections.abc import Callable, Collection, Sequence
from concurrent.futures import ThreadPoolExecutor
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


class Copy:
    """A network with its own parameters. Its filters and images have this memory `layout`."""

    def __init__(self, network: nn.Module, draws: Draws, norms: Norms | None, loss: Loss, layout: torch.memory_format):
        self.loss = loss
        self.network, self.draws, self.norms = copy.deepcopy((network, draws, norms))
        for leaf in self.network.parameters():
            leaf.data = laid_out(leaf.data, layout)
        for module in self.network.modules():
            if isinstance(module, nn.RNNBase):  # deepcopy separates the weights, which cuDNN needs in one block
                module.flatten_parameters()
        self.layout = layout
        self.leaves = learned_parameters(self.network)
        self.names = [name for name, leaf in self.network.named_parameters() if leaf.requires_grad]
        self.missing: set[frozenset[str]] = set()  # the parameters that each minibatch left without a gradient

    def gradient(self, x: Tensors, batch: Batch, out: Tensors) -> None:
        """Write ∇L at `x` on `batch` into `out`."""
        for part, slope in zip(out, self._slopes(x, batch), strict=True):
            part.copy_(slope)

    @torch.no_grad()
    def descend(self, x: Tensors, batch: Batch, keep: float, rate: float) -> None:
        """Update x ← keep · x − rate · ∇L in place."""
        for part, slope in zip(x, self._slopes(x, batch), strict=True):
            if keep != 1.0:
                part.mul_(keep)
            part.add_(slope, alpha=-rate)

    @torch.enable_grad()
    def _slopes(self, x: Tensors, batch: Batch) -> Tensors:
        self._move_to(x)
        for leaf in self.leaves:
            leaf.grad = None
        with keyed_draws(self.draws, batch.key):
            # `torch.autograd.grad` would leave out what an activation checkpoint with use_reentrant=True computes.
            self.loss.mean(self.network(self._laid_out(batch.inputs)), batch.labels).backward()
        self._refuse_other_parameters()
        return [torch.zeros_like(leaf) if leaf.grad is None else leaf.grad.to_dense() for leaf in self.leaves]

    def _refuse_other_parameters(self) -> None:
        """Raise RunError if this minibatch reached other parameters than an earlier one, of this copy or another."""
        self.missing.add(
            frozenset(name for name, leaf in zip(self.names, self.leaves, strict=True) if leaf.grad is None)
        )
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
            leaf.copy_(part)

    def _laid_out(self, inputs: torch.Tensor) -> torch.Tensor:
        return laid_out(inputs, self.layout)


class Copies:
    """Copies of `network`: one per torch thread, but not more than there are jobs."""

    def __init__(self, network: nn.Module, draws: Draws, norms: Norms | None, loss: Loss, sample: torch.Tensor):
        self.network, self.draws, self.norms, self.loss = network, draws, norms, loss
        self.layout = layout_for(network, draws, norms, loss, sample)
        self.made: list[Copy] = []
        self.missing: set[frozenset[str]] = set()

    def each(self, work: Callable[..., Found], jobs: Sequence[tuple[Any, ...]]) -> list[Found]:
        """Call `work(copy, *job)` for all `jobs`, each on one thread, several at a time."""
        threads = min(torch.get_num_threads(), len(jobs))
        with one_thread():
            if threads == 1:
                return self.in_turn(work, jobs)
            idle: SimpleQueue[Copy] = SimpleQueue()
            for number in range(threads):
                idle.put(self._copy(number))

            def at_work(job: tuple[Any, ...]) -> Found:
                mine = idle.get()
                try:
                    return work(mine, *job)
                finally:
                    idle.put(mine)

            with ThreadPoolExecutor(threads, initializer=torch.set_num_threads, initargs=(1,)) as pool:
                return list(pool.map(at_work, jobs))

    def in_turn(self, work: Callable[..., Found], jobs: Sequence[tuple[Any, ...]]) -> list[Found]:
        """Call `work(copy, *job)` for all `jobs`, one after the other. Each operation uses all threads."""
        return [work(self._copy(0), *job) for job in jobs]

    def _copy(self, number: int) -> Copy:
        while len(self.made) <= number:
            self.made.append(copy_network(self.network, self.draws, self.norms, self.loss, self.layout))
            self.made[-1].missing = self.missing
        return self.made[number]


def not_always_reached(names: Collection[str]) -> str:
    """Return the refusal of a network in which only some minibatches reach these parameters."""
    return (
        f"problem.model: no gradient can be taken of '{min(names)}' on some minibatches, and there torch's optimizers "
        "leave it alone; every minibatch must reach the same parameters"
    )


def copy_network(
    network: nn.Module, draws: Draws, norms: Norms | None, loss: Loss, layout: torch.memory_format
) -> Copy:
    """Return a copy. Raises InputError for a network that cannot be copied."""
    try:
        return Copy(network, draws, norms, loss, layout)
    except Exception as error:  # a user's network may hold anything
        raise InputError(f"problem.model: a copy of the network cannot be made: {error_line(error)}") from None


def layout_for(
    network: nn.Module, draws: Draws, norms: Norms | None, loss: Loss, sample: torch.Tensor
) -> torch.memory_format:
    """Return the memory layout in which this network is fastest on a CPU.

    `channels_last`, which stores all channels of a pixel together, makes convolutions faster. torch's default is used
    for networks that rely on it, as with `x.view(len(x), -1)`, and for those with GroupNorm, which loses more than
    convolutions gain.
    """
    kinds = {type(module) for module in network.modules()}
    if not kinds & CONVOLUTIONS or nn.GroupNorm in kinds:
        return torch.contiguous_format
    laid = copy_network(network, draws, norms, loss, torch.channels_last)
    try:
        parts = [leaf.detach().clone() for leaf in laid.leaves]
        laid.logits(parts, sample.clone(), norms.initial(parts[0]) if norms else ())
    except RuntimeError:
        return torch.contiguous_format
    return torch.channels_last


def laid_out(x: torch.Tensor, layout: torch.memory_format) -> torch.Tensor:
    """Return `x` in this layout if it holds images or filters, with matching strides even for one channel."""
    return x.to(memory_format=layout) if x.dim() == 4 else x
