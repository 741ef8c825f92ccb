"""Buckets: the parts of a vector that are averaged as soon as the backward pass has computed them."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from itertools import accumulate
from typing import Annotated, Literal, NamedTuple

from pydantic import Discriminator, Tag, WithJsonSchema

from ..errors import InputError
from ..schema.fields import must
from ..schema.violations import short

MOST_BUCKETS = 10_000
DDP_FIRST_BYTES, DDP_BYTES = 2**20, 25 * 2**20

NumberOrBytes = Annotated[
    int | float,
    must(
        "a whole number from 1 to 10,000, of buckets, or the bytes of one, > 0, with a point or an exponent (25e6)",
        lambda value: 1 <= value <= MOST_BUCKETS if isinstance(value, int) else value > 0,
    ),
    WithJsonSchema(
        {
            "anyOf": [
                {"type": "integer", "minimum": 1, "maximum": MOST_BUCKETS},
                {"type": "number", "exclusiveMinimum": 0},
            ]
        }
    ),
]
"""A whole number is the number of buckets. A number with a point or an exponent is the size of a bucket, in bytes."""


Buckets = Annotated[
    Annotated[NumberOrBytes, Tag("a number")] | Annotated[Literal["ddp"], Tag("a word")],
    Discriminator(lambda value: "a word" if isinstance(value, str) else "a number"),
]


class Bucket(NamedTuple):
    """One bucket. `ready_at` is the share of the gradient's time after which it is ready."""

    size_bytes: int
    ready_at: float


class Overlap(NamedTuple):
    """How an average overlaps with the backward pass, which is the last `backward_share` of a gradient's time.

    Gradients become ready at an even pace and fill the buckets in this order. If the number of buckets is given, all
    have the same size. If their size is given, the last one has the rest. `ddp` cuts as torch does.
    """

    buckets: int | float | str
    backward_share: float

    def parts(self, size_bytes: int, tensors: Callable[[], Sequence[int]] = tuple) -> list[Bucket]:
        """Return the buckets of a vector of `size_bytes`, in order. `tensors` returns the bytes of its tensors.

        Raises:
            InputError: If there are more than 10,000 of them, or more than bytes.
        """
        if isinstance(self.buckets, str):
            ends = _ends_by_ddp(size_bytes, tensors())
            count = len(ends)
        elif isinstance(self.buckets, int):
            count = self.buckets
            ends = [size_bytes * number // count for number in range(1, count + 1)]
        else:
            count = math.ceil(size_bytes / self.buckets)
            ends = [
                min(size_bytes, math.ceil(self.buckets * number)) for number in range(1, min(count, MOST_BUCKETS) + 1)
            ]
        if count > min(MOST_BUCKETS, size_bytes):
            raise InputError(
                f"algorithm.buckets = {short(self.buckets)}: {count:,} buckets of {size_bytes:,} bytes are more than "
                f"{min(MOST_BUCKETS, size_bytes):,}"
            )
        begins = [0, *ends[:-1]]
        forward = 1 - self.backward_share
        return [
            Bucket(end - begin, forward + self.backward_share * end / size_bytes)
            for begin, end in zip(begins, ends, strict=True)
        ]


def _ends_by_ddp(size_bytes: int, tensors: Sequence[int]) -> list[int]:
    """Return where the buckets of DistributedDataParallel end, from its second step on.

    Whole tensors fill a bucket until it has at least 1 MiB, if it is the first, and otherwise 25 MiB. Their gradients
    are taken to be ready from the last to the first. Without tensors, the cuts are at exactly these sizes.
    """
    if not tensors:
        return [*range(DDP_FIRST_BYTES, size_bytes, DDP_BYTES), size_bytes]
    ends: list[int] = []
    for end in accumulate(reversed(tensors)):
        if end < size_bytes and end >= (ends[-1] + DDP_BYTES if ends else DDP_FIRST_BYTES):
            ends.append(end)
    return [*ends, size_bytes]
