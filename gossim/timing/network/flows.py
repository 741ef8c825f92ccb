"""Flows under fair sharing, and array storage for the many flows that meet at one end, such as a server's downlink.

Each arrival or departure at an overloaded end changes the rate of all its flows. A `Star` applies that change with a
few array operations. They are the same floating-point operations as for single flows, and checks are scheduled in the
same order, so results do not depend on whether a star is used.
"""

from __future__ import annotations

from bisect import bisect_left, insort
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from itertools import groupby
from typing import Any

import numpy as np

from ...base.units import PER_SECOND
from .link_sharing import NEVER, Transfer
from .max_min import LinkEnd

STORED_NEVER = 2**63 - 1
MAX_TICK = 2**62
MAX_EXACT_TICKS = 2**53
"""The int64 that stands for NEVER, the latest tick that a star handles, and the largest count that a float holds."""

COLUMNS = {"left": np.float64, "rate": np.float64, "since": np.int64, "ends_at": np.int64, "due": np.int64}
"""The attributes of a flow that a star stores in arrays."""


@dataclass(eq=False, slots=True)
class Flow:
    """A transfer that is currently being sent.

    `left` is the number of bytes that remained at the tick `since`. `ends_at` is the tick at which the flow finishes at
    its current rate. `due` is the tick of its next check, which may be earlier. If the flow belongs to a `star`, `slot`
    is its index in the star's arrays. `limiting` has those of its `link_ends` that can be its bottleneck.
    """

    transfer: Transfer
    latency_s: float
    arrive: Callable[[], Any]
    left: float
    link_ends: Sequence[LinkEnd[Flow]] = ()
    limiting: Sequence[LinkEnd[Flow]] = ()
    rate: float = 0.0
    since: int = 0
    ends_at: int = NEVER
    due: int = NEVER
    over: bool = False
    star: Star | None = None
    slot: int = 0


def _stored(name: str) -> Any:
    """Return a property that reads and writes a flow's entry in the array `name` of its star."""

    def read(flow: Any) -> Any:
        value = flow.star.cells[name][flow.slot]
        return NEVER if value == STORED_NEVER else value

    def write(flow: Any, value: Any) -> None:
        flow.star.cells[name][flow.slot] = STORED_NEVER if value == NEVER else value

    return property(read, write)


class _StoredFlow(Flow):
    """The class of a flow while it belongs to a star. Switching the class keeps attributes of other flows fast."""

    __slots__ = ()
    left, rate, since, ends_at, due = map(_stored, COLUMNS)


class Star:
    """All flows of one end, the `hub`, if none of them shares any other end with another flow.

    Flows get slots in the order of their arrival. A slot is never reused, because scheduled checks refer to it. When
    the slots run out, the star is dissolved, and a new one can be formed.
    """

    def __init__(self, hub: LinkEnd[Flow]):
        self.hub = hub
        self.size = 2 * len(hub.flows)
        self.flows: list[Flow] = []
        self.is_active = True
        self.columns: dict[str, np.ndarray] = {name: np.zeros(self.size, dtype) for name, dtype in COLUMNS.items()}
        self.cells = {name: column.data for name, column in self.columns.items()}  # for fast access to single entries
        self._limits = np.zeros(self.size)  # the rate that the other ends allow each flow
        self._sorted_limits: list[float] = []

    @classmethod
    def form(cls, hub: LinkEnd[Flow], now: int) -> Star | None:
        """Return a star of the flows of `hub`, or None if they do not form one."""
        if not all(flow.star is None and _fits(flow, hub, 2 * len(hub.flows), now) for flow in hub.flows):
            return None
        star = cls(hub)
        for flow in hub.flows:
            star.add(flow)
        hub.limits = star._sorted_limits
        return star

    def accepts(self, flow: Flow, now: int) -> bool:
        """Return whether a new flow, which is already registered at its ends, can be added."""
        return len(self.flows) < self.size and flow in self.hub.flows and _fits(flow, self.hub, self.size, now)

    def add(self, flow: Flow) -> None:
        """Move the state of a flow into the arrays."""
        state = float(flow.left), flow.rate, flow.since, flow.ends_at, flow.due
        flow.star = self
        flow.slot = len(self.flows)
        flow.__class__ = _StoredFlow
        flow.left, flow.rate, flow.since, flow.ends_at, flow.due = state

        self.flows.append(flow)
        self._limits[flow.slot] = limit = self.hub.flows[flow].level
        insort(self._sorted_limits, limit)

    def remove(self, flow: Flow) -> None:
        """Move the state of a flow back into its attributes. No check matches its slot afterwards."""
        state = flow.left, flow.rate, flow.since, flow.ends_at, flow.due
        flow.due = -1
        flow.star = None
        flow.__class__ = Flow
        flow.left, flow.rate, flow.since, flow.ends_at, flow.due = state
        del self._sorted_limits[bisect_left(self._sorted_limits, self._limits.item(flow.slot))]

    def dissolve(self) -> None:
        """Remove all flows."""
        for flow in self.flows:
            if flow.star is self:
                self.remove(flow)
        self.hub.limits = None
        self.is_active = False

    def set_rates(self, now: int) -> list[Batch]:
        """Apply the level of the hub. Return the flows that need an earlier check, as at most one batch."""
        columns = self.columns
        used = slice(len(self.flows))
        rates = np.minimum(self._limits[used], self.hub.level)
        has_changed = rates != columns["rate"][used]
        changed: Any = used if has_changed.all() else has_changed.nonzero()[0]
        rates = rates[changed]

        elapsed = now - columns["since"][changed]
        if now > MAX_EXACT_TICKS and elapsed.max(initial=0) > MAX_EXACT_TICKS:
            elapsed_s = np.array([count / PER_SECOND for count in elapsed.tolist()])
        else:
            elapsed_s = elapsed / PER_SECOND
        left = np.maximum(columns["left"][changed] - columns["rate"][changed] * elapsed_s, 0.0)
        ends_at = np.rint(left / rates * float(PER_SECOND)).astype(np.int64) + now

        columns["left"][changed] = left
        columns["rate"][changed] = rates
        columns["since"][changed] = now
        columns["ends_at"][changed] = ends_at

        sooner = (ends_at < columns["due"][changed]).nonzero()[0]
        if not len(sooner):
            return []
        return [Batch(self, sooner if changed is used else changed[sooner])]


def _fits(flow: Flow, hub: LinkEnd[Flow], max_flows: int, now: int) -> bool:
    """Return whether `flow` is alone at its other ends, and its ticks fit int64 even if `max_flows` share the hub."""
    for end in flow.link_ends:
        if end is not hub and (len(end.flows) > 1 or end.level != end.capacity):
            return False
    slowest = min(hub.flows[flow].level, hub.capacity / max_flows)
    ticks_fit = (flow.due < MAX_TICK or flow.due == NEVER) and (flow.ends_at < MAX_TICK or flow.ends_at == NEVER)
    return ticks_fit and flow.left / slowest * PER_SECOND < MAX_TICK - now


class Batch:
    """Some flows of a star, in the order of `slots`. In a list of flows that are checked together, it acts as one."""

    __slots__ = ("slots", "star")

    def __init__(self, star: Star, slots: np.ndarray):
        self.star = star
        self.slots = slots

    @property
    def ends_at(self) -> int:
        """The tick at which the first of these flows finishes."""
        return int(np.minimum.reduce(self.star.columns["ends_at"][self.slots]))

    def _set_due(self, due: int) -> None:
        self.star.columns["due"][self.slots] = due

    due = property(fset=_set_due)

    def flows(self) -> list[Flow]:
        return [self.star.flows[slot] for slot in self.slots.tolist()]


Checked = list[Flow | Batch]
"""Flows that one event checks, in order."""


def split_due(checked: Checked, due: int) -> tuple[list[Flow], Checked]:
    """Return the flows that finish at the tick `due`, and those that have slowed down since the check was scheduled.

    Flows that are over, or whose check has moved to another tick, are in neither list.
    """
    ending: list[Flow] = []
    later: Checked = []
    for entry in checked:
        if not isinstance(entry, Batch):
            if entry.due != due or entry.over:
                continue
            if entry.ends_at <= due:
                ending.append(entry)
            else:
                later.append(entry)
        elif not entry.star.is_active:
            ended, slowed = split_due([*entry.flows()], due)
            ending += ended
            later += slowed
        else:
            slots = entry.slots[entry.star.columns["due"][entry.slots] == due]
            if not len(slots):
                continue

            is_later = entry.star.columns["ends_at"][slots] > due
            slowed_slots = slots[is_later]
            if len(slowed_slots) < len(slots):
                ending += Batch(entry.star, slots[~is_later]).flows()
            if len(slowed_slots):
                later.append(Batch(entry.star, slowed_slots))
    return ending, later


def batched(checked: Iterable[Flow | Batch]) -> Checked:
    """Merge consecutive flows and batches of the same star into one batch."""
    merged: Checked = []
    for star, entries in groupby(checked, key=lambda entry: entry.star):
        if star is None:
            merged += entries
        else:
            slots = [entry.slots if isinstance(entry, Batch) else [entry.slot] for entry in entries]
            merged.append(Batch(star, np.concatenate(slots)))
    return merged
