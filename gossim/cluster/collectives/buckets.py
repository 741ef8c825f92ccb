"""Gradient buckets: chunks of the gradient that are all-reduced as soon as the backward pass has computed them."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from itertools import accumulate
from typing import Annotated, Literal, NamedTuple

from pydantic import Discriminator, Field, Tag, WithJsonSchema

from ...base.errors import InputError
from ...base.limits import BUCKETS
from ...base.validation.fields import AS_TUPLE, Count, must
from ...base.validation.violations import truncated_yaml

DDP_FIRST_BYTES = 2**20
DDP_BYTES = 25 * 2**20

NumberOrBytes = Annotated[
    int | float,
    must(
        "a bucket count (an integer from 1 to 10,000) or a bucket size in bytes (a positive float such as 25e6)",
        lambda value: 1 <= value <= BUCKETS.maximum if isinstance(value, int) else value > 0,
    ),
    WithJsonSchema(
        {
            "anyOf": [
                {"type": "integer", "minimum": 1, "maximum": BUCKETS.maximum},
                {"type": "number", "exclusiveMinimum": 0},
            ]
        }
    ),
]
"""An integer is the number of buckets. A float (with a decimal point or an exponent) is the bucket size in bytes."""


Sizes = Annotated[tuple[Count, ...], AS_TUPLE, Field(min_length=1, max_length=BUCKETS.maximum)]
"""The relative size of each bucket, in the order of the backward pass."""


def _form(value: object) -> str:
    if isinstance(value, list | tuple):
        return "a list"
    return "a word" if isinstance(value, str) else "a number"


Buckets = Annotated[
    Annotated[NumberOrBytes, Tag("a number")]
    | Annotated[Literal["ddp"], Tag("a word")]
    | Annotated[Sizes, Tag("a list")],
    Discriminator(_form),
]


class Bucket(NamedTuple):
    """One bucket. `ready_at` is the fraction of the gradient's compute time after which the bucket is ready."""

    size_bytes: int
    ready_at: float


class Overlap(NamedTuple):
    """How an all-reduce overlaps with the backward pass, which takes the last `backward_share` of the compute time.

    Gradients become ready at a constant rate and fill the buckets in that order. If `buckets` is a count, all buckets
    have the same size. If it is a size, the last bucket holds the remainder. With `ddp`, the gradient is split as in
    PyTorch's DistributedDataParallel.
    """

    buckets: int | float | str | tuple[int, ...]
    backward_share: float

    def parts(self, size_bytes: int, tensors: Callable[[], Sequence[int]] = tuple) -> list[Bucket]:
        """Split a vector of `size_bytes` into buckets. `tensors` returns the size of each of its tensors in bytes.

        Raises:
            InputError: If there would be more than 10,000 buckets, or more buckets than bytes.
        """
        if isinstance(self.buckets, str):
            ends = _ends_by_ddp(size_bytes, tensors())
            count = len(ends)
        elif isinstance(self.buckets, tuple | list):
            count = len(self.buckets)
            total = sum(self.buckets)
            ends = [size_bytes * end // total for end in accumulate(self.buckets)]
        elif isinstance(self.buckets, int):
            count = self.buckets
            ends = [size_bytes * number // count for number in range(1, count + 1)]
        else:
            count = math.ceil(size_bytes / self.buckets)
            ends = [
                min(size_bytes, math.ceil(self.buckets * number))
                for number in range(1, min(count, BUCKETS.maximum) + 1)
            ]

        if count > min(BUCKETS.maximum, size_bytes):
            raise InputError(
                f"algorithm.buckets = {truncated_yaml(self.buckets)}: would split {size_bytes:,} bytes into {count:,} "
                f"buckets; the limit is {min(BUCKETS.maximum, size_bytes):,}"
            )

        begins = [0, *ends[:-1]]
        forward = 1 - self.backward_share
        return [
            Bucket(end - begin, forward + self.backward_share * end / size_bytes)
            for begin, end in zip(begins, ends, strict=True)
        ]


def _ends_by_ddp(size_bytes: int, tensors: Sequence[int]) -> list[int]:
    """Return the end offsets of the buckets that DistributedDataParallel uses from its second step on.

    Whole tensors are added to a bucket until it holds at least 1 MiB (the first bucket) or 25 MiB (all others).
    Gradients are assumed to become ready from the last tensor to the first. If `tensors` is empty, the vector is split
    at exactly these sizes.
    """
    if not tensors:
        return [*range(DDP_FIRST_BYTES, size_bytes, DDP_BYTES), size_bytes]
    ends: list[int] = []
    for end in accumulate(reversed(tensors)):
        if end < size_bytes and end >= (ends[-1] + DDP_BYTES if ends else DDP_FIRST_BYTES):
            ends.append(end)
    return [*ends, size_bytes]
