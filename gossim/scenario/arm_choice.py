"""Choose some arms of a scenario by their names."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from ..base.errors import InputError, did_you_mean
from .scenario import Scenario
from .unused import unused_settings
from .vary import Variant, with_arms


def with_chosen_arms(scenario: Scenario, asked: Iterable[str] | str, also: Collection[str] = ()) -> Scenario:
    """Return a scenario with only the arms that `chosen_arms` finds, and with all their variants.

    An arm stays too if `also` names it, or all its variants. Each arm keeps the defaults that it has among all arms,
    so that a run of all of them can reuse its tasks.

    Raises:
        InputError: If no arm is chosen.
    """
    variants = scenario.variants
    origins = {name: variants[name].arm if variants else name for name in scenario.arms}
    chosen = chosen_arms([asked] if isinstance(asked, str) else asked, dict.fromkeys(origins.values()))
    if not chosen:
        raise InputError("arms: must name at least one arm")

    incomplete = {origin for name, origin in origins.items() if name not in also}
    chosen += [origin for origin in origins.values() if origin not in incomplete]
    kept = [name for name, origin in origins.items() if origin in chosen]
    if len(kept) == len(scenario.arms):
        return scenario

    arms = [Variant(name, {}, name) for name in kept]
    some = with_arms(scenario, arms)
    if some.unused == "refuse" and unused_settings([some]):  # they are meant for the other arms
        some = with_arms(scenario, arms, unused="warn")

    question = scenario._question
    if scenario.baseline in {*origins, *origins.values()} - {*kept, *chosen}:
        del question["baseline"]
    return some._with_question(question)._with_edits(scenario.edits.of_arms(kept))


def chosen_arms(asked: Iterable[str], arms: Iterable[str]) -> list[str]:
    """Parse arm names. Each string in `asked` is one name or a comma-separated list of names.

    The names themselves may contain commas.

    Raises:
        InputError: If a name is not in `arms`.
    """
    known = list(arms)
    chosen: list[str] = []
    for text in asked:
        names = _match_names(text.split(","), known)
        if names is None:
            unknown = next((part.strip() for part in text.split(",") if part.strip() not in known), text)
            raise InputError(f"--arms {text}: there is no arm '{unknown}'{did_you_mean(unknown, known)}")
        chosen += names
    return list(dict.fromkeys(chosen))


def _match_names(parts: list[str], known: list[str]) -> list[str] | None:
    """Rejoin comma-separated parts into known names, trying the longest first. Returns None if that is impossible."""
    if not parts:
        return []
    for count in range(len(parts), 0, -1):
        name = ",".join(parts[:count]).strip()
        if name in known and (rest := _match_names(parts[count:], known)) is not None:
            return [name, *rest]
    return None
