from __future__ import annotations

from typing import ClassVar, Literal

from ..schema.fields import Count
from ..settings import Settings
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._compressing import Compressing
from ._exchange import ParameterExchange
from ._families import BetweenExchanges
from ._overload import overload_cautions


@declare(Capability.FAST)
class Epidemic(BetweenExchanges, Compressing):
    """Epidemic learning: after each step, a worker sends its parameters to k random peers and averages those it has
    received.

        algorithm: {name: epidemic, peers: 2}

    Use it for gossip without waiting, mixing weights or coordination, if the mean of the parameters need not be
    preserved exactly.

    With k = `peers`:

        x_i ← x_i − η ∇L^i(x_i)
        send x_i to k random peers
        x_i ← mean of x_i and all x received since the previous average

    Workers never wait. The mean of all x_m is preserved only in expectation, because the number of vectors in each
    average is random. With `local_steps` H, workers send and average after every H-th step.

    Cost per step: k parameter vectors.
    Evidence: official code read. EL-Local in sacs-epfl/decentralizepy (a5d46be) also sends to k random peers and takes
    an unweighted mean.
    Differences: EL-Local has synchronous rounds. gossim's variant is asynchronous, so its results with stragglers do
    not apply to the published algorithm.
    Source: De Vos et al. 2023, arXiv:2310.01972, algorithm 1 (EL-Local).
    """

    family: ClassVar[str] = "gossip"
    sends_parameters: ClassVar[bool] = True
    name: Literal["epidemic"] = "epidemic"
    peers: Count

    def unfit(self, settings: Settings) -> str | None:
        few = settings.workers > 1 and self.peers >= settings.workers
        return f"peers = {self.peers}: must be below the number of workers, {settings.workers}" if few else None

    def cautions(self, settings: Settings) -> list[str]:
        return [*super().cautions(settings), *overload_cautions(self, settings, self.peers)]

    def worker(self, w: Worker) -> Process:
        exchange = ParameterExchange(w, self)
        while True:
            yield from w.local_steps(self.local_steps - 1)
            gradient = w.gradient()
            yield w.compute()
            w.step(gradient)
            sent = exchange.sent(w.row)
            for peer in w.random_peers(self.peers, self.exchanges_of(w)):
                w.post(w.pack(peer, *sent), exchange.size_bytes)
            received = [(1.0, message) for message in w.receive()]
            exchange.average(w.row, [(1 / (len(received) + 1), message) for _, message in received])
            w.use_up_all(received)
