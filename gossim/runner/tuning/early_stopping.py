"""Race the variants of an arm to the target, and stop each as soon as it cannot be the fastest.

A trial is simulated as in a full run, but its probes evaluate only the measure of the target, and it stops when it
reaches the target. Its time to the target is therefore that of the full trial, to the bit. A race cannot show that a
trial would not diverge later, so its winners are only candidates, which `gossim.runner.tune` runs in full.
"""

from __future__ import annotations

import itertools
import logging
import math
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

import pandas as pd

from ...analysis.target import Streak, is_higher_better
from ...errors import Diverged, RunError
from ...estimates.grouping import batching_key, groups_of
from ...execute.planes import TrainingFactory, TrainingPlane
from ...problems.scores import Losses
from ...problems.scoring.metrics import SUBOPTIMALITY, of_mean_model, part_of
from ...process.gc_control import collector_resting
from ...process.global_rng import GLOBAL_RNG_LOCK
from ...process.memory import is_out_of_memory, release_memory
from ...program import Op
from ...scenario.derived import parameter_bytes, window_size
from ...scenario.inputs.loaded_files import Loaded
from ...scenario.scenario import Scenario
from ...settings import Target
from ...sim.core.summary import Observed
from ...sim.state.probe_stats import ProbeStats
from ...sim.state.watch import SharedStateError
from ...sim.vectors.readings import Evaluate
from ...sim.world import World
from ...tables.probe_rows import Observations
from .. import lockstep
from ..checkpoint import rows_in_use, rows_to_keep
from ..plan import plan_run
from ..progress import NoProgress
from ..simulate import Job, needs_own_buffer, new_world, task_threads, world_in_group
from ..task import OutOfMemory, Resources, Task
from .search import SortKey, sort_key

if TYPE_CHECKING:  # torch
    import torch

    from ...execute.arrays import OnProbe, Rows
    from ...problems.problem import Problem

WINDOW_GRADIENTS = 16
"""Gradients per worker between two decisions. A trial runs up to this much longer than necessary."""

MAX_GROUPS = {"cpu": 12, "cuda": 2}
"""The maximum number of groups of trials that take turns, and are therefore in memory together."""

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
    """

    names: Sequence[str]
    loss: str
    bound: SortKey = UNBOUNDED
    stops_losers: bool = True


@dataclass
class TrialProgress:
    """How far one trial has run.

    Attributes:
        time_s: The time to the target, or a lower bound on it.
        steps: The gradient steps at that time.
        curve: The time and the target's measure at each probe.
        at_target: If it has reached the target, the totals at that probe, by column of `probes`.
        members: The workers that count in x̄ at `time_s`.
        distances: The largest distance of a worker from x̄ at each probe, up to `time_s` if it has reached the target.
        observed: What the algorithm has done.
        error: Why it ended early, if it did.
        has_failed: Whether that was not a divergence.
    """

    time_s: float = 0.0
    steps: int = 0
    curve: list[tuple[float, float]] = field(default_factory=list)
    at_target: dict[str, float] | None = None
    members: Sequence[int] = ()
    distances: list[float] = field(default_factory=list)
    observed: Observed = field(default_factory=Observed)
    error: str = ""
    has_failed: bool = False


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
    return max(1, MAX_GROUPS[device] * key.most // task.scenario.repeats) if key else 1


def run_batch(batch: TrialBatch, job: Job) -> BatchResult:
    """Race the variants with all seeds. `job` has one of the trials, and receives the progress of all."""
    try:
        with task_threads(job.task, job.resources.threads):
            return _Race(batch, job).run()._replace(loaded=job.task.loaded())
    except Exception as error:  # a user's code may raise anything
        return BatchResult({}, {}, OutOfMemory.caused_by(error, job.task) if is_out_of_memory(error) else error)


def run_batch_locally(scenario: Scenario, batch: TrialBatch, limits: bool = True) -> BatchResult:
    """Race arms of a scenario in this process. Raises InputError like a run, and whatever stops the batch."""
    progress = NoProgress()
    store, _ = plan_run(scenario, None, force=False, limits=limits, jobs=1).prepare(progress)
    task = Task(scenario, store.identity, batch.names[0], scenario.seed)
    result = run_batch(batch, Job(task, Resources(), progress))
    if result.raised:
        raise result.raised
    return result


class _OnePart:
    """Stands in for a problem at probes. It evaluates one part of the data, and keeps the last model evaluated.

    While `is_skipped`, it evaluates nothing.
    """

    is_skipped = False

    def __init__(self, problem: Problem, part: str, train_samples: int | None):
        self.whole = problem
        self.problem = problem.with_train_samples(train_samples)
        self.part = part
        self.dtype = problem.dtype
        self.device = problem.device

    def losses(self, x: torch.Tensor) -> Losses:
        self.last = x.clone()
        return Losses(None, None, None) if self.is_skipped else self.problem.losses_on(x, self.part)

    def local_losses(self, x: torch.Tensor, worker: int) -> Losses:
        return self.problem.local_losses(x, worker)


class _Trial:
    """One variant with one seed. `higher` says whether higher values of the target's measure are better.

    Attributes:
        state: `running`, `reached` or `missed` (the target), or `out` if its variant cannot win.
        streak: Its latest probes that have all met the target.
        final_loss: The loss at its end, if it has missed the target.
    """

    def __init__(self, task: Task, target: Target, higher: bool, loss: str):
        self.task = task
        self.loss = loss
        self.column = target.measure
        self.streak = Streak(target, higher)
        self.state = "running"
        self.progress = TrialProgress()
        self.final_loss = math.nan
        self.first: dict[str, float] = {}  # the first probe of the streak
        self.evaluated: Any = None
        self.recorder: Any = None
        self.gap: float | None = None

    def begin(self, problem: Problem) -> OnProbe:
        """Start from the beginning, and return the function to call at each probe."""
        from ...execute.recorder import Recorder, gap_of  # imports torch

        arm = self.task.arm
        seed = self.task.seed
        of_mean = of_mean_model(self.column)
        unused = {"gradient_gap": False, "layers": False, "pairwise": False, "train_samples": None}
        probe = arm.probe.model_copy(update=unused)
        if not self.column.startswith("averaged_"):
            probe = probe.model_copy(update={"running_average": None})
        scored = () if of_mean == self.column else probe.scored_workers(arm.workers, seed)
        self.streak.length = 0
        self.progress = TrialProgress()
        self.evaluated = _OnePart(problem, part_of(of_mean) or "train", arm.probe.train_samples)
        self.recorder = Recorder(
            self.evaluated, Observations(self.task.name, seed), probe, scored, arm.own_measures, gap=gap_of(arm, seed)
        )
        return self.measure

    def measure(self, rows: Rows, stats: ProbeStats) -> None:
        if self.state != "running":
            return
        if not self.streak.length:
            self.progress.time_s = stats.time_s
            self.progress.steps = stats.gradient_steps
        if stats.is_last:
            self.evaluated.problem = self.evaluated.whole
        try:
            self.evaluated.is_skipped = self.column.startswith("averaged_")  # only the running average counts
            measured = self.recorder.measured_alone(rows, stats)
            self.evaluated.is_skipped = False
            self.gap = measured.losses.get(SUBOPTIMALITY)
            scored = self.evaluated.last  # the final loss is not that of the running average
            losses = self.recorder.with_average(measured, stats).losses
            self.evaluated.last = scored
            if not all(math.isfinite(losses.get(f"averaged_{part}_loss", 0)) for part in ("train", "test")):
                raise Diverged(stats.time_s, stats.gradient_steps)
        except Diverged as error:  # the full trial checks the same numbers and more, so it diverges too
            return self.fail(error)
        value = losses.get(self.column)
        value = math.nan if value is None else value
        self.streak.add(value)
        self.progress.curve.append((stats.time_s, value))
        self.progress.distances.append(max(measured.distances[worker] for worker in stats.participants))
        if self.streak.length == 1:
            self.progress.members = stats.participants
            self.first = {
                "time_s": stats.time_s,
                "gradient_steps": stats.gradient_steps,
                "bytes_sent": stats.bytes_sent,
            }
        if self.streak.is_held:
            self.progress.at_target = self.first
            del self.progress.distances[len(self.progress.distances) - self.streak.length + 1 :]
            self.stop("reached")

    def fail(self, error: RunError) -> None:
        if self.state == "running":
            self.progress.error = str(error)
            self.progress.has_failed = not isinstance(error, Diverged)
        self.stop("out")

    def miss(self) -> None:
        """Record that the simulation has come to its end, if the trial is still running."""
        from ...execute.runtime import repeatable, threads_for  # imports torch

        if self.state == "running":
            problem = self.evaluated.problem
            with GLOBAL_RNG_LOCK, threads_for(problem), repeatable(problem.device, self.task.arm.dtype):
                losses = problem.losses(self.evaluated.last).columns() | {SUBOPTIMALITY: self.gap}
            self.final_loss = losses[self.loss]
            self.stop("missed")

    def stop(self, state: str) -> None:
        if self.state == "running":
            self.state = state
            self.evaluated = None
            self.recorder = None


class _Race:
    """The trials of a batch, and the `keys` of the variants that are decided."""

    def __init__(self, batch: TrialBatch, job: Job):
        self.job = job
        self.bound = batch.bound
        self.stops_losers = batch.stops_losers
        scenario = job.task.scenario
        assert scenario.target is not None
        target = scenario.target
        higher = is_higher_better(scenario, target.measure)
        self.trials: dict[str, list[_Trial]] = {}
        for name in batch.names:
            tasks = [job.task._replace(name=name, seed=seed) for seed in scenario.seeds]
            self.trials[name] = [_Trial(task, target, higher, batch.loss) for task in tasks]
        self.keys: dict[str, SortKey | None] = {}

    def run(self) -> BatchResult:
        trials = [*itertools.chain(*self.trials.values())]
        device = self.job.task.identity.device or "cpu"
        keyed = [(trial, batching_key(trial.task.arm, trial.task.seed, False, device)) for trial in trials]
        grouped = [(trial, key) for trial, key in keyed if key and not lockstep.exchanges_in_lockstep(trial.task)]
        groups = groups_of(grouped, processes=1)
        has_failed = False
        try:
            self._take_turns(map(self._together, groups), MAX_GROUPS[device])
        except Exception:  # a user's code may raise anything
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
            with collector_resting():
                simulation = active.popleft()
                world = next(simulation, None)
            if world:
                active.append(simulation)
                self.job.progress.advance(world.clock.now_s, world.gradient_steps)
            self._decide()

    def _decide(self) -> None:
        """Record the keys of variants whose trials have all stopped, and stop the variants that cannot win."""
        undecided = {name: trials for name, trials in self.trials.items() if name not in self.keys}
        for name, trials in undecided.items():
            if all(trial.state in ("reached", "missed") for trial in trials):
                key = _key(trials)
                self.keys[name] = key
                self.bound = min(self.bound, key)
        for name, trials in undecided.items():
            if self.stops_losers and name not in self.keys and _is_beaten(trials, self.bound):
                self.keys[name] = None
                for trial in trials:
                    trial.stop("out")

    def _alone(self, trial: _Trial, restart_reason: str | None = None) -> Iterator[World]:
        task = trial.task
        planes = TrainingFactory({task.name: task.arm}, task.identity.executor, auto=task.identity.device)
        problem = planes.problem(task.arm, task.seed)
        executor = planes.executor(problem, trial.begin(problem), task.arm.algorithm.reads_values())
        plane = TrainingPlane(problem, executor, task.arm.dtype)
        try:
            build_world = partial(new_world, task, task.arm, with_timeline=False)
            world, _ = lockstep.begin(task, plane, build_world, restart_reason)
            trial.progress.observed = world.context.observed
            for window in _windows(world, task, plane.read):
                plane.run(window, rows_to_keep(world))
                yield world
                if trial.state != "running":
                    return
        except (lockstep.OutOfStep, SharedStateError) as error:
            if trial.state == "running":
                yield from self._alone(trial, str(error))
        except RunError as error:  # the full trial fails with the same error, unless memory was short
            if is_out_of_memory(error):
                raise
            trial.fail(error)
        trial.miss()

    def _together(self, clocks: list[list[_Trial]]) -> Iterator[World]:
        """Simulate trials in one parameter buffer. Those of one clock differ only in their learning rate."""
        from ...execute.shared_buffer import SharedBuffer  # imports torch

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
            yield worlds[active[0]]


def _windows(world: World, task: Task, evaluate: Evaluate = needs_own_buffer) -> Iterator[list[Op]]:
    """Return short windows. Their length does not affect any number."""
    gradients, freed_rows = window_size(task.arm.workers, parameter_bytes(task.arm))
    return world.checked_windows(min(gradients, WINDOW_GRADIENTS * task.arm.workers), freed_rows, evaluate)


def _key(trials: Sequence[_Trial]) -> SortKey:
    """Return the sort key of a variant whose trials have all reached or missed the target."""
    times = pd.Series(
        [trial.progress.time_s if trial.state == "reached" else math.nan for trial in trials], dtype=float
    )
    missed, mean, loss = sort_key(times, pd.Series([trial.final_loss for trial in trials], dtype=float))
    return missed, mean, loss if missed == len(trials) else -math.inf


def _is_beaten(trials: Sequence[_Trial], bound: SortKey) -> bool:
    """Return whether a variant sorts after `bound` even if all its running trials reach the target at once.

    A trial that reaches the target later only raises the mean time, and one that misses it raises the number of missed
    targets, which counts first.
    """
    if any(trial.state == "out" for trial in trials):
        return True
    times = [trial.progress.time_s for trial in trials if trial.state != "missed"]
    missed = len(trials) - len(times)
    mean_s = math.fsum(times) / max(1, len(times))
    bound_missed, bound_s, _ = bound
    return (missed, mean_s) > (bound_missed, bound_s * MARGIN)
