"""The calls that an algorithm makes, and the methods that belong together."""

from __future__ import annotations

from collections.abc import Mapping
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
