"""Rounding, and the formats of numbers, durations, sizes and lists in messages, tables and pages."""

from __future__ import annotations

import math
import re
import shlex
import subprocess
import sys
from collections.abc import Iterable, Sequence

MAX_NAMES = 12
"""The maximum number of names in a list."""


def round_significant(number: float, digits: int) -> float:
    """Round to a number of significant digits."""
    return float(f"{number:.{digits}g}")


def format_3_digits(number: float) -> str:
    """Format a number with three significant digits."""
    return f"{round_significant(number, 3):,.12g}"


def format_score(value: float) -> str:
    """Format three significant digits, with an exponent for a very large or small value, and a dash for none."""
    if not math.isfinite(value):
        return "–"
    return format_3_digits(value) if 1e-3 <= abs(value) < 1e6 else f"{value:.3g}"


def format_scores(values: Sequence[float]) -> list[str]:
    """Format the cells of a column like `format_score`. Millions are written out if smaller numbers stand there too."""
    sizes = [abs(value) for value in values if math.isfinite(value)]
    writes_out = any(1e3 <= size < 1e6 for size in sizes) and max(sizes) < 1e9
    return [format_3_digits(value) if writes_out and 1 <= abs(value) < 1e9 else format_score(value) for value in values]


def format_ratio(ratio: float) -> str:
    """Format a ratio with two significant digits, or with more if needed to show its difference from 1."""
    if 0.9 < ratio < 1.1:
        return f"{ratio:.2f}" if f"{ratio:.2f}" != "1.00" else _format_decimal(ratio, _ratio_decimals(ratio) - 1)
    if ratio >= 10:
        return f"{ratio:,.0f}" if ratio < 1e6 else f"{ratio:.2g}"
    return f"{ratio:.1f}" if ratio > 1 else f"{ratio:.2g}"


def format_lower_bound(ratio: float) -> str:
    """Format a lower bound on a ratio above 1. It is rounded down, so that it remains a bound."""
    decimals = 0 if ratio >= 10 else max(2, _ratio_decimals(ratio))
    return _format_decimal(math.floor(ratio * 10**decimals) / 10**decimals, decimals)


def _ratio_decimals(ratio: float) -> int:
    """Return the number of decimals, at most ten, that show a ratio's difference from 1 with two significant digits."""
    return 1 + math.ceil(-math.log10(max(abs(ratio - 1), 1e-9)))


def _format_decimal(number: float, decimals: int) -> str:
    """Format a number with at most `decimals` decimals, without trailing zeros."""
    shown = f"{number:,.{decimals}f}"
    return shown.rstrip("0").rstrip(".") if decimals else shown


def format_seconds(seconds: float) -> str:
    """Format a result in seconds, with three significant digits."""
    return f"{format_3_digits(seconds)} s"


def duration(seconds: float) -> str:
    """Format a result like `format_seconds`, but a long one in minutes or hours."""
    if seconds >= 7200:
        return f"{format_3_digits(seconds / 3600)} hours"
    if seconds >= 300:
        return f"{format_3_digits(seconds / 60)} minutes"
    return format_seconds(seconds)


def readable_time(seconds: float) -> str:
    """Format a duration in s, ms or µs."""
    if seconds >= 1 or not seconds:
        return f"{seconds:.4g} s"
    if seconds >= 1e-3:
        return f"{seconds / 1e-3:.4g} ms"
    return f"{seconds / 1e-6:.4g} µs"


BYTE_UNITS = {"PB": 1e15, "TB": 1e12, "GB": 1e9, "MB": 1e6, "kB": 1e3}
"""Bytes in each unit, the largest first."""


def byte_unit(largest: float) -> tuple[str, float]:
    """Choose the unit for a column of a table whose largest value is `largest` bytes.

    Returns:
        The unit, and the factor from bytes to it.
    """
    for unit, size in BYTE_UNITS.items():
        if largest >= size:
            return unit, 1 / size
    return "B", 1


def readable_bytes(size: float) -> str:
    """Format a number of bytes: 1.2 GB, 5.6 TB, or 300 bytes."""
    if size < 1e3:
        return f"{size:.3g} bytes"
    unit, factor = byte_unit(size)
    shown = size * factor
    return f"{shown:.1f} {unit}" if shown < 1e5 else f"{shown:.2g} {unit}"


def with_prefix(number: float, unit: str) -> str:
    """Format a number with the largest decimal prefix that leaves it at least 1, as in `1.75 GB`."""
    power = max((power for power in range(5) if number >= 1000**power), default=0)
    return f"{number / 1000**power:.4g} {' kMGT'[power].strip()}{unit}"


def readable_rate(bytes_per_s: float) -> str:
    """Format a rate in both bits and bytes per second, because they are often confused."""
    return f"{with_prefix(8 * bytes_per_s, 'bit/s')} ({with_prefix(bytes_per_s, 'B/s')})"


def without_seed(message: str) -> str:
    """Return what the messages of an arm's seeds share if they have one cause: all but the numbers after the arm."""
    arm, _, details = message.partition("', seed ")
    return arm + without_numbers(details)


def is_first_of_its_kind(message: str, shown: set[str]) -> bool:
    """Return whether a message differs from all `shown` ones in more than its seed and numbers, and if so add it."""
    is_first = without_seed(message) not in map(without_seed, shown)
    if is_first:
        shown.add(message)
    return is_first


def without_numbers(text: str) -> str:
    return re.sub(r"\d[\d.,e+-]*", "", text)


def once_per_cause(messages: str) -> str:
    """Keep the first of the lines that differ only in their seeds and numbers, and count the others."""
    groups: dict[object, list[str]] = {}
    for number, line in enumerate(messages.split("\n")):
        groups.setdefault(without_seed(line) if "', seed " in line else number, []).append(line)
    return "\n".join(
        f"{first} (likewise in {counted(len(others), 'more seed')})" if others else first
        for first, *others in groups.values()
    )


def counted(count: int, noun: str) -> str:
    return f"1 {noun}" if count == 1 else f"{count:,} {noun}s"


def join_truncated(names: Sequence[str], separator: str = ", ") -> str:
    """Join the distinct names, or the first MAX_NAMES of them."""
    names = list(dict.fromkeys(names))
    text = separator.join(names[:MAX_NAMES])
    if len(names) > MAX_NAMES:
        return f"{text} and {len(names) - MAX_NAMES:,} more"
    return text


def column_words(column: str) -> str:
    """Return the name by which sentences, tables and figures refer to a measured column."""
    return "mean squared error" if column == "mean_error" else column.replace("_", " ")


def format_workers(workers: Iterable[int], kind: str = "") -> str:
    """Name some workers, as in `workers 2, 3`.

    Args:
        workers: Their numbers. At most eight are listed.
        kind: An adjective that describes them. With it, three or more in a row are a range, as in `workers 2 to 5`,
            and more than four others are counted, as in `the 6 slowest workers`.
    """
    numbers = sorted(workers)
    if len(numbers) == 1:
        return f"worker {numbers[0]}"
    if kind and len(numbers) > 2 and numbers[-1] - numbers[0] == len(numbers) - 1:
        return f"workers {numbers[0]} to {numbers[-1]}"
    if kind and len(numbers) > 4:
        return f"the {len(numbers)} {kind} workers"
    shown = ", ".join(map(str, numbers[:8]))
    return f"workers {shown} and others" if len(numbers) > 8 else f"workers {shown}"


def format_share(share: float) -> str:
    """Format a share between 0 and 1, without rounding it to none or all."""
    if share < 0.01:
        return "under 1%"
    return "over 99%" if 0.99 < share < 1 else f"{share:.0%}"


def format_percent(share: float) -> str:
    """Format a share to a tenth of a percent. A positive share is never rounded to none."""
    if share == 0:
        return "0%"
    return "under 0.1%" if 0 < share < 0.0005 else f"{share:z.1%}"


def joined(parts: Sequence[str]) -> str:
    """Join phrases, as in `a, b and c`."""
    return f"{', '.join(parts[:-1])} and {parts[-1]}" if len(parts) > 1 else "".join(parts)


def joined_names(names: Sequence[str]) -> str:
    """Join the distinct names for a sentence, as in `a, b and c`, or the first MAX_NAMES of them."""
    distinct = list(dict.fromkeys(names))
    return joined(distinct) if len(distinct) <= MAX_NAMES else join_truncated(distinct)


def shell_line(words: list[str]) -> str:
    """Join the words of a command, quoted for the shell of this platform."""
    return subprocess.list2cmdline(words) if sys.platform == "win32" else shlex.join(words)
