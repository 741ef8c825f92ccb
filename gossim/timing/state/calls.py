"""The calls that an algorithm makes, and whether they bind its workers to shared rounds."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

GOSSIP_METHODS = {"gather", "gathered", "gossip", "mix"}
ROUND_METHODS = {*GOSSIP_METHODS, "all_mean", "group", "invitation"}
"""The methods in which a worker waits for others at the end of a round."""

MESSAGE_METHODS = {"ask", "pull", "receive"}
"""The methods by which a worker gets the vectors of another without waiting for its round."""


class Call(NamedTuple):
    """A call of a method of a worker or a server, with the arguments that its rules depend on.

    `steps` counts the steps of all workers before it.
    """

    method: str
    options: Mapping[str, Any]
    steps: int = 0


def has_only_gossip_rounds(methods: set[str]) -> bool:
    """Return whether these methods wait for the neighbours in rounds, and never for an all-reduce or a server."""
    return bool(methods & GOSSIP_METHODS) and methods & ROUND_METHODS <= GOSSIP_METHODS


def couples_all_workers(calls: Sequence[Call], workers: int) -> bool:
    """Return whether these calls make all workers wait for each other, directly or through others.

    The size of a group does not decide this. The groups of `moshpit` are small, but they overlap from round to round.
    """
    methods = {call.method for call in calls}
    if methods.isdisjoint(ROUND_METHODS) or "keep_inviting" in methods:
        return False

    groups = [call.options for call in calls if call.method == "group"]
    if any((group.get("size") or workers) < workers for group in groups):  # a random group takes the free workers
        return False

    has_full_group = any(len(group.get("members") or range(workers)) >= workers for group in groups)
    has_full_mean = any(call.method == "all_mean" and not call.options["group"] for call in calls)
    if has_full_group or has_full_mean or methods & {*GOSSIP_METHODS, "invitation"}:
        return True
    return methods.isdisjoint(MESSAGE_METHODS)
