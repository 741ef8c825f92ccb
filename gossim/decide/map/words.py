"""The words for the keys, values and outcomes of a map, in its figure and on the console. Nothing is escaped."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import Any

from ...analysis.comparisons.significance import ROUNDING
from ...scenario.key_labels import key_words, value_label
from .decision import MIN_LEAD, NO_FAMILY, column_of
from .entrants import FAMILIES, GOSSIP, LEFT_OUT, LOCAL, SYNC
from .grid import SLOWDOWN, STRAGGLERS

KINDS = {"persistent": "the same workers are always slow", "random": "random gradients are slow"}

NO_GAIN = "* not shown to beat both no communication and one worker"
WITHOUT_SLOW_NOTE = "† leaves out the slow workers"


def value_words(key: str, value: Any) -> str:
    """Return a value of a key of the map, with its unit."""
    if key == SLOWDOWN:
        return "none" if value == 1 else f"{value:g}×"
    return KINDS[value] if key == STRAGGLERS else value_label(key, value)


def place_words(values: Mapping[str, Any]) -> str:
    """Describe some keys with their values."""
    named = (value_words(key, value) if key == STRAGGLERS else _pair(key, value) for key, value in values.items())
    return "; ".join(named)


def contenders(row: Any) -> list[str]:
    """Return the families that may be soonest in a row of the table, in their usual order."""
    if row.soonest == NO_FAMILY:
        return []
    return [family for family in FAMILIES if family == row.soonest or family in row.rivals.split(", ")]


def outcome_lines(row: Any) -> list[str]:
    """Return the outcome in a row of the table: the winner and its lead, or the contenders and how close they are."""
    families = contenders(row)
    if not families:
        return ["target", "not reached"]

    if row.resolved:
        lines = [row.soonest, _lead_words(row)]
    else:
        names = ["all three"] if len(families) == len(FAMILIES) else [f"{families[0]} or", families[1]]
        lines = [*names, *_tie_lines(row)]
    if not row.beats_controls:
        lines[-1] += " *"
    return lines


def speedup_lines(row: Any) -> list[str]:
    """Return the speedup of each family over synchronous SGD, or its time if that did not reach the target."""
    if row.soonest == NO_FAMILY:
        return ["target", "not reached"]

    lines = []
    for family in (GOSSIP, LOCAL):
        time_s = getattr(row, f"{column_of(family)}_s", math.nan)
        if time_s == math.inf:
            lines.append(f"{family}: not reached")
        elif not math.isnan(time_s):
            speedup = getattr(row, f"{column_of(family)}_speedup")
            result = f"{speedup:.1f}×" if math.isfinite(speedup) else f"{time_s:.3g} s"
            lines.append(f"{_marked(row, family)} {result}")

    if row.synchronous_s == math.inf:
        lines.append("sync.: not reached")
    elif _marked(row, SYNC) != SYNC:
        lines.append(f"over {_marked(row, SYNC)}")
    if not row.beats_controls:
        lines[-1] += " *"
    return lines


def _marked(row: Any, family: str) -> str:
    """Return the name of a family, with a dagger if its finalist leaves out the slow workers."""
    description = str(getattr(row, column_of(family), ""))
    return f"{family}†" if description.endswith(LEFT_OUT) else family


def _pair(key: str, value: Any) -> str:
    return f"{key_words(key)}: {value_words(key, value)}"


def _tie_lines(row: Any) -> list[str]:
    """Return the lead of the soonest contender over the next, and the largest difference that the seeds allow."""
    if math.isnan(row.within):
        return [f"(lead {row.lead:.2f}×)" if row.lead < MIN_LEAD else "not significant"]
    return [f"(lead {row.lead:.2f}×,", f"within {_factor(row.within, math.ceil)})"]


def _lead_words(row: Any) -> str:
    """Describe the winner's lead. A family whose runs ended without the target may have been the next one."""
    is_bound = row.lead_at_least < row.lead * (1 - ROUNDING)
    if 1 < row.lead < math.inf and not is_bound:
        return f"{_factor(row.lead, round)} faster"
    if 1.01 <= row.lead_at_least < math.inf:
        return f">{_factor(row.lead_at_least, math.floor)} faster"
    return "is fastest" if math.isfinite(row.lead) else "alone at target"


def _factor(factor: float, rounding: Any) -> str:
    """Format a factor. A bound must be rounded away from what it excludes."""
    digits = 2 if factor < 1.2 else 1
    scale = 10**digits
    rounded = rounding(round(factor * scale, 6)) / scale
    return f"{rounded:.{digits}f}×"
