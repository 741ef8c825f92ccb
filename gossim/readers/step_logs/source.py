"""Opening of a training log as a table, whether it is a CSV file, the export of a tracker, or text."""

from __future__ import annotations

import re
from collections.abc import Sequence
from itertools import islice

from ...base.errors import InputError
from ...base.formatting import join_truncated
from ...base.limits import LOG_CELLS, LOG_COLUMNS
from ..formats import require_log_size
from ..read_report import ReadReport
from ..text.cells import SEPARATORS, TableText, decode_file, text_lines
from ..text.header import HEADER_SEARCH_LINES, ColumnError, ColumnSpec, likely_header
from ..text.table import Table
from .column_names import RUN, TIMED, columns_named, owner_and_metric, time_columns
from .options import LogChoices
from .patterns import Trial, advice_for_text, advice_without_pattern, is_text
from .text_logs import PRESETS, MatchedTable, pattern_of_bar, preset_of

JSON_RANK = re.compile(r'\n[ \t]*"rank" ?: ?"?(\d+)"?,?(?=\r?\n)', re.IGNORECASE)
"""Matches a line of indented JSON that has only a rank."""


def open_log(file: str, choices: LogChoices, trial: Trial) -> tuple[Table, ReadReport]:
    """Return the table of a log, and a report that names its format.

    Raises:
        InputError: If the file cannot be read. For a text log, the message has the patterns that pass `trial`.
    """
    require_log_size(file)
    text = decode_file(file)
    if choices.worker is None and len(set(JSON_RANK.findall(text))) > 1:
        raise InputError(
            f"{file}: has its ranks on other lines than its times, so the workers cannot be distinguished; "
            "write one JSON object per line, as `jq -c '.[]'` does"
        )

    pattern = choices.pattern
    if not pattern and not choices.literal:
        pattern = preset_of(text)
    if pattern:
        return open_text(file, list(text_lines(text)), pattern, choices)

    try:
        table = _open_table(file, text, choices)
    except InputError as error:
        if choices.literal:
            raise
        raise _error_with_advice(error, file, text, choices, trial) from None
    return table, ReadReport(file, f"{_format_of(table.names)} with {len(table.rows):,} rows")


def open_text(file: str, lines: list[str], pattern: str, choices: LogChoices) -> tuple[MatchedTable, ReadReport]:
    """Return the table of the lines that match a pattern or a preset, and its report. Raises InputError."""
    matched = MatchedTable(file, lines, pattern, choices)
    chosen = choices.column or choices.clock
    if chosen and not columns_named(matched.names, chosen):
        raise InputError(f"{file}: the pattern has no group '{chosen}', only {join_truncated(matched.names)}")
    if not (chosen or matched.time or time_columns(matched.names)):
        raise InputError(f"{file}: the pattern has no group for the time; name one (?P<time>…)")

    preset = PRESETS.get(pattern.lower())
    report = ReadReport(file, f"{preset.title if preset else 'text'} log with {len(matched.rows):,} matching lines")
    report.dropped["of other text"] = matched.skipped
    return matched, report


def warn_of_mixed_lines(matched: MatchedTable, report: ReadReport, choices: LogChoices) -> None:
    """Warn if the matching lines seem to come from several loops or workers."""
    bars = matched.bars()
    if len(bars) > 1:
        hints = " or ".join(
            f"{choices.format_hint('pattern', pattern_of_bar(total))} ({count:,} lines that count to "
            f"{total or 'no total'})"
            for total, count in bars.most_common(3)
        )
        report.fail(
            f"the rates of {len(bars)} progress bars are mixed, such as those of training and evaluation",
            f"choose one with {hints}",
        )

    lines_per_step = matched.lines_per_step()
    if lines_per_step > 1:
        report.warn(
            f"each step has {lines_per_step} matching lines, which are read as consecutive steps of one "
            "worker; if they are from several workers, that hides the slowest, so log the rank, as in rank=3"
        )


def _require_table_size(file: str, text: str) -> None:
    """Raise InputError if a table is too large. Its header may be any of the first lines, and short rows are padded."""
    width = 0
    for line in islice(text_lines(text), HEADER_SEARCH_LINES):
        separators = max(map(line.count, SEPARATORS.strip(" ")))
        cells = separators + 1 if separators else len(line.split(maxsplit=LOG_COLUMNS.maximum))
        width = max(width, cells)

    if width > LOG_COLUMNS.maximum:
        raise InputError(f"{file}: is too wide: {LOG_COLUMNS.exceeded()}")
    if width * max(text.count("\n"), text.count("\r")) > LOG_CELLS.maximum:
        raise InputError(f"{file}: is too large: {LOG_CELLS.exceeded()}")


def _open_table(file: str, text: str, choices: LogChoices) -> Table:
    _require_table_size(file, text)
    chosen = choices.column or choices.clock

    def with_chosen(names: Sequence[str]) -> list[int]:
        parts = [ColumnSpec(part.strip()).indices_in(names) for part in str(chosen).split(",")]
        first_of_list = parts[0] if all(parts) else []
        return columns_named(names, str(chosen))[:1] or first_of_list

    if chosen:
        time_spec = ColumnSpec(chosen, finds=with_chosen)
    else:
        time_spec = ColumnSpec("step times", finds=lambda names: time_columns(names)[:1])
    workers = [choices.worker] if choices.worker and re.fullmatch(r"(?!file$|none$)[^,]+", choices.worker) else []

    table = Table(TableText(file, text), *workers, time_spec)
    if table.separator == " " and not choices.literal and any(name[0].isdecimal() for name in table.names if name):
        raise InputError(
            f"{file}: is not a table with a header; for a text log, set {choices.format_hint.name('pattern')}"
        )
    return table


def _format_of(names: Sequence[str]) -> str:
    if any(name.endswith("__MIN") and RUN.fullmatch(name) for name in names) or {"_step", "_runtime"} <= {*names}:
        return "W&B export"
    return "TensorBoard export" if list(names[-3:]) == ["Wall time", "Step", "Value"] else "table"


def _error_with_advice(error: InputError, file: str, text: str, choices: LogChoices, trial: Trial) -> InputError:
    """Return the error of a file that is not a table of step times, with the settings that may read it."""
    format_hint = choices.format_hint
    lines = list(text_lines(text))
    advice = advice_for_text(lines, trial, format_hint)
    if advice is None and is_text(lines):
        advice = advice_without_pattern(lines, format_hint)
    if advice:
        return InputError(f"{file}: is not a table with a header; {advice}")

    if not isinstance(error, ColumnError) or choices.column or choices.clock:
        return error
    names = [name for name in likely_header(TableText(file, text)) if name and not name.endswith(("__MIN", "__MAX"))]
    if time_columns(names):  # the column of the workers is missing
        return error
    is_sentence = len(names) < 2 and " " in "".join(names)
    if is_sentence or all(name[0].isdecimal() for name in names):
        return InputError(f"{file}: is not a table with a header; {advice_without_pattern(lines, format_hint)}")

    timed = [name for name in names if TIMED.search(owner_and_metric(name)[1].lower())]
    if timed:
        _, metric = owner_and_metric(timed[0])
        hints = f"if one of them has the step times, choose it, as with {format_hint('column', metric)}"
    else:
        hints = (
            f"log the step time or a timestamp, or name the column with {format_hint.name('column')} or "
            f"{format_hint.name('clock')}; for a text log, set {format_hint.name('pattern')}"
        )
    if len(timed) > 1 and not any(map(RUN.fullmatch, timed)):
        hints += f"; if each worker has its own column, list them, as with {format_hint('column', ','.join(timed))}"
    return InputError(f"{file}: has no column that is known to hold step times, only {join_truncated(names)}; {hints}")
