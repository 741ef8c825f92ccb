from __future__ import annotations

from collections.abc import Generator
from typing import Any, ClassVar, Literal

from gossim.algorithms import (
    Algorithm,
    NoCompression,
    Process,
    Quantization,
    RunError,
    Settings,
    TopologySettings,
    Vector,
    Worker,
    smallest_eigenvalue,
)
from gossim.schema import Period, Timeout

MANY_LINKS = 10**6
"""Total number of links above which checking the mixing matrix takes seconds."""

LIMIT = -1 / 3
ROUNDING = 1e-9
"""The least eigenvalue that D² can use, and the error up to which a computed eigenvalue equals it."""

AT_THE_LIMIT = (
    "λ_min(W) is exactly −1/3, where convergence is not guaranteed: one mode of disagreement changes its sign in every "
    "round, and only the curvature of the loss damps it; use mixing: lazy, or exact_diffusion"
)


class D2(Algorithm):
    """D²: D-PSGD with a correction from the previous step, which removes the bias caused by non-IID data.

        algorithm: {name: d2}

    Use it for gossip when the workers' data differ. It needs a fixed undirected graph with λ_min(W) > −1/3, and
    tolerates neither failures nor lost messages.

    Let g be the gradients. The superscript ⁻ marks the previous step, and ⁺ marks the next step:

        x¹ = W (x⁰ − η g⁰)
        x⁺ = W (2x − x⁻ − η(g − g⁻))

    Let ψ = x − ηg be the result of the optimizer's step. The update then becomes x⁺ = W (x + ψ − ψ⁻). In the first
    step, ψ⁻ = x⁰. The algorithm `exact_diffusion` has the same update, but with (I + W)/2 in place of W. For D², W must
    be symmetric, and its smallest eigenvalue λ_min(W) must be above −1/3. Setting `topology.mixing: lazy` guarantees
    this. If λ_min(W) is exactly −1/3, as on a ring of even size, gossim runs the scenario with a warning. If λ_min(W)
    is smaller, gossim rejects the scenario.

    With H local steps, a worker computes the correction x − ψ⁻ at the start of the round, and adds 1/H of it after each
    step. This is local exact diffusion (Alghunaim 2023, arXiv:2302.00620).

    Invariant: the mean x̄ changes only by the mean optimizer step. On a noise-free quadratic, the method converges to
    the exact optimum, unlike D-PSGD. With one worker, this is plain SGD.
    Cost per step: one parameter vector to each neighbour.
    Evidence: independent implementation run. The iterates match `d2` of epfml/relaysgd (e1e332b) and, with
    `mixing: lazy`, `prox_ed` of tvopt 0.2.7. For `local_steps`, decent-bench's `LED` was read: it is the same rule with
    a dual step size of 1/H.
    Source: Tang et al. 2018, arXiv:1803.07068, algorithm 1.

    Attributes:
        timeout_s: A timeout in seconds, which has no practical use here, because a timeout only detects failures and
            lost messages. D² tolerates neither, even with a timeout.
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

    laziness: ClassVar[float] = 1.0
    """The coefficient c of the effective mixing matrix (1 − c)I + cW."""

    name: Literal["d2"] = "d2"
    local_steps: Period = 1
    compression: Quantization = NoCompression()
    timeout_s: Timeout | None = None

    def worker(self, w: Worker) -> Process:
        if not w.alone:
            self.check_graph(w)
        psi = w.x
        while True:
            correction = (w.x - psi) / self.local_steps
            for _ in range(self.local_steps):
                yield from w.local_steps(1)
                w.x += correction
            psi = w.x - self.local_steps * correction
            del correction
            w.x += self.laziness * ((yield from self.average(w)) - w.x)

    def average(self, w: Worker) -> Generator[Any, Any, Vector]:
        """Return Σ_j W_ij x_j. Use `yield from`."""
        return w.gossip(w.x, compression=self.compression, timeout_s=self.timeout_s)

    def check_graph(self, w: Worker) -> None:
        """Check the matrix of this seed, if it was not checked before the run."""
        if not _is_checked_at_start(w.settings) or w.index != 0:
            return
        if reason := self.unfit_matrix(w.topology.settings, w.topology.workers, w.seed):
            raise RunError(f"the algorithm '{self.name}' {reason}")
        if self._is_at_limit(w.topology.settings, w.topology.workers, w.seed):
            w.warn(AT_THE_LIMIT)

    def unfit(self, settings: Settings) -> str | None:
        return self.unfit_matrix(settings.topology, settings.workers, 0) if _is_checked_now(settings) else None

    def unfit_matrix(self, topology: TopologySettings, workers: int, seed: int) -> str | None:
        """Return why the mixing matrix of this seed does not converge, or None if it does."""
        smallest = smallest_eigenvalue(topology.build(workers, seed).entries())
        if smallest >= LIMIT - ROUNDING:
            return None
        return f"needs λ_min(W) ≥ −1/3, and on this topology it is {smallest:.4g}; use mixing: lazy, or exact_diffusion"

    def cautions(self, settings: Settings) -> list[str]:
        is_at_limit = _is_checked_now(settings) and self._is_at_limit(settings.topology, settings.workers, 0)
        return [AT_THE_LIMIT] if is_at_limit else []

    def _is_at_limit(self, topology: TopologySettings, workers: int, seed: int) -> bool:
        return self.laziness == 1 and smallest_eigenvalue(topology.build(workers, seed).entries()) <= LIMIT + ROUNDING


def _is_checked_at_start(settings: Settings) -> bool:
    """Return whether the graph is random or very large. When a run starts, its seed is known and its memory checked."""
    links = settings.workers * settings.topology.mean_degree(settings.workers)
    return settings.topology.is_random or links > MANY_LINKS


def _is_checked_now(settings: Settings) -> bool:
    """Return whether the graph has one symmetric matrix that is checked before the run."""
    topology = settings.topology
    is_symmetric = topology.is_static and not topology.unfit_to_average(undirected=True)
    return settings.workers > 1 and is_symmetric and not _is_checked_at_start(settings)
