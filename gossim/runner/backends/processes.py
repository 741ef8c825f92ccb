"""Processes of this machine, which end with the process that started them."""

from __future__ import annotations

import multiprocessing
import os
import pickle
import signal
import sys
import threading
import traceback
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ProcessPoolExecutor
from concurrent.futures.process import BrokenProcessPool
from contextlib import contextmanager
from functools import partial
from multiprocessing.context import BaseContext
from typing import Any

import numpy as np

from ...errors import InputError, RunError, error_line
from ...estimates.grouping import MOST_RUNS
from ...estimates.machine import cores, visible_gpus
from ...process.call_cache import call_cache, one_call_until_the_end
from ...process.signals import ENDING, kept_from_children, signals_deferred
from ...scenario.typed_code import define_code, packed_code
from ..progress import NoProgress, Progress, announce
from ..simulate import Job, simulate, simulate_group
from ..task import Outcome, Resources, Task, list_changes
from .base import Backend, Order

FIELDS = 3
"""The numbers that a task shares: its simulated time, its steps, and the wall time before its checkpoint."""

NOT_BEGUN = (-1.0, 0.0, 0.0)


class Pool(ProcessPoolExecutor):
    """A process pool that can be killed immediately.

    Each process finds `shared` in `call_cache()["shared"]`, and gets a number from which `select_gpu` derives its GPU.
    """

    def __init__(self, jobs: int, context: BaseContext, shared: Any = None):
        path = [folder or os.getcwd() for folder in sys.path]  # otherwise "" is where Python was started
        with starting_processes():
            super().__init__(jobs, context, begin_process, (path, shared, context.Value("i", 0)))

    def submit(self, work: Callable[..., Any], /, *arguments: Any, **named: Any) -> Future[Any]:
        try:
            with starting_processes():
                return super().submit(work, *arguments, **named)
        except (EOFError, ConnectionError) as error:  # a process died as it began
            raise BrokenProcessPool from error

    def cancel(self) -> None:
        with signals_deferred():  # a second Ctrl-C must not leave a process behind, because this one would wait for it
            for process in list((self._processes or {}).values()):
                process.kill()
            # One may have been killed in the middle of its result, for the rest of which the pool would wait forever.
            if self._result_queue:
                self._result_queue._writer.close()  # type: ignore[attr-defined]
            self.shutdown(cancel_futures=True)


class Processes(Pool, Backend):
    """Runs `jobs` tasks at a time. As many more wait, so that no process is idle while results are written."""

    def __init__(self, jobs: int):
        self.processes, self.slots, self.threads = jobs, 2 * jobs, max(1, cores() // jobs)
        shared = process_context().RawArray("d", FIELDS * self.slots * MOST_RUNS)
        self.counters = _by_slot(shared)
        self.started: dict[int, tuple[Future[Any], Task, Progress]] = {}
        self.code: tuple[object, bytes] = (None, b"")
        super().__init__(jobs, process_context(), shared)

    def start(self, task: Task, resources: Resources, progress: Progress) -> Future[Outcome]:
        return self._start(_simulate, [(task, resources)], progress)

    def start_group(
        self, jobs: Sequence[tuple[Task, Resources]], lanes: int, progress: Progress
    ) -> Future[list[Outcome | None]]:
        return self._start(partial(_simulate_group, lanes), jobs, progress)

    def _start(
        self, work: Callable[..., Any], jobs: Sequence[tuple[Task, Resources]], progress: Progress
    ) -> Future[Any]:
        free = [slot for slot in range(len(self.counters)) if slot not in self.started or self.started[slot][0].done()]
        sent = []
        for (task, resources), slot in zip(jobs, free, strict=False):
            self.counters[slot][:] = NOT_BEGUN
            if self.code[0] is not task.scenario:
                self.code = task.scenario, packed_code(task.identity.scenario)
            sent.append((Order.of(task), self.code[1], resources._replace(stopwatch=None, threads=self.threads), slot))
        future = self.submit(work, *sent)
        self.started |= {slot: (future, task, progress) for (task, _), slot in zip(jobs, free, strict=False)}
        return future

    def poll(self) -> None:
        for slot, (future, task, progress) in self.started.items():
            time_s, steps, before_s = self.counters[slot].tolist()
            if time_s >= 0 and not future.done():
                announce(progress, task.name, task.seed, task.arm)
                if before_s:
                    self.counters[slot][2] = 0.0
                    progress.resumed(time_s, int(steps), before_s)
                progress.advance(time_s, int(steps))


class _SharedProgress(NoProgress):
    def __init__(self, slot: int):
        self.counters = _by_slot(call_cache()["shared"])[slot]
        self.advance(0.0, 0)

    def resumed(self, time_s: float, gradient_steps: int, seconds: float) -> None:
        self.counters[:] = time_s, gradient_steps, seconds

    def advance(self, time_s: float, gradient_steps: int) -> None:
        self.counters[:2] = time_s, gradient_steps


def _by_slot(shared: Any) -> np.ndarray:
    return np.frombuffer(shared).reshape(-1, FIELDS)


def _simulate(sent: tuple[Any, ...]) -> Outcome:
    return _portable(simulate(*_job(*sent)))


def _simulate_group(lanes: int, *sent: tuple[Any, ...]) -> list[Outcome | None]:
    return [outcome and _portable(outcome) for outcome in simulate_group([_job(*each) for each in sent], lanes)]


def _job(order: Order, code: bytes, resources: Resources, slot: int) -> Job:
    if call_cache().get("identity") != order.identity:
        if order.identity.device == "cuda":
            select_gpu()
        define_code(code)
        call_cache().update(task=same_task_here(order), identity=order.identity)
    return Job(call_cache()["task"]._replace(name=order.name, seed=order.seed), resources, _SharedProgress(slot))


def _portable(outcome: Outcome) -> Outcome:
    """Return an outcome whose exception can be sent to another process."""
    if (raised := outcome.raised) is None:
        return outcome
    try:
        raised = pickle.loads(pickle.dumps(raised))
    except Exception:  # a user's exception may hold anything
        raised = RunError(error_line(raised))
    raised.add_note("".join(traceback.format_exception(outcome.raised)))
    return outcome._replace(raised=raised)


def same_task_here(order: Order) -> Task:
    """Return the task. Raises InputError if code of yours does not do here what it does in the first process."""
    task, typed = order.task(), {"__main__": ""}  # such code has no digest, but was sent here
    own, first = (task.identity._replace(inputs={**each.identity.inputs, **typed}) for each in (task, order))
    if changes := own.changes(first):
        raise InputError(
            f"not the same in every process: {list_changes(changes)}; each process imports your modules itself, and "
            "not what was changed in them in Python: write that into their files or the scenario, or use jobs=1"
        )
    return task


def process_context() -> BaseContext:
    """Return how processes start: if possible, they are forked from one that has only loaded the packages."""
    methods = multiprocessing.get_all_start_methods()
    return multiprocessing.get_context("forkserver" if "forkserver" in methods else "spawn")


def preload_packages(with_gradients: bool) -> None:
    """Start the process from which others are forked. It loads the packages while this one continues."""
    chosen = process_context()
    if chosen.get_start_method() != "forkserver":
        return
    from multiprocessing import forkserver

    chosen.set_forkserver_preload(
        ["gossim.runner.backends.preload" if with_gradients else "gossim.runner.backends.base"]
    )
    with starting_processes():
        forkserver.ensure_running()


def begin_process(path: list[str], shared: Any, counter: Any = None) -> None:
    """Initialize a child process. In a pool, it takes the next number from the shared `counter`."""
    for number in ENDING:  # a forked process has the handlers of `signals_deferred`, which would wait forever
        if signal.getsignal(number) is not signal.SIG_IGN:
            signal.signal(number, signal.SIG_DFL)
    threading.Thread(target=_end_with_parent, daemon=True).start()
    sys.path[:] = path
    one_call_until_the_end()
    call_cache()["shared"] = shared
    if counter is not None:
        with counter.get_lock():
            call_cache()["process number"] = counter.value
            counter.value += 1


def select_gpu() -> None:
    """Set the current CUDA device of a pool process, round-robin over the visible GPUs. Does nothing outside a pool.

    This is called only for work on a GPU, and never in the fork server, whose children could not use CUDA afterwards.
    """
    if (number := call_cache().get("process number")) is not None:
        import torch

        if gpus := visible_gpus():
            torch.cuda.set_device(number % gpus)


def _end_with_parent() -> None:
    """End this process when its parent does: its results would be lost, and another run might start there."""
    if parent := multiprocessing.parent_process():
        parent.join()
        os._exit(1)


@contextmanager
def starting_processes() -> Iterator[None]:
    """Start processes within a `with` block.

    Each computes on one thread, because together they use all cores. Ctrl-C reaches only this process, which ends the
    others.
    """
    with signals_deferred():
        if os.name == "posix":
            from multiprocessing import resource_tracker

            with kept_from_children("SIGHUP"):  # it ignores the other signals, and cleans up at the end
                resource_tracker.ensure_running()  # started here, because it unblocks Ctrl-C
        with kept_from_children("SIGINT"), _one_thread_each():
            yield


@contextmanager
def _one_thread_each() -> Iterator[None]:
    names = ("OMP_NUM_THREADS", "MKL_NUM_THREADS", "OPENBLAS_NUM_THREADS")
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
