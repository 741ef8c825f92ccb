"""Read the times of training steps from a report of Nsight Systems."""

from __future__ import annotations

import re

from ...base.errors import InputError
from ...base.validation.violations import truncated_yaml
from ..formats import require_log_size
from ..from_file import within_memory
from ..text.header import ColumnSpec
from ..text.table import Table
from .steps import DURATION, INSTANT, Profile, ProfiledStep, in_order, on_device

ON_CPU = ColumnSpec("Start (ns)", ("start", "orig start")), ColumnSpec("Duration (ns)", ("duration", "orig duration"))
ON_DEVICE = (
    ColumnSpec("Projected Start (ns)", ("projected start",)),
    ColumnSpec("Projected Duration (ns)", ("projected duration",)),
)


@within_memory
def read_nsys(file: str, name: str) -> Profile:
    """Read the CSV of `nsys stats --format csv`, with the report `nvtx_gpu_proj_trace` or `nvtx_pushpop_trace`.

    Each NVTX range named `name`, optionally followed by a number, is one step.

    Raises:
        InputError: If the file has another format, has no such range, or has ranges of several threads.
    """
    require_log_size(file)
    table = Table(file, *ON_CPU, "Name", "PID", "TID")
    names = table.strings("Name")
    matches = [re.fullmatch(rf":?{re.escape(name)}[\s#_:-]*(\d{{0,18}})", range_name) for range_name in names]
    table.rows = [row for row, match in zip(table.rows, matches, strict=True) if match]
    if not table.rows:
        seen = ", ".join(dict.fromkeys(range_name.removeprefix(":") for range_name in names[:1000]))
        raise InputError(f"{file}: has no range '{name}'; it has {truncated_yaml(seen)}")
    threads = len({*zip(table.strings("PID"), table.strings("TID"), strict=True)})
    if threads > 1:
        raise InputError(f"{file}: has ranges '{name}' of {threads} threads: each rank needs a separate file")

    ranges = _ranges_s(table, *ON_CPU)
    numbers = [int(match[1]) for match in matches if match and match[1]]
    if 0 < len(numbers) < len(ranges):
        raise InputError(f"{file}: some of its ranges '{name}' are numbered and some are not")
    if not numbers:
        chronological = {span: index for index, span in enumerate(sorted(ranges))}
        numbers = [chronological[span] for span in ranges]
    steps = in_order([ProfiledStep(number, *span) for number, span in zip(numbers, ranges, strict=True)], file)

    device_spans_s = {}
    if all(spec.indices_in(table.names) for spec in ON_DEVICE):
        for number, (start_s, duration_s) in zip(numbers, _ranges_s(table, *ON_DEVICE), strict=False):
            device_spans_s[number] = (start_s, start_s + duration_s)
    device_steps = on_device(steps, device_spans_s)
    if device_steps is None:
        table.notes.append(f"{file}: CPU times are used, and the CPU may run ahead; nvtx_gpu_proj_trace has GPU times")
    return Profile(file, rank=None, world_size=None, steps=device_steps or steps, warnings=tuple(table.notes))


def _ranges_s(table: Table, start: ColumnSpec, duration: ColumnSpec) -> list[tuple[float, float]]:
    """Return the start and the duration of each row, in seconds."""
    columns = []
    for spec, rule in ((start, INSTANT), (duration, DURATION)):
        name = table.names[spec.indices_in(table.names)[0]]
        factor = table.factor(name, "ns", None)
        columns.append([number * factor for number in table.numbers(name, rule)])
    return list(zip(*columns, strict=True))
