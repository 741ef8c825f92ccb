"""Run tasks in a pool of local processes, which exit when their parent does."""

from __future__ import annotations

import multiprocessing
import os
import pickle
import signal
import sys
import tempfile
import time
import traceback
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future
from concurrent.futures.process import BrokenProcessPool
from contextlib import contextmanager, nullcontext
from functools import partial
from multiprocessing.context import BaseContext
from typing import Any, NamedTuple

import numpy as np

from ...base.errors import InputError, RunError, error_line
from ...base.process.activity import ProbeTimer, warn_of_slow_probes
from ...base.process.call_cache import call_cache, use_process_wide_cache
from ...base.process.children import end_with_parent, forking_beside_threads, this_process
from ...base.process.pool import KillablePool
from ...base.process.signals import TERMINATION_SIGNALS, signal_blocked_in_children, signals_deferred
from ...profiling import SHARES, NullStopwatch, Stopwatch
from ...scenario.estimates.grouping import MAX_RUNS
from ...scenario.estimates.machine import cores, visible_gpus
from ...scenario.typed_code import define_code, packed_code
from ..group import simulate_group
from ..identity import list_changes
from ..progress import NoProgress, Progress, announce
from ..simulate import Job, simulate
from ..task import Resources, Task, TaskResult
from .base import Backend, SerializedTask

SHARED_WARNINGS = 64
"""The number of different warnings that the processes of a pool print only once."""

FIELDS = 4
"""Counters per task in shared memory: time, steps, the wall time up to its checkpoint, and the probes' share."""

NOT_STARTED = (-1.0, 0.0, 0.0, 0.0)


class _Shared(NamedTuple):
    """The arrays in shared memory.

    Attributes:
        counters: FIELDS counters for each slot.
        profiles: For each process, the time at which it began its first task, and its seconds in each of `SHARES`.
    """

    counters: Any
    profiles: Any


class _Profiling(NamedTuple):
    """The stopwatch of a run, with the time and its reading when the first task was submitted."""

    stopwatch: Stopwatch
    began: float
    before_s: float


class Pool(KillablePool):
    """A pool of processes for gossim's work.

    Each process finds `shared` in `this_process.shared`, and gets a number from which `select_gpu` derives its GPU.
    """

    def __init__(self, jobs: int, context: BaseContext, shared: Any = None):
        path = [folder or os.getcwd() for folder in sys.path]  # otherwise "" is where Python was started
        self.forks = context.get_start_method() == "fork"
        with starting_processes():
            counter = context.Value("i", 0)
            warned = context.Array("L", SHARED_WARNINGS)
            super().__init__(jobs, context, begin_process, (path, shared, counter, jobs, warned))

    def submit(self, work: Callable[..., Any], /, *arguments: Any, **keywords: Any) -> Future[Any]:
        forking = forking_beside_threads() if self.forks else nullcontext()
        try:
            with starting_processes(), forking:
                return super().submit(work, *arguments, **keywords)
        except (EOFError, ConnectionError) as error:  # a process died during start-up
            raise BrokenProcessPool from error

    def cancel(self) -> None:
        self.kill()


class Processes(Pool, Backend):
    """Runs `jobs` tasks at a time. Another `jobs` are queued, so that no process idles while results are written."""

    def __init__(self, jobs: int):
        self.processes = jobs
        self.slots = 2 * jobs
        self.threads = max(1, cores() // jobs)
        shared = _Shared(
            counters=process_context().RawArray("d", FIELDS * self.slots * MAX_RUNS),
            profiles=process_context().RawArray("d", (1 + len(SHARES)) * jobs),
        )
        self.counters = _by_slot(shared)
        self.profiles = _by_process(shared)
        self.profiling: _Profiling | None = None
        self.started: dict[int, tuple[Future[Any], Task, Progress]] = {}
        self.code: tuple[object, bytes] = (None, b"")
        super().__init__(jobs, process_context(), shared)

    def start(self, task: Task, resources: Resources, progress: Progress) -> Future[TaskResult]:
        return self._start(_simulate, [(task, resources)], progress)

    def start_group(
        self, jobs: Sequence[tuple[Task, Resources]], lanes: int, progress: Progress
    ) -> Future[list[TaskResult | None]]:
        return self._start(partial(_simulate_group, lanes), jobs, progress)

    def start_work(
        self, work: Callable[[Job], Any], task: Task, resources: Resources, progress: Progress
    ) -> Future[Any]:
        return self._start(partial(_work, work), [(task, resources)], progress)

    def _start(
        self, work: Callable[..., Any], jobs: Sequence[tuple[Task, Resources]], progress: Progress
    ) -> Future[Any]:
        free = [slot for slot in range(len(self.counters)) if slot not in self.started or self.started[slot][0].done()]
        stopwatch = jobs[0][1].stopwatch
        if stopwatch and self.profiling is None:
            self.profiling = _Profiling(stopwatch, time.time(), stopwatch.current_s)
        sent = []
        for (task, resources), slot in zip(jobs, free, strict=False):
            self.counters[slot][:] = NOT_STARTED
            if self.code[0] is not task.scenario:
                self.code = task.scenario, packed_code(task.identity.scenario)
            sent.append(
                (SerializedTask.of(task), self.code[1], resources._replace(stopwatch=None, threads=self.threads), slot)
            )
        future = self.submit(_profiled, work, *sent) if stopwatch else self.submit(work, *sent)
        self.started |= {slot: (future, task, progress) for (task, _), slot in zip(jobs, free, strict=False)}
        return future

    def poll(self) -> None:
        super().poll()
        for slot, (future, task, progress) in self.started.items():
            time_s, steps, before_s, probe_share = self.counters[slot].tolist()
            if time_s >= 0 and not future.done():
                announce(progress, task.name, task.seed, task.arm)
                if before_s:
                    self.counters[slot][2] = 0.0
                    progress.resumed(time_s, int(steps), before_s)
                progress.advance(time_s, int(steps))
                warn_of_slow_probes(probe_share)

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        self._report_profiles()
        super().shutdown(wait, cancel_futures=cancel_futures)

    def _report_profiles(self) -> None:
        """Divide the time that this process waited between the start of the others and their categories."""
        if self.profiling is None:
            return
        stopwatch, began, before_s = self.profiling
        self.profiling = None
        used = self.profiles[self.profiles[:, 0] > 0]
        if not len(used):
            return
        waited_s = stopwatch.current_s - before_s
        starting_s = min(max(float(used[:, 0].min()) - began, 0.0), waited_s)
        stopwatch.reassign(starting_s, {"preparing": 1.0})
        stopwatch.reassign(waited_s - starting_s, dict(zip(SHARES, used[:, 1:].sum(axis=0).tolist(), strict=True)))


class _SharedProgress(NoProgress):
    def __init__(self, slot: int):
        self.counters = _by_slot(this_process.shared)[slot]
        self.advance(0.0, 0)

    def resumed(self, time_s: float, gradient_steps: int, seconds: float) -> None:
        self.counters[:3] = time_s, gradient_steps, seconds

    def advance(self, time_s: float, gradient_steps: int) -> None:
        self.counters[:2] = time_s, gradient_steps
        self.counters[3] = ProbeTimer.current().share


def _by_slot(shared: _Shared) -> np.ndarray:
    return np.frombuffer(shared.counters).reshape(-1, FIELDS)


def _by_process(shared: _Shared) -> np.ndarray:
    return np.frombuffer(shared.profiles).reshape(-1, 1 + len(SHARES))


def _profiled(work: Callable[..., Any], *sent: tuple[Any, ...]) -> Any:
    """Call `work` with a stopwatch in the resources of each task, and add its reading to this process's profile."""
    profile = _by_process(this_process.shared)[this_process.number]
    if not profile[0]:
        profile[0] = time.time()
    stopwatch = Stopwatch()
    timed = [(order, code, resources._replace(stopwatch=stopwatch), slot) for order, code, resources, slot in sent]
    try:
        return work(*timed)
    finally:
        seconds = stopwatch.read()
        profile[1:] += [seconds.get(name, 0.0) for name in SHARES]


def _simulate(sent: tuple[Any, ...]) -> TaskResult:
    return _portable(simulate(*_job(*sent)))


def _simulate_group(lanes: int, *sent: tuple[Any, ...]) -> list[TaskResult | None]:
    return [
        outcome and _portable(outcome) for outcome in simulate_group([_job(*arguments) for arguments in sent], lanes)
    ]


def _work(work: Callable[[Job], Any], sent: tuple[Any, ...]) -> Any:
    return _portable(work(_job(*sent)))


def _job(order: SerializedTask, code: bytes, resources: Resources, slot: int) -> Job:
    identity, task = call_cache().get(same_task_here, (None, None))
    if identity != order.identity:
        with (resources.stopwatch or NullStopwatch()).share("preparing"):
            if order.identity.device == "cuda":
                select_gpu()
            define_code(code)
            task = same_task_here(order)
            call_cache()[same_task_here] = order.identity, task
    return Job(task._replace(name=order.name, seed=order.seed), resources, _SharedProgress(slot))


def _portable(outcome: TaskResult) -> TaskResult:
    """Return an outcome whose exception can be sent to another process."""
    raised = outcome.raised
    if raised is None:
        return outcome
    try:
        raised = pickle.loads(pickle.dumps(raised))
    except Exception:  # a user's exception may hold anything
        raised = RunError(error_line(raised))
    raised.add_note("".join(traceback.format_exception(outcome.raised)))
    return outcome._replace(raised=raised)


def same_task_here(order: SerializedTask) -> Task:
    """Rebuild the task in a child process. Raises InputError if user code behaves differently than in the parent."""
    task, typed = order.task(), {"__main__": ""}  # code from a script or notebook has no digest, but was sent along
    local, parent = (task.identity._replace(inputs={**side.identity.inputs, **typed}) for side in (task, order))
    if changes := local.changes(parent):
        raise InputError(
            f"not the same in every process: {list_changes(changes)}; each process imports your modules from "
            "their files, so it does not see changes made at run time: put those into the files or the scenario, "
            "or use jobs=1"
        )
    return task


def process_context() -> BaseContext:
    """Return the multiprocessing context: on Linux, a fork server that has only imported the packages.

    On macOS, the first backward pass starts Metal even for tensors on the CPU, which can abort a forked process.
    """
    return multiprocessing.get_context("forkserver" if sys.platform == "linux" else "spawn")


def preload_packages(with_gradients: bool) -> None:
    """Start the fork server, which imports the packages in the background."""
    chosen = process_context()
    if chosen.get_start_method() != "forkserver":
        return
    from multiprocessing import forkserver

    chosen.set_forkserver_preload(
        ["gossim.runner.backends.preload" if with_gradients else "gossim.runner.backends.base"]
    )
    with starting_processes():
        forkserver.ensure_running()


def begin_process(path: list[str], shared: Any, counter: Any = None, jobs: int = 1, warned: Any = None) -> None:
    """Initialize a child process. In a pool, it takes the next number from the shared `counter`."""
    # A forked process has the handlers of `signals_deferred`, which would wait forever.
    for number in TERMINATION_SIGNALS:
        if signal.getsignal(number) is not signal.SIG_IGN:
            signal.signal(number, signal.SIG_DFL)
    end_with_parent()
    sys.path[:] = path
    use_process_wide_cache(warned)
    this_process.shared = shared
    this_process.jobs = jobs
    if counter is not None:
        with counter.get_lock():
            this_process.number = counter.value
            counter.value += 1


def select_gpu() -> None:
    """Set the current CUDA device of a pool process, round-robin over the visible GPUs. Does nothing outside a pool.

    This is called only for work on a GPU, and never in the fork server, whose children could not use CUDA afterwards.
    """
    number = this_process.number
    if number is not None:
        import torch

        if gpus := visible_gpus():
            torch.cuda.set_device(number % gpus)


@contextmanager
def starting_processes() -> Iterator[None]:
    """Set up the environment and signals for processes started within a `with` block.

    Each computes on one thread, because together they use all cores. Ctrl-C reaches only this process, which stops the
    others.
    """
    with signals_deferred():
        if os.name == "posix":
            from multiprocessing import resource_tracker

            with signal_blocked_in_children("SIGHUP"):  # it ignores the other signals, and cleans up at the end
                resource_tracker.ensure_running()  # started here, because it unblocks Ctrl-C
        with signal_blocked_in_children("SIGINT"), _one_thread_each(), _naming_a_long_socket_path():
            yield


@contextmanager
def _naming_a_long_socket_path() -> Iterator[None]:
    try:
        yield
    except OSError as error:
        if "AF_UNIX path too long" not in str(error):  # it has no errno
            raise
        raise InputError(
            f"the temporary directory {tempfile.gettempdir()} has too long a path for the socket through which "
            "processes start; set TMPDIR to a shorter one, or pass --jobs 1"
        ) from None


@contextmanager
def _one_thread_each() -> Iterator[None]:
    names = ("OMP_NUM_THREADS", "MKL_NUM_THREADS", "OPENBLAS_NUM_THREADS", "VECLIB_MAXIMUM_THREADS")
    before = {name: os.environ.get(name) for name in names}
    os.environ.update(dict.fromkeys(names, "1"))
    try:
        yield
    finally:
        for name, value in before.items():
            if value is None:
                del os.environ[name]
            else:
                os.environ[name] = value
