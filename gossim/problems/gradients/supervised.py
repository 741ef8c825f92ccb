"""The gradients of a network for many workers, on minibatches.

There are three ways to compute them. Networks of linear layers with ReLU have explicit formulas (`dense`). For
others, `vmap` computes many gradients in one call, if this gives the same gradients and each of them is small: on a
CPU, at most TOGETHER_BYTES of activations and no convolutions. All others are computed one network at a time
(`problems.gradients.unbatched`).

The choice depends only on the scenario and the network, never on the speed of the machine. Each way rounds sums
differently, and a run must give the same bytes everywhere.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from copy import copy
from typing import Any, NamedTuple, Self

import numpy as np
import torch
from torch.func import functional_call, vmap

from ...rng import Purpose
from ..counter_random import StepKeys, normals
from ..device import deterministic_algorithms, is_gpu, wave_bytes
from ..losses import CrossEntropy, Loss
from ..memory_mapped import Mapped
from ..metrics import Metric
from ..minibatches import SAMPLINGS, OfEachSize, Sampling
from ..models import ModelSpec
from ..models._base import LARGE_ROW_BYTES
from ..problem import Factor, Losses, Numbers, Tensors, move
from ..samples import Float64Samples, Samples
from ..threads import one_thread
from .dense import Dense
from .dropout import keyed_draws
from .generators import reject_cached_draws
from .network_problem import NetworkProblem
from .norms import Statistics
from .rounding import Case, batching_mismatch, confirmed
from .trial import Trial, try_gradient
from .unbatched import CONVOLUTIONS, Batch, Copies, Copy

CONVOLUTION_CHUNK = 50
"""Samples that networks with convolutions evaluate at a time on a CPU, so that activations stay in its cache."""

TOGETHER_BYTES = 2**24
"""The most bytes of activations of one gradient on a CPU. Larger gradients are faster one after the other."""

PIECE_BYTES = 2**25
"""The most bytes of activations of all gradients in one call. If they exceed the caches, this costs more than the saved
calls.
"""

OUTPUT_BYTES = 2**27
"""The most bytes of activations for evaluating samples at a time, judged by what a gradient would keep."""

DENSE_PIECE_BYTES = 2**21
"""Bytes of rows whose linear layers are updated at a time on a CPU, so that everything stays in a core's cache."""

TRIED = 2
"""Samples of the gradient that shows how to compute the others."""


class Method(NamedTuple):
    """How the gradients of a model are computed: its `trial`, `Problem.deterministic`, and whether `vmap` is used."""

    trial: Trial
    deterministic: bool
    batched: bool


class SupervisedProblem(NetworkProblem):
    """The mean loss of a model over a minibatch, as a function of its parameters in one vector.

    Given the `method` of a problem with the same model and data, it skips the trials that determine it.
    """

    method: Method | None = None

    def __init__(
        self,
        spec: ModelSpec,
        samples: Samples,
        loss: Loss,
        metrics: Sequence[Metric],
        assigned: list[np.ndarray],
        drawing: tuple[Sequence[int], Sampling],
        seed: int,
        method: Method | None = None,
    ):
        super().__init__(spec, samples, loss, metrics, seed)
        sizes, sampling = drawing
        self.batch_sizes = np.array(sizes)
        drawn = {size: SAMPLINGS[sampling](assigned, samples.views, size, seed) for size in dict.fromkeys(sizes)}
        self.minibatches = drawn[sizes[0]] if len(drawn) == 1 else OfEachSize(drawn, self.batch_sizes)
        self.workers, self.assigned = len(assigned), assigned
        self.keys = StepKeys(seed, Purpose.DROPOUT, len(assigned), self.device)
        self.convolutions = any(isinstance(module, tuple(CONVOLUTIONS)) for module in self.network.modules())
        by_hand = samples.task == "classification" and type(loss) is CrossEntropy
        self.dense = Dense.of(self.network) if by_hand else None
        self.large_rows = self.dim * self.dtype.itemsize >= LARGE_ROW_BYTES["cuda" if is_gpu(self.device) else "cpu"]
        if method is None:
            self.check_output()
        self.at_once = 2**62  # rows in one call
        if self.dense:
            self.piece_bytes, self.needs_autograd = DENSE_PIECE_BYTES, False
            self._fit_waves(max(sizes) * sum(self.dense.widths) * self.dtype.itemsize)
        else:
            self._choose(max(sizes), method)
        self.large_operations = self.convolutions or self.unbatched is not None

    def _choose(self, batch_size: int, known: Method | None) -> None:
        """Choose between `vmap` and one model at a time."""
        trial = known.trial if known else self.trial()
        self.from_torch = trial.from_torch
        self.chunk = min(self.chunk, max(1, OUTPUT_BYTES * TRIED // max(1, trial.kept_bytes)))
        fits = self._fit_waves(max(1, trial.kept_bytes * batch_size // TRIED))
        tries_vmap = known is None and fits and not (self.large_rows or self.from_torch or trial.hooked)
        self.deterministic = known.deterministic if known else trial.failed or self._has_deterministic_kernels()
        self.method = known or Method(trial, self.deterministic, tries_vmap and self._vmap_agrees())
        if tries_vmap or self.from_torch:  # the trial of vmap may have changed the model
            self._make()
        if not self.method.batched:
            self._compute_unbatched()
            self.chunk = CONVOLUTION_CHUNK if self.convolutions else self.chunk

    def _has_deterministic_kernels(self) -> bool:
        if not is_gpu(self.device):
            return True
        with deterministic_algorithms(warn_only=False):
            return not self.trial().failed

    def _fit_waves(self, activation_bytes: int) -> bool:
        """Limit the size of a wave, given the activations of one gradient. Returns whether batching is worthwhile."""
        self.activation_bytes = activation_bytes
        if not is_gpu(self.device):
            self.at_once = max(1, PIECE_BYTES // activation_bytes)
            return not self.convolutions and activation_bytes <= TOGETHER_BYTES
        row_bytes = self.dim * self.dtype.itemsize
        self.at_once = max(1, wave_bytes(self.device) // (row_bytes + activation_bytes))
        self.piece_bytes = self.at_once * row_bytes
        return self.at_once > 1

    def _compute_unbatched(self) -> None:
        sample = self.samples.central(self.samples.test_x[:2])
        self.unbatched = Copies(self.network, self.draws, self.norms, self.loss, sample, borrows=self.spec.known)

    def in_float64(self) -> Self:
        if self.dtype == torch.float64:
            return self
        precise = copy(self)
        precise.samples, precise.dtype = Float64Samples(self.samples), torch.float64
        precise.at_once = max(1, self.at_once // 2)
        precise._make()
        if self.unbatched:
            precise._compute_unbatched()
        return precise

    def trial(self) -> Trial:
        """Compute a gradient on TRIED samples. Raises InputError if the network keeps random numbers for later ones."""
        network, draws = self.fresh()
        batch = self.samples.batch(np.arange(TRIED) % len(self.samples.train_x), np.zeros(TRIED, np.int64))
        trials: list[Trial] = []  # the first counts: in a second one, the parameters have gradients already
        reject_cached_draws(
            "problem.model: the network", lambda: trials.append(try_gradient(network, draws, self.loss, *batch))
        )
        return trials[0]

    def joined(self, problems: Sequence[Any]) -> Self:
        joined = super().joined(problems)
        joined.minibatches = problems[0].minibatches.joined([each.minibatches for each in problems])
        joined.batch_sizes = np.concatenate([each.batch_sizes for each in problems])
        return joined

    def own_losses(self, x: torch.Tensor, worker: int) -> Losses:
        return self._losses(x, self.samples.measured | {"share": self.samples.share(self.assigned[worker])})

    def outputs(
        self, x: torch.Tensor, statistics: Statistics, inputs: torch.Tensor | Mapped, chunk: int
    ) -> Iterator[torch.Tensor]:
        if (dense := self.dense) is None:
            return super().outputs(x, statistics, inputs, chunk)
        return (dense.logits(x, self.samples.central(part)) for part in inputs.split(chunk))

    def gradient(self, x: torch.Tensor, worker: int, step: int) -> torch.Tensor:
        inputs, labels, keys = self.batch([worker], [step])
        if not self.unbatched:
            return self._gradient(x, inputs[0], labels[0], keys[0])
        # An activation checkpoint runs layers again in the backward pass, after `functional_call` has restored their
        # parameters.
        out = torch.empty_like(x)
        batch = Batch(inputs[0], labels[0], keys[0])
        self.unbatched.in_turn(Copy.gradient, [(self._parts(x), batch, self._parts(out))])
        return out

    def gradients(self, x: torch.Tensor, workers: Numbers, steps: Numbers) -> torch.Tensor:
        if parts := self._of_one_size(workers):
            out = torch.empty_like(x)
            for places, own, of in self._parts_of(parts, x, workers, steps):
                out[places] = self.gradients(own, *of)
            return out
        if self._needs_company(workers):
            return self.gradients(x.repeat(2, 1), [*workers] * 2, [*steps] * 2)[:1]
        if self.dense:
            return self.dense.gradients(x, *self.samples.batch(*self.minibatches.indices(workers, steps)))
        inputs, labels, keys = self.batch(workers, steps)
        if self.unbatched:
            out = torch.empty_like(x)
            batches = map(Batch, inputs, labels, keys)
            self._alone(self.unbatched, Copy.gradient, list(zip(self._rows(x), batches, self._rows(out), strict=True)))
            return out
        if self._is_always_alone(workers):
            return self._gradient(x[0], inputs[0], labels[0], keys[0]).unsqueeze(0)
        pieces = [
            torch.cat([slope.reshape(len(rows), -1) for slope in slopes], dim=1)
            for rows, slopes in self._together(x, inputs, labels, keys)
        ]
        return torch.cat(pieces) if len(pieces) > 1 else pieces[0]

    def write_gradients(self, x: Tensors, workers: Numbers, steps: Numbers, out: Tensors) -> None:
        jobs = []
        for row, worker, step, gradient in zip(x, workers, steps, out, strict=True):
            if self.dense:
                batch = self.samples.batch(*self.minibatches.indices([worker], [step]))
                self.dense.write_gradient(row.unsqueeze(0), *batch, gradient.unsqueeze(0))
            else:
                inputs, labels, keys = self.batch([worker], [step])
                jobs.append((self._parts(row), Batch(inputs[0], labels[0], keys[0]), self._parts(gradient)))
        if jobs:
            assert self.unbatched is not None
            self._alone(self.unbatched, Copy.gradient, jobs)

    def descend(self, x: torch.Tensor, workers: Numbers, steps: Numbers, keep: Factor, rate: Factor) -> None:
        if self.dense and not (isinstance(self.minibatches, OfEachSize) or self._needs_company(workers)):
            return self.dense.descend(x, *self.samples.batch(*self.minibatches.indices(workers, steps)), keep, rate)
        is_plain = self.dense or self.unbatched or self._is_always_alone(workers)
        if is_plain or isinstance(keep, torch.Tensor) or isinstance(rate, torch.Tensor):
            return super().descend(x, workers, steps, keep, rate)
        if parts := self._of_one_size(workers):
            for places, own, of in self._parts_of(parts, x, workers, steps):
                self.descend(own, *of, keep, rate)
                x[places] = own
            return None
        inputs, labels, keys = self.batch(workers, steps)
        for rows, slopes in self._together(x, inputs, labels, keys):
            for part, slope in zip(rows.split(self.sizes, dim=1), slopes, strict=True):
                move(part, slope, keep, rate)
        return None

    def _needs_company(self, workers: Numbers) -> bool:
        """Return whether this is a single product with a vector, which is rounded in another way than among others."""
        return (
            len(workers) == 1 < self.workers
            and self.dense is not None
            and 1 in (self.batch_sizes[workers[0]], *self.dense.widths)
        )

    def _is_always_alone(self, workers: Numbers) -> bool:
        """Return whether there is one worker. One of several goes the same way whether it steps with others or not,
        because each way rounds in its own order.
        """
        return len(workers) == self.workers == 1

    def _of_one_size(self, workers: Numbers) -> list[np.ndarray]:
        """Return the places of `workers`, grouped by batch size, or nothing if all have the same size."""
        if not isinstance(self.minibatches, OfEachSize):
            return []
        sizes = self.batch_sizes[np.asarray(workers)]
        found = [np.flatnonzero(sizes == size) for size in np.unique(sizes)]
        return found if len(found) > 1 else []

    def _parts_of(
        self, parts: list[np.ndarray], x: torch.Tensor, workers: Numbers, steps: Numbers
    ) -> Iterator[tuple[torch.Tensor, torch.Tensor, tuple[np.ndarray, np.ndarray]]]:
        """Return for each part its places, a copy of its rows of `x`, and its workers and steps."""
        for part in parts:
            places = torch.from_numpy(part).to(x.device)
            yield places, x.index_select(0, places), (np.asarray(workers)[part], np.asarray(steps)[part])

    def _vmap_agrees(self) -> bool:
        """Return whether `vmap` supports all operations of the model and gives the right gradients in a trial."""
        x = self.initial()
        noise = normals(torch.tensor([1], device=self.device), self.dim, self.dtype)[0]
        cases = [Case(x, 0, 0), Case(x + 0.1 * noise, 0, 1)]
        try:
            return confirmed(self, lambda problem, strict: batching_mismatch(problem, cases, strict)) is None
        except Exception:  # errors of the model itself are reported when its gradients are checked
            return False

    def batch(self, workers: Numbers, steps: Numbers) -> tuple[torch.Tensor, torch.Tensor, torch.Tensor]:
        inputs, labels = self.samples.batch(*self.minibatches.indices(workers, steps))
        if self.draws is None:
            return inputs, labels, labels.new_zeros(len(workers))
        return inputs, labels, self.keys(*(torch.tensor(n, device=self.device) for n in (workers, steps)))

    def _gradient(
        self, x: torch.Tensor, inputs: torch.Tensor, labels: torch.Tensor, draws_key: torch.Tensor
    ) -> torch.Tensor:
        leaves = {name: part.detach().requires_grad_() for name, part in self._unflatten(self._own(x.detach())).items()}
        with keyed_draws(self.draws, draws_key):
            outputs = functional_call(self.network, leaves, inputs)
            loss = self.loss.mean(outputs, labels)
            slopes = torch.autograd.grad(loss, list(leaves.values()), allow_unused=True, materialize_grads=True)
        return torch.cat([slope.flatten() for slope in slopes])

    def _alone(self, copies: Copies, work: Callable[..., None], jobs: Sequence[tuple[Any, ...]]) -> None:
        """Compute gradients one by one.

        A single worker uses all threads for each convolution. If there are several, each has one thread for its whole
        gradient. Networks that draw from torch's global generator take turns.
        """
        if is_gpu(self.device) or (self.workers == 1 and self.convolutions):
            copies.in_turn(work, jobs)
        elif self.from_torch:
            with one_thread():
                copies.in_turn(work, jobs)
        else:
            copies.each(work, jobs)

    def _together(
        self, x: torch.Tensor, inputs: torch.Tensor, labels: torch.Tensor, keys: torch.Tensor
    ) -> Iterator[tuple[torch.Tensor, Sequence[torch.Tensor]]]:
        """Yield rows of `x`, at most `at_once`, with their gradients, `(rows, *shape)` for each parameter."""
        count = -(-len(x) // self.at_once)
        for piece in np.array_split(np.arange(len(x)), count):
            here = slice(int(piece[0]), int(piece[-1]) + 1)
            taken = [x[here], inputs[here], labels[here], keys[here]]
            if len(piece) == 1:  # with itself, because a matrix product of one rounds in its own way
                taken = [torch.cat([part, part]) for part in taken]
            rows = self._unflatten(self._own(taken[0]))
            leaves = {name: part.detach().requires_grad_() for name, part in rows.items()}
            # No loss depends on another's parameters, so the gradient of their sum gives the gradient of each.
            total = vmap(self._loss_of_one)(leaves, *taken[1:]).sum()
            slopes = torch.autograd.grad(total, list(leaves.values()), allow_unused=True, materialize_grads=True)
            yield x[here], [slope[: len(piece)] for slope in slopes]

    def _rows(self, x: torch.Tensor) -> list[list[torch.Tensor]]:
        return [self._parts(row) for row in x]

    def _loss_of_one(
        self, parameters: dict[str, torch.Tensor], inputs: torch.Tensor, labels: torch.Tensor, draws_key: torch.Tensor
    ) -> torch.Tensor:
        with keyed_draws(self.draws, draws_key):
            return self.loss.mean_for_vmap(functional_call(self.network, parameters, inputs), labels)
