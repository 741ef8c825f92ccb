"""Run one arm with one seed, through both planes."""

from __future__ import annotations

import re
from collections.abc import Mapping
from contextlib import AbstractContextManager, nullcontext
from functools import partial
from typing import TYPE_CHECKING, Any, Protocol

from ..errors import Diverged, ProcessLost, RunError
from ..execute.planes import Gradients, Nothing
from ..profiling import Stopwatch, Unwatched
from ..scenario.arm import Arm
from ..scenario.derived import message_bytes, parameter_bytes, steps_limit, window_size
from ..scenario.scenario import Scenario
from ..sim.timeline import TIMELINE_INTERVALS
from ..sim.world import World
from ..tables.utilisation import overloaded
from .going_on import GoingOn, NotRepeated, Saved
from .recording import PairRecord

if TYPE_CHECKING:
    from ..execute.divided import RowExchange


class Watcher(Protocol):
    """The calls that an arm with a seed makes while it runs, as in `gossim.runner.progress.Progress`."""

    def resumed(self, time_s: float, gradient_steps: int, seconds: float) -> None: ...
    def advance(self, time_s: float, gradient_steps: int) -> None: ...


ENDED = ("complete", "diverged")
"""The ways to end that would be the same if the arm ran again."""

BEGUN_AGAIN = (
    "began again, because the clock does not repeat the run of its checkpoint; gossim or other code has changed since, "
    "and --force runs every arm with the present one"
)
"""The warning about an arm that could not continue."""


def planes_of(
    scenario: Scenario,
    executor: str,
    gradients: bool,
    watch: Stopwatch | None = None,
    exchange: RowExchange | None = None,
) -> dict[str, Gradients | Nothing]:
    """Return the numeric plane of each arm. Without `gradients`, or if the arm has no problem, only the clock runs.

    With an `exchange`, this process is one of several that carry out each arm together.
    """
    learning = {name: arm for name, arm in scenario.arms.items() if gradients and arm.problem is not None}
    nothing = Nothing()
    numeric = Gradients(learning, executor, watch, exchange) if learning else nothing
    return {name: numeric if name in learning else nothing for name in scenario.arms}


def numeric(planes: Mapping[str, Gradients | Nothing]) -> Gradients | Nothing:
    """Return the plane that computes gradients, if there is one."""
    return next((plane for plane in planes.values() if isinstance(plane, Gradients)), Nothing())


def has_ended(entry: Mapping[str, Any]) -> bool:
    """Return whether the run of a manifest entry has ended, including with an error that would occur again."""
    return entry["status"] in ENDED or (entry["status"] == "failed" and entry.get("error") is not None)


class PairRunner:
    """Runs the arms of a scenario, one with one seed at a time.

    Args:
        scenario: The scenario.
        planes: The numeric plane of each arm, by the arm's name.
        watch: The stopwatch of the run.
    """

    def __init__(
        self, scenario: Scenario, planes: Mapping[str, Gradients | Nothing], watch: Stopwatch | Unwatched | None = None
    ):
        self.scenario, self.planes, self.watch = scenario, planes, watch or Unwatched()

    def run(self, record: PairRecord, entry: dict[str, Any], progress: Watcher, saved: Saved | None = None) -> None:
        """Run the arm and the seed that `entry`, a part of the manifest, names. Afterwards `entry` says how this ended.

        Args:
            record: Receives what is recorded.
            entry: The entry.
            progress: Called during the run.
            saved: Its checkpoints. The run continues from the last one; None if there are none.

        Raises:
            KeyboardInterrupt: If it was interrupted.
            ProcessLost: If another process that carries it out with this one is gone.
        """
        told = f"arm '{entry['arm']}', seed {entry['seed']}"
        try:
            self._go_on(record, entry, progress, saved)
            entry["status"] = "complete"
        except KeyboardInterrupt:
            entry["status"] = "interrupted"
            raise
        except ProcessLost:
            raise
        except Diverged as error:
            entry |= {"status": "diverged", "error": f"{told}: {error}; earlier results are kept"}
        except RunError as error:
            entry["error"] = f"{told}: {error}"
        except (MemoryError, RuntimeError) as error:
            if not _is_out_of_memory(error):
                raise
            entry["error"] = f"{told}: there is not enough memory: {str(error) or type(error).__name__}"

    def _go_on(self, record: PairRecord, entry: dict[str, Any], progress: Watcher, saved: Saved | None) -> None:
        """Run the planes from the last checkpoint if the clock comes to it again, otherwise from the beginning."""
        try:
            self._run_planes(record, entry, progress, saved)
        except NotRepeated:
            assert saved is not None
            saved.clear()
            record.take_up((), {})
            entry["warnings"] = [BEGUN_AGAIN]
            self._run_planes(record, entry, progress, saved)

    def _run_planes(self, record: PairRecord, entry: dict[str, Any], progress: Watcher, saved: Saved | None) -> None:
        """Run the timing plane window by window, and after each window the numeric plane, which fills `record`."""
        name, seed = entry["arm"], entry["seed"]
        arm, learns = self.scenario.arms[name], isinstance(self.planes[name], Gradients)
        with self.watch.share("preparing"):
            plane = self.planes[name].plane(arm, seed, record.observed)
        with plane.tuned(), _threads(arm, learns):
            with self.watch.share("events"):
                world = self._world(arm, seed, learns)
            try:
                windows = world.windows(*window_size(arm.workers, parameter_bytes(arm) if learns else 1))
                steps = self.watch.each("events", windows)
                # Without gradients a checkpoint would save nothing, because the clock has to run again anyway.
                going_on = None
                if saved and learns:
                    there = partial(_resumed, world, progress)
                    going_on = GoingOn(saved, world, plane, record, there)
                for window in steps:
                    with self.watch.share("combining" if learns else "probes"):
                        new = going_on is None or going_on.is_new(window)
                        if new:
                            plane.run(window)
                    window.clear()  # frees memory before the next window
                    if record.is_long():
                        with self.watch.share("writing"):
                            record.put_away()
                    if new:
                        progress.advance(world.clock.now_s, world.gradient_steps)
                    if going_on and going_on.saved.is_due():
                        with self.watch.share("writing"):
                            going_on.save()
                if going_on:
                    going_on.end()
            finally:
                with self.watch.share("writing"):
                    _keep(world, entry)
                    record.end(world)

    def _world(self, arm: Arm, seed: int, learns: bool) -> World:
        return World(
            arm,
            arm.algorithm,
            seed,
            message_bytes(arm),
            gradient_steps=steps_limit(arm),
            timeline_limit=TIMELINE_INTERVALS if seed == self.scenario.seed else 0,
            learns=learns,
        )


def _is_out_of_memory(error: Exception) -> bool:
    """Return whether the error says that there is no memory left. Of torch's, only the text tells it on a CPU."""
    return isinstance(error, MemoryError) or re.search(r"can't allocate memory|out of memory", str(error)) is not None


def _resumed(world: World, progress: Watcher, seconds: float) -> None:
    progress.resumed(world.clock.now_s, world.gradient_steps, seconds)


def _threads(arm: Arm, learns: bool) -> AbstractContextManager[None]:
    """Use one thread if a single worker learns, because rounding would depend on how its convolutions are divided.

    If there are several workers, each has one thread anyway.
    """
    if not learns or arm.workers > 1:
        return nullcontext()
    from ..problems.threads import one_thread

    return one_thread()


def _keep(world: World, entry: dict[str, Any]) -> None:
    """Add what the clock knows at the end to the manifest's `entry`."""
    entry["staleness_steps"], entry["staleness_s"] = world.staleness()
    entry["messages_lost"] = world.network.messages_lost
    steps = world.gradient_steps
    entry["messages_per_step"] = world.network.messages_sent / steps if steps else None
    if warnings := overloaded(world):
        entry["warnings"] = [*entry.get("warnings", []), *warnings]
