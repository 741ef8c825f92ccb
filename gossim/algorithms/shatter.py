from __future__ import annotations

from collections import Counter, defaultdict
from typing import ClassVar, Literal

from ..cluster.topology.random_graphs import unfit_degree
from ..cluster.topology.redrawn import regular_neighbours
from ..schema.fields import Count
from ..settings import Settings
from ..sim.network.message import Message
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._compression import FragmentFunction
from ._exchange import ParameterExchange
from ._families import BetweenExchanges, InRounds
from ._fragments import check_fragments, combine_by_fragment


@declare(Capability.FAST)
class Shatter(BetweenExchanges, InRounds):
    """Shatter: a worker splits its parameters into k fragments, and sends each to different random peers in every
    round.

        algorithm: {name: shatter, virtual_nodes: 2, degree: 2}

    Use it to study the cost of a privacy scheme that sends fragments instead of whole models; gossim does not measure
    privacy.

    Each worker has k = `virtual_nodes` virtual nodes, one per fragment. Every round uses a new random r-regular graph
    on all Mk virtual nodes, where r = `degree`:

        x_i ← x_i − η ∇L^i(x_i)
        each virtual node sends its fragment to its neighbours
        each fragment of x_i ← mean of itself and all copies of it received by the virtual nodes of i

    `topology` is ignored. With `local_steps` H, workers send and average after every H-th step.

    Invariant: the mean of all x_m is preserved only in expectation. With k = 1, this is `el_oracle`. With one worker,
    this is plain SGD.
    Cost per step: kr fragments (r parameter vectors), minus those between virtual nodes of the same worker. Fragments
    for the same receiver are sent as one message.
    Evidence: official code run. The iterates match to float32 precision when the contiguous splitting and the averaging
    of sacs-epfl/shatter (8738297) are run on gossim's graphs.
    Differences: only the defaults k = 2 and r = 4 come from the official small CIFAR-10 experiment. That experiment
    uses random subsets of coordinates instead of contiguous ranges, and trains for a full epoch per round. Its virtual
    nodes are separate processes, for privacy; in gossim, a worker reaches its virtual nodes at no cost.
    Source: Biswas et al. 2024, arXiv:2404.09536.
    """

    uses_topology: ClassVar[bool] = False
    name: Literal["shatter"] = "shatter"
    virtual_nodes: Count = 2
    degree: Count = 4

    def unfit_topology(self, settings: Settings) -> str | None:
        return unfit_degree(settings.workers * self.virtual_nodes, self.degree, "virtual nodes")

    def check_size(self, settings: Settings, size_bytes: int) -> None:
        check_fragments("virtual_nodes", self.virtual_nodes, settings, size_bytes)

    def peers_each(self, settings: Settings) -> float:
        return min(settings.workers - 1, self.virtual_nodes * self.degree)

    def worker(self, w: Worker) -> Process:
        if w.alone:
            yield from w.local_steps()
        exchange = ParameterExchange(w, self)
        parts = self.virtual_nodes
        sizes = [self.compression.sent_bytes(w, FragmentFunction(number, parts)) for number in range(parts)]
        while True:
            yield from w.local_steps(self.local_steps)
            (sent,) = exchange.sent(w.row)
            links = self._copies_by_receiver(w)
            to_self = links.pop(w.index, Counter())
            for peer, copies in links.items():
                # The full vector is passed, but the receiver reads only the fragments in the note.
                size_bytes = sum(sizes[number] for number in copies.elements())
                w.post(w.pack(peer, sent, round=w.round, note=copies), size_bytes)
            mixed = yield from w.mix(self.timeout_s, dict.fromkeys(links, 1.0))
            received = [message for _, message in mixed]
            means = {number: _mean_terms(w.row, sent, number, to_self[number], received) for number in range(parts)}
            combine_by_fragment(w, w.row, parts, means)
            w.use_up_all(mixed)
            w.round += 1

    def _copies_by_receiver(self, w: Worker) -> dict[int, Counter[int]]:
        """Return for each receiver of this round how many copies of each fragment it gets from `w`."""
        parts = self.virtual_nodes
        neighbours = regular_neighbours(w.workers * parts, self.degree, w.context.seed, w.round)
        links: dict[int, Counter[int]] = defaultdict(Counter)
        for number in range(parts):
            for node in neighbours[w.index * parts + number]:
                links[node // parts][number] += 1
        return links


def _mean_terms(row: int, sent: int, number: int, to_self: int, received: list[Message]) -> list[tuple[float, int]]:
    """Return the (weight, row) terms of a fragment's mean. The worker sent `to_self` copies to itself."""
    copies = [message.row for message in received for _ in range(message.note[number])]
    share = 1 / (1 + to_self + len(copies))
    return [(1.0, row), (-share * len(copies), sent), *((share, copy) for copy in copies)]
