"""The event-based agreement of Meng and Chen, as a custom algorithm. Scenarios that users have copied name it."""

from __future__ import annotations

from typing import Annotated

from ..algorithms import Algorithm, Process, Worker
from ..base.validation.fields import AS_TUPLE, Quantity
from ..timing.settings import Settings


class SampledEvents(Algorithm):
    """Average with the values of the last events, and test for a new event once per sampling period h.

    h is `compute.time_s`, and L is the Laplacian of the graph with unit weights. At the start, x̂ = x.

        x ← x − hLx̂
        if ‖x̂_i − x_i‖² > σ_i ‖(Lx)_i‖²:  x̂_i ← x_i

    Each event is logged as `event`, including the start. Unlike in `event_triggered`, the test needs the neighbours'
    current values. An event therefore saves an update of the controller, and no message.

    Invariant: averaging preserves the mean of all x_m.
    Cost per step: x_i and x̂_i to each neighbour.
    Source: Meng and Chen, Automatica 49 (2013) 2125.
    """

    sigma: Annotated[tuple[Quantity, ...], AS_TUPLE]

    def unfit(self, settings: Settings) -> str | None:
        if len(self.sigma) != settings.workers:
            return f"sigma must have one number for each of the {settings.workers} workers"
        if not isinstance(settings.compute.time_s, float) or settings.compute.stragglers or settings.faults:
            return "needs periods of equal length: a constant compute.time_s, and no stragglers or faults"
        if getattr(settings.topology, "mixing", None) != "max_degree" or getattr(settings.topology, "weighted", False):
            return "needs the same weight on every link: set topology.mixing to max_degree"
        return settings.topology.unfit_to_average(True)

    def worker(self, w: Worker) -> Process:
        period_s = w.context.settings.compute.time_s
        weight = max(w.weights().values(), default=1.0)  # W = I − weight · L
        held = w.x
        w.log("event", 1)
        while True:
            gradient = yield from w.compute_gradient()
            w.x -= period_s * (held - (yield from w.gossip(held))) / weight
            w.step(gradient)
            disagreement = (w.x - (yield from w.gossip(w.x))) / weight
            excess = (held - w.x).norm() ** 2 - self.sigma[w.index] * disagreement.norm() ** 2
            if (yield from w.read(excess)) > 0:
                held = w.x
                w.log("event", 1)
