"""The charge for forming the model that a probe scores.

A probe evaluates x̄, the mean of the workers' parameters, at no simulated cost. To obtain that model, the workers must
stop and average once. The charge is one all-reduce over the arm's links, by the fastest of the collectives that send
2(M − 1) parameter vectors, among the M workers that are up. Traffic that is still in flight is abandoned.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Final, NamedTuple

import pandas as pd
from pydantic import BaseModel

from ..algorithms._by_path import Unimported
from ..algorithms.sgd import SGD
from ..cluster.collectives.base import Collective
from ..cluster.collectives.standard import Direct, Rabenseifner, RingCollective, Tree
from ..cluster.network.section import NetworkSettings
from ..cluster.topology import Complete
from ..compat.unobserved import was_model_held
from ..errors import InputError
from ..problems.scoring.metrics import SUBOPTIMALITY, part_of
from ..readers.from_file import FromFile
from ..scenario.arm import Arm
from ..scenario.derived import message_bytes
from ..scenario.inputs.input_hashes import changed_inputs, inputs
from ..scenario.scenario import Scenario
from ..settings import AGREEMENT, Until
from ..sim.collectives.timing import CollectiveRun
from ..sim.core.summary import Observed
from ..sim.inspection.capabilities import Capability, declared_capabilities
from ..sim.state.accounting import accounting_totals
from ..sim.state.context import Context
from ..tables.manifest import TaskEntry
from ..units import PER_SECOND, ticks

MAX_ALL_PAIRS = 64
MAX_RING = 1024
"""The most workers for which about M² messages are timed one by one, and for which a ring is timed by its rounds."""

RECORDED: Final = "final_average"
"""The key under which a task's entry in the manifest holds its charge, and the time `start_s` of its probe."""

Pieces = Callable[[str], Iterable[pd.DataFrame]]
"""Returns the rows of one task in the table with this name, in pieces."""


class Charge(NamedTuple):
    """What one average adds to the cumulative columns of `probes` with the same names."""

    time_s: float = 0.0
    bytes_sent: float = 0.0
    cost: float = 0.0
    energy_kwh: float = 0.0


NEVER = Charge(math.inf, math.inf, math.inf, math.inf)
"""The charge on a network that loses every message."""


class UnknownCharge(InputError):
    """A stored run has no record of a charge, and it cannot be computed from what the run directory holds."""


def average_over_links(arm: Arm, seed: int = 0, time_s: float = 0.0, members: Iterable[int] | None = None) -> Charge:
    """Simulate one average of the workers' parameters.

    Args:
        arm: The settings that give the links, the size of a message and the prices.
        seed: The seed for random latencies, bandwidths and losses.
        time_s: The simulated time at which the average starts.
        members: The workers that take part; by default all.
    """
    members = list(range(arm.workers) if members is None else members)
    network = arm.network
    if len(members) < 2 or network is None:
        return Charge()
    if network.loss_rate == 1:
        return NEVER
    is_uniform = not (network.has_heterogeneous_links or network.needs_messages)
    collectives = [Direct()] if is_uniform else lean_collectives(network, len(members))  # no formula beats Direct's
    size_bytes = message_bytes(arm)
    return min(simulate_collective(arm, each, size_bytes, members, seed, time_s) for each in collectives)


def lean_collectives(network: NetworkSettings, members: int) -> list[Collective]:
    """Return the collectives that send 2(M − 1) vectors, except those that would take long to simulate."""
    events = network.needs_messages
    is_uniform = not network.has_heterogeneous_links
    is_quick = {
        RingCollective: is_uniform or members <= MAX_RING,
        Direct: is_uniform or bool(network.places),
    }
    kinds: list[Any] = [kind for kind, quick in is_quick.items() if members <= MAX_ALL_PAIRS or (quick and not events)]
    return [kind(events=events) for kind in (*kinds, Rabenseifner, Tree)]


def charge_at(scenario: Scenario, entry: TaskEntry, probe: Mapping[str, Any], pieces: Pieces, measure: str) -> Charge:
    """Return the charge for the model that `measure` scores at a `probe` of the task with this `entry`."""
    if _is_held_in(scenario, entry, probe, pieces, measure):
        return Charge()
    arm = scenario.arms[entry["arm"]]
    members = None
    if arm.faults or arm.byzantine:  # only the workers that count in x̄ have a distance
        at_probe = (
            piece[(piece["time_s"] == probe["time_s"]) & piece["distance"].notna()] for piece in pieces("workers")
        )
        members = (worker for rows in at_probe for worker in rows["worker"].tolist())
    return average_over_links(arm, entry["seed"], probe["time_s"], members)


def stored_charge(
    scenario: Scenario,
    manifest: Mapping[str, Any],
    entry: TaskEntry,
    probe: Mapping[str, Any],
    pieces: Pieces,
    measure: str,
) -> Charge:
    """Return the charge that a task's `entry` records, or else compute it.

    Raises:
        UnknownCharge: If this needs code or files that may not be used, or that have changed since the run.
    """
    if recorded := entry.get(RECORDED):
        try:
            if recorded["start_s"] == probe["time_s"]:  # otherwise the target has been replaced since
                return Charge(*(float(recorded[field]) for field in Charge._fields))
        except (KeyError, TypeError, ValueError):
            raise UnknownCharge(f"{RECORDED} in manifest.json is damaged") from None
    arm = scenario.arms[entry["arm"]]
    if not (scenario.trust.files or _is_held_in(scenario, entry, probe, pieces, measure)) and (needed := _needs(arm)):
        if not scenario.imports:
            hint = "if you trust the run, repeat its command, or use imports=True in Results.open"
            raise UnknownCharge(f"the run did not record it, and computing it needs {needed}; {hint}")
        try:
            scenario = scenario.trusted()
        except InputError:
            raise UnknownCharge(f"the run did not record it, and {needed} cannot be read") from None
        if changed_inputs(manifest.get("inputs") or {}, inputs(scenario)):
            raise UnknownCharge("the run did not record it, and its files or code have changed since")
    return charge_at(scenario, entry, probe, pieces, measure)


def is_held(arm: Arm, measure: str, observed: Observed, time_s: float, distances: Sequence[float]) -> bool:
    """Return whether some node holds the model that `measure` scores at a probe.

    Args:
        arm: The arm.
        measure: The column of the target.
        observed: The record of the task.
        time_s: The time of the probe.
        distances: The largest distance of a worker from x̄ at each probe up to this one.
    """
    if arm.workers == 1 or arm.algorithm.servers_among(arm.workers):
        return True
    if measure.startswith(("own_", "worst_")) or measure in AGREEMENT:
        return True
    if Capability.AVERAGES_EVERY_GRADIENT in declared_capabilities(type(arm.algorithm)):
        return True
    if observed.has_output_at(time_s) or observed.stayed_equal_until(time_s):
        return True
    # Workers that agree now hold x̄. They hold its running average only if they have agreed at every probe.
    is_of_mean = measure == SUBOPTIMALITY or measure.startswith(f"{part_of(measure)}_")
    return not (distances[-1] if is_of_mean else any(distances))


def _is_held_in(scenario: Scenario, entry: TaskEntry, probe: Mapping[str, Any], pieces: Pieces, measure: str) -> bool:
    arm = scenario.arms[entry["arm"]]
    time_s = probe["time_s"]
    observed = Observed.of_entry(entry)
    if observed is None:
        return was_model_held(arm) or is_held(arm, measure, Observed(), time_s, [math.inf, probe["consensus_max"]])
    distances = pd.concat(piece.loc[piece["time_s"] <= time_s, "consensus_max"] for piece in pieces("probes"))
    return is_held(arm, measure, observed, time_s, distances.tolist())


def _needs(arm: Arm) -> str:
    """Describe what the charge depends on outside the run directory, or return an empty string."""
    if isinstance(arm.algorithm, Unimported):
        return f"the code of {arm.algorithm.name}"
    if _names_file(arm.network) or arm.trace:
        return "the files that describe its links"
    problem = None if arm.network and arm.network.message_bytes else arm.problem
    if problem and any(part and (":" in part.name or _names_file(part)) for part in (problem.model, problem.data)):
        return "its model and data"
    return ""


def _names_file(section: object) -> bool:
    if not isinstance(section, BaseModel):
        return False
    has_file = any(value and key in ("file", "files", "directory") for key, value in section)
    return has_file or isinstance(section, FromFile) or any(_names_file(value) for _, value in section)


def simulate_collective(
    arm: Arm, collective: Collective, size_bytes: int, members: list[int], seed: int, time_s: float
) -> Charge:
    """Run one collective from `time_s`. If it meets a network partition, it starts again when that has ended."""
    only_links = {"algorithm": SGD(), "problem": None, "optimizer": None, "topology": Complete(), "times_of": None}
    arm = arm.model_copy(update=only_links | {"until": Until(time_s=1.0)})
    start = ticks(time_s)
    assert arm.network is not None
    while True:
        context = Context(
            arm, arm.algorithm, seed, size_bytes,
            with_gradients=False, stepwise=True, gradient_steps=None, timeline_limit=0, finish=lambda time_s: None,
        )  # fmt: skip
        clock = context.clock
        done = context.clock.event()
        clock.at(start, CollectiveRun(context, collective, 0.0).begin, members, done.succeed)
        healed = None
        while not done.triggered and healed is None:
            clock.step()
            healed = _end_of_partition(arm.network, members, clock.now) if clock.now >= start else None
        if done.triggered:
            seconds = (clock.now - ticks(time_s)) / PER_SECOND
            totals = accounting_totals(arm, context.network, seconds, 0.0)
            return Charge(seconds, context.network.bytes_sent, totals.get("cost", 0.0), totals.get("energy_kwh", 0.0))
        assert healed is not None
        start = healed


def _end_of_partition(network: NetworkSettings, members: Sequence[int], tick: int) -> int | None:
    """Return the end of a partition that separates some `members` at `tick`, or None if no partition does."""
    for partition in network.partitions:
        is_active = ticks(partition.from_s) <= tick < ticks(partition.until_s)
        if is_active and len({partition.group_of(member) for member in members} - {None}) > 1:
            return ticks(partition.until_s)
    return None
