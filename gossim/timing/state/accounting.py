"""The running totals of a run: cost, energy, and goodput (the fraction of time not lost to failures)."""

from __future__ import annotations

from collections.abc import Callable

from ...cluster.prices import of_all
from ..network.network import Network
from ..settings import Settings


class Stalls:
    """Measures the time that workers wait while any worker is down. `waited_s` returns their total waiting time."""

    def __init__(self, waited_s: Callable[[], float]):
        self.waited_s = waited_s
        self.down = set[int]()
        self._stalled_s = 0.0

    def mark(self, worker: int, is_down: bool) -> None:
        """Record that a worker has gone down or is back."""
        had_outage = bool(self.down)
        if is_down:
            self.down.add(worker)
        else:
            self.down.discard(worker)

        # Each outage adds the total waiting time at its end, minus that at its start.
        if self.down and not had_outage:
            self._stalled_s -= self.waited_s()
        elif had_outage and not self.down:
            self._stalled_s += self.waited_s()

    @property
    def seconds(self) -> float:
        return self._stalled_s + (self.waited_s() if self.down else 0)


def traffic_cost(settings: Settings, network: Network) -> float:
    """Return the price of all bytes sent."""
    prices = settings.prices
    if prices is None:
        return 0.0
    within = network.bytes_sent - network.bytes_between_regions
    return (within * prices.sent_per_gb + network.bytes_between_regions * (prices.between_regions_per_gb or 0)) / 1e9


def accounting_totals(settings: Settings, network: Network, time_s: float, lost_s: float) -> dict[str, float]:
    """Return the totals named in `settings.accounts`. `lost_s` is the mean time per worker lost to failures."""
    hourly = of_all(settings.prices.worker_per_hour, settings.workers) if settings.prices else 0
    totals = {
        "cost": hourly * time_s / 3600 + traffic_cost(settings, network),
        "energy_kwh": of_all(settings.watts or 0, settings.workers) * time_s / 3.6e6,
        "goodput": 1 - lost_s / time_s if time_s else 1.0,
    }
    return {name: totals[name] for name in settings.accounts}
