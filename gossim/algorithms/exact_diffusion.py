from __future__ import annotations

from typing import Literal

from gossim.algorithms import Algorithm, NoCompression, Process, Quantization, Worker
from gossim.schema import Period, Timeout


class ExactDiffusion(Algorithm):
    """Exact diffusion: `d2` with (I + W)/2 in place of W, which allows any symmetric mixing matrix.

        algorithm: {name: exact_diffusion}

    Use it for gossip when the workers' data differ and W has an eigenvalue that is too negative for `d2`. It needs a
    fixed undirected graph, and tolerates neither failures nor lost messages.

    With ψ = x⁰ initially:

        ψ⁺ = x − ηg         (adapt)
        φ = ψ⁺ + x − ψ      (correct)
        x⁺ = ½(I + W) φ     (combine)

    Invariant: the mean x̄ changes only by the mean optimizer step. On a noise-free quadratic, the method converges to
    the exact optimum, unlike D-PSGD. With one worker, this is plain SGD.
    Cost per step: one parameter vector to each neighbour.
    Evidence: independent implementation run. The iterates match `prox_ed` of tvopt 0.2.7. The example in
    Bluefog-Lib/bluefog was also read.
    Source: Yuan, Ying, Zhao, Sayed 2019, arXiv:1702.05122, algorithm 1.

    Attributes:
        local_steps: The number H of steps in each round. You can also give it in epochs, as in `2 epochs`. If H > 1,
            the method's correction term is spread evenly over the H steps.
        timeout_s: A timeout in seconds. It has no practical use here, because exact diffusion cannot continue after a
            failure or a lost message.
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

    name: Literal["exact_diffusion"] = "exact_diffusion"
    local_steps: Period = 1
    compression: Quantization = NoCompression()
    timeout_s: Timeout | None = None

    def worker(self, w: Worker) -> Process:
        psi = w.x
        while True:
            correction = (w.x - psi) / self.local_steps
            for _ in range(self.local_steps):
                yield from w.local_steps(1)
                w.x += correction
            psi = w.x - self.local_steps * correction
            del correction
            w.x = ((yield from w.gossip(w.x, compression=self.compression, timeout_s=self.timeout_s)) + w.x) / 2
