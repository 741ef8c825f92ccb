from __future__ import annotations

import itertools
from operator import attrgetter
from typing import ClassVar, Literal

from pydantic import model_validator

from ..schema.fields import Count, Fraction01, Positive, Quantity
from ..schema.violations import broken_at
from ..settings import Settings
from ..sim.network.message import Message
from ..sim.nodes.rpc import Reply
from ..sim.nodes.server import Server
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._averages import mean, norm_and_direction
from ._base import Process
from ._fragments import Fragment, InFragments
from ._overload import overload_cautions


@declare(Capability.FAST)
class DecoupledDiLoCo(InFragments):
    """Decoupled DiLoCo: workers never wait, and a server takes an outer step when a quorum of them has sent updates.

        algorithm: {name: decoupled_diloco, period: 10, quorum: 2}

    Use it for DiLoCo-style training that continues while some workers are slow or down; it needs a server and at least
    `quorum` running workers.

    The parameters are split into P = `fragments` fragments, each of which is sent once every H = `period` steps.

    Worker: every H/P steps, send Δ_m = θ̂ − θ_m for the next fragment, and the number n of steps since that fragment
    was received, unless n = 0. After each step, apply the fragments of θ that have arrived: θ̂ ← θ and θ_m ← (1 − α)
    θ + α θ_m, where α = `mix`.
    Server: wait until `quorum` workers have sent an update for a fragment, then for another `grace_s` or until all
    have. Weight each worker's latest update by w = tokens²/n = n b², where b is the batch size. With η = `outer_rate`
    and μ = `outer_momentum`, update the fragment as follows and send it to all workers:

        Δ = (Σ w ‖Δ_m‖/Σ w) · unit(Σ w unit(Δ_m))    (with average: mean, Δ = Σ w Δ_m/Σ w)
        v ← μv + Δ
        θ ← θ − η(Δ + μv)

    Stale updates count like any other. Nothing waits for a failed worker, which continues from its local state when it
    recovers. The run stops if fewer than `quorum` workers remain. Losses are evaluated at the server's θ.

    With one worker, this is plain SGD. If all workers are equally fast, messages take no time, `quorum` is M and
    `average` is `mean`, it is `diloco` with `overlap_steps: 1`.

    Cost: one fragment (1/P of a parameter vector) to the server every H/P steps, and one to each worker per outer step.
    Evidence: unchecked against a source. It follows third-party code that cannot be cited.
    Differences: that code averages layer by layer, and computes Δ from the server's latest θ instead of θ̂.
    Source: arXiv:2604.21428.
    """

    servers: ClassVar[int] = 1
    uses_topology: ClassVar[bool] = False
    one_start: ClassVar[str] = "averages the changes to one shared model"
    name: Literal["decoupled_diloco"] = "decoupled_diloco"
    quorum: Count
    grace_s: Quantity = 0.0
    average: Literal["norm_and_direction", "mean"] = "norm_and_direction"
    outer_rate: Positive = 0.7
    outer_momentum: Fraction01 = 0.9

    @model_validator(mode="after")
    def _reject_error_feedback(self) -> DecoupledDiLoCo:
        if self.error_feedback:
            rule = "must be 0, because a worker does not know which of its updates the server used"
            raise broken_at(("error_feedback",), self.error_feedback, rule)
        return self

    def unfit(self, settings: Settings) -> str | None:
        many = settings.workers > 1 and self.quorum > settings.workers
        return f"quorum = {self.quorum}: must be at most the number of workers, {settings.workers}" if many else None

    def cautions(self, settings: Settings) -> list[str]:
        broadcasts = 1 if self.grace_s else settings.workers / self.quorum  # per period, each to all workers
        overload = overload_cautions(self, settings, broadcasts * settings.workers, period="period", instead="diloco")
        return [*super().cautions(settings), *overload]

    def worker(self, w: Worker) -> Process:
        if w.alone:
            yield from w.local_steps()
        fragments = [Fragment(w, self, number) for number in range(self.fragments)]
        for fragment in itertools.cycle(fragments):
            for _ in range(self.period // self.fragments):
                yield from w.local_steps(1)
                for message in sorted(w.receive(), key=attrgetter("version"), reverse=True):
                    fragments[message.note].adopt(message)
            steps = w.steps - fragment.since
            if steps:  # zero if the fragment has just been received
                change = fragment.change()
                size_bytes = fragment.compress.size_bytes
                note = (fragment.number, steps)
                w.ask(w.server(), "add", [change], by_lot=False, meanwhile=True, size_bytes=size_bytes, note=note)
                w.drop(change)

    def add(self, server: Server, message: Message, reply: Reply) -> None:
        """Buffer an update on the server until its fragment has a quorum and the grace period is over."""
        server.hold(message, message.note[0], self.quorum, self.grace_s, self.merge)

    def merge(self, server: Server, number: int, changes: list[Message]) -> None:
        """Take an outer step with the buffered updates of a fragment, and broadcast the result."""
        batches = server.context.settings.batch_sizes
        weights = [change.note[1] * batches[change.sender] ** 2 for change in changes]
        average = mean if self.average == "mean" else norm_and_direction
        change = average(server, weights, [change.row for change in changes])
        v = server.kept(f"velocity {number}")
        server.combine(v, (self.outer_momentum, v), (1.0, change))
        outer = (-self.outer_rate, change), (-self.outer_rate * self.outer_momentum, v)
        server.combine(server.row, (1.0, server.row), *outer)
        server.drop(change)
        server.version += 1
        self.broadcast(server, number)
