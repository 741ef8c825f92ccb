"""gloo's all-reduce, and measured ones. These are formulas; the single messages are not known."""

from __future__ import annotations

from bisect import bisect_left
from math import ceil
from typing import Annotated, Literal

from ..errors import InputError
from ..readers.column_units import unit_validator
from ..readers.from_file import FromFile, Reading
from ..readers.message_times import MeasuredCase, read_times
from ..schema.fields import Count, FileName
from ..schema.unit_names import SIZE, TIME
from .collective import Collective, CollectiveCost, Link, ring_cost


class Gloo(Collective):
    """torch.distributed's gloo, for CPUs: 2 max(2a + msb, ⌈m/2⌉(2a + sb) + [m even] sb) + ((p−1)/p)ng.

    It is a ring whose reduce-scatter and gather each pass on m messages of s bytes. Two messages are in flight at a
    time: each is sent when its receiver has given notice, which takes a after the message two before it was received.
    The vector is cut into pk segments of s = n/pk bytes, with the least k ≥ 2 for which s is at most 1 MiB, and m =
    (p−1)k. So it sends the bytes of `ring`, in more messages.

    With buckets, torch runs `threads` operations at once (two per device, `ProcessGroupGloo.cpp`). One that begins
    while k others are running gets a (k+1)-th of the bandwidth.
    Source: gloo's `allreduce.cc` (commit 70dc360). docs/validation.md compares the formula with real processes.
    """

    name: Literal["gloo"] = "gloo"
    threads: Count = 2

    @property
    def at_once(self) -> int:
        return self.threads

    def among_several(self, p: int, n: int, link: Link) -> CollectiveCost:
        a, b, g = link
        per_worker = max(2, -(-n // (p * GLOO_LONGEST)))
        count, size_bytes = (p - 1) * per_worker, n / (p * per_worker)
        in_turn_s = ceil(count / 2) * (2 * a + size_bytes * b) + (size_bytes * b if count % 2 == 0 else 0.0)
        phase_s = max(2 * a + count * size_bytes * b, in_turn_s)
        messages = 2 * p * count
        return CollectiveCost(2 * phase_s + (p - 1) / p * n * g, messages, 2 * (p - 1) * n)


GLOO_LONGEST = 2**20
"""The largest message that gloo sends, in bytes."""


class Measured(Collective, FromFile):
    """Measured all-reduces, from a CSV file with the columns `size_bytes` and `seconds`.

    `python -m gossim.measure` writes such a file. It may also have the columns `workers` and `operation`; then only the
    rows for p workers and for `allreduce` count. Columns `time` and `size` are in the units that their names, or `unit`
    and `size_unit`, state.

    The time for a size is the median of its rows, with linear interpolation between sizes. A vector smaller than all
    sizes takes as long as the smallest; one larger than all is refused. Bytes and messages are counted as those of a
    ring. The latency and bandwidth of the network have no effect.
    """

    name: Literal["measured"] = "measured"
    file: FileName
    unit: Annotated[str, unit_validator(TIME)] | None = None
    size_unit: Annotated[str, unit_validator(SIZE)] | None = None

    def read(self) -> Reading[dict[MeasuredCase, float]]:
        return read_times(self.file, self.unit, self.size_unit, False)

    def connections(self, p: int) -> int:
        """Return 0: what an idle connection costs is part of the measured times."""
        return 0

    @property
    def depends_on_links(self) -> bool:
        return False

    def among_several(self, p: int, n: int, link: Link) -> CollectiveCost:
        """Raise InputError if the file has no rows for p workers, or none as large as n."""
        return ring_cost(p, n, link)._replace(seconds=self.seconds(p, n))

    def seconds(self, p: int, n: int) -> float:
        """Return the time of p workers for n bytes, in seconds."""
        cases = self.read().content
        times = {case.size_bytes: seconds for case, seconds in cases.items() if case.workers in (p, 0)}
        if not times:
            known = ", ".join(map(str, sorted({case.workers for case in cases})))
            raise InputError(f"{self.file}: has no all-reduce of {p} workers, but of {known}")
        sizes = list(times)
        if n > sizes[-1]:
            raise InputError(f"{self.file}: has all-reduces of up to {sizes[-1]:,} bytes, and a vector has {n:,}")
        place = bisect_left(sizes, n)
        if place == 0:
            return times[sizes[0]]
        low, high = sizes[place - 1], sizes[place]
        return times[low] + (times[high] - times[low]) * (n - low) / (high - low)
