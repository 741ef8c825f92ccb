"""Average each worker's share of the mixing weight over time, at a constant cost per event.

The share of worker m is α_m/S, where S is the weight that has not been lost. A loss changes all shares at once, so the
ledger keeps the scaled time τ = ∫ dt/S. While α_m is constant, the integral of its share is α_m times the change of τ.
"""

from __future__ import annotations

import math
from collections.abc import Callable

import numpy as np

from ..core.clock import Clock
from ..core.summary import MeanWeights

RECOUNT_BELOW = 1e-4
"""S is counted again when it has shrunk by this factor, because subtracting the losses cancels its leading digits."""

UNEVEN = 2
"""A worker's weight is uneven if it differs from the workers' mean by more than this factor."""

MAX_UNEVEN = 16
"""The number of heavy workers that are recorded, and that of light ones."""

DECIMALS = 10
"""The weight in flight is a remainder, whose further decimals are rounding errors."""


class WeightLedger:
    """The integrals of the workers' shares. All weights are in the unit of `Network.unit`.

    Args:
        clock: The clock of the simulation.
        workers: The number of workers.
        in_flight: Returns the weight of all unmerged messages.
    """

    def __init__(self, clock: Clock, workers: int, in_flight: Callable[[], float]):
        self._clock = clock
        self._in_flight = in_flight
        self._held = [0.0] * workers
        self._held_since = [0.0] * workers  # in scaled time
        self._integrals = [0.0] * workers

        self._total = 1.0
        self._recount_below = RECOUNT_BELOW
        self._rate = 1.0  # of the scaled time, which stands still if no weight is left
        self._changed_at = 0  # the tick at which the total last changed; the next two count until then
        self._scaled_time = 0.0
        self._ticks_with_weight = 0

    def hold(self, worker: int, alpha: float) -> None:
        """Record that a worker has this weight from now on."""
        now = self._scaled_time + (self._clock.now - self._changed_at) * self._rate
        self._integrals[worker] += self._held[worker] * (now - self._held_since[worker])
        self._held_since[worker] = now
        self._held[worker] = alpha

    def lose(self, alpha: float) -> None:
        """Record that this weight no longer exists."""
        self._set_total(self._total - alpha)
        if alpha and self._total < self._recount_below:
            self._recount_below = -math.inf
            self._clock.at(self._clock.now, self._recount)  # within an event, weight may be between two holders

    def rescale(self, factor: float) -> None:
        """Record that all weights are about to be multiplied by a factor."""
        for worker, alpha in enumerate(self._held):
            self.hold(worker, alpha)
        self._set_total(self._total * factor)
        self._recount_below *= factor

        # The scaled time now runs much slower, and would vanish beside its present value.
        self._scaled_time = 0.0
        self._held_since = [0.0] * len(self._held)

    def means(self) -> MeanWeights | None:
        """Return the shares on average over the time in which there was weight, or None if they are undefined."""
        elapsed = self._clock.now - self._changed_at
        now = self._scaled_time + elapsed * self._rate
        ticks = self._ticks_with_weight + (elapsed if self._rate else 0)
        with np.errstate(all="ignore"):
            shares = (np.multiply(self._held, now - np.array(self._held_since)) + self._integrals) / ticks
        if not np.isfinite(shares).all():
            return None

        heavy = np.flatnonzero(shares > UNEVEN * shares.mean())[:MAX_UNEVEN]
        light = np.flatnonzero(shares < shares.mean() / UNEVEN)[:MAX_UNEVEN]
        return MeanWeights(
            largest=float(shares.max()),
            smallest=float(shares.min()),
            in_flight=max(0.0, round(1 - math.fsum(shares), DECIMALS)),
            heavy={str(worker): float(shares[worker]) for worker in heavy},
            light={str(worker): float(shares[worker]) for worker in light},
        )

    def _recount(self) -> None:
        self._set_total(math.fsum(self._held) + self._in_flight())
        self._recount_below = RECOUNT_BELOW * self._total

    def _set_total(self, total: float) -> None:
        elapsed = self._clock.now - self._changed_at
        if elapsed and self._rate:
            self._scaled_time += elapsed * self._rate
            self._ticks_with_weight += elapsed

        self._changed_at = self._clock.now
        self._total = total
        self._rate = 1 / total if total > 0 else 0.0
