from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar, Literal

from pydantic import model_validator

from ..cluster.collectives.standard import RingCollective
from ..program import Program
from ..schema.fields import Count, Fraction01
from ..schema.violations import broken_at
from ..settings import Settings
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._blocks import Blocks, BlockTopKFunction, CosineFunction, InverseCosineFunction, NonzeroFunction
from ._compression import TopK
from ._families import WithCollective


@declare(Capability.FAST)
class DeMo(WithCollective):
    """DeMo: workers keep local momenta and exchange only their largest frequency components.

        algorithm: {name: demo, top_k: 32}
        optimizer: {learning_rate: 0.003}

    Use it for synchronous training over links that cannot carry whole gradients; it needs `sgd` without momentum, and a
    learning rate typical of Adam.

    With β = `beta`, k = `top_k`, the learning rate schedule's factor f, and the discrete cosine transform DCT:

        e_m ← β e_m + f · DCT(∇L^m(x))
        send q_m, the k largest coefficients of each block of e_m
        e_m ← e_m − q_m
        x ← x − η sign(DCT⁻¹(q))

    Each coefficient of q is the mean over the workers that sent it. Each tensor is split into blocks whose sides are
    the largest divisors of its dimensions that do not exceed `chunk`. All axes after the first count as one.

    The optimizer receives the sign as its gradient, so use `sgd` without momentum and a learning rate typical of Adam.
    `sign: false` omits the sign. `timeout_s` works as in `allreduce`: a late worker leaves its e unchanged, and a
    worker that recovers from a failure starts with e = 0.

    Invariant: all x_m are equal. With `chunk: 1` and `sign: false`, this is `allreduce` if f = 1 and no gradient
    contains zeros.
    Cost per step: k values and indices per block, encoded as in `top_k` compression, from each worker to all others. If
    the scenario has no `problem`, blocks are assumed to be full squares.
    Evidence: official code run. The iterates match the optimizer of bloc97/DeMo (0e48145) for a 10 × 64 matrix and a
    bias, with `top_k: 3` and `chunk: 9`. The defaults are the same.
    Differences: in the official code, an index takes 64 bits, a zero coefficient can count as sent, and tensors have at
    most two axes.
    Source: Peng, Quesnelle, Kingma 2024, arXiv:2411.19870.
    """

    brings_back: ClassVar[bool] = True
    family: ClassVar[str] = "synchronous"
    one_rate: ClassVar[str] = "applies the same update on all workers"
    one_start: ClassVar[str] = "averages updates, not parameters"
    composite_messages: ClassVar[str] = "sends only some coefficients"
    name: Literal["demo"] = "demo"
    beta: Fraction01 = 0.999
    top_k: Count = 32
    chunk: Count = 64
    sign: bool = True

    @model_validator(mode="after")
    def _reject_compression(self) -> DeMo:
        if self.compresses:
            rule = "must be none, because demo has its own compression; set top_k and chunk"
            raise broken_at(("compression",), self.compression.name, rule)
        return self

    @property
    def gathers(self) -> bool:
        return True

    def unfit(self, settings: Settings) -> str | None:
        if not isinstance(self.collective, RingCollective):
            rule = "must be ring or {name: ring, events: true}, because sparse updates need an all-gather"
            return f"collective = {self.collective.name}: {rule}"
        return super().unfit(settings)

    def worker(self, w: Worker) -> Process:
        group = w.allreduce(self.averaging, timeout_s=self.timeout_s)
        problem = w.context.settings.problem
        if not isinstance(group.decode, Direction):  # once for all workers, because it builds the model
            shapes = problem.tensor_shapes() if problem and problem.data else ()
            group.decode = Direction(Blocks(shapes, self.chunk), self.sign)
        blocks = group.decode.blocks
        momentum = w.draft()
        size_bytes = self._sent_bytes(w, blocks)
        if not group.includes(w):
            yield group.join(w)
        while True:
            round_ = group.enter(w)
            row = w.gradient()
            computed = w.compute()
            yield computed | round_.closed if self.timeout_s else computed
            if not (self.timeout_s and round_.closed.triggered):
                factor = w.optimizer.settings.schedule.at(w.optimizer.steps, w.now_s) if w.optimizer else 1.0
                w.apply(row, CosineFunction(blocks), (row,))
                w.combine(momentum, (self.beta, momentum), (factor, row))
                w.apply(row, BlockTopKFunction(blocks, self.top_k), (momentum,))
                w.combine(momentum, (1.0, momentum), (-1.0, row))
            direction = yield group.arrive(round_, w, row, size_bytes=size_bytes)
            w.step(direction, own=w not in round_.late)

    def _sent_bytes(self, w: Worker, blocks: Blocks) -> int:
        """Return the size of q in bytes, scaled to `network.message_bytes` if that is set."""
        problem = w.context.settings.problem
        if problem is None:
            return TopK(fraction=min(1.0, self.top_k / self.chunk**2)).sent_bytes(w)
        tilings = blocks.tilings(getattr(problem.model, "dim", 1))
        kept = sum(tiling.down * tiling.across * min(self.top_k, tiling.height * tiling.width) for tiling in tilings)
        return TopK(fraction=kept / sum(map(math.prod, tilings))).sent_bytes(w)


@dataclass(frozen=True)
class Direction:
    """Decodes the mean of all q_m into the update direction."""

    blocks: Blocks
    sign: bool

    def __call__(self, program: Program, mean: int, terms: Sequence[tuple[float, int]]) -> None:
        for _, row in terms:
            program.apply(row, NonzeroFunction(), (row,))
        senders = terms[0][1]
        program.combine(senders, terms)  # the fraction of workers that sent each coefficient
        program.apply(mean, InverseCosineFunction(self.blocks, self.sign), (mean, senders))
