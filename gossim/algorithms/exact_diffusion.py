from __future__ import annotations

from typing import ClassVar, Literal

from ..cluster.topology import TopologySettings
from ..sim.state.capabilities import Capability, declare
from .d2 import D2


@declare(Capability.FAST)
class ExactDiffusion(D2):
    """Exact diffusion: `d2` with (I + W)/2 in place of W, which allows any symmetric mixing matrix.

        algorithm: {name: exact_diffusion}

    Use it for gossip when the workers' data differ and W does not meet the condition of `d2`; it needs a fixed
    undirected graph, and tolerates neither failures nor lost messages.

    With ψ = x⁰ initially:

        ψ⁺ = x − ηg         (adapt)
        φ = ψ⁺ + x − ψ      (correct)
        x⁺ = ½(I + W) φ     (combine)

    `local_steps` works as in `d2`.

    Invariant: the mean x̄ changes only by the mean optimizer step. On a noise-free quadratic, the method converges to
    the exact optimum, unlike D-PSGD. With one worker, this is plain SGD.
    Cost per step: one parameter vector to each neighbour.
    Evidence: independent implementation run. The iterates match `prox_ed` of tvopt 0.2.7. The example in
    Bluefog-Lib/bluefog was also read.
    Source: Yuan, Ying, Zhao, Sayed 2019, arXiv:1702.05122, algorithm 1.
    """

    laziness: ClassVar[float] = 0.5
    name: Literal["exact_diffusion"] = "exact_diffusion"  # type: ignore[assignment]

    def unfit_matrix(self, topology: TopologySettings, workers: int, seed: int) -> str | None:
        return None
