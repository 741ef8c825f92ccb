"""Measured devices: how fast each computes, sends and receives."""

from __future__ import annotations

from typing import Annotated, NamedTuple

from ..errors import InputError
from ..readers.column_units import SAMPLES, unit_validator
from ..readers.from_file import FromFile, Reading, cache_by_file
from ..readers.header import Wanted
from ..readers.numerals import POSITIVE
from ..readers.table import Table
from ..schema.fields import Count, FileName, Frozen
from ..schema.unit_names import RATE, TIME


class Device(NamedTuple):
    """One row of a trace, in gossim's units."""

    s_per_sample: float
    upload_bytes_per_s: float
    download_bytes_per_s: float


class TraceUnits(Frozen):
    """The units of a trace's columns, if their names do not state them.

    One is a unit of time, such as `us`; two are rates, such as `Mbit/s` or `kB/s`.
    """

    ms_per_sample: Annotated[str, unit_validator(TIME)] | None = None
    upload_bits_per_s: Annotated[str, unit_validator(RATE)] | None = None
    download_bits_per_s: Annotated[str, unit_validator(RATE)] | None = None


COLUMNS = {"ms_per_sample": "ms", "upload_bits_per_s": "bit/s", "download_bits_per_s": "bit/s"}
"""The keys that name a column, and the unit of each."""


class Trace(FromFile):
    """A CSV file with a header and one row per worker, with the speed and bandwidths of each.

    The units are those of published device traces: milliseconds per sample and bits per second. Row m, from 0, is
    worker m; a column `worker` or `rank` must say the same. An arm with fewer workers uses the first rows. The trace
    applies if `compute.time_s` or `network.bandwidth_bytes_per_s` is `trace`.

    Attributes:
        file: The CSV file.
        ms_per_sample: The name of the column with the compute times. The name must state the unit, unless `units` does;
            this also holds for the next two columns.
        upload_bits_per_s: The name of the column with the rates to send.
        download_bits_per_s: The name of the column with the rates to receive.
        units: The units of the columns in the file. The numbers are converted.
        samples_per_gradient: The number of samples per gradient; null means the problem's batch_size.
    """

    file: FileName
    ms_per_sample: str = "ms_per_sample"
    upload_bits_per_s: str = "upload_bits_per_s"
    download_bits_per_s: str = "download_bits_per_s"
    units: TraceUnits = TraceUnits()
    samples_per_gradient: Count | None = None

    def read(self) -> Reading[tuple[Device, ...]]:
        return _read(self.file, tuple(getattr(self, key) for key in COLUMNS), self.units)

    def devices(self) -> tuple[Device, ...]:
        """Return all rows of the file."""
        return self.read().content

    def unfit(self, workers: int, servers: int = 0) -> str | None:
        count = len(self.devices())
        if count >= workers + servers:
            return None
        more = "" if not servers else " and a server" if servers == 1 else f" and {servers} servers"
        return f"{self.file} has {count} rows, and there are {workers} workers{more}"


STEMS = {"ms_per_sample": ("",), "upload_bits_per_s": ("upload",), "download_bits_per_s": ("download",)}
"""The usual names of the columns without their units, so that `us_per_sample` and `upload (Mbit/s)` are found."""

NUMBERS = ("worker", "rank")
"""Names of columns with the numbers of the workers."""


@cache_by_file
def _read(file: str, columns: tuple[str, ...], units: TraceUnits) -> Reading[tuple[Device, ...]]:
    table, values = Table(file, *(Wanted(column, STEMS.get(column, ())) for column in columns)), []
    for column, (key, usual) in zip(columns, COLUMNS.items(), strict=True):
        factor = table.factor(column, usual, getattr(units, key), f"units: {{{{{key}: {{}}}}}}", SAMPLES)
        values.append([number * factor for number in table.numbers(column, POSITIVE)])
    if columns[0] in STEMS and not SAMPLES.search((name := table.header[table.place(columns[0])]).lower()):
        table.notes.append(f"column {name}: is read as the time of one sample, in {file}")
    for column in filter(table.has, NUMBERS):
        for worker, number in enumerate(table.numbers(column)):
            if number != worker:
                raise InputError(
                    f"{table.where(column, worker)}{table.texts(column)[worker]!r}: must be {worker}, because the rows "
                    "belong to workers 0, 1, 2, … in this order"
                )
    return Reading(tuple(map(Device, *values)), table.notes)
