from __future__ import annotations

from typing import Literal, Self

from pydantic import model_validator

from gossim.algorithms import (
    Algorithm,
    AnyCollective,
    AnyCompression,
    BlockCosine,
    NoCompression,
    Process,
    RingCollective,
    Settings,
    Worker,
)
from gossim.schema import Count, Fraction01, Timeout, broken_at


class DeMo(Algorithm):
    """DeMo: workers keep local momenta and exchange only the largest frequency components of these momenta.

        algorithm: {name: demo, top_k: 32}
        optimizer: {learning_rate: 0.003}

    Use it for synchronous training over links that cannot carry whole gradients. Its optimizer must be SGD without
    momentum.

    DeMo cuts each tensor into blocks, and applies the discrete cosine transform (DCT) to each block. Let β = `beta` and
    k = `top_k`, and let f be the current factor of the learning-rate schedule. Worker m keeps a momentum e_m:

        e_m ← β e_m + f · DCT(∇L^m(x))
        send q_m, the k largest coefficients of each block of e_m
        e_m ← e_m − q_m
        x ← x − η sign(DCT⁻¹(q))

    Here q combines all q_m: each coefficient is averaged over the workers that sent that coefficient. To form the
    blocks, each tensor is reshaped into a matrix, by flattening all axes after the first. The height of a block is the
    largest divisor of the matrix's height that does not exceed `chunk`. Its width is chosen in the same way.

    The update consists of signs, so use a small learning rate, as you would for Adam. `timeout_s` and `stop` work as in
    `allreduce`. A late worker leaves its momentum e unchanged, and a worker that recovers from a failure starts with
    e = 0.

    Invariant: all x_m are equal. With `chunk: 1`, `sign: false` and a constant learning rate, DeMo sends every
    coordinate, and equals `allreduce`. The two differ only if a gradient entry is exactly zero, because DeMo leaves
    such entries out of its mean.
    Cost per step: each worker sends k values per block, with their indices, to all other workers. If the scenario has
    no `problem`, the cost assumes blocks of `chunk` × `chunk` elements.
    Evidence: official code run. The iterates match the optimizer of bloc97/DeMo (0e48145) for a 10 × 64 matrix and a
    bias, with `top_k: 3` and `chunk: 9`. The defaults are the same.
    Differences: in the official code, an index takes 64 bits, a zero coefficient can count as sent, and tensors have at
    most two axes.
    Source: Peng, Quesnelle, Kingma 2024, arXiv:2411.19870.

    Attributes:
        beta: The decay factor β of each worker's momentum e.
        top_k: The number k of coefficients that a worker sends from each block.
        chunk: The maximum side length of the blocks into which each tensor is split for the cosine transform.
        sign: Whether the optimizer receives the sign of the decoded update, instead of the update itself.
        collective: The collective that distributes the coefficients. It must be `ring`.
        compression: This key must be `none`. DeMo has its own compression, which the keys `top_k` and `chunk` control.
        stop: By default, a worker that misses `timeout_s` stops computing its gradient at once. With `stop: false`, the
            worker first finishes this gradient, which is discarded anyway.
    """

    family = "synchronous"
    waits_for = "all workers"
    joins_every_round = True
    has_own_state = True
    one_rate = "applies the same update on all workers"
    one_start = "averages updates, not parameters"
    composite_messages = "sends only some coefficients"

    name: Literal["demo"] = "demo"
    beta: Fraction01 = 0.999
    top_k: Count = 32
    chunk: Count = 64
    sign: bool = True
    collective: AnyCollective = RingCollective()
    compression: AnyCompression = NoCompression()
    timeout_s: Timeout | None = None
    stop: bool | None = None

    def worker(self, w: Worker) -> Process:
        cosine = BlockCosine(w, self.chunk, self.sign)
        group = yield from w.group(
            self.collective, timeout_s=self.timeout_s, stop=self.stop, aggregate=cosine, brings_back=True
        )
        momentum = w.zeros()
        while True:
            sent = yield from w.compute_gradient(group=group)
            if not group.is_closed:  # a late worker leaves its momentum unchanged
                momentum = self.beta * momentum + w.schedule_factor() * cosine.transform(sent)
                sent = cosine.largest(momentum, self.top_k)
                momentum -= sent
            w.step((yield from w.all_mean(sent, group=group)))
            del sent

    @model_validator(mode="after")
    def _reject_compression(self) -> Self:
        if not self.compression.is_identity:
            rule = "must be none, because demo has its own compression; set top_k and chunk"
            raise broken_at(("compression",), self.compression.name, rule)
        return self

    def unfit(self, settings: Settings) -> str | None:
        if isinstance(self.collective, RingCollective):
            return None
        rule = "must be ring or {name: ring, events: true}, because sparse updates need an all-gather"
        return f"collective = {self.collective.name}: {rule}"
