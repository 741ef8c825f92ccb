"""How closely an algorithm ties its workers together. Each answer implies the one before it.

Workers can wait for messages, share their rounds, and end at equal steps. The answers follow from what the class
declares, and from the calls of a preview. A run adds the calls that it has seen since.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import ClassVar, Protocol

from ..base.validation.periods import periods_in_epochs
from ..timing.settings import Settings
from ..timing.state.calls import GOSSIP_METHODS, MESSAGE_METHODS, ROUND_METHODS, Call
from ._group_rules import stated_groups
from ._objection import Declarations
from ._preview import preview

EXTREME_STEPS_S = (0.001, 100.0)
"""Two step times. An algorithm that counts its steps takes equally many with both before it first averages."""


class Coupled(Declarations, Protocol):
    """What an `Algorithm` declares about its waits and its rounds."""

    waits_for: ClassVar[str]
    joins_every_round: ClassVar[bool]
    own_epochs: ClassVar[bool]

    def _calls(self, settings: Settings) -> tuple[Call, ...]: ...

    def training_at_once(self, workers: int) -> float: ...


def waits_for_messages(algorithm: Coupled, settings: Settings, later_calls: Sequence[Call] = ()) -> bool:
    """Return whether a worker waits for messages of other nodes, so that a slow network slows down its sending."""
    if algorithm.waits_for != "nobody" or _restarts(algorithm, settings):
        return True
    return any(map(_waits, [*algorithm._calls(settings), *later_calls]))


def shares_rounds(algorithm: Coupled, settings: Settings, later_calls: Sequence[Call] = ()) -> bool:
    """Return whether the workers wait for each other after equally many steps."""
    if _restarts(algorithm, settings):
        return True

    calls = [*algorithm._calls(settings), *later_calls]
    if algorithm.training_at_once(settings.workers) < settings.workers:
        # Published recipes count the rounds of sampled clients, also with `keep_inviting`.
        has_rounds = any(call.method in ROUND_METHODS for call in calls)
    else:
        has_rounds = _couple_all_workers(calls, settings.workers)
    return has_rounds and not _averages_by_clock(algorithm, settings)


def ends_at_equal_steps(algorithm: Coupled, settings: Settings) -> bool:
    """Return whether every worker joins every round with the same period, so that all can stop at the same step."""
    if not algorithm.joins_every_round or has_own_periods(algorithm):
        return False
    drops_late = any(group.drops_late for group in stated_groups(algorithm._calls(settings), settings))
    return not drops_late and (settings.workers == 1 or shares_rounds(algorithm, settings))


def has_own_periods(algorithm: Coupled) -> bool:
    """Return whether a period is given in each worker's own epochs."""
    return algorithm.own_epochs and any(periods_in_epochs(algorithm))


def _restarts(algorithm: Coupled, settings: Settings) -> bool:
    return settings.restart is not None and algorithm.uses_restart()


def _waits(call: Call) -> bool:
    if call.method in ("ask", "pull"):
        return bool(call.options["is_awaited"])
    return call.method in ROUND_METHODS or call.method == "let_catch_up"


def _couple_all_workers(calls: Sequence[Call], workers: int) -> bool:
    """Return whether these calls make all workers wait for each other, directly or through others.

    The size of a group does not decide this. The groups of `moshpit` are small, but they overlap from round to round.
    """
    methods = {call.method for call in calls}
    if methods.isdisjoint(ROUND_METHODS) or "keep_inviting" in methods:
        return False
    if any(call.method == "gathered" and not call.options["wait"] for call in calls):  # a fast worker takes more steps
        return False

    groups = [call.options for call in calls if call.method == "group"]
    if any((group.get("size") or workers) < workers for group in groups):  # a random group takes the free workers
        return False

    has_full_group = any(len(group.get("members") or range(workers)) >= workers for group in groups)
    has_full_mean = any(call.method == "all_mean" and not call.options["group"] for call in calls)
    if has_full_group or has_full_mean or methods & {*GOSSIP_METHODS, "invitation"}:
        return True
    return methods.isdisjoint(MESSAGE_METHODS)


def _averages_by_clock(algorithm: Coupled, settings: Settings) -> bool:
    """Return whether the number of steps before the first average depends on how long a step takes."""
    averaging = ROUND_METHODS - {"group"}
    counts = set()
    for step_s in EXTREME_STEPS_S:
        calls = preview(algorithm, settings, step_s).calls
        counts.add(next((call.steps for call in calls if call.method in averaging), None))
    return len(counts) > 1
