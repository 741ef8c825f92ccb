"""Evaluate the outputs, losses and metrics of a model as functions of its flat parameter vector."""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence

import torch
from torch import nn
from torch.func import functional_call

from ...errors import InputError
from ...process.call_cache import call_cache
from ...process.global_rng import seeded
from ...rng import Purpose, key
from ..counter_random import mix
from ..losses import CustomLoss, Loss
from ..memory_mapped import Mapped
from ..meters import Meter, meter_of
from ..metrics import Metric, on_part
from ..models import ModelSpec
from ..problem import Losses, Problem
from ..samples import Samples, as_int64
from ..threads import one_thread
from .dropout import Draws, FromTorch, keyed_draws, make_reproducible
from .generators import CachedDrawsError, reject_cached_draws
from .layers import cast_floats, in_train_mode, require_supported_layers
from .lazy import forward_call_error, materialize_lazy_layers
from .norms import Statistics, replace_norms, statistics_batches
from .unbatched import Copies, Copy

EVALUATION_CHUNK = 1000
"""The default number of samples that are evaluated at a time."""

PENDING_CHUNKS, PENDING_OUTPUTS = 16, 2**24
"""The maximum number of chunks, and of output elements, that threads evaluate before the results are consumed."""


class NetworkProblem(Problem):
    """A problem whose parameters are those of a `torch.nn.Module`, flattened into one vector.

    Attributes:
        unbatched: Copies of the model that evaluate chunks of samples in parallel, or None if `network` evaluates them.
        chunk: The number of samples that are evaluated at a time.
        known: Whether the model, the loss and the metrics are all built in.
        from_torch: Whether layers draw from PyTorch's global generator.
    """

    unbatched: Copies | None = None
    chunk = EVALUATION_CHUNK

    def __init__(self, spec: ModelSpec, samples: Samples, loss: Loss, metrics: Sequence[Metric], seed: int):
        self.samples = samples
        self.dtype, self.device = samples.dtype, samples.device
        self.spec, self.loss, self.seed = spec, loss, seed
        self.from_torch = False
        self.meters = {metric.column: meter_of(metric) for metric in metrics}
        self.known = spec.known and loss.known and not any(":" in metric.name for metric in metrics)
        self._make()
        if not self.parameters:
            raise InputError("problem.model: the model has no parameters to learn")
        self.sizes = [p.numel() for p in self.parameters.values()]
        self.shapes = [p.shape for p in self.parameters.values()]
        self.dim = sum(self.sizes)

    def _make(self) -> None:
        self.network, self.draws = self.fresh()
        self.norms = replace_norms(self.network)
        self.parameters = {name: p for name, p in self.network.named_parameters() if p.requires_grad}

    def fresh(self) -> tuple[nn.Module, Draws]:
        """Build a new module with this seed. Returns it, and the source of its layers' random numbers."""
        samples = self.samples
        has_tokens = not samples.train_x.is_floating_point()
        network = initial_network(self.spec, samples.shape, samples.classes, self.seed, lambda: has_tokens)
        in_train_mode(network)
        draws: Draws = FromTorch(self.device) if self.from_torch else make_reproducible(network)
        if self.from_torch:
            require_supported_layers(network)
        return cast_floats(network.to(self.device), self.dtype), draws

    @property
    def layers(self) -> dict[str, int]:
        return dict(zip(self.parameters, self.sizes, strict=True))

    def initial(self) -> torch.Tensor:
        return torch.cat([p.detach().flatten() for p in self.parameters.values()])

    def losses(self, x: torch.Tensor) -> Losses:
        return self._losses(x, self.samples.measured)

    def losses_on(self, x: torch.Tensor, part: str) -> Losses:
        return self._losses(x, {part: self.samples.measured[part]})

    def _losses(self, x: torch.Tensor, parts: Mapping[str, tuple[torch.Tensor | Mapped, torch.Tensor]]) -> Losses:
        statistics, values = self.statistics(x), {}
        self.samples.require_unchanged()
        for part, samples in parts.items():
            meters = {on_part(part, column): make() for column, make in self.meters.items() if part != "train"}
            values[f"{part}_loss"] = self._evaluate(x, statistics, *samples, meters.values())
            values |= {column: meter.value() for column, meter in meters.items()}
        train_loss, test_loss = values.pop("train_loss", None), values.pop("test_loss", None)
        return Losses(train_loss, test_loss, values.pop("test_accuracy", None), values)

    @torch.no_grad()
    def statistics(self, x: torch.Tensor) -> Statistics:
        """Return the BatchNorm statistics at `x`, from a pass in train mode over `statistics_batches`.

        See `problems.gradients.norms`.
        """
        if self.norms is None:
            return ()
        parameters = self._unflatten(self._protected(x))
        with one_thread(), self.norms.collecting():
            for inputs, draws_key in self.statistics_batches():
                with keyed_draws(self.draws, draws_key):
                    functional_call(self.network, parameters, inputs)
            return self.norms.means(x)

    def statistics_batches(self) -> Iterator[tuple[torch.Tensor, torch.Tensor]]:
        """Yield the batches that determine the BatchNorm statistics, each with the key for the layers' random draws."""
        first = key(self.seed, Purpose.STATISTICS)
        for number, indices in enumerate(statistics_batches(len(self.samples.train_x))):
            index = torch.from_numpy(indices).to(self.device)
            inputs = self.samples.central(self.samples.train_x.index_select(0, index))
            yield inputs, mix(torch.tensor(first ^ number, device=self.device))

    def _protected(self, x: torch.Tensor) -> torch.Tensor:
        """Return `x`, or a copy if custom code is involved, which may modify its parameters or inputs in place."""
        return x if self.known else x.clone()

    def _parts(self, x: torch.Tensor) -> list[torch.Tensor]:
        """Return views of one row in the shapes of the parameters."""
        return [part.view(shape) for part, shape in zip(x.split_with_sizes(self.sizes), self.shapes, strict=True)]

    def _unflatten(self, x: torch.Tensor) -> dict[str, torch.Tensor]:
        """Return views of `x`, `(..., dim)`, in the shapes of the parameters, `(..., *shape)`."""
        parts = x.split(self.sizes, dim=-1)
        shaped = zip(self.parameters.items(), parts, strict=True)
        return {name: part.unflatten(-1, p.shape) if p.dim() else part[..., 0] for (name, p), part in shaped}

    @torch.no_grad()
    def _evaluate(
        self,
        x: torch.Tensor,
        statistics: Statistics,
        inputs: torch.Tensor | Mapped,
        labels: torch.Tensor,
        meters: Collection[Meter],
    ) -> float:
        """Return the mean loss, and pass the outputs for each sample to `meters`."""
        loss = torch.zeros((), dtype=torch.float64, device=self.device)
        label_chunks = map(as_int64, labels.split(self.chunk))
        for outputs, targets in zip(self.outputs(x, statistics, inputs, self.chunk), label_chunks, strict=True):
            loss = loss + self.loss.per_sample(outputs, targets).double().sum()
            for meter in meters:
                meter.add(outputs, targets)
        return float(loss) / len(labels)

    @torch.no_grad()
    def outputs(
        self, x: torch.Tensor, statistics: Statistics, inputs: torch.Tensor | Mapped, chunk: int
    ) -> Iterator[torch.Tensor]:
        """Yield the outputs in eval mode, for `chunk` samples at a time."""
        central = self.samples.central
        if self.unbatched:
            parts, chunks = self._parts(x), inputs.split(chunk)
            count = max(1, min(PENDING_CHUNKS, PENDING_OUTPUTS // (chunk * math.prod(self.samples.output_shape))))
            for group in (chunks[first : first + count] for first in range(0, len(chunks), count)):
                yield from self.unbatched.each(Copy.logits, [(parts, central(part), statistics) for part in group])
            return
        parameters = self._unflatten(self._protected(x))
        if self.norms is not None:
            self.norms.fix(statistics)
        self.network.eval()
        try:
            for part in inputs.split(chunk):
                yield functional_call(self.network, parameters, self._protected(central(part))).detach()
        finally:
            self.network.train()

    def check_output(self) -> None:
        """Raise InputError unless the model's outputs, and a custom loss of them, have the right type and shape."""
        # A new module, because a custom model may modify its parameters.
        network, _ = self.fresh()
        sample = self.samples.central(self.samples.test_x[:2])
        try:
            with torch.no_grad():
                network.eval()
                output = reject_cached_draws("problem.model: the model", lambda: network(sample.clone()))
            network.train()  # the factory may reuse these layers, which a later check rejects
        except CachedDrawsError:
            raise
        except Exception as error:  # a custom model may raise anything
            raise forward_call_error(self.samples.shape, not sample.is_floating_point(), error) from None
        if not isinstance(output, torch.Tensor):
            raise InputError(f"problem.model: returns a {type(output).__name__}, not a tensor of logits")
        wanted = (len(sample), *self.samples.output_shape)
        if tuple(output.shape) != wanted or not output.is_floating_point():
            what = "numbers" if self.samples.task == "regression" else "logits"
            raise InputError(
                f"problem.model: returns {output.dtype} of shape {tuple(output.shape)} for {len(sample)} samples, "
                f"not {wanted} {what}"
            )
        if isinstance(self.loss, CustomLoss):
            loss, targets, logits = self.loss, as_int64(self.samples.test_y[: len(sample)]), output.detach()
            reject_cached_draws(f"problem.loss = {loss.name!r}: it", lambda: loss.check(logits, targets))


def initial_network(
    spec: ModelSpec, shape: tuple[int, ...], classes: int, seed: int, tokens: Callable[[], bool] = lambda: False
) -> nn.Module:
    """Build the module with its initial parameters, including those of lazy layers.

    Layers draw from PyTorch's global generator when they are constructed, and a custom factory may use those of NumPy
    or Python. All three are seeded from the random stream (seed, initialisation).
    """

    def make() -> nn.Module:
        network = spec.network(shape, classes)
        materialize_lazy_layers(network, shape, tokens)
        return network

    if not spec.known and ("made", spec) not in call_cache():
        call_cache()["made", spec] = None
        try:
            reject_cached_draws("problem.model: its factory", make)
        except CachedDrawsError as error:  # cached, because only the first calls raise it, and a caller may ignore it
            call_cache()["made", spec] = error
    if rejection := call_cache().get(("made", spec)):
        raise rejection
    with seeded(key(seed, Purpose.INITIALISATION)):
        return make()
