"""Give a warning once, although it applies to several arms."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from ...base.validation.violations import Violation
from ..arm import Arm
from ..compared import Compared


def merged_over_variants(warnings: list[Violation], originals: Mapping[str, str]) -> list[str]:
    """Format the warnings. One that applies to all variants of an arm appears once, under the original arm's name."""
    variant_counts = Counter(originals.values())
    groups: dict[tuple[str, int], list[Violation]] = {}
    for warning in warnings:
        match warning.path:
            case ("arms", name, *keys) if name in originals:
                general = warning._replace(path=("arms", originals[name], *keys))
                groups.setdefault((str(general), variant_counts[originals[name]]), []).append(warning)
            case _:
                groups[str(warning), 1] = [warning]

    texts: list[str] = []
    for (text, count), group in groups.items():
        texts.extend([text] if len(group) == count else map(str, group))
    return texts


def in_arms(scenario: Compared, check: Callable[[Arm], Iterator[Violation]]) -> Iterator[Violation]:
    """Run a check on every arm and yield each warning once, naming the affected arms unless it applies to all.

    A warning about an algorithm is reported at the path of its arm.
    """
    affected: dict[tuple[tuple[str, ...], Any, str], dict[str, None]] = {}
    for name, arm in scenario.arms.items():
        for warning in (*check(arm), *_in_phases(arm, check)):
            path = ("arms", name, *warning.path) if warning.path[0] == "algorithm" else warning.path
            affected.setdefault((path, warning.value, warning.rule), {})[name] = None

    for (path, value, rule), arms in affected.items():
        where = "" if len(arms) == len(scenario.arms) or path[0] == "arms" else f", in {arms_phrase(list(arms))}"
        yield Violation(path, value, rule + where)


def _in_phases(arm: Arm, check: Callable[[Arm], Iterator[Violation]]) -> Iterator[Violation]:
    for number, part in enumerate(arm.parts if arm.has_phases else ()):
        for warning in check(part):
            if warning.path[0] == "algorithm":
                yield warning._replace(path=("algorithm", "phases", str(number), *warning.path))
            else:
                yield warning


def arms_phrase(names: list[str]) -> str:
    return f"arm {names[0]}" if len(names) == 1 else f"arms {', '.join(names)}"
