"""Compute times derived from the workload of a gradient: its samples or its floating-point operations."""

from __future__ import annotations

from pydantic import model_validator

from ...base.validation.fields import Count, Frozen, PositiveQuantity, Quantity, SomeProbability
from ...base.validation.violations import rule_error


class WorkTime(Frozen):
    """A compute time that depends on the number of samples per gradient.

    Attributes:
        samples_per_gradient: The number of samples per gradient. By default, it is the worker's `batch_size`.
    """

    samples_per_gradient: Count | None = None


class PerSample(WorkTime):
    """The compute time of a gradient is a fixed time, plus a time for each sample in the batch.

    Attributes:
        fixed_s: The part of a gradient's time that does not depend on the number of samples, in seconds.
        per_sample_s: The time that each sample adds to a gradient, in seconds.
    """

    fixed_s: Quantity = 0.0
    per_sample_s: Quantity

    @model_validator(mode="after")
    def _require_positive_time(self) -> PerSample:
        if not self.fixed_s + self.per_sample_s:
            raise rule_error("fixed_s and per_sample_s must not both be 0")
        return self


class ByOperations(WorkTime):
    """The compute time is the number of floating-point operations, divided by the speed that a worker achieves.

    Attributes:
        flops_per_s: The peak speed of a worker, in floating-point operations per second.
        efficiency: The fraction of `flops_per_s` that a worker achieves.
        flops_per_sample: The floating-point operations of the forward and the backward pass on one sample. By default,
            torch counts them for the model.
    """

    flops_per_s: PositiveQuantity
    efficiency: SomeProbability
    flops_per_sample: PositiveQuantity | None = None
