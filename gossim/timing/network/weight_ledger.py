"""Average each worker's share of the mixing weight over time, at a constant cost per event.

The share of worker m is α_m/S, where S is the weight that has not been lost. A loss changes all shares at once, so the
ledger keeps the scaled time τ = ∫ dt/S. While α_m is constant, the integral of its share is α_m times the change of τ.

A worker's mean covers only the time in which it is up. The weight in flight is what no worker holds, up or down.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import NamedTuple

import numpy as np

from ..core.clock import Clock
from ..core.summary import MeanWeights

RECOUNT_BELOW = 1e-4
"""S is counted again when it has shrunk by this factor, because subtracting the losses cancels its leading digits."""

UNEVEN = 2
"""A worker's weight is uneven if it differs from the workers' mean by more than this factor."""

MAX_UNEVEN = 16
"""The number of heavy workers that are recorded, and that of light ones."""

MIN_UPTIME = 0.1
"""A worker that is up for less than this share of the run counts in no extreme, unless that holds for all workers."""

DECIMALS = 10
"""The weight in flight is a remainder, whose further decimals are rounding errors."""


class _Totals(NamedTuple):
    """The `integral` of a worker's share over some `ticks` in which there was weight."""

    integral: float = 0.0
    ticks: int = 0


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

        # These have entries only for the workers that have been down.
        self._down_since: dict[int, _Totals] = {}
        self._while_down: dict[int, _Totals] = {}

        self._total = 1.0
        self._recount_below = RECOUNT_BELOW
        self._rate = 1.0  # of the scaled time, which stands still if no weight is left
        self._is_paused = False
        self._changed_at = 0  # the tick at which the total last changed; the next two count until then
        self._scaled_time = 0.0
        self._ticks_with_weight = 0

    def hold(self, worker: int, alpha: float) -> None:
        """Record that a worker has this weight from now on."""
        now = self._scaled_time + (self._clock.now - self._changed_at) * self._rate
        self._integrals[worker] += self._held[worker] * (now - self._held_since[worker])
        self._held_since[worker] = now
        self._held[worker] = alpha

    def went_down(self, worker: int) -> None:
        """Record that a worker is down from now on. It may keep its weight."""
        self._down_since.setdefault(worker, self._totals_of(worker))

    def came_up(self, worker: int) -> None:
        """Record that a worker is up again."""
        self._while_down[worker] = self._totals_while_down(worker)
        self._down_since.pop(worker, None)

    def lose(self, alpha: float) -> None:
        """Record that this weight no longer exists."""
        self._set_total(self._total - alpha)
        if alpha and self._total < self._recount_below:
            self._recount_below = -math.inf
            self._clock.at(self._clock.now, self._recount)  # within an event, weight may be between two holders

    def set_paused(self, is_paused: bool) -> None:
        """Leave the following time out of the means, or count it again."""
        self._is_paused = is_paused
        self._set_total(self._total)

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
        now, ticks = self._elapsed()
        with np.errstate(all="ignore"):
            integrals = np.multiply(self._held, now - np.array(self._held_since)) + self._integrals
            of_whole_run = integrals / ticks
        if not np.isfinite(of_whole_run).all():
            return None

        up_ticks = np.full(len(integrals), float(ticks))
        for worker in {*self._while_down, *self._down_since}:
            down = self._totals_while_down(worker)
            integrals[worker] = max(0.0, integrals[worker] - down.integral)
            up_ticks[worker] = ticks - down.ticks

        counts = up_ticks >= MIN_UPTIME * ticks
        if not counts.any():
            counts = up_ticks > 0
        if not counts.any():
            return None

        shares = integrals / np.where(counts, up_ticks, np.nan)
        usual = integrals.sum() / up_ticks.sum()
        heavy = np.flatnonzero(shares > UNEVEN * usual)[:MAX_UNEVEN]
        light = np.flatnonzero(shares < usual / UNEVEN)[:MAX_UNEVEN]
        return MeanWeights(
            largest=float(shares[counts].max()),
            smallest=float(shares[counts].min()),
            in_flight=max(0.0, round(1 - math.fsum(of_whole_run), DECIMALS)),
            heavy={str(worker): float(shares[worker]) for worker in heavy},
            light={str(worker): float(shares[worker]) for worker in light},
            shares=shares.tolist(),
        )

    def _elapsed(self) -> tuple[float, int]:
        """Return the scaled time, and the ticks so far in which there was weight."""
        elapsed = self._clock.now - self._changed_at
        return self._scaled_time + elapsed * self._rate, self._ticks_with_weight + (elapsed if self._rate else 0)

    def _totals_of(self, worker: int) -> _Totals:
        now, ticks = self._elapsed()
        return _Totals(self._integrals[worker] + self._held[worker] * (now - self._held_since[worker]), ticks)

    def _totals_while_down(self, worker: int) -> _Totals:
        earlier = self._while_down.get(worker, _Totals())
        since = self._down_since.get(worker)
        if since is None:
            return earlier
        now = self._totals_of(worker)
        return _Totals(earlier.integral + (now.integral - since.integral), earlier.ticks + now.ticks - since.ticks)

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
        self._rate = 1 / total if total > 0 and not self._is_paused else 0.0
