"""Where tasks run, behind the interface of `concurrent.futures`, and what another process is sent to run one."""

from __future__ import annotations

import os
import platform
import sys
from collections.abc import Callable, Generator, Mapping, Sequence
from concurrent.futures import Executor, Future
from typing import Any, NamedTuple, Protocol, Self

from ...errors import InputError, RunError, error_line
from ...estimates.limits import ScenarioRejected
from ...execute.planes import Gradients
from ...process.call_cache import one_call
from ...scenario.scenario import Scenario
from ...tables.recording import Recording
from ..progress import NoProgress, Progress, announce
from ..simulate import Job, simulate, simulate_group
from ..task import Identity, Outcome, OutOfMemory, Resources, Task, list_changes


class Backend(Executor):
    """Runs tasks, of which `slots` may be under way at a time. By default, `submit` takes them to another machine."""

    slots = 1
    processes = 0
    """The number of processes that take groups of tasks; 0 if it takes single ones only."""

    def start(self, task: Task, resources: Resources, progress: Progress) -> Future[Outcome]:
        """Begin a task. An exception in the future means that no further task can run."""
        return self.submit(simulate_remotely, Order.of(task))

    def start_group(
        self, jobs: Sequence[tuple[Task, Resources]], lanes: int, progress: Progress
    ) -> Future[list[Outcome | None]]:
        """Begin tasks that are computed together; see `simulate_group`."""
        raise NotImplementedError

    def poll(self) -> None:
        """Bring futures and progress up to date."""

    def cancel(self) -> None:
        """End the tasks that are under way."""


class ThisProcess(Backend):
    """Runs each task here, before `start` returns."""

    processes = 1

    def submit(self, work: Callable[..., Any], /, *arguments: Any, **named: Any) -> Future[Any]:
        future: Future[Any] = Future()
        future.set_result(work(*arguments, **named))
        return future

    def start(self, task: Task, resources: Resources, progress: Progress) -> Future[Outcome]:
        announce(progress, task.name, task.seed, task.arm)
        return self.submit(simulate, task, resources, progress)

    def start_group(
        self, jobs: Sequence[tuple[Task, Resources]], lanes: int, progress: Progress
    ) -> Future[list[Outcome | None]]:
        return self.submit(simulate_group, [Job(task, own, _OfTask(task, progress)) for task, own in jobs], lanes)


class _OfTask(NoProgress):
    """The progress of one of several tasks that are under way."""

    def __init__(self, task: Task, progress: Progress):
        self.task, self.progress = task, progress

    def advance(self, time_s: float, gradient_steps: int) -> None:
        announce(self.progress, self.task.name, self.task.seed, self.task.arm)
        self.progress.advance(time_s, gradient_steps)


class Cluster(Protocol):
    """Your own way to other machines, which run `slots` tasks at a time."""

    slots: int

    def ended(
        self, work: Callable[[Any], Any], given: Mapping[Any, Any], on_gpu: bool
    ) -> Generator[dict[Any, Any], None, None]:
        """Call `work` with each of `given`, on a core and perhaps a GPU, and yield what has returned, by its key."""


class CustomCluster(Backend):
    """Gives all tasks to your own `Cluster` at once."""

    slots = sys.maxsize

    def __init__(self, cluster: Cluster):
        self.cluster = cluster
        self.orders: list[Order] = []
        self.futures: dict[int, Future[Outcome]] = {}
        self.batches: Generator[dict[int, Outcome], None, None] | None = None

    def start(self, task: Task, resources: Resources, progress: Progress) -> Future[Outcome]:
        self.orders.append(Order.of(task))
        return self.futures.setdefault(len(self.futures), Future())

    def poll(self) -> None:
        if self.batches is None:
            on_gpu = any(order.identity.device == "cuda" for order in self.orders)
            self.batches = self.cluster.ended(simulate_remotely, dict(enumerate(self.orders)), on_gpu)
        if (batch := next(self.batches, None)) is None:
            raise RunError("cluster: has ended without the results of some tasks")
        for number, outcome in batch.items():
            self.futures.pop(number).set_result(outcome)
        if not self.futures:
            list(self.batches)  # lets it clean up
            self.orders, self.batches = [], None

    def cancel(self) -> None:
        if self.batches is not None:
            self.batches.close()


class Order(NamedTuple):
    """A task as plain data, with the working directory and the path of modules of the process that sends it."""

    identity: Identity
    name: str
    seed: int
    directory: str
    path: list[str]

    @classmethod
    def of(cls, task: Task) -> Self:
        return cls(task.identity, task.name, task.seed, os.getcwd(), [folder or os.getcwd() for folder in sys.path])

    def task(self) -> Task:
        """Return the task as this process finds it, with its own files, code and versions."""
        if os.path.isdir(self.directory):
            os.chdir(self.directory)
        sys.path += [folder for folder in self.path if folder not in sys.path and os.path.exists(folder)]
        scenario = Scenario.parse(self.identity.scenario)
        identity = Identity.of(scenario, self.identity.with_gradients, self.identity.executor, self.identity.real)
        return Task(scenario, identity, self.name, self.seed)

    def same_task(self) -> Task:
        """Return the task on another machine. Raises InputError if its results would be others here."""
        task = self.task()
        learning = {name: arm for name, arm in task.scenario.arms.items() if arm.problem}
        device = Gradients(learning, task.identity.executor).device if task.with_gradients else None
        changes = task.identity._replace(device=device).changes(self.identity)
        if (own := task.identity.versions["gossim"]) != (first := self.identity.versions["gossim"]):
            changes.append(f"version of gossim was {first} and is {own}")
        if changes:
            raise InputError(f"{platform.node()} differs from the machine of the command: {list_changes(changes)}")
        return task


@one_call()
def simulate_remotely(order: Order) -> Outcome:
    """Run a task on a machine without the run directory. What it raises comes back as one of gossim's errors."""
    try:
        outcome = simulate(order.same_task(), Resources(threads=1), NoProgress())
    except Exception as error:  # a user's module may raise anything
        entry = {"arm": order.name, "seed": order.seed, "status": "failed"}
        outcome = Outcome(entry, Recording(order.name, order.seed).recorded(), error)
    raised, task = outcome.raised, f"arm '{order.name}', seed {order.seed}"
    if isinstance(raised, KeyboardInterrupt):
        raise raised
    if isinstance(raised, OutOfMemory):
        return outcome
    if isinstance(raised, InputError):
        return outcome._replace(raised=ScenarioRejected(f"{task}: {raised}"))
    return outcome._replace(raised=raised and RunError(f"{task}: {error_line(raised)}"))
