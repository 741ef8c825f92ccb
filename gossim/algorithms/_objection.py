"""What a rule receives and returns, and the conditions that several rules share."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, ClassVar, Literal, NamedTuple, Protocol

from ..cluster.topology import WeightUse
from ..timing.settings import Settings
from ..timing.state.protocols import DistributedAlgorithm

Options = Mapping[str, Any]
OR_HEARTBEATS = (
    "; alternatively, set heartbeat_timeout_s in the scenario, which lets all arms continue without failed workers"
)
LOSES_EVERY_MESSAGE = "retransmits until every message arrives, but the network loses every message"


class Declarations(DistributedAlgorithm, Protocol):
    """What an algorithm declares about itself; see `Algorithm`. Iterating over it gives its fields."""

    all_up: ClassVar[bool]
    all_messages: ClassVar[bool]
    static: ClassVar[bool]
    undirected: ClassVar[bool]
    cannot_skip: ClassVar[str]
    composite_messages: ClassVar[str]
    uses_weights: ClassVar[WeightUse]

    def sends_along_topology(self) -> bool: ...

    def __iter__(self) -> Iterator[tuple[str, Any]]: ...


class Objection(NamedTuple):
    """What a rule has against a scenario.

    Attributes:
        text: The reason, as a phrase about the algorithm.
        kind: `reject` if the scenario cannot run. `strict` if it cannot work, but a short algorithm in the tutorial or
            the playground may still try it; see `is_strict`. `warn` if it may mislead.
        path: The key of the arm that it concerns.
        value: The value of that key, unless it is the algorithm.
    """

    text: str
    kind: Literal["reject", "strict", "warn"]
    path: tuple[str | int, ...] = ("algorithm",)
    value: Any = None

    @property
    def keyed_text(self) -> str:
        """The text, after its key unless that is the algorithm."""
        return self.text if self.value is None else f"{'.'.join(map(str, self.path))} = {self.value}: {self.text}"


def may_fail(settings: Settings) -> bool:
    """Return whether a worker may have to continue without another one."""
    return settings.workers > 1 and bool(settings.faults)


def unless_detected(settings: Settings, rule: str, is_reliable: bool = False) -> Iterator[Objection]:
    """Object to a wait without a timeout, unless the failure detector ends it. That does not notice a random loss."""
    if settings.loses_at_random and not is_reliable:
        yield Objection(rule, "strict")
    elif settings.heartbeat_timeout_s is None:
        yield Objection(rule if settings.restart else rule + OR_HEARTBEATS, "strict")
