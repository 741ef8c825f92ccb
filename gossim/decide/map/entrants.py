"""The entrants of a cell: the algorithms of each family, and the settings among which tuning chooses."""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

import numpy as np

from ...analysis.controls.arms import SYNC_BEST, SYNC_WITHOUT_SLOW, SYNCHRONOUS, WITHOUT_COMMUNICATION, control_arms
from ...analysis.controls.synchronous import round_timeout_s
from ...analysis.final_average import average_over_links
from ...errors import InputError, error_summary
from ...estimates.cost import mean_gradient_s
from ...formatting import round_significant
from ...scenario.arm import Arm
from ...scenario.overrides import LEARNING_RATE, Sections, plain_copy, set_path
from ...scenario.scenario import Scenario
from .grid import ALONE

GOSSIP = "gossip"
LOCAL = "local SGD"
SYNC = "synchronous"
FAMILIES = (GOSSIP, LOCAL, SYNC)

PUSH = "gosgd_push"
PAIRWISE = "adpsgd"
PERIODIC = "local_sgd"

RATE_STEP = 1.5
"""The factor between neighbouring learning rates."""

FIRST_RATE_STEPS = (0, -2, 2)
"""The first learning rates of an entrant, in steps from its centre."""

PUSH_LOAD = 0.75
"""At first, a worker pushes once in this fraction of the time for which an average keeps the links busy."""

MAX_INTERVAL = 10**6


class Setting(NamedTuple):
    """An entrant with values for everything that is tuned.

    Attributes:
        entrant: The name of an algorithm or of a control.
        interval: The gradients of a worker between two exchanges. Synchronous SGD accumulates them.
        rate_step: The learning rate is the scenario's times `RATE_STEP` to this power.
        without_slow: Whether gossip or local SGD runs on the workers of the control `sync_without_slow`.
        backup: The number of backup workers of synchronous SGD.
    """

    entrant: str
    interval: int
    rate_step: int
    without_slow: bool = False
    backup: int = 0


@dataclass
class Entrants:
    """What competes in a cell.

    Attributes:
        data: The shared sections of the cell's scenario.
        controls: The sections of the controls, by name.
        workers: The number of workers.
        rate: The scenario's learning rate.
        accumulate: The scenario's number of minibatches per step.
        slow_step_s: The duration of a slow step, from which timeouts follow.
        average_s: The duration of one average.
        can_fail: Whether an exchange may never be answered.
        first: The settings with which tuning starts, for each family and each control that does not communicate.
        notes: What is left out, and other limits of the comparison.
    """

    data: Sections
    controls: dict[str, Sections]
    workers: int
    rate: float
    accumulate: int
    slow_step_s: float
    average_s: float
    can_fail: bool
    first: dict[str, list[Setting]] = field(default_factory=dict)
    notes: list[str] = field(default_factory=list)

    def sections(self, setting: Setting) -> Sections:
        """Return the arm with this setting."""
        if setting.entrant in self.controls:
            arm: Sections = plain_copy(self.controls[setting.entrant])
            if setting.backup != arm["algorithm"].get("backup", 0):
                arm["algorithm"].pop("buckets", None)  # backup workers exclude overlap
                arm["algorithm"]["backup"] = setting.backup
            if setting.interval > 1:
                set_path(arm, "optimizer.accumulate", self.accumulate * setting.interval, "the map")
                if "timeout_s" in arm["algorithm"]:
                    arm["algorithm"]["timeout_s"] *= setting.interval
        else:
            arm = plain_copy(self.controls[SYNC_WITHOUT_SLOW if setting.without_slow else SYNC_BEST])
            arm["algorithm"] = self._algorithm(setting, arm["algorithm"], self.can_fail or bool(arm.get("faults")))
        set_path(arm, LEARNING_RATE, round_significant(self.rate * RATE_STEP**setting.rate_step, 3), "the map")
        return arm

    def scenario(self, arms: dict[str, Sections], **shared: object) -> Scenario:
        """Return the cell's scenario with these arms, and other values of some shared keys. Raises InputError."""
        return Scenario.parse(self.data | shared | {"arms": arms}, "the map")

    def rejection(self, setting: Setting) -> InputError | None:
        """Return why the scenario does not allow a setting, or None if it does."""
        try:
            self.scenario({setting.entrant: self.sections(setting)})
        except InputError as error:
            return error
        return None

    def neighbours(self, setting: Setting) -> list[Setting]:
        """Return the allowed settings that differ from this one by one step in one value."""
        return [other for other in self._steps_from(setting) if not self.rejection(other)]

    def _steps_from(self, setting: Setting) -> Iterator[Setting]:
        yield setting._replace(rate_step=setting.rate_step - 1)
        yield setting._replace(rate_step=setting.rate_step + 1)
        if setting.entrant in WITHOUT_COMMUNICATION:
            return
        shortest = 2 if setting.entrant == PERIODIC else 1  # a period of 1 is synchronous SGD
        yield setting._replace(interval=max(shortest, setting.interval // 2))
        yield setting._replace(interval=min(MAX_INTERVAL, setting.interval * 2))
        if setting.entrant in self.controls:
            yield from (setting._replace(backup=backup) for backup in self._backups_near(setting.backup))
        elif SYNC_WITHOUT_SLOW in self.controls:
            yield setting._replace(without_slow=not setting.without_slow)

    def _backups_near(self, backup: int) -> list[int]:
        """Return other numbers of backup workers. Beyond the best batch size, dropping many gradients costs little."""
        if not backup:
            return [max(1, self.workers // 4)]
        return [max(1, backup // 2), min(2 * backup, (backup + self.workers) // 2)]

    def _algorithm(self, setting: Setting, allreduce: Sections, can_fail: bool) -> Sections:
        """Return the algorithm of gossip or local SGD. The latter gets the collective and buckets of `allreduce`."""
        timeout = {"timeout_s": round_timeout_s(setting.interval * self.slow_step_s + self.average_s)}
        if setting.entrant == PUSH:
            return {"name": PUSH, "push_probability": 1 / setting.interval}
        if setting.entrant == PAIRWISE:
            return {"name": PAIRWISE, "local_steps": setting.interval} | (timeout if can_fail else {})
        periodic = allreduce | {"name": PERIODIC, "period": setting.interval}
        return periodic | (timeout if "timeout_s" in allreduce else {})


def _slowdown(arm: Arm) -> float:
    """Return the largest factor that a straggler rule gives to all its workers in every seed, and at least 1."""
    slowdown = 1.0
    for rule in arm.compute.stragglers:
        factors = {profile.factor for profile in rule.profiles(arm.workers)}
        if len(factors) == 1:
            slowdown = max(slowdown, *factors)
    return slowdown


def entrants_of(cluster: Scenario) -> Entrants:
    """Return the entrants of a cell. One that the scenario does not allow is left out with a note.

    Raises:
        InputError: If synchronous SGD cannot run, or there is no learning rate to start from.
    """
    arm = cluster.arms[ALONE]
    controls = control_arms(cluster)
    if SYNC_BEST not in controls.arms:
        raise InputError("; ".join(controls.notes))
    rate = float(np.mean(arm.optimizer.learning_rate)) if arm.optimizer else 0.0
    if not (arm.optimizer and rate):
        raise InputError(f"{LEARNING_RATE}: must be above 0, because the rates to try are multiples of it")
    step_s = mean_gradient_s(arm, math.inf)
    average_s = average_over_links(arm).time_s
    entrants = Entrants(
        data=cluster.written(),
        controls=controls.arms,
        workers=arm.workers,
        rate=rate,
        accumulate=arm.optimizer.accumulate,
        slow_step_s=step_s * _slowdown(arm),
        average_s=average_s,
        can_fail=bool(arm.faults or (arm.network and arm.network.can_lose_messages)),
        notes=controls.notes,
    )
    interval = _steps(average_s, step_s)
    period = max(2, interval // 2)
    push_interval = _steps(PUSH_LOAD * (average_s - _latency_of_average_s(arm)), step_s)
    backups = {name: sections["algorithm"].get("backup", 0) for name, sections in controls.arms.items()}
    centres = {
        GOSSIP: [Setting(PUSH, push_interval, 0), Setting(PAIRWISE, interval, 0)],
        LOCAL: [Setting(PERIODIC, period, 1), Setting(PERIODIC, 4 * period, 1)],
        SYNC: [Setting(name, 1, 1, backup=backup) for name, backup in backups.items() if name in SYNCHRONOUS],
        **{name: [Setting(name, 1, -2)] for name in controls.arms if name in WITHOUT_COMMUNICATION},
    }
    for name, settings in centres.items():
        for centre in settings:
            if error := entrants.rejection(centre):
                entrants.notes.append(f"{centre.entrant} is left out: {error_summary(error)}")
                continue
            around = [centre._replace(rate_step=centre.rate_step + steps) for steps in FIRST_RATE_STEPS]
            entrants.first.setdefault(name, []).extend(around)
    return entrants


def _steps(duration_s: float, step_s: float) -> int:
    return max(1, math.ceil(min(duration_s / step_s, MAX_INTERVAL)))


def _latency_of_average_s(arm: Arm) -> float:
    """Return the duration of an average of one byte. Pushes need not wait for this part of an exchange."""
    assert arm.network is not None
    network = arm.network.model_copy(update={"message_bytes": 1})
    return average_over_links(arm.model_copy(update={"network": network})).time_s
