"""Device traces: the measured compute speed, upload rate and download rate of each worker."""

from __future__ import annotations

from typing import Annotated, NamedTuple

from ..base.errors import InputError
from ..base.validation.fields import Count, FileName, Frozen
from ..base.validation.unit_names import RATE, TIME
from ..readers.from_file import FromFile, Reading, cache_by_file
from ..readers.text.column_units import SAMPLES, unit_validator
from ..readers.text.header import ColumnSpec
from ..readers.text.numerals import POSITIVE
from ..readers.text.table import Table


class Device(NamedTuple):
    """One row of a device trace, converted to seconds and bytes per second."""

    s_per_sample: float
    upload_bytes_per_s: float
    download_bytes_per_s: float


class TraceUnits(Frozen):
    """The units of a device trace's columns, if the column names do not state them.

    `ms_per_sample` takes a unit of time, such as `us`. The other two take a rate, such as `Mbit/s` or `kB/s`.
    """

    ms_per_sample: Annotated[str, unit_validator(TIME)] | None = None
    upload_bits_per_s: Annotated[str, unit_validator(RATE)] | None = None
    download_bits_per_s: Annotated[str, unit_validator(RATE)] | None = None


COLUMNS = {"ms_per_sample": "ms", "upload_bits_per_s": "bit/s", "download_bits_per_s": "bit/s"}
"""The scenario keys that select a column, each with the unit in its name."""


class Trace(FromFile):
    """A device trace: a CSV file with a header and one row per worker, giving its compute speed and bandwidths.

    The default columns use the units of published device traces: milliseconds per sample and bits per second. The first
    row describes worker 0, the second worker 1, and so on. If the file has a column `worker` or `rank`, its values must
    be in this order: 0, 1, 2, and so on. If there are more rows than workers, the extra rows are ignored. To use the
    trace, write `time_s: trace` in `compute`, or `bandwidth_bytes_per_s: trace` in `network`.

    Attributes:
        file: The path of the CSV file with one row per worker.
        ms_per_sample: The name of the column with the milliseconds per sample.
        upload_bits_per_s: The name of the column with the upload rates in bits per second.
        download_bits_per_s: The name of the column with the download rates in bits per second.
        units: The units of other columns that have no unit in their name, such as `{upload_bits_per_s: Mbit/s}`.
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

        if not servers:
            more = ""
        elif servers == 1:
            more = " and a server"
        else:
            more = f" and {servers} servers"
        return f"{self.file} has {count} rows, and there are {workers} workers{more}"


STEMS = {"ms_per_sample": ("",), "upload_bits_per_s": ("upload",), "download_bits_per_s": ("download",)}
"""The default column names without their units, so that `us_per_sample` and `upload (Mbit/s)` are recognized too."""

WORKER_COLUMNS = ("worker", "rank")
"""Names of columns that hold worker indices."""


@cache_by_file
def _read(file: str, columns: tuple[str, ...], units: TraceUnits) -> Reading[tuple[Device, ...]]:
    table = Table(file, *(ColumnSpec(column, STEMS.get(column, ())) for column in columns))
    values = []
    for column, (key, usual) in zip(columns, COLUMNS.items(), strict=True):
        factor = table.factor(column, usual, getattr(units, key), f"units: {{{{{key}: {{}}}}}}", SAMPLES)
        values.append([number * factor for number in table.numbers(column, POSITIVE)])

    if columns[0] in STEMS and not SAMPLES.search((name := table.header[table.column_index(columns[0])]).lower()):
        table.notes.append(f"column {name}: is read as the time of one sample, in {file}")

    for column in filter(table.has, WORKER_COLUMNS):
        for worker, number in enumerate(table.numbers(column)):
            if number != worker:
                raise InputError(
                    f"{table.where(column, worker)}{table.strings(column)[worker]!r}: must be {worker}, "
                    "because the rows "
                    "belong to workers 0, 1, 2, … in this order"
                )
    return Reading(tuple(map(Device, *values)), table.notes)
