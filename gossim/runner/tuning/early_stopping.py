"""Race the variants of an arm to the target, and stop each as soon as it cannot be the fastest.

A trial is simulated as in a full run, but its probes evaluate only the measure of the target, and it stops when it
reaches the target. Its time to the target is therefore that of the full trial, to the bit, and so is its final average.
A race cannot show that a trial would not diverge later, so its winners are only candidates, which `gossim.runner.tune`
runs in full.
"""

from __future__ import annotations

import itertools
import logging
import math
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from typing import NamedTuple

import pandas as pd

from ...analysis.measures.target import is_higher_better
from ...base.errors import RunError
from ...base.process.failed_gpu import raise_if_gpu_failed, reporting_failed_gpu
from ...base.process.gc_control import gc_paused
from ...base.process.memory import is_out_of_memory, release_memory
from ...numeric.planes import TrainingFactory, TrainingPlane
from ...problems.thresholds import THRESHOLDS
from ...program import Op
from ...scenario.derived import parameter_bytes, window_size
from ...scenario.estimates.grouping import batching_key, groups_of
from ...scenario.inputs.loaded_files import Loaded
from ...scenario.scenario import Scenario
from ...timing.inspection.watch import SharedStateError
from ...timing.vectors.readings import Evaluate
from ...timing.world import World
from .. import lockstep
from ..checkpoint import ReplayMismatchError, rows_in_use
from ..group import needs_own_buffer, world_in_group
from ..plan import RunOptions, plan_run
from ..progress import NoProgress
from ..simulate import Job, new_world, task_threads
from ..task import OutOfMemory, Resources, Task
from .search import SortKey, sort_key
from .trial import Trial, TrialProgress

WINDOW_GRADIENTS = 16
"""Gradients per worker between two decisions. A trial runs up to this much longer than necessary."""

MARGIN = 1 + 1e-9
"""A variant is beaten only if it is slower by this factor, so that rounding in a mean never decides a tie."""

UNBOUNDED: SortKey = (math.inf, math.inf, math.inf)


class TrialBatch(NamedTuple):
    """Variants of one arm that race in one process.

    Attributes:
        names: Their names in the scenario of the trials.
        loss: The column of the loss that breaks ties.
        bound: The sort key of the best variant of this arm outside the batch.
        stops_losers: Whether to stop a variant that cannot win, for example because one of its trials has diverged.
        counts_average: Whether the times include the final average.
    """

    names: Sequence[str]
    loss: str
    bound: SortKey = UNBOUNDED
    stops_losers: bool = True
    counts_average: bool = True


class BatchResult(NamedTuple):
    """The outcome of a batch.

    Attributes:
        keys: For each variant, None if it cannot win. Otherwise its sort key, provided that its full trials complete.
            The final loss in a key is −∞ unless all trials missed the target, and so ran to their end.
        trials: How far each trial has run, by name and seed.
        raised: The exception that stopped the batch, if any.
        loaded: The user's files that its process has loaded.
    """

    keys: dict[str, SortKey | None]
    trials: dict[tuple[str, int], TrialProgress]
    raised: BaseException | None = None
    loaded: Loaded | None = None


def batch_capacity(task: Task) -> int:
    """Return how many variants like that of `task` can race side by side with all their seeds."""
    device = task.identity.device or "cpu"
    key = batching_key(task.arm, task.seed, False, device)
    return max(1, THRESHOLDS[device].resident_groups * key.most // task.scenario.repeats) if key else 1


def run_batch(batch: TrialBatch, job: Job) -> BatchResult:
    """Race the variants with all seeds. `job` has one of the trials, and receives the progress of all."""
    try:
        with reporting_failed_gpu(job.task.identity.device), task_threads(job.task, job.resources.threads):
            return _Race(batch, job).run()._replace(loaded=job.task.loaded())
    except Exception as error:  # a user's code may raise anything
        return BatchResult({}, {}, OutOfMemory.caused_by(error, job.task) if is_out_of_memory(error) else error)


def run_batch_locally(scenario: Scenario, batch: TrialBatch, limits: bool = True) -> BatchResult:
    """Race arms of a scenario in this process. Raises InputError like a run, and whatever stops the batch."""
    progress = NoProgress()
    store, _ = plan_run(scenario, None, RunOptions(limits=limits)).prepare(progress)
    task = Task(scenario, store.identity, batch.names[0], scenario.seed)
    result = run_batch(batch, Job(task, Resources(), progress))
    if result.raised:
        raise result.raised
    return result


class _Race:
    """The trials of a batch, and the `keys` of the variants that are decided."""

    def __init__(self, batch: TrialBatch, job: Job):
        self.job = job
        self.bound = batch.bound
        self.stops_losers = batch.stops_losers
        self.counts_average = batch.counts_average
        scenario = job.task.scenario
        assert scenario.target is not None
        target = scenario.target
        higher = is_higher_better(scenario, target.measure)
        self.trials: dict[str, list[Trial]] = {}
        for name in batch.names:
            tasks = [job.task._replace(name=name, seed=seed) for seed in scenario.seeds]
            self.trials[name] = [Trial(task, target, higher, batch.loss, job.resources) for task in tasks]
        self.keys: dict[str, SortKey | None] = {}
        self._reached: dict[Trial, tuple[float, int]] = {}  # the simulated time and the steps

    def run(self) -> BatchResult:
        trials = [*itertools.chain(*self.trials.values())]
        device = self.job.task.identity.device or "cpu"

        # Stored trials have ended, or resume alone. Their outcomes may already decide variants.
        new = [trial for trial in trials if not trial.load()]
        self._decide()
        new = [trial for trial in new if trial.state == "running"]

        keyed = [(trial, batching_key(trial.task.arm, trial.task.seed, False, device)) for trial in new]
        grouped = [(trial, key) for trial, key in keyed if key and not lockstep.exchanges_in_lockstep(trial.task)]
        groups = groups_of(grouped, processes=1)
        has_failed = False
        try:
            self._take_turns(map(self._together, groups), THRESHOLDS[device].resident_groups)
        except Exception:  # a user's code may raise anything
            raise_if_gpu_failed(device)
            logging.getLogger("gossim").debug("a group failed; its trials now run one at a time", exc_info=True)
            has_failed = True
        if has_failed:
            release_memory()

        # One after the other, because these may be large, or have a custom algorithm with a state outside its run.
        for trial in trials:
            if trial.state == "running":
                self._take_turns([self._alone(trial)], 1)
        self._decide()
        return BatchResult(self.keys, {(trial.task.name, trial.task.seed): trial.progress for trial in trials})

    def _take_turns(self, simulations: Iterable[Iterator[World]], at_once: int) -> None:
        """Advance up to `at_once` simulations in turn, by one window each, until all have stopped."""
        waiting = iter(simulations)
        active = deque[Iterator[World]]()
        while True:
            active.extend(itertools.islice(waiting, at_once - len(active)))
            if not active:
                return
            with gc_paused():
                simulation = active.popleft()
                world = next(simulation, None)
            if world:
                active.append(simulation)
            self._decide()

    def _report(self, trials: Iterable[Trial], time_s: float, steps: int) -> None:
        """Record how far some trials have come, and report the sums over all, because a race has a single task."""
        for trial in trials:
            self._reached[trial] = max(self._reached.get(trial, (0.0, 0)), (time_s, steps))
        times_s, counts = zip(*self._reached.values(), strict=True)
        self.job.progress.advance(sum(times_s), sum(counts))

    def _decide(self) -> None:
        """Record the keys of variants whose trials have all stopped, and stop the variants that cannot win."""
        undecided = {name: trials for name, trials in self.trials.items() if name not in self.keys}
        for name, trials in undecided.items():
            if all(trial.state in ("reached", "missed") for trial in trials):
                key = _key(trials, self.counts_average)
                self.keys[name] = key
                self.bound = min(self.bound, key)
        for name, trials in undecided.items():
            if self.stops_losers and name not in self.keys and _is_beaten(trials, self.bound, self.counts_average):
                self.keys[name] = None
                for trial in trials:
                    trial.stop("out")

    def _alone(self, trial: Trial, restart_reason: str | None = None) -> Iterator[World]:
        task = trial.task
        is_resuming = trial.load()
        planes = TrainingFactory({task.name: task.arm}, task.identity.executor, auto=task.identity.device)
        problem = planes.problem(task.arm, task.seed)
        executor = planes.executor(problem, trial.begin(problem), task.arm.algorithm.reads_values())
        plane = TrainingPlane(problem, executor, task.arm.precision)
        try:
            build_world = partial(new_world, task, task.arm, with_timeline=False)
            world, _ = lockstep.begin(task, plane, build_world, restart_reason)
            trial.progress.observed = world.context.observed
            saved = trial.checkpoints(world, plane, partial(self._report, [trial]))
            for window in _windows(world, task, saved.read):
                if not saved.run(window):
                    continue
                if saved.is_due():
                    saved.save(rows_in_use(world))
                self._report([trial], world.clock.now_s, world.gradient_steps)
                yield world
                if trial.state != "running":
                    return
            if saved.resume_position:
                raise ReplayMismatchError
        except ReplayMismatchError:
            if restart_reason:
                trial.delete_checkpoint()
            yield from self._alone(trial, "its checkpoint may be one of the event loop")
        except (lockstep.OutOfStep, SharedStateError) as error:
            if trial.state == "running":
                if not is_resuming:  # an earlier command may have saved its checkpoint after the same restart
                    trial.delete_checkpoint()
                yield from self._alone(trial, str(error))
        except RunError as error:  # the full trial fails with the same error, unless memory was short
            raise_if_gpu_failed(task.identity.device)
            if is_out_of_memory(error):
                raise
            trial.fail(error)
        trial.miss()

    def _together(self, clocks: list[list[Trial]]) -> Iterator[World]:
        """Simulate trials in one parameter buffer. Those of one clock differ only in their learning rate.

        They store only their outcomes. From a checkpoint, each would resume alone, which is slower than starting over.
        """
        from ...numeric.shared_buffer import SharedBuffer  # imports torch

        tasks = [lanes[0].task for lanes in clocks]
        buffer = SharedBuffer(
            [
                (task.arm, task.seed, [trial.begin for trial in lanes])
                for task, lanes in zip(tasks, clocks, strict=True)
            ],
            tasks[0].identity.device,
        )
        worlds = [world_in_group([trial.task for trial in lanes], with_timeline=False) for lanes in clocks]
        for world, lanes in zip(worlds, clocks, strict=True):
            for trial in lanes:
                trial.progress.observed = world.context.observed

        ahead = list(map(_windows, worlds, tasks))
        while True:
            active = [clock for clock, lanes in enumerate(clocks) if any(trial.state == "running" for trial in lanes)]
            if not active:
                return
            windows = {clock: next(ahead[clock], None) for clock in active}
            buffer.run((clock, ops, rows_in_use(worlds[clock])) for clock, ops in windows.items() if ops is not None)
            for clock in active:
                if windows[clock] is None:
                    for trial in clocks[clock]:
                        trial.miss()
                self._report(clocks[clock], worlds[clock].clock.now_s, worlds[clock].gradient_steps)
            yield worlds[active[0]]


def _windows(world: World, task: Task, evaluate: Evaluate = needs_own_buffer) -> Iterator[list[Op]]:
    """Return short windows. Their length does not affect any number."""
    gradients, freed_rows = window_size(task.arm.workers, parameter_bytes(task.arm))
    return world.checked_windows(min(gradients, WINDOW_GRADIENTS * task.arm.workers), freed_rows, evaluate)


def _time_s(trial: Trial, counts_average: bool) -> float:
    """Return the time of a trial that has reached the target, or a lower bound on that of a running one."""
    return trial.progress.time_s + (trial.progress.charge.time_s if counts_average else 0.0)


def _key(trials: Sequence[Trial], counts_average: bool) -> SortKey:
    """Return the sort key of a variant whose trials have all reached or missed the target."""
    times = pd.Series(
        [_time_s(trial, counts_average) if trial.state == "reached" else math.nan for trial in trials], dtype=float
    )
    missed, mean, loss = sort_key(times, pd.Series([trial.final_loss for trial in trials], dtype=float))
    return missed, mean, loss if missed == len(trials) else -math.inf


def _is_beaten(trials: Sequence[Trial], bound: SortKey, counts_average: bool) -> bool:
    """Return whether a variant sorts after `bound` even if all its running trials reach the target at once.

    A trial that reaches the target later only raises the mean time, and one that misses it raises the number of missed
    targets, which counts first.
    """
    if any(trial.state == "out" for trial in trials):
        return True
    times = [_time_s(trial, counts_average) for trial in trials if trial.state != "missed"]
    missed = len(trials) - len(times)
    mean_s = math.fsum(times) / max(1, len(times))
    bound_missed, bound_s, _ = bound
    return (missed, mean_s) > (bound_missed, bound_s * MARGIN)
