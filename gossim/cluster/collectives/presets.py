"""Collectives with a cost but no message schedule: gloo's all-reduce, and all-reduces with measured times."""

from __future__ import annotations

from bisect import bisect_left
from math import ceil
from typing import Annotated, Literal

from ...base.errors import InputError
from ...base.validation.fields import Count, FileName
from ...base.validation.unit_names import SIZE, TIME
from ...readers.from_file import FromFile, Reading
from ...readers.network.message_times import MeasuredCase, read_times
from ...readers.text.column_units import unit_validator
from .base import Collective, CollectiveCost, Link, ring_cost


class Gloo(Collective):
    """The ring all-reduce of gloo, which is the backend of torch.distributed for CPUs.

    gloo sends as many bytes as `ring`, but in smaller messages. It cuts the vector into p · k segments of s bytes each.
    It chooses k as small as possible, such that k ≥ 2 and s is at most 1 MiB. The reduce-scatter and the all-gather
    each forward m = (p−1)k messages.

    At most two messages are in flight at a time, because the sender waits until the receiver signals that it is ready.
    The receiver is ready for message i once message i − 2 has arrived. If bandwidth is the bottleneck, each of the two
    phases takes 2a + m·s·b. If waiting for the receiver is the bottleneck, each phase takes ⌈m/2⌉(2a + s·b) + e, where
    e is s·b for an even m and 0 for an odd m. gossim uses the longer of the two times. Summing adds ((p−1)/p)ng to the
    total.

    With buckets, PyTorch runs several all-reduces at once, by default two (see `ProcessGroupGloo.cpp`). An all-reduce
    that starts while j others are running gets 1/(j+1) of the bandwidth.
    Source: gloo's `allreduce.cc` (commit 70dc360). The manual's validation compares this model with real processes.

    Attributes:
        threads: The number of all-reduces that can run concurrently. It matters with `buckets`.
    """

    name: Literal["gloo"] = "gloo"
    threads: Count = 2

    @property
    def at_once(self) -> int:
        return self.threads

    def multi_worker_cost(self, p: int, n: int, link: Link) -> CollectiveCost:
        a, b, g = link
        per_worker = max(2, -(-n // (p * GLOO_MAX_MESSAGE_BYTES)))
        count = (p - 1) * per_worker
        size_bytes = n / (p * per_worker)
        in_turn_s = ceil(count / 2) * (2 * a + size_bytes * b) + (size_bytes * b if count % 2 == 0 else 0.0)
        phase_s = max(2 * a + count * size_bytes * b, in_turn_s)
        messages = 2 * p * count
        return CollectiveCost(2 * phase_s + (p - 1) / p * n * g, messages, 2 * (p - 1) * n)


GLOO_MAX_MESSAGE_BYTES = 2**20
"""The largest message that gloo sends, in bytes."""


class Measured(Collective, FromFile):
    """Measured all-reduce times, from a CSV file with the columns `size_bytes` and `seconds`.

    `python -m gossim.measure` writes such a file. The file may hold several kinds of measurements, distinguished by the
    columns `workers` and `operation`. gossim then uses only the all-reduces with the scenario's number of workers. A
    column's name can state another unit, as in `time_ms`. If the columns are just called `time` and `size`, give their
    units with the keys `unit` and `size_unit`.

    For each measured size, gossim uses the median of the measured times. Between these sizes, it interpolates linearly.
    For a vector below the measured range, gossim uses the time of the smallest size. A vector above the measured range
    is rejected. The results report the same traffic as for a ring. The network's latency and bandwidth have no effect.

    Attributes:
        file: The path of the CSV file with the measured all-reduce times.
        unit: The unit of the times, such as `ms`, if the column name does not state it.
        size_unit: The unit of the sizes, such as `MB`, if the column name does not state it.
    """

    name: Literal["measured"] = "measured"
    file: FileName
    unit: Annotated[str, unit_validator(TIME)] | None = None
    size_unit: Annotated[str, unit_validator(SIZE)] | None = None

    def read(self) -> Reading[dict[MeasuredCase, float]]:
        return read_times(self.file, self.unit, self.size_unit, False)

    def connections(self, p: int) -> int:
        """Return 0, because the measured times already include any delay of idle connections."""
        return 0

    @property
    def depends_on_links(self) -> bool:
        return False

    def multi_worker_cost(self, p: int, n: int, link: Link) -> CollectiveCost:
        """Return the cost. Raises InputError if the file has no rows for p workers, or none of at least n bytes."""
        return ring_cost(p, n, link)._replace(seconds=self.seconds(p, n))

    def seconds(self, p: int, n: int) -> float:
        """Return the duration in seconds of an all-reduce of n bytes among p workers."""
        cases = self.read().content
        times = {case.size_bytes: seconds for case, seconds in cases.items() if case.workers in (p, 0)}
        if not times:
            known = ", ".join(map(str, sorted({case.workers for case in cases})))
            raise InputError(f"{self.file}: has no all-reduce of {p} workers, only of {known}")
        sizes = list(times)
        if n > sizes[-1]:
            raise InputError(f"{self.file}: has all-reduces of up to {sizes[-1]:,} bytes, but the vector has {n:,}")
        index = bisect_left(sizes, n)
        if index == 0:
            return times[sizes[0]]
        low = sizes[index - 1]
        high = sizes[index]
        return times[low] + (times[high] - times[low]) * (n - low) / (high - low)
