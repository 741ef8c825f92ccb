from __future__ import annotations

from typing import Literal

from gossim.algorithms import Algorithm, NoCompression, Process, Quantization, Settings, Worker, overload_cautions
from gossim.schema import Count, Period


class Epidemic(Algorithm):
    """Epidemic learning: after each step, a worker sends its parameters to k random peers, and averages with whatever
    it has received.

        algorithm: {name: epidemic, peers: 2}

    Use it as the simplest asynchronous gossip, with no waiting, mixing weights or coordination. In return, averaging
    does not exactly preserve the mean of the parameters.

    With k = `peers`:

        x_i ← x_i − η ∇L^i(x_i)
        send x_i to k random peers
        x_i ← mean of x_i and all x received since the previous average

    Workers never wait. The mean of all x_m is preserved only in expectation, because the number of vectors in each
    average is random. With `local_steps: H`, workers send and average after every H-th step.

    Cost per step: k parameter vectors.
    Evidence: official code read. EL-Local in sacs-epfl/decentralizepy (a5d46be) also sends to k random peers and takes
    an unweighted mean.
    Differences: EL-Local has synchronous rounds. gossim's variant is asynchronous, so its results with stragglers do
    not apply to the published algorithm.
    Source: De Vos et al. 2023, arXiv:2310.01972, algorithm 1 (EL-Local).

    Attributes:
        peers: The number k of random peers to which a worker sends its parameters in each round.
    """

    family = "gossip"
    sends_parameters = True

    name: Literal["epidemic"] = "epidemic"
    peers: Count
    local_steps: Period = 1
    compression: Quantization = NoCompression()

    def worker(self, w: Worker) -> Process:
        while True:
            yield from w.local_steps(self.local_steps)
            self.exchange(w)

    def exchange(self, w: Worker) -> None:
        """Send x to random peers, and average it with what has arrived."""
        sent = w.compress(w.x, self.compression)
        for peer in w.random_peers(self.peers, round=w.steps // self.local_steps):
            w.send(peer, sent)
        received = [message.vectors[0] for message in w.receive()]
        share = 1 / (len(received) + 1)
        w.x = sum((share * vector for vector in received), w.x - share * len(received) * sent)

    def unfit(self, settings: Settings) -> str | None:
        few = settings.workers > 1 and self.peers >= settings.workers
        return f"peers = {self.peers}: must be below the number of workers, {settings.workers}" if few else None

    def cautions(self, settings: Settings) -> list[str]:
        return overload_cautions(self, settings, self.peers)
