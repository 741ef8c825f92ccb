"""Run tasks through the timing and numeric planes in this process, alone or as a group that shares a buffer."""

from __future__ import annotations

import logging
import math
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, nullcontext, suppress
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple, NoReturn

from ..analysis.contraction import spectral_factor
from ..analysis.trivial_predictor import constant_scores
from ..analysis.weights.shares import shares_entry
from ..errors import Diverged, NeedsTorch, ProcessLost, RunError
from ..estimates.machine import cores
from ..estimates.recorded_values import OF_TRIALS
from ..execute.plane_protocol import Plane
from ..execute.planes import NUMPY, TimingOnlyFactory, TrainingPlane, training_factory
from ..files.atomic import delete
from ..process.activity import tell_once
from ..process.gc_control import gc_paused
from ..process.memory import is_out_of_memory, release_memory
from ..profiling import NullStopwatch
from ..program import Op
from ..program.lanes import ByLane, ops_in_lane
from ..rng import Purpose, opened_streams
from ..scenario.arm import Arm
from ..scenario.derived import message_bytes, parameter_bytes, steps_limit, window_size
from ..scenario.inputs.loaded_files import LOADED
from ..scenario.recorded_state import note_task
from ..sim.core.summary import Summary
from ..sim.core.timeline import TIMELINE_INTERVALS
from ..sim.inspection.capabilities import Capability
from ..sim.inspection.watch import SharedStateError
from ..sim.network.transport import Machines
from ..sim.state.distance_samples import SampleTimes
from ..sim.world import World
from ..tables.manifest import TaskEntry, WarningKind, add_warnings
from ..tables.parts import Part
from ..tables.recording import Recording
from ..tables.utilisation import overload_warnings
from . import lockstep
from .checkpoint import Checkpoints, IncompatibleCheckpointError, ReplayMismatchError, rows_in_use, rows_to_keep
from .lockstep import OutOfStep
from .progress import Progress
from .target_stop import TargetStop
from .task import Outcome, OutOfMemory, Resources, Task

if TYPE_CHECKING:  # torch
    from ..execute.arrays import OnProbe
    from ..problems.problem import Problem

RESTARTED = (
    "restarted from the beginning, because replaying its timing does not reproduce its checkpoint; gossim or other "
    "code has changed, and --force reruns every arm with the current code"
)
"""The warning about a task that could not resume."""

IN_GROUP = "it does not gossip in lockstep from the start, so it is batched with other tasks"


class Job(NamedTuple):
    """A task, with its resources and the receiver of its progress."""

    task: Task
    resources: Resources
    progress: Progress


def simulate(
    task: Task,
    resources: Resources,
    progress: Progress,
    planes: Callable[..., None] | None = None,
    restart_reason: str | None = None,
) -> Outcome:
    """Run a task from its last checkpoint. Even if it fails, the outcome holds everything recorded so far.

    A real run passes `planes`, a function that replaces the simulation. `restart_reason` says why an earlier attempt
    could not continue in lockstep, or with planned steps.
    """
    entry: TaskEntry = {"arm": task.name, "seed": task.seed, "status": "failed"}
    record = _recording(task, resources)
    raised: BaseException | None = None
    path = restart_reason

    try:
        run = planes or partial(_run_planes, restart_reason=restart_reason)
        with opened_streams() as purposes:
            path = run(task, resources, progress, record, entry)
        if planes is None and _is_exact(task, purposes):
            entry["is_exact"] = True
        entry |= {"status": "complete", **_further_results(task, record)}
    except (OutOfStep, SharedStateError) as error:
        return simulate(task, resources, progress, restart_reason=str(error))
    except ReplayMismatchError:
        _delete_checkpoint(task, resources)
        again = simulate(task, resources, progress)
        add_warnings(again.entry, WarningKind.RESTART, [RESTARTED], first=True)
        return again
    except Diverged as error:
        entry |= _diverged(task, error)
    except (Exception, KeyboardInterrupt) as error:
        if is_out_of_memory(error):  # no "error" in the entry, which would mark the task as finished
            raised = OutOfMemory.caused_by(error, task)
        elif isinstance(error, RunError) and not isinstance(error, ProcessLost | NeedsTorch):
            entry["error"] = f"{task}: {error}"
        else:
            entry["status"] = "interrupted" if isinstance(error, KeyboardInterrupt) else "failed"
            raised = error

    if isinstance(raised, OutOfMemory):
        release_memory()
    with (resources.stopwatch or NullStopwatch()).share("writing"):
        return Outcome(entry | {LOADED: task.loaded()}, record.recorded(), raised, path)


def _is_exact(task: Task, purposes: set[str]) -> bool:
    """Return whether a task without training has used no random number, so that every seed gives the same result."""
    arm = task.arm
    if task.with_gradients and arm.problem and arm.problem.model.learns:
        return False

    if arm.topology.is_random or (arm.problem and arm.problem.data):  # these may have been drawn before the task
        return False
    return purposes <= {Purpose.GRADIENT_NOISE}  # averaging prepares this stream, but has no gradients


def _delete_checkpoint(task: Task, resources: Resources) -> None:
    if resources.parts:
        delete(resources.parts.checkpoint(task.place, task.seed))


def _run_planes(
    task: Task,
    resources: Resources,
    progress: Progress,
    record: Recording,
    entry: TaskEntry,
    restart_reason: str | None,
) -> str:
    """Simulate a task, and return its `Outcome.path`."""
    arm = task.arm
    watch = resources.stopwatch or NullStopwatch()
    with watch.share("preparing"):
        if task.with_gradients:
            planes = training_factory(
                {task.name: arm}, task.identity.executor, resources.stopwatch, resources.exchange, task.identity.device
            )
            plane = planes.plane(arm, task.seed, record.observed)
        else:
            plane = TimingOnlyFactory().plane(arm, task.seed, record.observed)
    if resources.threads is None and isinstance(plane, TrainingPlane):
        _explain_one_thread(arm, plane.problem)

    with plane.run_context(), task_threads(task, resources.threads):
        with watch.share("events"):
            world, path = lockstep.begin(task, plane, partial(new_world, task, arm), restart_reason)

        is_resuming = resources.parts is not None and resources.parts.checkpoint(task.place, task.seed).exists()
        try:
            _run_windows(task, resources, progress, world, plane, record)
        except SharedStateError:
            if not is_resuming:  # an earlier command may have saved its checkpoint after the same restart
                _delete_checkpoint(task, resources)
            raise
        except (OutOfStep, RunError) as error:
            if path != lockstep.LOCKSTEP:
                raise
            _delete_checkpoint(task, resources)
            raise OutOfStep(str(error)) from None  # after an error, the totals depend on the event loop's windows
        except IncompatibleCheckpointError:
            if path != lockstep.LOCKSTEP:
                raise
            raise OutOfStep("it resumes from a checkpoint of the event loop") from None
        finally:
            with watch.share("writing"):
                summary = world.summary()
                add_totals(summary, entry)
                record.end(summary)
    return path


def _run_windows(
    task: Task, resources: Resources, progress: Progress, world: World, plane: Plane, record: Recording
) -> None:
    """Run the timing plane window by window, and after each window the numeric plane, which fills `record`."""
    watch = resources.stopwatch or NullStopwatch()
    exchange = resources.exchange
    saved = None

    def agreed(value: Any) -> Any:
        return exchange.all(value)[0] if exchange else value

    def resumed(time_s: float, steps: int, seconds: float) -> None:
        progress.resumed(time_s, steps, seconds)  # a user's object may lack this method if it never resumes

    # Without gradients a checkpoint would save nothing, because the timing plane is replayed anyway. Without a
    # directory, none is ever due, but the windows of a model with data may be slow enough to need their progress.
    is_stored = bool(resources.parts or exchange)
    if task.with_gradients and (is_stored or (task.arm.problem and task.arm.problem.data)):
        every_s = resources.checkpoint_every_s if is_stored else math.inf
        saved = Checkpoints(world, plane, record, every_s, task.loaded, agreed, resumed, progress.advance)

    stop = TargetStop(task, world, record)
    size = window_size(task.arm.workers, parameter_bytes(task.arm) if task.with_gradients else 1)
    evaluate = plane.read if saved is None else saved.read
    for window in watch.each("events", world.checked_windows(*size, evaluate)):
        with watch.share("combining" if task.with_gradients else "probes"):
            if saved is None:
                plane.run(window, rows_to_keep(world))
            elif not saved.run(window):
                continue
        window.clear()  # frees memory before the next window
        stop.after_window()
        progress.advance(world.clock.now_s, world.gradient_steps)
        with watch.share("writing"):
            record.spill()
            if saved and saved.is_due():
                saved.save(rows_in_use(world))
    if saved and saved.ahead:
        raise ReplayMismatchError


def simulate_group(jobs: Sequence[Job], lanes: int) -> list[Outcome | None]:
    """Run tasks in one shared parameter buffer. Each `lanes` consecutive tasks differ only in their learning rate.

    After an exception, the unfinished tasks run one at a time, which shows which of them caused it and needs less
    memory. After Ctrl-C, a task that has not started has no outcome.
    """
    members = [_Member(job) for job in jobs]
    try:
        with gc_paused():
            _run_together([members[first : first + lanes] for first in range(0, len(members), lanes)])
    except KeyboardInterrupt as error:
        return [member.outcome or member.end({"status": "interrupted"}, error) for member in members]
    except Exception:  # a user's code may raise anything
        logging.getLogger("gossim").debug("a group failed; its tasks now run one at a time", exc_info=True)
    outcomes = [member.outcome for member in members]
    if not all(outcomes):
        del members  # they reference the shared buffer, whose memory the tasks need to run alone
        release_memory()
    for index, job in enumerate(jobs):
        outcomes[index] = outcome = outcomes[index] or simulate(*job)
        if isinstance(outcome.raised, KeyboardInterrupt):
            break
    return outcomes


class _Member:
    """A task in a group. It has the same windows and checkpoints as when run alone, so it can also resume alone."""

    outcome: Outcome | None = None
    world: World | None = None
    saved: Checkpoints | None = None

    def __init__(self, job: Job):
        self.job = job
        self.task = job.task
        self.record = _recording(job.task, job.resources)

    def recorder(self, problem: Problem) -> OnProbe:
        """Return the function that records a probe in the task's tables."""
        from ..execute.recorder import Recorder  # imports torch

        return Recorder.of(problem, self.record.observed, self.task.arm, self.task.seed).measure

    def begin(self, world: World, lane: Any) -> None:
        self.world, self.lane, resources = world, lane, self.job.resources
        if resources.parts:
            self.saved = Checkpoints(world, lane, self.record, resources.checkpoint_every_s, self.task.loaded)
        self.stop = TargetStop(self.task, world, self.record)

    def after(self, window: list[Op], world: World) -> None:
        if self.outcome:
            return
        if self.lane.diverged:
            self.end(_diverged(self.task, self.lane.diverged))
            return
        self.stop.after_window()
        self.job.progress.advance(world.clock.now_s, world.gradient_steps)
        self.record.spill()
        if self.saved:
            self.saved.count(ops_in_lane(window, self.lane.lane) if self.lane.buffer.lanes > 1 else window)

    def save_if_due(self) -> None:
        """Save a checkpoint, or the outcome of a finished task, which the store receives only after the whole group."""
        if not (self.saved and self.saved.is_due() and self.record.parts):
            return
        if self.outcome is None:
            return self.saved.save(rows_in_use(self.saved.world))
        with suppress(OSError):
            self.record.parts.save(self.task.place, Part(self.outcome.entry, self.outcome.recorded))
        self.saved = None

    def end(self, status: TaskEntry, raised: BaseException | None = None) -> Outcome:
        entry: TaskEntry = {"arm": self.task.name, "seed": self.task.seed, LOADED: self.task.loaded(), **status}
        if self.world:
            summary = self.world.summary()
            add_totals(summary, entry)
            self.record.end(summary)
        self.outcome = Outcome(entry, self.record.recorded(), raised, lockstep.obstacle(self.task) or IN_GROUP)
        return self.outcome


def _run_together(clocks: list[list[_Member]]) -> None:
    from ..execute.shared_buffer import SharedBuffer  # imports torch

    task, resources, _ = clocks[0][0].job
    watch = resources.stopwatch or NullStopwatch()
    row_bytes = parameter_bytes(task.arm)
    with watch.share("preparing"):
        specifications = [
            (members[0].task.arm, members[0].task.seed, [member.recorder for member in members]) for members in clocks
        ]
        buffer = SharedBuffer(specifications, task.identity.device, resources.stopwatch)
        worlds = [world_in_group([member.task for member in members]) for members in clocks]
        for members, world, lanes in zip(clocks, worlds, buffer.lanes, strict=True):
            for member, lane in zip(members, lanes, strict=True):
                member.begin(world, lane)

    ahead = [world.checked_windows(*window_size(len(world.workers), row_bytes), needs_own_buffer) for world in worlds]
    while active := [clock for clock, members in enumerate(clocks) if not all(member.outcome for member in members)]:
        with buffer.run_context(), task_threads(task, resources.threads):
            with watch.share("events"):
                windows = {clock: window for clock in active if (window := next(ahead[clock], None)) is not None}
            with watch.share("combining"):
                buffer.run((clock, window, rows_in_use(worlds[clock])) for clock, window in windows.items())

        with watch.share("writing"):
            for clock, members in enumerate(clocks):
                for member in members:
                    if clock in windows:
                        member.after(windows[clock], worlds[clock])
                    elif not member.outcome:
                        member.end({"status": "complete", **_further_results(member.task, member.record)})
                    member.save_if_due()


def needs_own_buffer(requests: object) -> NoReturn:
    """Stop a group because one of its algorithms unexpectedly reads a value. Its tasks then run one at a time."""
    raise NotImplementedError("runs that share a parameter buffer cannot read or log values")


def world_in_group(lanes: list[Task], with_timeline: bool = True) -> World:
    """Return the world of tasks that differ only in their learning rate. Raises SharedStateError."""
    world = new_world(lanes[0], _with_rates([task.arm for task in lanes]), with_timeline=with_timeline)
    if Capability.STATELESS not in world.context.capabilities:
        raise SharedStateError("an earlier task has shown that the workers share state")
    return world


def _with_rates(arms: list[Arm]) -> Arm:
    """Return a copy of the first arm with the learning rates of all arms, so that one simulation serves them all."""
    first = arms[0]
    rates = tuple([arm.optimizer.learning_rate for arm in arms if arm.optimizer])
    if first.optimizer is None or len(set(rates)) == 1:
        return first
    return first.model_copy(update={"optimizer": first.optimizer.model_copy(update={"learning_rate": ByLane(rates)})})


def new_world(
    task: Task, arm: Arm, machines: Machines | None = None, with_timeline: bool = True, kind: type[World] = World
) -> World:
    intervals = TIMELINE_INTERVALS if task.has_timeline and with_timeline else 0
    world = kind(
        arm,
        arm.algorithm,
        task.seed,
        message_bytes(arm),
        steps_limit(arm),
        intervals,
        with_gradients=task.with_gradients,
        machines=machines,
    )
    if _takes_samples(task):
        world.sample_times = SampleTimes(task.seed, arm.workers)
    note_task(task.name, task.seed, arm.algorithm, world.context.algorithm)
    return world


def _takes_samples(task: Task) -> bool:
    """Return whether to sample the consensus distance. In plain averaging, nothing drives the workers apart."""
    problem = task.arm.problem
    trains = task.with_gradients and problem is not None and problem.model.learns
    is_wanted = task.values_budget != OF_TRIALS and task.scenario.can_sample_distance
    return trains and is_wanted and task.arm.workers > 1 and not task.identity.real


def _recording(task: Task, resources: Resources) -> Recording:
    record = Recording(task.name, task.seed, resources.parts, task.place, task.with_values)
    record.observed.with_final_scores = task.arm.probe.final_own_models and not task.is_trial
    return record


def _further_results(task: Task, record: Recording) -> TaskEntry:
    """Return the final scores of local models, and what a reader could only compute with files or code."""
    results: TaskEntry = {}
    if task.with_gradients and (factor := spectral_factor(task.arm, task.seed)) is not None:
        results["spectral_factor"] = factor
    if task.with_gradients and (constant := constant_scores(task.arm)) is not None:
        results["constant_scores"] = constant
    if record.observed.final_scores is not None:
        results["final_own_models"] = record.observed.final_scores
    if record.observed.stopped_s is not None:
        results["stopped_at_target_s"] = record.observed.stopped_s
    if task.has_shares:
        arm = task.arm.ending_at(record.observed.stopped_s)
        results |= shares_entry(arm, task.seed, lambda table: record.probed().of(table))
    return results


def _diverged(task: Task, error: Diverged) -> TaskEntry:
    return {"status": "diverged", "error": f"{task}: {error}; earlier results are kept"}


def task_threads(task: Task, threads: int | None) -> AbstractContextManager[None]:
    """Set torch's thread count. A single worker gets one: rounding depends on how threads split a convolution."""
    count = 1 if task.arm.workers == 1 else threads
    if not task.with_gradients or task.identity.executor == NUMPY or count is None:
        return nullcontext()
    from ..problems.threads import threads_for_torch

    return threads_for_torch(count)


def _explain_one_thread(arm: Arm, problem: Problem) -> None:
    """Say why a task that has the machine to itself leaves cores idle that a script would use."""
    is_heavy = problem.large_operations or problem.large_rows
    if not is_heavy or problem.device.type != "cpu" or cores() == 1:
        return
    if arm.workers == 1:
        subject = "an arm with one worker"
    elif getattr(problem, "from_torch", False):
        subject = "a model that draws from PyTorch's generator, such as attention with dropout,"
    elif problem.has_formulas:
        subject = "an MLP"
    else:
        return
    remedy = "with `jobs`, other arms and seeds use the remaining cores"
    tell_once(f"{subject} trains on one core, so that its results do not depend on the number of cores; {remedy}")


def add_totals(summary: Summary, entry: TaskEntry) -> None:
    """Add the final statistics of the timing plane to the manifest's `entry`."""
    entry["staleness_steps"] = summary.staleness_steps
    entry["staleness_s"] = summary.staleness_s
    entry["messages_lost"] = summary.messages_lost
    steps = summary.gradient_steps
    entry["messages_per_step"] = summary.messages_sent / steps if steps else None
    add_warnings(entry, WarningKind.OVERLOAD, overload_warnings(summary))
    add_warnings(entry, WarningKind.MISTAKE, summary.mistakes)
    entry["observed"] = summary.observed
    if summary.gradient_staleness is not None:
        entry["gradient_staleness"] = summary.gradient_staleness
    if summary.graph_parts > 1:
        entry["graph_parts"] = summary.graph_parts
    if summary.undone_steps is not None:
        entry["undone_steps"] = [list(restart) for restart in summary.undone_steps]
    if summary.cautions:
        entry["cautions"] = summary.cautions
    if summary.discarded:
        entry["discarded"] = summary.discarded._asdict()
    if summary.discarded_gradients:
        entry["discarded_gradients"] = summary.discarded_gradients
    if summary.waits:
        entry["waits"] = [wait._asdict() for wait in summary.waits]
    if summary.has_chosen_samples:
        entry["chosen_samples"] = True
    if summary.stranded_weight:
        entry["stranded_weight"] = summary.stranded_weight
