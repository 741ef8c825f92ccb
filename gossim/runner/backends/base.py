"""The backend interface, based on `concurrent.futures`, and the serializable form in which tasks are sent."""

from __future__ import annotations

import os
import platform
import sys
from collections.abc import Callable, Generator, Mapping, Sequence
from concurrent.futures import Executor, Future
from typing import Any, NamedTuple, Protocol, Self

from ...base.errors import GpuFailed, InputError, RunError, error_line
from ...base.process.call_cache import one_call, warn_once
from ...base.process.copies import UNKNOWN
from ...numeric.planes import TrainingFactory
from ...scenario.estimates.device_choice import device_of_run
from ...scenario.estimates.limits import ScenarioRejected
from ...scenario.inputs.input_hashes import local_device
from ...scenario.inputs.value_hashes import is_ignored, is_value, label_of, source_of, without_values
from ...scenario.scenario import Scenario
from ...tables.manifest import TaskEntry
from ...tables.recording import Recording
from ..group import simulate_group
from ..identity import Identity, list_changes
from ..progress import NoProgress, Progress, announce
from ..simulate import Job, simulate
from ..task import OutOfMemory, Resources, Task, TaskResult


class Backend(Executor):
    """Runs up to `slots` tasks at a time. By default, `start` sends a task to another machine through `submit`."""

    slots = 1
    processes = 0
    """The number of processes that accept groups of tasks and other work; 0 if only single tasks are accepted."""
    splits = False
    """Whether it divides each task among several processes."""

    def start(self, task: Task, resources: Resources, progress: Progress) -> Future[TaskResult]:
        """Start a task. An exception in the future means that no further task can run."""
        return self.submit(simulate_remotely, SerializedTask.of(task))

    def start_group(
        self, jobs: Sequence[tuple[Task, Resources]], lanes: int, progress: Progress
    ) -> Future[list[TaskResult | None]]:
        """Start tasks that are computed together; see `simulate_group`."""
        raise NotImplementedError

    def start_work(
        self, work: Callable[[Job], Any], task: Task, resources: Resources, progress: Progress
    ) -> Future[Any]:
        """Start `work` instead of the simulation of a task. Like an `TaskResult`, its result has the field `raised`."""
        raise NotImplementedError

    def poll(self) -> None:
        """Update the futures and the progress."""

    def cancel(self) -> None:
        """Stop the running tasks."""


class ThisProcess(Backend):
    """Runs each task in this process, before `start` returns."""

    processes = 1

    def submit(self, work: Callable[..., Any], /, *arguments: Any, **keywords: Any) -> Future[Any]:
        future: Future[Any] = Future()
        future.set_result(work(*arguments, **keywords))
        return future

    def start(self, task: Task, resources: Resources, progress: Progress) -> Future[TaskResult]:
        announce(progress, task.name, task.seed, task.arm)
        return self.submit(simulate, task, resources, progress)

    def start_group(
        self, jobs: Sequence[tuple[Task, Resources]], lanes: int, progress: Progress
    ) -> Future[list[TaskResult | None]]:
        return self.submit(
            simulate_group, [Job(task, resources, _TaskProgress(task, progress)) for task, resources in jobs], lanes
        )

    def start_work(
        self, work: Callable[[Job], Any], task: Task, resources: Resources, progress: Progress
    ) -> Future[Any]:
        return self.submit(work, Job(task, resources, _TaskProgress(task, progress)))


class _TaskProgress(NoProgress):
    """Forwards the progress of one of several concurrent tasks."""

    def __init__(self, task: Task, progress: Progress):
        self.task = task
        self.progress = progress

    def advance(self, time_s: float, gradient_steps: int) -> None:
        announce(self.progress, self.task.name, self.task.seed, self.task.arm)
        self.progress.advance(time_s, gradient_steps)


class Cluster(Protocol):
    """The interface of a user-defined cluster, which runs `slots` tasks at a time."""

    slots: int

    def ended(
        self, work: Callable[[Any], Any], given: Mapping[Any, Any], on_gpu: bool
    ) -> Generator[dict[Any, Any], None, None]:
        """Call `work` with each value of `given`, and yield dictionaries of the finished calls' results, by key.

        Each call needs one core and, if `on_gpu`, one GPU.
        """


class CustomCluster(Backend):
    """Submits all tasks to a user-defined `Cluster` at once."""

    slots = sys.maxsize

    def __init__(self, cluster: Cluster):
        self.cluster = cluster
        self.orders: list[SerializedTask] = []
        self.futures: dict[int, Future[TaskResult]] = {}
        self.batches: Generator[dict[int, TaskResult], None, None] | None = None

    def start(self, task: Task, resources: Resources, progress: Progress) -> Future[TaskResult]:
        self.orders.append(SerializedTask.of(task))
        return self.futures.setdefault(len(self.futures), Future())

    def poll(self) -> None:
        if self.batches is None:
            on_gpu = any(order.identity.device == "cuda" for order in self.orders)
            self.batches = self.cluster.ended(simulate_remotely, dict(enumerate(self.orders)), on_gpu)
        batch = next(self.batches, None)
        if batch is None:
            raise RunError("cluster: finished without returning the results of some tasks")
        for number, outcome in batch.items():
            self.futures.pop(number).set_result(outcome)
        if not self.futures:
            list(self.batches)  # lets it clean up
            self.orders = []
            self.batches = None

    def cancel(self) -> None:
        if self.batches is not None:
            self.batches.close()


class SerializedTask(NamedTuple):
    """A task as plain data, with the working directory and the module search path of the sending process."""

    identity: Identity
    name: str
    seed: int
    directory: str
    path: list[str]
    values_budget: float
    scored_on: str

    @classmethod
    def of(cls, task: Task) -> Self:
        path = [folder or os.getcwd() for folder in sys.path]
        device = local_device(task.identity.device)
        identity = task.identity.with_first_step(task.scenario, device)
        return cls(identity, task.name, task.seed, os.getcwd(), path, task.values_budget, device)

    def task(self) -> Task:
        """Rebuild the task from this process's files, code and package versions."""
        if os.path.isdir(self.directory):
            os.chdir(self.directory)
        sys.path += [folder for folder in self.path if folder not in sys.path and os.path.exists(folder)]
        scenario = Scenario.parse(self.identity.scenario, alone=False)
        identity = Identity.of(scenario, self.identity.with_gradients, self.identity.executor, self.identity.real)
        identity = identity.with_first_step(scenario, self.scored_on)
        self._warn_of_other_values(identity)
        sent = {name: digest for name, digest in self.identity.inputs.items() if is_value(name)}
        identity = identity._replace(device=self.identity.device, inputs=without_values(identity.inputs) | sent)
        return Task(scenario, identity, self.name, self.seed, self.values_budget)

    def _warn_of_other_values(self, here: Identity) -> None:
        """Name the values in imported modules that differ here. Unlike those of the script, they are not sent along."""
        for name, digest in self.identity.inputs.items():
            module = source_of(name).partition(":")[0] if is_value(name) else ""
            is_imported = module != "__main__" or label_of(name).partition(".")[0] in {"environ", *sys.modules}
            is_other = here.inputs.get(name, digest) != digest and not digest.startswith(UNKNOWN)
            if module and is_imported and is_other and not is_ignored(name) and label_of(name) != "sys.argv":
                warn_once(
                    f"`{label_of(name)}` has another value in the processes that run the tasks, because they import "
                    "your modules again; if it affects the results, repeat the run with jobs=1 and force"
                )

    def same_task(self) -> Task:
        """Rebuild the task on a remote machine. Raises InputError if its results would differ there."""
        task = self.task()
        training = {name: arm for name, arm in task.scenario.arms.items() if arm.problem}
        device = None
        if task.with_gradients:
            auto = device_of_run(training, begun_on=self.identity.device)
            device = TrainingFactory(training, task.identity.executor, auto=auto).device
        changes = task.identity._replace(device=device).changes(self.identity)
        local = task.identity.versions["gossim"]
        if local != (first := self.identity.versions["gossim"]):
            changes.append(f"version of gossim was {first} and is {local}")
        if changes:
            raise InputError(f"{platform.node()} differs from the machine of the command: {list_changes(changes)}")
        return task


@one_call()
def simulate_remotely(order: SerializedTask) -> TaskResult:
    """Run a task on a machine without the run directory. Exceptions are returned as gossim's error types."""
    try:
        outcome = simulate(order.same_task(), Resources(threads=1), NoProgress())
    except Exception as error:  # a user's module may raise anything
        entry: TaskEntry = {"arm": order.name, "seed": order.seed, "status": "failed"}
        outcome = TaskResult(entry, Recording(order.name, order.seed).recorded(), error)
    raised = outcome.raised
    task = f"arm '{order.name}', seed {order.seed}"
    if isinstance(raised, KeyboardInterrupt):
        raise raised
    if isinstance(raised, OutOfMemory | GpuFailed):
        return outcome
    if isinstance(raised, InputError):
        return outcome._replace(raised=ScenarioRejected(f"{task}: {raised}"))
    return outcome._replace(raised=raised and RunError(f"{task}: {error_line(raised)}"))
