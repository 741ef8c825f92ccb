from __future__ import annotations

from collections.abc import Generator
from typing import Any, Literal

from gossim.algorithms import Algorithm, NoCompression, Process, Quantization, Vector, Worker
from gossim.schema import Period, Timeout


class EXTRA(Algorithm):
    """EXTRA: D-PSGD (combine then adapt) with a correction from the previous step, which removes the bias caused by
    non-IID data.

        algorithm: {name: extra}

    Use it for gossip when the workers' data differ and communication should overlap with computation. It needs a fixed
    undirected graph, and tolerates neither failures nor lost messages.

    The first step is that of D-PSGD, x¹ = W x⁰ − η g⁰. For later steps, let x, x⁺ and x⁺⁺ be three consecutive
    iterates, and let g and g⁺ be the gradients at the first two. Then:

        x⁺⁺ = (I + W) x⁺ − ½(I + W) x − η (g⁺ − g)

    The last term is the difference between two consecutive steps of SGD. If you choose another optimizer, gossim uses
    that optimizer's steps. W must be symmetric. The parameters are sent while the gradient is computed. With H local
    steps, x is sent before the first step. The correction that EXTRA adds to D-PSGD is then spread evenly over the H
    steps.

    Invariant: the mean x̄ changes only by the mean optimizer step. On a noise-free quadratic, the method converges to
    the exact optimum, unlike D-PSGD. With one worker, this is plain SGD.
    Cost per step: one parameter vector to each neighbour.
    Evidence: independent implementation run. The iterates match `pg_extra` of tvopt 0.2.7.
    Source: Shi, Ling, Wu, Yin 2015, arXiv:1404.6264, algorithm 1 with W̃ = (I + W)/2.

    Attributes:
        timeout_s: A timeout in seconds. It has no practical use here, because EXTRA cannot continue after a failure or
            a lost message.
    """

    family = "gossip"
    waits_for = "its neighbours"
    joins_every_round = True
    has_own_state = True
    sends_parameters = True
    all_up = True
    all_messages = True
    cannot_skip = "carries a correction from one round to the next"
    undirected = True
    static = True

    name: Literal["extra"] = "extra"
    local_steps: Period = 1
    compression: Quantization = NoCompression()
    timeout_s: Timeout | None = None

    def worker(self, w: Worker) -> Process:
        before = w.x  # ½(I + W) x plus the step, of the previous round
        while True:
            before = yield from self.one_round(w, before)

    def one_round(self, w: Worker, before: Vector) -> Generator[Any, Any, Vector]:
        """Take the steps of a round, and return its value of `before`. Use `yield from`."""
        start = w.x
        averaging = w.gossip(start, compression=self.compression, timeout_s=self.timeout_s, wait=False)
        for _ in range(self.local_steps - 1):
            yield from w.local_steps(1)
            w.x += (start - before) / self.local_steps
        gradient = yield from w.compute_gradient(counts=False)
        mixed = yield from averaging
        w.step(gradient)
        w.count_step()
        stepped = w.x  # without the corrections
        if self.local_steps > 1:
            stepped -= (1 - 1 / self.local_steps) * (start - before)
        w.x = stepped + mixed - before
        following: Vector = stepped + (mixed - start) / 2
        return following
