from __future__ import annotations

from collections.abc import Generator
from typing import Any, Literal

from gossim.algorithms import (
    Algorithm,
    AnyCollective,
    AnyCompression,
    NoCompression,
    Process,
    RingCollective,
    Scalar,
    Settings,
    Vector,
    Worker,
    gathering,
    unfit_to_send_changes,
)
from gossim.schema import Quantity, Timeout

SMALLEST_NORM = 1e-30
"""Replaces a norm of 0 in a denominator. It is a normal number in float32."""


class DynamicAveraging(Algorithm):
    """Federated dynamic averaging (FDA): the workers average their models whenever these have drifted too far apart.

        algorithm: {name: dynamic_averaging, threshold: 0.5}

    Use it to reduce traffic without choosing how often to average. The workers still synchronize in every step. FDA
    needs a `problem`, because it looks at the parameters. A suitable threshold depends on the model and the learning
    rate.

    Let x be the last average, and Θ = `threshold`. The workers compute an upper bound H on the variance of their
    parameters. Each step is:

        x_m ← x_m − η ∇L^m(x_m)
        Δ_m = x_m − x
        H = (1/M) Σ_j ‖Δ_j‖² − ((1/M) Σ_j ⟨ξ, Δ_j⟩)²
        if H > Θ:  x ← (1/M) Σ_j x_j, and x_m ← x

    With `estimate: naive`, ξ = 0. With `linear`, ξ is the unit vector that points from the second-to-last average to x.
    Computing H needs an all-reduce in every step. FDA therefore saves bytes, but every step still incurs the latency
    and waits for the slowest worker. Optimizer states are not averaged. With `compression`, x ← x + (1/M) Σ_j Q(Δ_j).

    A worker that has recovered from a failure does not know x. Until the next average, it uses its parameters at the
    time of recovery in place of x.

    Invariant: without compression, averaging preserves the mean x̄ of all x_m. Without failures, the variance (1/M) Σ_m
    ‖x_m − x̄‖² is at most Θ after each step. With Θ = 0, this is local SGD with a period of 1.
    Cost per step: one collective that carries a single number (two numbers with `estimate: linear`). Each average costs
    one collective of a parameter vector.
    Evidence: official code read. miketheologitis/FedL-Sync-FDA (b69536ff) has the same test and update for both values
    of `estimate`. `gossim reproduce dynamic_averaging` compares gossim's number of averages with that repository's
    logs.
    Differences: until the first average, ξ is 0 in gossim and random in the official code. gossim omits the official
    code's sketch-based estimate.
    Source: Theologitis et al. 2025, doi:10.48786/edbt.2025.33.

    Attributes:
        threshold: The threshold Θ, which is a squared parameter distance. The workers average when H, the bound on
            their variance, exceeds Θ.
        estimate: Which upper bound H is used. `naive` is the workers' mean squared distance from the last average.
            `linear` is tighter: it discounts the common drift of all workers in the direction ξ.
        timeout_s: The time in seconds after which the workers continue without a failed one. They always wait for a
            worker that is only slow.
    """

    family = "local steps"
    waits_for = "all workers"
    joins_every_round = True
    has_own_state = True
    one_start = "measures each worker's drift from a shared average"
    composite_messages = "sends norms as well as vectors"

    name: Literal["dynamic_averaging"] = "dynamic_averaging"
    threshold: Quantity
    estimate: Literal["naive", "linear"] = "naive"
    collective: AnyCollective = RingCollective()
    compression: AnyCompression = NoCompression()
    timeout_s: Timeout | None = None

    def worker(self, w: Worker) -> Process:
        last = w.x
        direction = w.zeros()
        while True:
            w.step((yield from w.compute_gradient()))
            bound = yield from self.variance_bound(w, w.x - last, direction)
            if (yield from w.read(bound)) > self.threshold:
                w.x = yield from self.average(w, last)
                if self.estimate == "linear":
                    direction = unit(w.x - last)
                last = w.x

    def variance_bound(self, w: Worker, drift: Vector, direction: Vector) -> Generator[Any, Any, Scalar]:
        """Return H, given the worker's Δ_m and ξ. Use `yield from`."""
        options: dict[str, Any] = {"timeout_s": self.timeout_s, "collective": self.collective}
        if self.estimate == "naive":
            return (yield from w.all_mean(drift.dot(drift), **options))
        square, along = yield from w.all_mean(drift.dot(drift), direction.dot(drift), **options)
        return square - along**2

    def average(self, w: Worker, last: Vector) -> Generator[Any, Any, Vector]:
        """Return the new average, given the last one. Use `yield from`."""
        if self.compression.is_identity or w.alone:
            return (yield from w.all_mean(w.x, timeout_s=self.timeout_s, collective=self.collective))
        change = w.compress(w.x - last, self.compression)
        return last + (yield from w.all_mean(change, timeout_s=self.timeout_s, collective=gathering(self.collective)))

    def unfit(self, settings: Settings) -> str | None:
        reason = unfit_to_send_changes(self.compression, self.timeout_s, settings)
        if not (reason or self.compression.is_identity or isinstance(self.collective, RingCollective)):
            rule = f"which can all-gather compressed vectors; '{self.collective.name}' sums them in transit"
            return f"compression = {self.compression.name}: needs collective: ring, {rule}"
        return reason


def unit(vector: Vector) -> Vector:
    """Return v/‖v‖, or 0 if v is 0."""
    scaled: Vector = vector / vector.norm().clamp(min=SMALLEST_NORM)
    return scaled
