"""The numeric plane of a run: real gradients by torch, or none at all."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from functools import partial
from typing import TYPE_CHECKING, Any, Protocol

import numpy as np

from ..errors import InputError, RunError
from ..process.gc_control import collector_resting
from ..process.global_rng import PROCESS
from ..profiling import Stopwatch
from ..program import Op, Probe
from ..scenario.arm import Arm
from ..tables.probe_rows import Observations

if TYPE_CHECKING:  # torch
    from ..problems.problem import Problem
    from .divided import RowExchange


class Plane(Protocol):
    """Executes the windows of a program, inside `tuned`."""

    def run(self, ops: Sequence[Op], live: Sequence[int] | None = None) -> None:
        """Execute a window. Of all rows, only those that are `live` are read after it."""

    def values(self, rows: Sequence[int]) -> np.ndarray:
        """Return the contents of these rows, `(rows, dim)`."""

    def restore(self, rows: Sequence[int], values: np.ndarray) -> None:
        """Set these rows to `values`, `(rows, dim)`."""

    def tuned(self) -> AbstractContextManager[None]: ...


class Nothing:
    """A run without gradients: only the probes of a program are used. torch is not imported."""

    device, device_name = "none", "none"

    def check(self, arm: Arm, seeds: Sequence[int]) -> None:
        """Do nothing, because nothing can be wrong."""

    def plane(self, arm: Arm, seed: int, observed: Observations) -> Plane:
        return _ProbesOnly(observed)


class _ProbesOnly:
    def __init__(self, observed: Observations):
        self.observed = observed
        self.tuned = collector_resting

    def run(self, ops: Sequence[Op], live: Sequence[int] | None = None) -> None:
        for op in ops:
            if isinstance(op, Probe):
                self.observed.add(op.stats)

    def values(self, rows: Sequence[int]) -> np.ndarray:
        return np.zeros((len(rows), 0))

    def restore(self, rows: Sequence[int], values: np.ndarray) -> None:
        """Do nothing, because there are no rows."""


class Gradients:
    """Real gradients, by the executor with this name, with or without a stopwatch.

    With an `exchange`, several processes carry out each arm with a seed together.
    """

    def __init__(
        self,
        arms: dict[str, Arm],
        executor: str,
        stopwatch: Stopwatch | None = None,
        exchange: RowExchange | None = None,
    ):
        from ..problems.device import device_name, device_named
        from .batched import Batched
        from .reference import Reference

        self.exchange = exchange
        executors: dict[str, Any] = {"batched": Batched, "reference": Reference}
        if executor not in executors:
            raise InputError(f"executor = {executor!r}: must be one of {', '.join(executors)}")
        self.executor = executors[executor]
        if stopwatch is not None:
            from .profiled import ProfiledBatched, ProfiledReference

            timed = {"batched": ProfiledBatched, "reference": ProfiledReference}[executor]
            self.executor = partial(timed, stopwatch)
        self.devices = {arm.device: device_named(arm.device) for arm in arms.values()}
        first = next(iter(self.devices.values()))
        self.device, self.device_name = first.type, device_name(first)
        self.divided: list[tuple[Any, int]] = []  # data, and a number of workers among whom they can be divided

    def check(self, arm: Arm, seeds: Sequence[int]) -> None:
        """Raise InputError unless the arm's model and data can be loaded and fit together."""
        from ..problems.build import check_gradients, check_partitions
        from ..problems.checks.check import unused_parameters
        from .runtime import repeatable, threads_for

        assert arm.problem is not None
        device = self.devices[arm.device]
        if arm.dtype == "tf32" and device.type != "cuda":
            raise InputError(f"dtype = tf32: is a way of GPUs, and the device here is {device.type}; use float32")
        division = (arm.problem.data, arm.workers)
        if division not in self.divided:
            check_partitions(arm.problem, arm.workers, seeds)
            self.divided.append(division)
        with PROCESS, repeatable(device, "float32"):  # TF32 would exceed the tolerances of the checks
            problem = self.problem(arm, seeds[0])
            with threads_for(problem):
                check_gradients(problem)
                spare = unused_parameters(problem) if getattr(arm.optimizer, "weight_decay", 0) else []
        if spare:
            raise InputError(
                f"problem.model: the loss does not depend on '{spare[0]}', to which torch's optimizers apply no weight "
                "decay; remove it, or set optimizer.weight_decay to 0"
            )

    def plane(self, arm: Arm, seed: int, observed: Observations) -> Plane:
        from .divided import Divided
        from .recorder import Recorder

        problem = self.problem(arm, seed)
        recorder = Recorder.of(problem, observed, arm, seed)
        if self.exchange is not None:
            return Executed(problem, Divided(self.executor, recorder, arm.workers, self.exchange), arm.dtype)
        return Executed(problem, self.executor(problem, recorder.measure), arm.dtype)

    def problem(self, arm: Arm, seed: int, like: Problem | None = None) -> Problem:
        """Build the problem of an arm, with the samples of one `like` it."""
        from ..problems.build import build
        from ..problems.threads import one_thread

        assert arm.problem is not None
        with PROCESS, one_thread():  # initial parameters must not depend on the number of cores
            return build(arm.problem, arm.workers, seed, arm.dtype, self.devices[arm.device], like)


class Executed:
    """An executor. While it runs a window, the process is set up for its problem and the arm's `dtype`.

    These settings belong to the process. So threads that run scenarios at the same time take turns, one window each.
    """

    def __init__(self, problem: Problem, executor: Any, dtype: str):
        self.problem, self.executor, self.dtype = problem, executor, dtype

    @contextmanager
    def tuned(self) -> Iterator[None]:
        """Raise RunError after a `with` block in which your own network has become another function."""
        before = self._fingerprint()
        with collector_resting():
            yield
        if before is not None and not self.problem.is_repetition(before, self._fingerprint()):
            raise RunError(
                "problem: network or loss give other numbers than before the run, for the same parameters and samples, "
                "so these results are not those of torch's own loop; nothing may depend on earlier calls"
            )

    def _fingerprint(self) -> Any:
        from ..problems.checks.check import fingerprint
        from ..problems.threads import one_thread
        from .runtime import repeatable

        with PROCESS, one_thread(), repeatable(self.problem.device, self.dtype):
            return fingerprint(self.problem)

    def run(self, ops: Sequence[Op], live: Sequence[int] | None = None) -> None:
        from .runtime import repeatable, threads_for

        with PROCESS, threads_for(self.problem), repeatable(self.problem.device, self.dtype):
            self.executor.run(ops, live)

    def values(self, rows: Sequence[int]) -> np.ndarray:
        values: np.ndarray = self.executor.values(rows).cpu().numpy()
        return values

    def restore(self, rows: Sequence[int], values: np.ndarray) -> None:
        import torch

        self.executor.restore(rows, torch.from_numpy(values).to(self.problem.device))
