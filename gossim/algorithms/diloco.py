from __future__ import annotations

from typing import ClassVar, Literal

from pydantic import model_validator

from ..optimizers import SharedOptimizer, optimizer_for
from ..schema.fields import Index
from ..schema.violations import broken_at
from ..settings import Settings
from ..sim.nodes.clients import Clients
from ..sim.nodes.server import Server
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._federated import FederatedRounds
from ._fragments import Fragment, InFragments


@declare(Capability.FAST)
class DiLoCo(InFragments, FederatedRounds):
    """DiLoCo: workers take H local optimizer steps, then an outer optimizer applies their mean update.

        algorithm: {name: diloco, period: 10, outer: {learning_rate: 0.7, momentum: 0.9, nesterov: true}}

    Use it when communication must be rare, as between data centres; by default, every outer step waits for all workers.

    With H = `period`:

        θ_m ← H steps of the inner optimizer from θ
        Δ = (1/M) Σ_m (θ − θ_m)
        θ ← one step of the outer optimizer with gradient Δ

    In the paper, the inner optimizer is AdamW (`optimizer: {name: adamw, …}`), and the outer one is SGD with learning
    rate 0.7 and Nesterov momentum 0.9. With an outer learning rate of 1 and no momentum, this is local SGD.

    All workers share θ and the outer optimizer's state; inner states are not sent. gossim averages θ_m instead of
    θ − θ_m. The result is the same, but a worker that recovers with a different θ is pulled towards the others. With
    `problem.weighting: samples`, the mean is weighted by the workers' sample counts.

    With `compression`, each worker sends Q(θ − θ_m) to all others. `top_k` with `error_feedback: 0.95` is SparseLoCo
    (arXiv:2508.15706) without quantization.

    With `clients_per_round` and `client_sampling`, as in `local_sgd`, a server holds θ and takes the outer step, and Δ
    is the mean over the sampled clients. With SGD as the inner optimizer, this is FedAvg with a server optimizer.

    The first round is `extra_first_steps` longer than the others. In EXO Gym, it is one step longer.

    **Streaming DiLoCo.** The parameters are split into P = `fragments` fragments, each with a separate outer state.
    Every H/P steps, the next fragment is averaged. The workers take τ = `overlap_steps` more steps, then wait for the
    result and set θ_m ← (1 − α) θ + α θ_m on that fragment, where α = `mix` (0.5 in the paper). θ_m includes those τ
    steps, but Δ does not. The defaults P = 1, τ = 0 and α = 0 give plain DiLoCo. Compression and error feedback apply
    to each fragment separately.

    Cost: one collective every H steps; with P fragments, one collective on 1/P of the parameters every H/P steps.
    Evidence: independent implementation read. pytorch/torchft exchanges and mixes fragments in the same steps.
    SparseLoCo is unchecked against a source.
    Differences: fragments are contiguous ranges of the parameter vector, not groups of layers.
    Source: Douillard et al. 2023, arXiv:2311.08105, algorithm 1; streaming: Douillard et al. 2025, arXiv:2501.18512.
    """

    attaches_compressor: ClassVar[bool] = True
    counts_samples: ClassVar[bool] = True
    waits_for: ClassVar[str] = "all workers, every few steps"
    one_start: ClassVar[str] = "averages the changes to one shared model"
    name: Literal["diloco"] = "diloco"
    outer: SharedOptimizer
    overlap_steps: Index = 0
    extra_first_steps: Index = 0

    @model_validator(mode="after")
    def _check_overlap(self) -> DiLoCo:
        # A period in epochs is checked once it has been converted to steps.
        if isinstance(self.period, int) and self.overlap_steps >= (steps := self.period // self.fragments):
            rule = f"must be below period/fragments, {steps}: the next fragment is sent after that many steps"
            raise broken_at(("overlap_steps",), self.overlap_steps, rule)
        if self.buckets is not None and (self.fragments > 1 or self.overlap_steps or self.mix):
            rule = (
                "cannot be combined with fragments, overlap_steps or mix: they communicate only after the backward pass"
            )
            raise broken_at(("buckets",), self.buckets, rule)
        if self.fragments > 1 and any(part.only_matrices for part in self.outer.by_group()):
            rule = "must be 1 with an outer optimizer for matrices, because a fragment may end within a matrix"
            raise broken_at(("fragments",), self.fragments, rule)
        return self

    def unfit(self, settings: Settings) -> str | None:
        is_plain = (self.fragments, self.overlap_steps, self.outer.name, self.outer.schedule.name) == (
            1,
            0,
            "sgd",
            "constant",
        )
        if settings.restart and self.uses_restart() and (not is_plain or self.outer.groups):
            return "restart: needs one fragment, no overlap_steps, and an outer sgd without a schedule or groups"
        return super().unfit(settings)

    def unfit_sampling(self, settings: Settings) -> str | None:
        if self.fragments > 1 or self.overlap_steps or self.mix or self.extra_first_steps:
            rule = "cannot be combined with fragments, overlap_steps, mix or extra_first_steps"
            return f"clients_per_round = {self.clients_per_round}: {rule}, because a client trains for one whole round"
        return super().unfit_sampling(settings)

    def agrees_after_rounds(self, settings: Settings) -> bool:
        is_whole = self.fragments == 1 and not self.overlap_steps and not self.mix
        return type(self).worker is DiLoCo.worker and is_whole and self.averages_all_workers(settings)

    def worker(self, w: Worker) -> Process:
        if self.samples_clients(w.workers):
            yield from self.train_as_client(w, self.period, self.compresses)
        group = w.allreduce(self.averaging, timeout_s=self.timeout_s, overlap=self.overlap)
        fragments = [Fragment(w, self, number) for number in range(self.fragments)]
        fragments[0].compress.attach(group)
        outers = [w.optimizer_on(fragment.theta, self.outer, self.period) for fragment in fragments]
        late = 0
        while True:
            yield from w.checkpoint()
            round_ = group.enter(w)
            extra = 0 if round_.number else self.extra_first_steps
            yield from self.local_steps(w, group, self.period // self.fragments - late + extra)
            number = round_.number % self.fragments  # from the shared round, so that a recovered worker stays in sync
            fragment = fragments[number]
            outer = outers[number]
            late = self.overlap_steps
            sent = fragment.change() if self.compresses else fragment.copy()
            averaged = group.arrive(round_, w, sent, size_bytes=fragment.compress.size_bytes, meanwhile=late > 0)
            if late:
                yield from w.local_steps(late)
                averaged = group.wait_for(round_, w)
            mean = yield averaged
            change = w.draft(mean)
            w.drop(mean)
            if not self.compresses:
                w.combine(change, (1.0, fragment.theta), (-1.0, change))
            if outer:
                outer.step(change, at=round_.number // self.fragments)  # shared step count, also after a failure
            w.drop(change)
            fragment.mix()

    def run_server(self, server: Server, clients: Clients) -> Process:
        context = server.context
        outer = None
        if context.with_gradients:
            settings = context.recipe.in_steps(self.outer.of_worker(0), self.period)
            outer = optimizer_for(settings, context.program, server.row, context.clock, context.recipe.shapes)
        change = server.draft()
        while True:
            number = server.version
            if (yield from self.mean_of_round(server, clients, change)) and outer:
                if not self.compresses:
                    server.combine(change, (1.0, server.row), (-1.0, change))
                outer.step(change, at=number)
