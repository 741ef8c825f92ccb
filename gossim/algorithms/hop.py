from __future__ import annotations

from typing import Literal

from gossim.algorithms import Algorithm, NoCompression, Process, Quantization, Settings, Worker
from gossim.schema import Count, Index, Period, Timeout


class Hop(Algorithm):
    """Hop: D-PSGD in which a worker does not wait for its slowest neighbours, but may get only a few rounds ahead of
    them.

        algorithm: {name: hop, backup: 1, gap: 4}

    Use it for synchronous gossip when workers have occasional slowdowns. It needs a fixed undirected graph. A worker
    that is always slow still sets the pace.

    In round r, worker i sends x_i and computes g = ∇L^i(x_i). It then waits for its neighbours' messages, but may go on
    without those of the slowest neighbours. The key `backup` says how many messages may be missing. The worker then
    takes the following step, in which j runs over the worker itself and the neighbours that it has heard from:

        x_i ← Σ_j W_ij x_j / Σ_j W_ij − η g

    A worker does not start a round that would put it more than k = `gap` rounds ahead of a neighbour.

    The average also includes any message that arrives at the same instant as the last required message. Later messages
    of that round are discarded, but still tell the worker which round their sender has reached. With H local steps per
    round, the first H − 1 steps involve no averaging.

    Invariant: neighbours are at most k rounds apart. With `backup: 0`, this is `dpsgd` (combine then adapt). With one
    worker, this is plain SGD.
    Cost per step: one parameter vector to each neighbour.
    Evidence: independent implementation read. sarchlab/triosim (3fb3c06, `traceplayer/inference.go`) also waits for all
    but `backup` neighbours, and includes further updates of the same round. That code simulates only timing, and its
    token queues never block a worker. gossim's update and `gap` were written from memory of the paper, and are
    unchecked against a source.
    Differences: that code models an unweighted mean; gossim uses W. gossim omits the paper's bounded staleness, and
    tracks progress by messages instead of tokens. gossim also omits the paper's skipping of iterations, so a worker
    that has fallen behind stays behind, and its neighbours discard its messages.
    Source: Luo, Lin, Zhuo, Qian 2019, arXiv:1902.01064, backup workers and token queues.

    Attributes:
        backup: The number of neighbours whose messages a worker does not wait for in each round.
        gap: The maximum number k of rounds by which a worker may be ahead of a neighbour.
    """

    family = "gossip"
    waits_for = "all but its slowest neighbours"
    sends_parameters = True
    uses_weights = "convex"
    undirected = True
    static = True

    name: Literal["hop"] = "hop"
    backup: Index = 1
    gap: Count = 4
    local_steps: Period = 1
    compression: Quantization = NoCompression()
    timeout_s: Timeout | None = None

    def worker(self, w: Worker) -> Process:
        weights = w.weights()
        w.follow()
        while True:
            yield from w.local_steps(self.local_steps - 1)
            yield from self.averaging_step(w, weights)
            w.round += 1
            yield from w.let_catch_up(weights, self.gap, self.timeout_s)

    def averaging_step(self, w: Worker, weights: dict[int, float]) -> Process:
        """Take a step that averages with all but the slowest neighbours. Use `yield from`."""
        sent = w.compress(w.x, self.compression)
        for peer in w.neighbours():
            w.send(peer, sent, round=w.round)
        gradient = yield from w.compute_gradient(counts=False)
        mixed = yield from w.mix(self.timeout_s, missing=self.backup)
        received = sum(weight for weight, _ in mixed)
        total = 1 - sum(weights.values()) + received if len(mixed) < len(weights) else 1.0
        w.x = sum((weight / total * message.vectors[0] for weight, message in mixed), w.x - received / total * sent)
        w.step(gradient)
        w.count_step()

    def unfit(self, settings: Settings) -> str | None:
        if settings.workers > 1 and self.backup >= settings.workers:
            return f"backup = {self.backup}: must be below the number of workers, {settings.workers}"
        return None
