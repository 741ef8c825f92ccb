from __future__ import annotations

from collections import Counter, defaultdict
from typing import Literal

from gossim.algorithms import (
    Algorithm,
    Fragment,
    NoCompression,
    Process,
    Quantization,
    RedrawnRegular,
    Settings,
    Topology,
    Worker,
    check_fragments,
    unfit_degree,
)
from gossim.schema import Count, Fragments, Period, Timeout


class Shatter(Algorithm):
    """Shatter: a worker splits its parameters into k fragments, and sends each fragment to its own set of random peers.

        algorithm: {name: shatter, virtual_nodes: 2, degree: 2}

    Use it to study the cost of a privacy scheme that sends fragments instead of whole models. gossim does not measure
    privacy.

    Each fragment is sent by a separate identity of the worker, called a virtual node. The key `virtual_nodes` sets
    their number k. Every round uses a new random r-regular graph on all Mk virtual nodes, where r = `degree`:

        x_i ← x_i − η ∇L^i(x_i)
        each virtual node sends its fragment to its neighbours
        for each fragment, worker i averages its own version with those that its virtual nodes received

    `topology` is ignored. With `local_steps: H`, workers send and average after every H-th step.

    Invariant: the mean of all x_m is preserved only in expectation. With k = 1, this is `el_oracle`. With one worker,
    this is plain SGD.
    Cost per step: k · r fragments, which add up to r parameter vectors. Fragments that stay within one worker are free.
    Fragments for the same receiver are sent as one message.
    Evidence: official code run. The contiguous splitting and the averaging of sacs-epfl/shatter (8738297) were run on
    gossim's graphs. The resulting iterates match gossim's to float32 precision.
    Differences: only the defaults k = 2 and r = 4 come from the official small CIFAR-10 experiment. That experiment
    uses random subsets of coordinates instead of contiguous ranges, and trains for a full epoch per round. Its virtual
    nodes are separate processes, for privacy; in gossim, a worker reaches its virtual nodes at no cost.
    Source: Biswas et al. 2024, arXiv:2404.09536.

    Attributes:
        virtual_nodes: The number k of virtual nodes of each worker, each of which sends one fragment of the parameters.
        degree: The number r of neighbours of each virtual node in each round.
    """

    family = "gossip"
    waits_for = "its neighbours"
    joins_every_round = True
    sends_parameters = True

    name: Literal["shatter"] = "shatter"
    virtual_nodes: Fragments = 2
    degree: Count = 4
    local_steps: Period = 1
    compression: Quantization = NoCompression()
    timeout_s: Timeout | None = None

    def worker(self, w: Worker) -> Process:
        if w.alone:
            yield from w.local_steps()
        graphs = RedrawnRegular(degree=self.degree).build(w.workers * self.virtual_nodes, w.seed)
        while True:
            yield from w.local_steps(self.local_steps)
            yield from self.exchange(w, self.copies_by_receiver(w, graphs))
            w.round += 1

    def copies_by_receiver(self, w: Worker, graphs: Topology) -> dict[int, Counter[int]]:
        """Return for each receiver of this round how many copies of each fragment it gets from `w`."""
        parts = self.virtual_nodes
        links: dict[int, Counter[int]] = defaultdict(Counter)
        for number in range(parts):
            for node in graphs.neighbours(w.index * parts + number, w.round):
                links[node // parts][number] += 1
        return links

    def exchange(self, w: Worker, links: dict[int, Counter[int]]) -> Process:
        """Send the fragments along these links, and average each with its received copies. Use `yield from`."""
        fragments = [Fragment(number, self.virtual_nodes) for number in range(self.virtual_nodes)]
        to_self = links.pop(w.index, Counter())
        sent = w.compress(w.x, self.compression)
        for peer, copies in links.items():  # the receiver reads only the fragments in the note
            size_bytes = sum(self.compression.sent_bytes(w, fragments[number]) for number in copies.elements())
            w.send(peer, sent, size_bytes=size_bytes, note=copies, round=w.round)
        mixed = yield from w.mix(self.timeout_s, dict.fromkeys(links, 1.0))
        for number, fragment in enumerate(fragments):
            received = [message.vectors[0] for _, message in mixed for _ in range(message.note[number])]
            change = sum(received, -len(received) * sent) / (1 + to_self[number] + len(received))
            w.x += w.compress(change, part=fragment)

    def unfit(self, settings: Settings) -> str | None:
        nodes = settings.workers * self.virtual_nodes
        return unfit_degree(nodes, self.degree, "virtual nodes") if settings.workers > 1 else None

    def check_size(self, settings: Settings, size_bytes: int) -> None:
        check_fragments("virtual_nodes", self.virtual_nodes, settings, size_bytes)

    def peers_each(self, settings: Settings) -> float:
        return min(settings.workers - 1, self.virtual_nodes * self.degree)
