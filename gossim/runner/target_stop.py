"""End a task at the probe that confirms its target, as `until.target` requests.

The timing plane normally runs ahead of the probes. Here it pauses after each probe, until the numeric plane has
evaluated that probe. The task therefore has the tables of a run whose `until.time_s` is the time of that probe.
"""

from __future__ import annotations

import math

from ..analysis.measures.target import Streak, is_higher_better
from ..tables.probe_rows import Row
from ..tables.recording import Recording
from ..timing.world import World
from .task import Task


class TargetStop:
    """Follows the probes of a task, and ends its simulation when they have held the target.

    It does nothing for a task without `until.target`, or without gradients.

    Args:
        task: The task.
        world: Its timing plane, in its initial state.
        record: Its tables, which already have the rows of the checkpoint from which it resumes.
    """

    def __init__(self, task: Task, world: World, record: Recording):
        self.world = world
        self.observed = record.observed
        target = task.scenario.target
        if not (target and task.arm.until.target and task.with_gradients):
            return

        self.measure = target.measure
        self.streak = Streak(target, is_higher_better(task.scenario, target.measure))
        for probes in record.probed().of("probes"):
            for row in probes.to_dict("records"):
                self._count(row)
        self.observed.ends_task = self._count
        world.pauses_at_probes = True

    def _count(self, probe: Row) -> bool:
        """Add the next probe to the streak, and return whether it confirms the target."""
        value = probe.get(self.measure)
        self.streak.add(math.nan if value is None else value)
        return self.streak.is_held

    def after_window(self) -> None:
        """End the simulation if the window that was just executed has confirmed the target."""
        if self.observed.stopped_s is not None:
            self.world.stop()
