from __future__ import annotations

from typing import Any, Literal, Self

from pydantic import model_validator

from gossim.algorithms import (
    Algorithm,
    AnyCollective,
    AnyCompression,
    Buckets,
    ErrorFeedback,
    Group,
    NoCompression,
    ParameterServer,
    Process,
    RingCollective,
    Server,
    Settings,
    Worker,
    unfit_to_send_changes,
)
from gossim.schema import Count, Period, Quantity, SomeProbability, Timeout, broken_at


class LocalSGD(Algorithm):
    """Local SGD (PerSyn, FedAvg): workers train independently and average their parameters every τ steps.

        algorithm: {name: local_sgd, period: 10}

    Use it as the baseline for communicating less often, and for federated averaging. Without `timeout_s`, every average
    waits for all workers that take part.

    With τ = `period`:

        x_m ← x_m − η ∇L^m(x_m)    (τ times)
        x_m ← (1/M) Σ_j x_j

    With `problem.weighting: samples`, the mean is weighted as in FedAvg: x_m ← Σ_j (n_j/n) x_j, where worker j has n_j
    of the n samples. Optimizer states are not averaged.

    A period of `10 epochs` means ten passes over each worker's samples, so τ may differ between workers.

    With μ = `proximal_mu`, each worker adds (μ/2) ‖x_m − x‖² to its loss, where x is the previous mean. This is FedProx
    (arXiv:1812.06127).

    With `delayed_average`, the workers keep computing during the all-reduce, and apply its result one period late. Let
    s_m be the parameters that worker m contributed. The all-reduce returns their mean s̄, and the worker applies it as
    x_m ← x_m + (s̄ − s_m). The workers' parameters then never agree exactly.

    With `compression`, each worker sends Q(x_m − x) to all others, where Q is the compressor and x is the previous
    mean. The new mean is x + (1/M) Σ_j Q(x_j − x). With `error_feedback: 1`, this is Qsparse-local-SGD
    (arXiv:1906.02367).

    With K = `clients_per_round`, a server sends its x to K random workers in each round, and replaces x by the mean of
    their results. The other workers sit out that round. Losses are then evaluated at the server's x.

    Invariant: without compression, averaging preserves the mean of all x_m. With τ = 1 and plain SGD, the algorithm
    equals synchronous SGD, unless you use `delayed_average`.
    Cost: one collective every τ steps. With `clients_per_round`, each selected worker instead receives and sends one
    parameter vector per round.
    Evidence: independent implementation run. The iterates match PyTorch's `PeriodicModelAverager` with
    `warmup_steps` = τ − 1. Qsparse-local-SGD was implemented from memory and is unchecked against a source.
    Differences: unlike in FedAvg, all workers take part in every round by default.
    Source: Blot et al. 2018 (PerSyn), arXiv:1804.01852; McMahan et al. 2017, arXiv:1602.05629.

    Attributes:
        period: The number τ of local steps between two averages. You can also give it in epochs, as in `10 epochs`.
        reset_optimizer: Whether each round starts with a fresh optimizer state, such as a momentum of zero.
        proximal_mu: The weight μ of FedProx's proximal term; 0 disables it.
        clients_per_round: The number K of workers that a server selects in each round. By default, all workers take
            part, and there is no server.
        delayed_average: Whether the workers keep computing while they average, and apply each average one period late.
    """

    family = "local steps"
    waits_for = "all workers, every few steps"
    joins_every_round = True
    counts_samples = True
    own_epochs = True

    name: Literal["local_sgd"] = "local_sgd"
    period: Period
    reset_optimizer: bool = False
    proximal_mu: Quantity = 0.0
    collective: AnyCollective = RingCollective()
    timeout_s: Timeout | None = None
    buckets: Buckets | None = None
    backward_share: SomeProbability = 0.67
    reduction_s_per_byte: Quantity = 0.0
    compression: AnyCompression = NoCompression()
    error_feedback: ErrorFeedback = 0.0
    clients_per_round: Count | None = None
    client_sampling: Literal["uniform", "by_samples"] = "uniform"
    delayed_average: bool = False

    def worker(self, w: Worker) -> Process:
        if self.servers_among(w.workers):
            compress = w.compressor(self.compression, self.error_feedback)
            while True:
                yield from self.as_client(w, compress)
        group = yield from w.group(
            self.collective,
            timeout_s=self.timeout_s,
            buckets=self.buckets,
            backward_share=self.backward_share,
            reduction_s_per_byte=self.reduction_s_per_byte,
            compression=self.compression,
            error_feedback=self.error_feedback,
        )
        while True:
            yield from w.checkpoint()
            if self.delayed_average:
                sent = w.x
                averaging = w.all_mean(sent, group=group, wait=False)
                yield from self.train(w)
                mean = yield from averaging
                w.x += mean - sent
            elif self.compression.is_identity:
                yield from self.train(w, group)
                w.x = yield from w.all_mean(w.x, group=group)
            else:
                start = w.x
                yield from self.train(w, group)
                w.x = start + (yield from w.all_mean(w.x - start, group=group))

    def train(self, w: Worker, group: Group | None = None) -> Process:
        """Take the local steps of a round. Use `yield from`."""
        if self.reset_optimizer:
            w.reset_optimizer()
        yield from w.local_steps(self.period, proximal_mu=self.proximal_mu, group=group)

    # With `clients_per_round`, a server takes the place of the all-reduce.

    def as_client(self, w: Worker, compress: Any) -> Process:
        """Wait for the server's x, train from it, and reply with the result or its change. Use `yield from`."""
        invitation = yield from w.invitation(self.period)
        (start,) = invitation.vectors
        w.x = start
        yield from self.train(w)
        invitation.reply(w.x if self.compression.is_identity else compress(start - w.x))

    def serve(self, server: Server) -> Process:
        while True:
            yield from self.one_round(server)

    def one_round(self, server: Server) -> Process:
        """Let the clients of a round train, and replace x by the mean of their results. Use `yield from`."""
        replies = yield from server.invite(
            self.clients_per_round,
            server.x,
            by_samples=self.client_sampling == "by_samples",
            timeout_s=self.timeout_s,
            reduction_s_per_byte=self.reduction_s_per_byte,
        )
        if replies:
            mean = sum((weight * reply.vectors[0] for weight, reply in replies), server.zeros())
            server.x = mean if self.compression.is_identity else server.x - mean

    # Checks.

    @model_validator(mode="after")
    def _sampling_requires_a_count(self) -> Self:
        if self.client_sampling == "by_samples" and self.clients_per_round is None:
            raise broken_at(("client_sampling",), self.client_sampling, "needs clients_per_round")
        return self

    def uses_restart(self) -> bool:
        return self.timeout_s is None and self.collective.in_front

    def cautions(self, settings: Settings) -> list[str]:
        is_default_or_server = self.collective == RingCollective() or isinstance(self.collective, ParameterServer)
        if self.servers_among(settings.workers) and not is_default_or_server:
            return ["collective has no effect, because sampled clients send to a server"]
        return []

    def unfit(self, settings: Settings) -> str | None:
        if self.delayed_average:
            if self.clients_per_round or self.buckets or not self.compression.is_identity:
                return "delayed_average: cannot be combined with clients_per_round, buckets or compression"
            if settings.restart and self.uses_restart():
                return "delayed_average: cannot be combined with restart; set a timeout_s"
        if not self.servers_among(settings.workers):
            return unfit_to_send_changes(self.compression, self.timeout_s, settings)
        if self.buckets is not None:
            return f"clients_per_round = {self.clients_per_round}: cannot be combined with buckets"
        if settings.restart and self.uses_restart():
            return f"clients_per_round = {self.clients_per_round}: cannot be combined with restart; set a timeout_s"
        return None

    def without_effect(self) -> dict[str, str]:
        is_idle = self.proximal_mu and self.period == 1
        return {"proximal_mu": "because the only step of a period starts at the average"} if is_idle else {}

    def agrees_after_rounds(self, settings: Settings) -> bool:
        may_miss_some = self.clients_per_round is not None or self.timeout_s is not None or bool(settings.faults)
        return type(self).worker is LocalSGD.worker and not (may_miss_some or self.delayed_average)
