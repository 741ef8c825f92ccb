"""What may explain a verdict: where an arm's time went, as measured, and the settings in which two arms differ."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from fnmatch import fnmatchcase
from typing import Any, NamedTuple

import pandas as pd

from ...formatting import format_share, format_workers, joined, round_significant
from ...scenario.arm import Arm
from ...scenario.overrides import get_path, merged_arm
from ..samples import rows_at
from ..slow_workers import ROUNDING, SLOW_FACTOR, slow_by_seed
from .factors import counted_until
from .paired import RunComparison

NOTABLE_SHARE = 0.05
"""A share of the workers' time below this explains nothing."""

MIN_STEPS = 5
"""A worker's step time is known once it has taken this many steps."""

EXACT_STEPS = 50
"""With fewer steps per worker, the ratio of two step times is called approximate."""

IGNORED_SECTIONS = {"probe", "save_models", "device"}
"""The sections that do not change how an arm trains."""

MAX_SETTINGS = 6
"""The number of differing settings that are shown."""

LONGEST_SUMMARY = 30
"""A list or a section that needs more characters than this is named without its value."""

EXPLAINED_KEYS = {"network.loss": "loss of messages", "faults.*.parameters": "model after a crash"}
"""The keys that would be misread next to a model's loss and parameters, each with its meaning."""


def describe_shares(shares: Mapping[str, float]) -> str:
    """Describe the shares of at least 1%, largest first, as in `62% of the time waiting and 38% computing`."""
    largest, *others = sorted(shares, key=lambda activity: -shares[activity])
    parts = [f"{format_share(shares[largest])} of the time {largest}"]
    parts += [f"{format_share(shares[activity])} {activity}" for activity in others if shares[activity] >= 0.01]
    return joined(parts)


def where_time_went(comparison: RunComparison, name: str, show: Callable[[str], str] = str) -> str | None:
    """Say how an arm's workers spent their time, and which of them were slow while others waited.

    `show` formats the arm's name.
    """
    results = comparison.results
    workers = _workers_at_target(comparison, name)
    if not workers["time_s"].sum():
        return None

    shares = comparison.conduct[name].time_shares
    computing = workers["busy_s"].sum() / workers["time_s"].sum()
    if shares and abs(shares["computing"] - computing) < NOTABLE_SHARE:
        text = f"{show(name)} spends {describe_shares(shares)}"
        waiting = shares["waiting"]
    else:  # the whole run is not typical of the part that counts, and probes record only these two shares
        waiting = 1 - computing
        shares = {"computing": computing, "not computing": waiting}
        text = f"Until the target, {show(name)} spends {describe_shares(shares)}"

    arm = results.scenario.arms[name]
    if (at_once := arm.algorithm.training_at_once(arm.workers)) < arm.workers:
        text += f", with {at_once:g} of its {arm.workers:,} workers training at a time"
    if any("discarded" in entry for entry in results.manifest["runs"] if entry["arm"] == name):
        return f"{text}."  # the time of discarded gradients belongs to no step
    if waiting < NOTABLE_SHARE:
        return f"{text}."

    # A slow worker explains the waiting only if its steps were long before the target, and in every seed.
    times = _step_times(comparison, name)
    slow = (times.slow_s / times.fast_s).dropna().mean(axis=1)
    slow = slow[slow.round(2) >= SLOW_FACTOR]
    if slow.empty:
        return f"{text}."

    factors = _format_factors([slow.min(), slow.max()], times.fewest_steps)
    verb = "takes" if len(slow) == 1 else "take"
    reference = "the fast worker" if len(slow) == len(times.slow_s) - 1 else "the fast workers"
    workers_named = format_workers(slow.index, "slowest")
    subject = workers_named[0].upper() + workers_named[1:]
    rules = results.scenario.arms[name].compute.stragglers
    is_constant = rules and all(rule.profile(0).is_constant for rule in rules)
    qualifier = "" if is_constant else ", on average"
    return f"{text}. {subject} {verb} {factors}× as long per step as {reference}{qualifier}."


def slow_single_worker(
    comparison: RunComparison, name: str, other: str, show: Callable[[str], str] = str
) -> str | None:
    """Say so if an arm has one worker, and that is slower than the fast workers of the `other` arm.

    `show` formats the names of the arms.
    """
    alone = comparison.scenario.arms[name]
    cluster = comparison.scenario.arms[other]
    if alone.has_full_batches or cluster.has_full_batches:
        return None
    if alone.workers > 1 or cluster.workers == 1 or set(alone.batch_sizes) != set(cluster.batch_sizes):
        return None

    own = _step_times(comparison, name)
    others = _step_times(comparison, other)
    slowdown = (own.fast_s / alone.accumulate / (others.fast_s / cluster.accumulate)).dropna()
    if slowdown.empty or slowdown.median() < SLOW_FACTOR:
        return None

    factor = _format_factors([slowdown.median()], min(own.fewest_steps, others.fewest_steps))
    return (
        f"{show(name)} runs on a slow worker, whose gradients take {factor}× as long as those of a fast one "
        f"in {show(other)}."
    )


def _workers_at_target(comparison: RunComparison, name: str) -> pd.DataFrame:
    runs, _ = comparison.paired(name, name)
    return rows_at(comparison.results, "workers", name, counted_until(runs), ["worker", "steps", "busy_s"])


class _StepTimes(NamedTuple):
    """The mean compute times of a step until the target.

    Attributes:
        slow_s: The time of each worker in each seed, which is NaN unless the worker is slow.
        fast_s: The median time of the other workers in each seed.
        fewest_steps: The fewest steps from which a worker's time is known, on average over the seeds.
    """

    slow_s: pd.DataFrame
    fast_s: pd.Series
    fewest_steps: float


def _step_times(comparison: RunComparison, name: str) -> _StepTimes:
    workers = _workers_at_target(comparison, name)
    steps = workers["steps"].where(workers["steps"] >= MIN_STEPS)
    fewest_steps = steps.groupby(workers["worker"]).mean().min()

    workers["step_s"] = workers["busy_s"] / steps
    step_s = workers.pivot(index="worker", columns="seed", values="step_s")
    slow = slow_by_seed(comparison.results, name, step_s.columns)
    is_slow = pd.DataFrame({seed: step_s.index.isin(slow[seed]) for seed in slow}, step_s.index)
    return _StepTimes(step_s.where(is_slow), step_s.mask(is_slow).median(), fewest_steps)


def _format_factors(factors: Sequence[float], steps: float) -> str:
    """Format a ratio of step times, or a range of them, with no more digits than this many `steps` determine.

    A worker's compute time includes its unfinished step, so the ratio can be off by a factor of 1 + 1/`steps`.
    """
    error = 1 + 1 / steps
    texts = []
    for factor in factors:
        shown = round_significant(factor, 1)
        if not factor / error <= shown <= factor * error * (1 + ROUNDING):
            shown = round_significant(factor, 2)
        texts.append(f"{shown:,g}")

    text = " to ".join(dict.fromkeys(texts))
    return f"about {text}" if steps < EXACT_STEPS else text


def differing_settings(
    first: Arm, second: Arm, omitted: Sequence[Sequence[str]] = (), names: Sequence[str] = ()
) -> str | None:
    """Name the settings in which two arms differ, except those at the `omitted` paths.

    Parameters of algorithms count only if both arms have the same one. The result is None if the arms do not differ,
    or only in one setting whose values their `names` show.
    """
    ignored = IGNORED_SECTIONS if first.algorithm.name == second.algorithm.name else {*IGNORED_SECTIONS, "algorithm"}
    common = {"workers": min(first.workers, second.workers)}
    sections = []
    for arm in (first, second):  # rules for workers that one arm lacks are no further difference
        dumped = merged_arm(arm.model_dump(mode="json", exclude=ignored), common)
        dumped["workers"] = arm.workers
        for *parents, key in omitted:
            section = get_path(dumped, ".".join(parents)) if parents else dumped
            if isinstance(section, dict):
                section.pop(key, None)
        sections.append(dumped)

    # With unequal numbers of workers, a list has been cut to the smaller cluster, and is not what the user wrote.
    differences = list(_differences("", sections[0], sections[1], shows_lists=first.workers == second.workers))
    if not differences or (len(differences) == 1 and differences[0].is_shown_by(names)):
        return None

    # Settings without values come last, so that a reader does not attach the values of another setting to them.
    found = [str(each) for each in sorted(differences, key=lambda each: not each.values)]
    if len(found) > MAX_SETTINGS:
        found[MAX_SETTINGS - 1 :] = [f"{len(found) - MAX_SETTINGS + 1} others"]
    return f"the {'setting' if len(found) == 1 else 'settings'} {joined(found)}"


class _Difference(NamedTuple):
    """A `key` in which two arms differ, with their `values` if these are short."""

    key: str
    values: Sequence[str] = ()

    def __str__(self) -> str:
        if not self.values:
            return f'"{self.key}"'
        meanings = [f"{meaning}: " for pattern, meaning in EXPLAINED_KEYS.items() if fnmatchcase(self.key, pattern)]
        return f"{self.key} ({''.join(meanings)}{' vs '.join(self.values)})"

    def is_shown_by(self, names: Sequence[str]) -> bool:
        """Return whether each arm's name contains its value, as `ring` or `H10` does."""
        parts = [re.findall(r"[^\W\d_]+|\d+(?:\.\d+)?", name) for name in names]
        if not (parts and self.values):
            return False
        return all(
            value in (name, *its_parts) for value, name, its_parts in zip(self.values, names, parts, strict=True)
        )


def _differences(key: str, first: Any, second: Any, shows_lists: bool) -> Iterator[_Difference]:
    if first == second:
        return
    if isinstance(first, dict) and isinstance(second, dict):
        inner_keys = list(first | second)
        if first.get("name") != second.get("name"):
            yield _Difference(key, [str(first.get("name")), str(second.get("name"))])
            inner_keys = ["learning_rate"]
        for inner in inner_keys:
            # The keys of these sections are clear without their section.
            is_clear = (
                key in ("", "algorithm", "optimizer", "problem", "network") and f"{key}.{inner}" != "network.loss"
            )
            path = inner if is_clear else f"{key}.{inner}"
            yield from _differences(path, first.get(inner), second.get(inner), shows_lists)
    elif not shows_lists and (isinstance(first, list) or isinstance(second, list)):
        yield _Difference(key)
    elif _is_list_of_sections(first) and _is_list_of_sections(second) and len(first) == len(second):
        for index, (one, other) in enumerate(zip(first, second, strict=True)):
            yield from _differences(f"{key}.{index}", one, other, shows_lists)
    else:
        values = [_format_value(first), _format_value(second)]
        has_short_values = all(0 < len(value) <= LONGEST_SUMMARY for value in values)
        is_scalar = not any(isinstance(value, dict | list) for value in (first, second))
        yield _Difference(key, values if is_scalar or has_short_values else ())


def _is_list_of_sections(value: object) -> bool:
    return isinstance(value, list) and all(isinstance(item, dict) for item in value)


def _format_value(value: object) -> str:
    """Format the value of a setting. A section is shown by its name, and as an empty string if it has none."""
    if value is None:
        return "unset"
    if isinstance(value, dict):
        return str(value.get("name", ""))
    if isinstance(value, list):
        items = [_format_value(item) for item in value]
        if not all(items):
            return ""
        if _is_list_of_sections(value) and len(value) <= 1:
            return items[0] if items else "none"
        return f"[{', '.join(items)}]"
    if isinstance(value, float):
        return f"{value:.12g}"
    return value if isinstance(value, str) else str(value).lower()
