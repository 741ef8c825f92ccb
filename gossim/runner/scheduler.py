"""The scheduling loop: hand tasks, or other work, to a backend, and pass on their outcomes."""

from __future__ import annotations

import itertools
import re
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import BrokenExecutor, Future
from contextlib import AbstractContextManager, ExitStack, nullcontext
from importlib.util import find_spec
from queue import Empty, SimpleQueue
from typing import Any, NamedTuple

from ..base.errors import GpuFailed, InputError, ProcessLost
from ..base.process.memory import release_memory
from ..base.process.signals import signals_deferred
from ..scenario.estimates.grouping import BatchingKey, batching_key, groups_of
from ..scenario.estimates.machine import under_torchrun
from .backends.base import Backend, Cluster, CustomCluster, ThisProcess
from .backends.processes import Processes
from .lockstep import LOCKSTEP, exchanges_in_lockstep
from .progress import Progress, announce
from .simulate import Job
from .stored.task_store import TaskStore
from .task import OutOfMemory, Resources, Task, TaskResult
from .workload import announce_work

POLL_S = 0.05
"""Seconds between polls of the running tasks."""

PROCESS_DIED = (
    "a process died, which stopped all others. Memory may be short: try fewer --jobs. A script must call gossim under "
    "`if __name__ == '__main__':`"
)

MAX_HELD_BACK = 200
"""The maximum number of tasks held back while looking for others with which they can be batched."""

TaskWithStore = tuple[TaskStore, Task]

AnyCluster = str | Cluster | Backend | None


def check_backend(cluster: AnyCluster, jobs: int | None) -> None:
    """Raise InputError if this cluster or number of processes cannot be used. This opens no connection."""
    if jobs is not None and (type(jobs) is not int or jobs < 1):
        raise InputError(f"jobs = {jobs!r}: must be an integer >= 1")
    if cluster is not None and jobs not in (None, 1):
        where = "torchrun" if under_torchrun() else "a cluster"
        raise InputError(f"jobs = {jobs}: cannot be combined with {where}, which determines the number of processes")

    if not isinstance(cluster, str):
        return
    if cluster != "auto" and not re.fullmatch(r"[\w.-]+:\d{1,5}", cluster):
        raise InputError(f"cluster = {cluster}: must be auto, or HOST:PORT of a Ray cluster, as in 192.0.2.1:6379")
    if find_spec("ray") is None:
        raise InputError(f"cluster = {cluster}: needs the package 'ray'; install it with `pip install ray`")
    if under_torchrun():
        raise InputError(f"cluster = {cluster}: cannot be combined with torchrun; use one or the other")


def open_backend(cluster: AnyCluster, jobs: int, on_gpu: bool) -> AbstractContextManager[Backend]:
    """Return the backend as a context manager, which does not close an already open one. Raises InputError."""
    if cluster is None:
        if jobs <= 1:
            return ThisProcess()
        if on_gpu:
            release_memory()  # what the start-up checks left cached on the first GPU
        return Processes(jobs)

    if isinstance(cluster, str):
        from .backends.ray import RayCluster

        return RayCluster(cluster, on_gpu)

    if isinstance(cluster, Backend):
        return nullcontext(cluster)
    return CustomCluster(cluster)


def run_as_completed(starts: Iterator[Future[Any]], backend: Backend, at_once: int) -> Iterator[Future[Any] | None]:
    """Keep `at_once` of these futures running, and yield each when it is done, or None after a while without one."""
    # Not `concurrent.futures.wait`: a signal could leave one of the locks that it takes locked forever.
    done = SimpleQueue[Future[Any]]()
    running = 0
    while True:
        for future in itertools.islice(starts, at_once - running):
            running += 1
            future.add_done_callback(done.put)
        if not running:
            return

        if done.empty():
            backend.poll()
        try:
            future = done.get(timeout=POLL_S)
        except Empty:
            yield None
        else:
            running -= 1
            yield future


class Work(NamedTuple):
    """Work other than a whole task, such as a race of trials.

    Attributes:
        run: Does the work in a process that has rebuilt the `task`. Its result has the field `raised`.
        task: A task whose scenario names the code and the device that the work needs.
        keep: Receives the result in this process, unless it has `raised` an exception.
        resources: Where it may save checkpoints, and how often.
    """

    run: Callable[[Job], Any]
    task: Task
    keep: Callable[[Any], None]
    resources: Resources = Resources()


def run_work(todo: Iterable[Work], backend: Backend, progress: Progress) -> None:
    """Do all work on local processes. None is queued: the next is taken from `todo` only when a process is free."""
    keepers: dict[Future[Any], Callable[[Any], None]] = {}

    def start(work: Work) -> Future[Any]:
        announce_work(work.task.identity.device)
        future = backend.start_work(work.run, work.task, work.resources, progress)
        keepers[future] = work.keep
        return future

    try:
        for future in filter(None, run_as_completed(map(start, todo), backend, backend.processes)):
            result = future.result()
            if result.raised:
                raise result.raised
            keepers.pop(future)(result)
    except BaseException as error:
        backend.cancel()
        if isinstance(error, BrokenExecutor):
            raise ProcessLost(PROCESS_DIED) from None
        raise


def run_tasks(
    stores: Iterable[TaskStore], backend: Backend, progress: Progress, on_store_end: Callable[[TaskStore], None]
) -> None:
    """Run the tasks of the stores. Even after an exception, each started store has written its tables and status.

    Args:
        stores: One store per run. The next one is consumed when the backend has capacity for its tasks.
        backend: Where the tasks run.
        progress: Receives the progress of the tasks.
        on_store_end: Called with each store once all its tasks have finished, or one of them has raised an exception.
    """
    loop = _Loop(backend, progress, on_store_end)
    try:
        try:
            loop.run(stores)
        except BrokenExecutor:
            raise ProcessLost(PROCESS_DIED) from None
        except MemoryError as error:  # while results were transferred or stored; `simulate` handles it within a task
            raise OutOfMemory.caused_by(error) from None
    except BaseException as error:
        loop.stop(error)
        raise


class _Loop:
    """The scheduler's state: the stores that have started but not finished, and the running tasks."""

    def __init__(self, backend: Backend, progress: Progress, on_store_end: Callable[[TaskStore], None]):
        self.backend = backend
        self.progress = progress
        self.on_store_end = on_store_end
        self.open_stores: list[TaskStore] = []
        self.running: dict[Future[Any], list[TaskWithStore]] = {}

    def run(self, stores: Iterable[TaskStore]) -> None:
        starts = map(self._start, self._grouped(self._pending_tasks(stores)))
        for future in run_as_completed(starts, self.backend, self.backend.slots):
            if future is not None:
                self._collect(future)
            for store in self.open_stores:
                store.write_if_due()

    def _start(self, subgroups: list[list[TaskWithStore]]) -> Future[Any]:
        group = [member for subgroup in subgroups for member in subgroup]
        jobs = [(task, store.resources) for store, task in group]
        first_task, first_resources = jobs[0]
        announce_work(first_task.identity.device)

        future: Future[Any]
        if len(jobs) == 1:
            future = self.backend.start(first_task, first_resources, self.progress)
        else:
            future = self.backend.start_group(jobs, len(subgroups[0]), self.progress)
        self.running[future] = group
        return future

    def _grouped(self, todo: Iterator[TaskWithStore]) -> Iterator[list[list[TaskWithStore]]]:
        """Yield groups of tasks that are batched together. A task that cannot be batched is yielded at once.

        A group is a list of subgroups, whose tasks differ only in their learning rate, and so share one simulation.
        """
        waiting: list[tuple[TaskWithStore, BatchingKey]] = []
        for store, task in todo:
            if not (self.backend.processes and (key := _batching_key(store, task))):
                yield [[(store, task)]]
                continue

            if len(waiting) == MAX_HELD_BACK:
                yield from self._form_groups(waiting)
                waiting = []
            waiting.append(((store, task), key))
        yield from self._form_groups(waiting)

    def _form_groups(self, waiting: list[tuple[TaskWithStore, BatchingKey]]) -> Iterator[list[list[TaskWithStore]]]:
        """Yield the groups of these tasks, except those whose stores have all stopped in the meantime."""
        for subgroups in groups_of(waiting, self.backend.processes):
            if any(store in self.open_stores for subgroup in subgroups for store, _ in subgroup):
                yield subgroups

    def _pending_tasks(self, stores: Iterable[TaskStore]) -> Iterator[TaskWithStore]:
        for store in stores:
            with signals_deferred():
                store.begin()
                self.open_stores.append(store)
            for entry in store.manifest["runs"]:
                self.progress.kept(entry["arm"], entry["seed"])
            if not store.remaining:
                self._end_store(store, None)
            yield from ((store, task) for task in store.todo())

    def _collect(self, future: Future[Any]) -> None:
        """Store and report the outcomes of a finished future, and end the stores that are complete or have failed."""
        with signals_deferred():
            outcomes = self._store_outcomes(self.running.pop(future), future)
        for _, _, outcome in outcomes:
            if isinstance(outcome.raised, KeyboardInterrupt | GpuFailed):  # no other store can go on either
                raise outcome.raised

        is_announced = len(outcomes) == 1 and isinstance(self.backend, ThisProcess)
        for _, task, outcome in outcomes:
            self._report(task, outcome, is_announced)

        # Exceptions come first, because a store ends only once.
        for store, _, outcome in sorted(outcomes, key=lambda item: item[2].raised is None):
            if store in self.open_stores and (outcome.raised or not store.remaining):
                self._end_store(store, outcome.raised)

    def _store_outcomes(
        self, group: list[TaskWithStore], future: Future[Any]
    ) -> list[tuple[TaskStore, Task, TaskResult]]:
        """Pass outcomes to their stores, except to stores that stopped because another task raised an exception."""
        results = future.result()
        if len(group) == 1:
            results = [results]
        pairs = zip(group, results, strict=True)
        outcomes = [(store, task, outcome) for (store, task), outcome in pairs if outcome and store in self.open_stores]

        for store, task, outcome in outcomes:
            store.add(task, outcome)
            if store.resources.stopwatch and outcome.execution_mode:
                how = LOCKSTEP if outcome.execution_mode == LOCKSTEP else f"not {LOCKSTEP}: {outcome.execution_mode}"
                store.resources.stopwatch.paths.setdefault(how, set()).add(task.name)
        return outcomes

    def _report(self, task: Task, outcome: TaskResult, is_announced: bool) -> None:
        if not is_announced:
            announce(self.progress, task.name, task.seed, task.arm)
            for last in outcome.recorded.frames["probes"].tail(1).itertuples():
                self.progress.advance(last.time_s, last.gradient_steps)
        self.progress.done(outcome.entry.get("error"))
        for warning in outcome.entry.get("warnings", []):
            self.progress.warn(f"{task}: {warning}")

    def _end_store(self, store: TaskStore, raised: BaseException | None) -> None:
        with signals_deferred():
            self.open_stores.remove(store)
            store.end(raised)
        self.on_store_end(store)

    def stop(self, error: BaseException) -> None:
        """Cancel the running tasks, keep those that just finished, and finalize every store even if one fails."""
        with signals_deferred(), ExitStack() as ends:
            for store in self.open_stores:
                ends.callback(store.end, error)
            self.backend.cancel()
            for future, group in self.running.items():
                if future.done() and not (future.cancelled() or future.exception()):
                    self._store_outcomes(group, future)


def _batching_key(store: TaskStore, task: Task) -> BatchingKey | None:
    """Return the key by which a task is batched with others, or None if it runs alone."""
    parts = store.resources.parts
    identity = task.identity
    if not task.with_gradients or identity.executor != "batched":
        return None
    if parts and parts.checkpoint(task.arm_index, task.seed).exists():
        return None

    key = batching_key(task.arm, task.seed, task.has_timeline, identity.device or "cpu")
    if key and task.arm.until.target:  # tasks that share a clock stop together
        key = key._replace(clock=(key.clock, repr(task.scenario.target)))
    if key and exchanges_in_lockstep(task):
        return None
    return key
