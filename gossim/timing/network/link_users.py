"""What is using each shared link, so that a collective keeps its formula only while it has its links to itself."""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Hashable, Iterable, Sequence
from typing import Protocol

from ...cluster.network.link_rates import LinkRates
from ..core.clock import Clock
from .link_sharing import Transfer


class Formula(Protocol):
    """A collective that is timed by a formula, and so has no transfers.

    Attributes:
        links: The `LinkUsers.links_among` its nodes.
        owner: What runs it. The formulas of one owner account for each other.
    """

    links: Sequence[Hashable]
    owner: object

    def compete(self) -> None:
        """Send the rest of its bytes as transfers, because something else needs one of its links."""


class LinkUsers:
    """The transfers and the formulas on each link. A node's index stands for its uplink and its downlink."""

    def __init__(self, clock: Clock, rates: LinkRates, transfers: Iterable[Transfer]):
        self._clock = clock
        self._rates = rates
        self._transfers: dict[Hashable, deque[Transfer]] = defaultdict(deque)
        self._formulas: dict[Hashable, list[Formula]] = defaultdict(list)
        for transfer in transfers:
            if transfer.size_bytes:
                self.add_transfer(transfer)

    def links_among(self, nodes: Sequence[int]) -> list[Hashable]:
        """Return the links that a collective among these nodes uses: their own, and those of their regions."""
        hops = zip(nodes, (*nodes[1:], nodes[0]), strict=True)
        of_regions = dict.fromkeys(end for hop in hops for end in self._rates.uplinks(*hop))
        return [*nodes, *of_regions]

    def add_transfer(self, transfer: Transfer) -> None:
        """Record a transfer that is about to start. The formulas on its links begin to compete."""
        for link in (transfer.sender, transfer.receiver, *self._rates.uplinks(transfer.sender, transfer.receiver)):
            self._end_formulas(link)
            self._sending(link).append(transfer)

    def is_busy(self, links: Sequence[Hashable], owner: object) -> bool:
        """Return whether a transfer, or the formula of another owner, is using one of these links."""
        if self._transfers and any(self._sending(link) for link in links if link in self._transfers):
            return True
        return any(formula.owner is not owner for link in links for formula in self._formulas[link])

    def add_formula(self, formula: Formula) -> None:
        for link in formula.links:
            self._formulas[link].append(formula)

    def remove_formula(self, formula: Formula) -> None:
        for link in formula.links:
            self._formulas[link].remove(formula)

    def _end_formulas(self, link: Hashable) -> None:
        while self._formulas[link]:
            formula = self._formulas[link][0]
            self.remove_formula(formula)
            formula.compete()

    def _sending(self, link: Hashable) -> deque[Transfer]:
        """Return the transfers of a link, from the first that has not left yet."""
        transfers = self._transfers[link]
        while transfers and (transfers[0].over or transfers[0].leaves <= self._clock.now):
            transfers.popleft()
        return transfers
