"""The cycle-driven averaging of PeerSim, as a custom algorithm. Scenarios that users have copied name it."""

from __future__ import annotations

from typing import ClassVar

from ..algorithms import Algorithm, Message, Process, Reply, Worker
from ..timing.settings import Settings


class PairsInCycles(Algorithm):
    """Once in each step, at a uniformly random time, a worker averages with a random neighbour.

    If messages take no time, each step is a cycle in which the workers take turns in a new random order. `adpsgd`
    instead starts each exchange together with a step, so with equal step times the exchanges overlap.

    Invariant: averaging preserves the mean of all x_m, including messages in flight.
    Cost per step: one parameter vector in each direction.
    Source: Jelasity, Montresor, Babaoglu 2005, doi:10.1145/1082469.1082470.
    """

    undirected: ClassVar[bool] = True
    sends_parameters: ClassVar[bool] = True

    def unfit(self, settings: Settings) -> str | None:
        if not isinstance(settings.compute.time_s, float) or settings.compute.stragglers:
            return "needs cycles of equal length: a constant compute.time_s, and no stragglers"
        if settings.faults or settings.loses_messages:
            return "cannot handle faults or lost messages; use adpsgd with a timeout_s"
        if settings.topology.is_directed and not settings.topology.carries_replies:
            return f"the topology '{settings.topology.name}' is directed, but a pair averages in both directions"
        return None

    def worker(self, w: Worker) -> Process:
        cycle_s = w.context.settings.compute.time_s
        assert isinstance(cycle_s, float)
        while True:
            computing = w.compute_gradient(wait=False)
            yield w.wait(cycle_s * w.rng.random())
            peer = w.random_peer()
            if peer is not None:
                sent = w.x
                answer = yield w.ask(peer, "average", [sent])
                w.x = w.x + answer.vectors[0] / 2 - sent / 2
            w.step((yield from computing))

    def average(self, other: Worker, message: Message, reply: Reply) -> None:
        """Handle a request on the neighbour: reply with its x, then move it halfway towards the sender's."""
        reply(other.x)
        other.x = other.x / 2 + message.vectors[0] / 2
