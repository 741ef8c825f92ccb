"""The traffic that the failure of a member aborts."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from ..network.link_sharing import Transfer
from ..network.network import Network


class Attempt:
    """Sends the messages of collectives until it is aborted. After that, nothing leaves and nothing arrives.

    Attributes:
        on_abort: The functions to call then, as an ordered set.
    """

    def __init__(self, network: Network):
        self.network = network
        self.is_aborted = False
        self.on_abort: dict[Callable[[], None], None] = {}

    def send(self, sender: int, receiver: int, size_bytes: float, deliver: Callable[[], Any]) -> Transfer:
        """Start a reliable transfer, unless the attempt has been aborted."""
        if self.is_aborted:
            return Transfer(sender, receiver, size_bytes, deliver, deliver, reliable=True, over=True)
        return self.network.transfer(sender, receiver, size_bytes, deliver, reliable=True, owner=self)

    def abort(self) -> None:
        self.is_aborted = True
        for callback in list(self.on_abort):
            callback()
        self.network.abort(self)
