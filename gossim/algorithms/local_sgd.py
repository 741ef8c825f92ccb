from __future__ import annotations

from typing import ClassVar, Literal

from ..schema.fields import Quantity
from ..schema.periods import Period
from ..settings import Settings
from ..sim.nodes.clients import Clients
from ..sim.nodes.server import Server
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._compressing import Compressor, WithErrorFeedback
from ._federated import FederatedRounds


@declare(Capability.FAST)
class LocalSGD(WithErrorFeedback, FederatedRounds):
    """Local SGD (PerSyn, FedAvg): workers train independently and average their parameters every τ steps.

        algorithm: {name: local_sgd, period: 10}

    Use it as the baseline for communicating less often, and for federated averaging; without `timeout_s`, every average
    waits for all workers that take part.

    With τ = `period`:

        x_m ← x_m − η ∇L^m(x_m)    (τ times)
        x_m ← (1/M) Σ_j x_j

    With `problem.weighting: samples`, the mean is weighted as in FedAvg: x_m ← Σ_j (n_j/n) x_j, where worker j has n_j
    of the n samples. Optimizer states are not averaged. With `reset_optimizer`, each round starts with a fresh state.

    A period such as `10 epochs` is that many passes over each worker's samples, so τ may differ between workers.

    With μ = `proximal_mu`, each worker adds (μ/2) ‖x_m − x‖² to its loss, where x is the previous mean. This is FedProx
    (arXiv:1812.06127).

    With `compression`, each worker sends Q(x_m − x) to all others, where x is the previous mean, and x ← x + (1/M)
    Σ_j Q(x_j − x). With `error_feedback: 1`, this is Qsparse-local-SGD (arXiv:1906.02367).

    With K = `clients_per_round`, a server sends its x to K random workers in each round, and replaces it by the mean of
    their results. The others sit out. `client_sampling` is `uniform`, without replacement, or `by_samples`, with
    replacement and in proportion to n_j. Losses are then evaluated at the server's x.

    `reduction_s_per_byte` is the time that the summation takes per byte, as in `allreduce`.

    Invariant: without compression, averaging preserves the mean of all x_m. With τ = 1, this is synchronous SGD.
    Cost: one collective every τ steps; with sampling, one parameter vector to and from each client instead.
    Evidence: independent implementation run. The iterates match PyTorch's `PeriodicModelAverager` with
    `warmup_steps` = τ − 1. Qsparse-local-SGD was implemented from memory and is unchecked against a source.
    Differences: unlike in FedAvg, all workers take part in every round by default.
    Source: Blot et al. 2018 (PerSyn), arXiv:1804.01852; McMahan et al. 2017, arXiv:1602.05629.
    """

    attaches_compressor: ClassVar[bool] = True
    counts_samples: ClassVar[bool] = True
    family: ClassVar[str] = "local steps"
    waits_for: ClassVar[str] = "all workers, every few steps"
    own_epochs: ClassVar[bool] = True
    name: Literal["local_sgd"] = "local_sgd"
    period: Period
    reset_optimizer: bool = False
    proximal_mu: Quantity = 0.0
    reduction_s_per_byte: Quantity = 0.0

    def without_effect(self) -> dict[str, str]:
        reasons = super().without_effect()
        if self.proximal_mu and self.period == 1:
            reasons["proximal_mu"] = "because the only step of a period starts at the average"
        return reasons

    def agrees_after_rounds(self, settings: Settings) -> bool:
        return type(self).worker is LocalSGD.worker and self.averages_all_workers(settings)

    def worker(self, w: Worker) -> Process:
        if self.samples_clients(w.workers):
            yield from self.train_as_client(w, self.period, self.compresses, self.reset_optimizer, self.proximal_mu)
        group = w.allreduce(self.averaging, 0, self.reduction_s_per_byte, self.timeout_s, overlap=self.overlap)
        compress = Compressor(w, self)
        compress.attach(group)
        last = w.draft(w.row) if self.compresses and not w.alone else None
        centre = w.draft(w.row) if self.proximal_mu else None
        if centre is not None:
            w.add_proximal_term(self.proximal_mu, centre)
        while True:
            yield from w.checkpoint()
            if self.reset_optimizer:
                w.reset_optimizer()
            if centre is not None:
                w.combine(centre, (1.0, w.row))
            round_ = group.enter(w)
            yield from self.local_steps(w, group, self.period)
            sent = w.draft(w.row)
            if last is not None:
                w.combine(sent, (1.0, sent), (-1.0, last))
                compress(sent)
            mean = yield group.arrive(round_, w, sent, size_bytes=compress.size_bytes)
            if last is not None:
                w.combine(last, (1.0, last), (1.0, mean))
                w.combine(w.row, (1.0, last))
                w.drop(mean)
            else:
                w.take(mean)

    def run_server(self, server: Server, clients: Clients) -> Process:
        mean = server.draft()
        terms = [(1.0, server.row), (-1.0, mean)] if self.compresses else [(1.0, mean)]
        while True:
            if (yield from self.mean_of_round(server, clients, mean, self.reduction_s_per_byte)):
                server.combine(server.row, *terms)
