from __future__ import annotations

import logging
from typing import ClassVar, Literal

from ..cluster.topology import TopologySettings
from ..cluster.topology.spectral import smallest_eigenvalue
from ..errors import RunError
from ..settings import Settings
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._exchange import ParameterExchange
from ._families import BiasCorrected

MANY_LINKS = 10**6
"""Total number of links above which checking the mixing matrix takes seconds."""

LIMIT = -1 / 3
ROUNDING = 1e-9
"""The least eigenvalue that D² can use, and the error up to which a computed eigenvalue equals it."""

AT_THE_LIMIT = (
    "λ_min(W) is exactly −1/3, where convergence is not guaranteed: one mode of disagreement changes its sign in every "
    "round, and only the curvature of the loss damps it; use mixing: lazy, or exact_diffusion"
)


def _is_checked_at_start(settings: Settings) -> bool:
    """Return whether the graph is random or very large. When a run starts, its seed is known and its memory checked."""
    return (
        settings.topology.is_random or settings.workers * settings.topology.mean_degree(settings.workers) > MANY_LINKS
    )


@declare(Capability.FAST)
class D2(BiasCorrected):
    """D²: D-PSGD with a correction from the previous step, which removes the bias caused by non-IID data.

        algorithm: {name: d2}

    Use it for gossip when the workers' data differ; it needs a fixed undirected graph with λ_min(W) > −1/3, and
    tolerates neither failures nor lost messages.

    With gradients g, and ⁻ and ⁺ marking the previous and the next step:

        x¹ = W (x⁰ − η g⁰)
        x⁺ = W (2x − x⁻ − η(g − g⁻))

    In terms of the optimizer's result ψ = x − ηg, this is x⁺ = W (x + ψ − ψ⁻), with ψ⁻ = x⁰ initially. It is exact
    diffusion with W in place of (I + W)/2. W must be symmetric with λ_min(W) > −1/3, which `mixing: lazy` always
    satisfies. Exactly −1/3, as on a ring of even size, runs with a warning. Smaller values are rejected.

    With `local_steps` H, (x − ψ⁻)/H is added after each of the H steps. This is local exact diffusion (Alghunaim 2023,
    arXiv:2302.00620).

    Invariant: the mean x̄ changes only by the mean optimizer step. On a noise-free quadratic, the method converges to
    the exact optimum, unlike D-PSGD. With one worker, this is plain SGD.
    Cost per step: one parameter vector to each neighbour.
    Evidence: independent implementation run. The iterates match `d2` of epfml/relaysgd (e1e332b) and, with
    `mixing: lazy`, `prox_ed` of tvopt 0.2.7. For `local_steps`, decent-bench's `LED` was read: it is the same rule with
    a dual step size of 1/H.
    Source: Tang et al. 2018, arXiv:1803.07068, algorithm 1.
    """

    laziness: ClassVar[float] = 1.0
    """The coefficient c of the effective mixing matrix (1 − c)I + cW."""
    name: Literal["d2"] = "d2"

    def unfit_topology(self, settings: Settings) -> str | None:
        unfit = super().unfit_topology(settings)
        if unfit or _is_checked_at_start(settings):
            return unfit
        return self.unfit_matrix(settings.topology, settings.workers, seed=0)

    def unfit_matrix(self, topology: TopologySettings, workers: int, seed: int) -> str | None:
        """Return why the mixing matrix of this seed does not converge, or None if it does."""
        smallest = smallest_eigenvalue(topology.build(workers, seed).entries())
        if smallest >= LIMIT - ROUNDING:
            return None
        return f"needs λ_min(W) ≥ −1/3, and on this topology it is {smallest:.4g}; use mixing: lazy, or exact_diffusion"

    def cautions(self, settings: Settings) -> list[str]:
        return [AT_THE_LIMIT] if not _is_checked_at_start(settings) and self._is_at_limit(settings, seed=0) else []

    def _is_at_limit(self, settings: Settings, seed: int) -> bool:
        if settings.workers == 1 or self.laziness < 1:
            return False
        return smallest_eigenvalue(settings.topology.build(settings.workers, seed).entries()) <= LIMIT + ROUNDING

    def worker(self, w: Worker) -> Process:
        if w.index == 0 and not w.alone:  # random graphs differ between seeds
            unfit = self.unfit_matrix(w.context.settings.topology, w.workers, w.context.seed)
            if unfit:
                raise RunError(f"the algorithm '{self.name}' {unfit}")
            if _is_checked_at_start(w.context.settings) and self._is_at_limit(w.context.settings, w.context.seed):
                logging.getLogger("gossim").warning("%s, seed %d: %s", self.name, w.context.seed, AT_THE_LIMIT)
        before = w.draft(w.row)
        exchange = ParameterExchange(w, self)
        while True:
            w.combine(before, (1.0, w.row), (-1.0, before))  # x − ψ⁻
            gradient = yield from self.corrected_steps(w, (1.0, before))
            self.last_step(w, gradient, (1.0, before))
            stepped = w.draft(w.row)
            w.combine(w.row, (1.0, w.row), (1.0, before))
            w.drop(before)
            before = stepped
            exchange.tell(w.row)
            mixed = yield from w.mix()
            exchange.average(w.row, [(self.laziness * weight, message) for weight, message in mixed])
            w.use_up_all(mixed)
            w.round += 1
