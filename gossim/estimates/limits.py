"""Refuse runs that are impossible on this machine before anything is built, and report those that take long."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from itertools import accumulate
from pathlib import Path

from ..errors import InputError
from ..scenario.scenario import Scenario
from ..scenario.sweep import Point
from ..units import readable_bytes
from .cost import Amounts, cost
from .machine import cores, machine_bytes, under_torchrun

MOST_EVENTS = 1e10
"""The most events of a run, with all arms and seeds. At ten microseconds each, they take a day."""

COUNTABLE = 2.0**62
"""The largest number of bytes that tables can store, in 64 bits."""

SHORT_S = 2.0
"""Seconds of estimated work below which a single process is faster."""

LONG_S = 3600.0
"""Seconds of work above which the estimate is shown."""


def require_feasible(
    scenario: Scenario, gradients: bool = True, stored: bool = False, dims: Mapping[str, int] | None = None
) -> str | None:
    """Raise InputError if the run is impossible on this machine, with the estimate and the keys that decide it.

    Args:
        scenario: The scenario to run.
        gradients: Whether gradients are computed.
        stored: Whether there is a run directory, to which long tables are written as they grow.
        dims: The number of parameters in arms whose models had to be built to know it.

    Returns:
        The estimate in words if the run takes more than an hour of work, otherwise None.
    """
    seeds, dims = scenario.repeats, dims or {}
    costs = {name: cost(arm, seeds, gradients, stored, dims.get(name)) for name, arm in scenario.arms.items()}
    name = max(costs, key=lambda name: sum(costs[name].memory.values()))
    if not (needed := sum(costs[name].memory.values())) <= (has := machine_bytes()):
        raise InputError(
            f"arm '{name}': would take about {readable_bytes(needed)} of memory, and this machine has "
            f"{readable_bytes(has)}: {_largest(costs[name].memory, readable_bytes)}; --no-limits runs it anyway"
        )
    name = max(costs, key=lambda name: sum(costs[name].events.values()))
    events = seeds * sum(sum(each.events.values()) for each in costs.values())
    most = (
        f"{_count(seeds)} seeds (repeats) of " * (seeds > 1) + f"{_largest(costs[name].events, _count)} in arm '{name}'"
    )
    if not events <= MOST_EVENTS:
        rule = f"would take about {_count(events)} events, and {_count(MOST_EVENTS)} are the limit"
        raise InputError(f"{rule}: {most}; --no-limits runs it anyway")
    for name, each in costs.items():
        if not each.bytes_sent <= COUNTABLE:
            rule = "more than tables can count (network.message_bytes, problem.model, until, workers)"
            raise InputError(f"arm '{name}': would send some {each.bytes_sent:.2g} bytes, {rule}")
    seconds = seeds * sum(each.work_s for each in costs.values())
    needs = (
        f"about {_count(events)} events, {seconds / 3600:,.0f} hours of one core, {readable_bytes(needed)} of memory"
    )
    return f"{needs}; most are {most}" if seconds > LONG_S else None


def _largest(amounts: Amounts, shown: Callable[[float], str]) -> str:
    least, ordered = sum(amounts.values()) / 10, sorted(amounts.items(), key=lambda pair: -pair[1])
    return ", ".join(f"{shown(amount)} {what}" for what, amount in ordered if amount >= least)


def _count(count: float) -> str:
    return f"{count:,.0f}" if count < 1e6 else f"{count:.2g}"


def affordable_jobs(scenario: Scenario, gradients: bool, jobs: int) -> int:
    """Return how many of `jobs` processes, each with one arm and seed, fit into this machine's memory together."""
    each = [sum(cost(arm, 1, gradients, stored=True).memory.values()) for arm in scenario.arms.values()]
    largest, has = sorted(each * min(scenario.repeats, jobs), reverse=True)[:jobs], machine_bytes()
    return next((max(1, count) for count, total in enumerate(accumulate(largest)) if total > has), jobs)


def work_s(scenario: Scenario, gradients: bool = True) -> float:
    """Estimate the seconds of one core that a run takes."""
    return scenario.repeats * sum(cost(arm, 1, gradients).work_s for arm in scenario.arms.values())


def require_feasible_points(points: Iterable[Point]) -> str | None:
    """Refuse a sweep if one of its points is impossible by itself. Returns the first estimate of a point that takes
    long.
    """
    long = None
    for point in points:
        try:
            told = require_feasible(point.scenario, stored=True)
        except InputError as error:
            raise InputError(f"{point}: {error}") from None
        long = long or (told and f"{told} at {point}")
    return long


def default_jobs(scenario: Scenario, gradients: bool, device: str) -> int:
    """Return how many arms and seeds the command line runs at the same time: one per core.

    It is one under torchrun, which itself starts a process per core; on a GPU, which they would share; and if the whole
    run is probably shorter than the start of more processes.
    """
    if under_torchrun() or device == "cuda" or work_s(scenario, gradients) < SHORT_S:
        return 1
    return min(cores(), len(scenario.arms) * scenario.repeats)


def likely_device(settings: Scenario) -> str:
    """Return the kind of device that a run will probably use, as far as known without torch."""
    asked = {arm.device for arm in settings.arms.values() if arm.problem}
    return "cuda" if "cuda" in asked or ("auto" in asked and Path("/dev/nvidiactl").exists()) else "cpu"
