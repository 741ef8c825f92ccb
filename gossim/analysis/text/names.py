"""Name the arms, the varied values and the measures in sentences and tables."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any

from ...base.formatting import column_words, joined, joined_names
from ...scenario.key_labels import short_key_words, value_label
from ...scenario.scenario import Scenario
from ...scenario.variant_names import MAX_VALUE_LENGTH, abbreviated
from ..comparisons.comparison import Comparison
from ..comparisons.ranked_arms import ArmResult, ArmVariant, RankedArms
from ..measures.averaging import AVERAGING_TIME, REMAINING
from ..measures.mixing_weights import ALPHA_IN_FLIGHT, LARGEST_ALPHA, SMALLEST_ALPHA
from ..measures.optional_measures import ALPHA_SUM, MESSAGE_STALENESS
from ..measures.recovery import RECOVERY_TIME
from ..measures.throughput import THROUGHPUTS

ORDINARY_WORDS = ("acid", "demo", "epidemic", "extra", "hierarchical", "hop", "scaffold", "shatter", "swift")
"""The names of algorithms that would read as part of a sentence."""


AT_FLOOR = "≈0"
"""What stands for a result that consists of rounding errors."""

AVERAGING_GOAL = f"{REMAINING:.0%} of the initial RMS error"

EXTREME_WORKERS = {LARGEST_ALPHA: "heaviest", SMALLEST_ALPHA: "lightest"}

OLD_RANGE = "its former range"

MEASURE_WORDS = {
    **THROUGHPUTS,
    **{column: f"weight of the {extreme} worker" for column, extreme in EXTREME_WORKERS.items()},
    ALPHA_SUM: "total weight Σα",
    MESSAGE_STALENESS: "message staleness",
    ALPHA_IN_FLIGHT: "weight in flight",
    AVERAGING_TIME: "averaging time",
    RECOVERY_TIME: "recovery time",
    "time_s": "duration",
}


def quoted(block: RankedArms, arm: str, with_setting: bool = True) -> str:
    """Return an arm's name, in quotes if it could read as prose, as `extra` or a user's `mean` would."""
    variant = block.variants[arm]
    name = variant.arm
    is_known = arm in block.controls or name.startswith(block.scenario.arms[arm].algorithm.name)
    if not is_known or name in ORDINARY_WORDS:
        name = f'"{name}"'
    return f"{name} ({settings_in_words(variant)})" if variant.settings and with_setting else name


def named(block: RankedArms, arms: Iterable[str]) -> str:
    """Return the names of several arms for a sentence."""
    return joined_names([quoted(block, arm) for arm in arms])


def plain_names(rows: Iterable[ArmResult]) -> str:
    """Name the arms of some rows, without their varied values."""
    return joined_names([quoted(*row, with_setting=False) for row in rows])


def full_name(row: ArmResult) -> str:
    """Return an arm's name with all its varied values."""
    where = conditions_in_words([row.block])
    return f"{quoted(*row)} with {where}" if where else quoted(*row)


def settings_in_words(variant: ArmVariant) -> str:
    settings = variant.settings.items()
    return ", ".join(f"{short_key_words(key, with_arm=False)} {short_label(key, value)}" for key, value in settings)


def short_label(key: str, value: Any) -> str:
    """Return a value of a key, with its unit, and abbreviated if it is long."""
    whole = value_label(key, value)
    return whole if len(whole) <= MAX_VALUE_LENGTH else value_label(key, abbreviated(value))


def conditions_in_words(blocks: Sequence[RankedArms]) -> str:
    """Name the conditions of some blocks, as in `latency 1 ms and 10 ms`. The text is empty if none is varied."""
    keys = list(blocks[0].conditions)
    if not keys:
        return ""
    if len(keys) == 1:
        return values_in_words(keys[0], [block.conditions[keys[0]] for block in blocks])

    values = [[short_label(key, block.conditions[key]) for key in keys] for block in blocks]
    if len(blocks) == 1:
        return joined([f"{short_key_words(key)} {value}" for key, value in zip(keys, values[0], strict=True)])
    points = [f"({', '.join(each)})" for each in values]
    return f"{joined([short_key_words(key) for key in keys])} {joined_names(points)}"


def measure_words(column: str, scenario: Scenario | None = None) -> str:
    """Name a measure. A custom one of the `scenario` keeps its name, even if a column of gossim has it too."""
    if scenario and column in scenario.custom_measures:
        return column_words(column)
    return MEASURE_WORDS.get(column) or column_words(column)


def values_in_words(key: str, values: Iterable[Any], with_arm: bool = True) -> str:
    """Name some values of a key, as in `latency 1 ms and 10 ms`."""
    labels = [short_label(key, value) for value in values]
    if key == "workers":
        noun = "worker" if labels == ["1"] else "workers"
        return f"{joined_names(labels)} {noun}"
    return f"{short_key_words(key, with_arm=with_arm)} {joined_names(labels)}"


def goal_words(blocks: Sequence[RankedArms]) -> str:
    """Spell out what the tasks of some blocks must reach, unless it differs between them."""
    if blocks[0].tasks.is_averaging:
        return AVERAGING_GOAL
    goals = {block.scenario.target.goal_words for block in blocks if block.scenario.target}
    return goals.pop() if len(goals) == 1 else "the target"


def the_goal(block: RankedArms) -> str:
    """Refer to the goal, after `goal_words` has named it."""
    if block.measure == RECOVERY_TIME:
        return OLD_RANGE
    return "that accuracy" if block.tasks.is_averaging else "the target"


def names_of(comparison: Comparison, rows: Iterable[ArmResult]) -> str:
    """Name some arms, each with the conditions at which it is meant."""
    blocks_by_name: dict[str, list[RankedArms]] = {}
    for row in rows:
        blocks_by_name.setdefault(quoted(*row), []).append(row.block)
    return joined_names([with_conditions(comparison, name, blocks) for name, blocks in blocks_by_name.items()])


def with_conditions(comparison: Comparison, text: str, blocks: Sequence[RankedArms]) -> str:
    """Add to a sentence or a name the conditions of some blocks, unless these are all."""
    if len(blocks) == len(comparison.blocks):
        return text
    where = conditions_in_words(blocks)
    return f"{text[:-1]} (with {where})." if text.endswith(".") else f"{text} with {where}"
