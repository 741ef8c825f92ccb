"""Replay the start of a run, to find where its weight α is between the probes."""

from __future__ import annotations

import math
import os
from dataclasses import dataclass, field
from typing import Any

from ...algorithms._by_path import Unimported
from ...base.errors import InputError, RunError
from ...base.files.trust import Trust, trusting
from ...base.units import PER_SECOND, ticks
from ...program import Op, Probe
from ...scenario.arm import Arm
from ...scenario.derived import message_bytes, steps_limit
from ...scenario.inputs.input_hashes import strings_in
from ...tables.run_data import RunData
from ...timing.network.message import Message
from ...timing.state.probe_stats import ProbeStats
from ...timing.world import World

MAX_EVENTS = 500_000
"""The number of events after which a replay is abandoned."""

NEEDS_TRUST = "a replay needs the code or the files that the scenario names (if you trust them, use --import)"


class NoHistory(Exception):
    """A run cannot be replayed. The message is a clause that says why."""


@dataclass
class Changes:
    """A weight that is `values[i]` from `times_s[i]` on."""

    times_s: list[float] = field(default_factory=list)
    values: list[float] = field(default_factory=list)

    def note(self, time_s: float, value: float) -> None:
        if not self.values or value != self.values[-1]:
            self.times_s.append(time_s)
            self.values.append(value)


@dataclass
class Flight:
    """A message that holds the weight `alpha` from `sent_s` until it is merged or lost, at `ended_s`.

    `arrived_s` is None if it never arrives, and `ended_s` is infinite if it outlasts the replay.
    """

    sender: int
    receiver: int
    alpha: float
    sent_s: float
    arrived_s: float | None = None
    ended_s: float = math.inf


class AlphaHistory:
    """The weights of a world's `workers`, of its `flights`, and the `lost` weight, at the end of each instant."""

    def __init__(self, world: World):
        self.world = world
        self.workers = [Changes() for _ in world.workers]
        self.lost = Changes()
        self.flights: list[Flight] = []
        self.unmerged: dict[Message, Flight] = {}

    def note(self) -> None:
        """Record the current weights."""
        network = self.world.network
        now_s = self.world.clock.now_s
        for changes, alpha in zip(self.workers, self.world.alphas(), strict=True):
            changes.note(now_s, float(alpha))
        self.lost.note(now_s, float(network.alpha_lost))

        for message in network.in_flight:
            if message.alpha is not None and message not in self.unmerged:  # a phase may have no weights
                flight = Flight(message.sender, message.receiver, float(message.alpha * network.unit), now_s)
                self.unmerged[message] = flight
                self.flights.append(flight)
        for message, flight in list(self.unmerged.items()):
            if message.arrived is not None:
                flight.arrived_s = max(message.arrived / PER_SECOND, flight.sent_s)
            if message not in network.in_flight:
                flight.ended_s = now_s
                del self.unmerged[message]

    def travels_since(self, time_s: float) -> bool:
        """Return whether a message that was sent by this time is still on its way."""
        return any(flight.sent_s <= time_s and flight.arrived_s is None for flight in self.unmerged.values())


def alpha_history(results: RunData, name: str, end_s: float) -> AlphaHistory:
    """Replay the first seed of a weighted arm until `end_s`, and check it against the recorded probes.

    The code and the files that the scenario names are used only if its imports are allowed.

    Raises:
        NoHistory: If it cannot be replayed, or if the replay differs from the run.
    """
    scenario = results.scenario
    arm = scenario.arms[name].ending_at(results.stopped_s(name, scenario.seed))
    if results.is_real:
        raise NoHistory("a real run cannot be replayed")
    if not scenario.imports and _needs_trust(arm):
        raise NoHistory(NEEDS_TRUST)
    if arm.algorithm.reads_values():
        raise NoHistory("its algorithm reads values, so its times cannot be replayed alone")

    try:
        with trusting(Trust(imports=scenario.imports, files=scenario.imports)):
            history, probes = _replay(arm, scenario.seed, end_s)
    except (InputError, RunError, OSError):
        raise NoHistory("its replay fails" if scenario.imports else NEEDS_TRUST) from None
    if not _is_repeated(results, name, probes, end_s):
        raise NoHistory("a replay differs from it, because an input or the version of gossim has changed")
    return history


def _needs_trust(arm: Arm) -> bool:
    """Return whether the times of an arm may depend on custom code, on a file, or on the samples of a data set."""
    counts_epochs = arm.until.epochs is not None or (arm.optimizer is not None and arm.optimizer.counts_epochs)
    counts_samples = counts_epochs or (arm.problem is not None and arm.problem.weighting == "samples")
    texts = [text for _, text in strings_in(arm.model_dump(mode="json"))]
    names_file = any(os.path.exists(text) and not os.path.isdir(text) for text in texts)
    return isinstance(arm.algorithm, Unimported) or counts_samples or names_file


def _replay(arm: Arm, seed: int, end_s: float) -> tuple[AlphaHistory, list[ProbeStats]]:
    """Run the timing plane until the messages that were sent by `end_s` have arrived."""
    world = World(
        arm,
        arm.algorithm,
        seed,
        message_bytes(arm),
        steps_limit(arm),
        4 * MAX_EVENTS,
        with_gradients=False,
        stepwise=True,
    )
    history = AlphaHistory(world)
    probes: list[Any] = []

    def keep_probes(ops: list[Op]) -> None:
        probes.extend(op.stats for op in ops if isinstance(op, Probe))

    for events, _ in enumerate(world.events(keep_probes)):
        if events > MAX_EVENTS:
            raise NoHistory("it has too many events to replay")
        if world.finished or world.clock.peek() > world.clock.now:
            history.note()
            if world.clock.now >= ticks(2 * end_s) or (world.clock.now_s >= end_s and not history.travels_since(end_s)):
                break
    return history, probes


def _is_repeated(results: RunData, name: str, probes: list[ProbeStats], end_s: float) -> bool:
    """Return whether the workers have the recorded steps and weights at every probe until `end_s`."""
    replayed = {stats.time_s: stats.by_worker for stats in probes}
    for piece in results.pieces_of_run("workers", name, results.scenario.seed):
        for row in piece.loc[piece["time_s"] <= end_s, ["time_s", "worker", "steps", "alpha"]].itertuples():
            workers = replayed.get(row.time_s)
            if workers is None or not 0 <= row.worker < len(workers.steps) or workers.steps[row.worker] != row.steps:
                return False
            if not math.isclose(workers.alpha[row.worker], row.alpha, rel_tol=1e-9, abs_tol=1e-12):
                return False
    return True
