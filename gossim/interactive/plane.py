"""The numeric plane of a trace: NumPy if it suffices, and otherwise the reference executor."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

import numpy as np

from ..base.errors import NeedsTorch
from ..base.rng import Purpose, stream
from ..numeric.in_numpy import NumpyExecutor, problem_of
from ..numeric.in_numpy.plane import NumpyFactory
from ..numeric.recorder import Recorder
from ..program import Op, Probe
from ..scenario.arm import Arm
from ..tables.probe_rows import Observations
from ..timing.vectors.readings import Evaluate

MAX_SHOWN = 2
"""A vector with more coordinates is shown by its projection on one random direction, which keeps merges linear."""


def runs_in_numpy(arm: Arm) -> bool:
    """Return whether an arm's problem and probes need no torch. Its algorithm may still raise NeedsTorch."""
    try:
        NumpyFactory().check(arm, [0])
    except NeedsTorch:
        return False
    return True


class Plane:
    """Records probes. This base class has no rows, and serves a scenario without a problem.

    Attributes:
        evaluate: Computes the values that the nodes read.
    """

    evaluate: Evaluate | None = None

    def __init__(self, seed: int):
        self.observed = Observations("", seed)

    def run(self, ops: Sequence[Op]) -> None:
        """Execute operations. Raises Diverged at a probe whose measurements are not finite."""
        for op in ops:
            if isinstance(op, Probe):
                self.observed.add(op.stats)

    def shown(self, row: int) -> list[float]:
        """Return the coordinates by which the page shows a row."""
        return []

    def probes(self) -> list[dict[str, Any]]:
        """Return the rows of the table `probes` so far."""
        return list(self.observed.rows("probes"))

    def landmarks(self) -> dict[str, Any]:
        """Return the number of parameters and, where they are known, the point to reach and the curvature there."""
        return {"dim": 0}


class _WithRows(Plane):
    def __init__(self, arm: Arm, seed: int, problem: Any, executor_for: Callable[[Any], Any]):
        super().__init__(seed)
        recorder = Recorder.from_arm(problem, self.observed, arm, seed)
        self.problem = recorder.problem  # it leaves out faulty workers
        self.executor = executor_for(recorder.measure)
        self.direction: np.ndarray | None = None
        if problem.dim > MAX_SHOWN:
            signs = stream(seed, Purpose.PROJECTION).choice(np.array([-1, 1], np.float32), problem.dim)
            self.direction = signs / np.float32(math.sqrt(problem.dim))

    def run(self, ops: Sequence[Op]) -> None:
        self.executor.run(ops)

    def shown(self, row: int) -> list[float]:
        return self._projected(self.executor.rows[row])

    def landmarks(self) -> dict[str, Any]:
        landmarks = {"dim": self.problem.dim}
        for name in ("true_mean", "optimum"):
            if (point := getattr(self.problem, name, None)) is not None:
                landmarks[name] = self._projected(point)
        if "optimum" in landmarks and self.problem.dim == MAX_SHOWN:
            curvatures = self._array(self.problem.curvatures)
            landmarks["hessian"] = (np.diag(curvatures) if curvatures.ndim == 1 else curvatures).tolist()
            landmarks["own_optima"] = np.unique(self._array(self.problem.own_optima), axis=0).tolist()
        return landmarks

    def _projected(self, vector: Any) -> list[float]:
        values = self._array(vector)
        if self.direction is None:
            return values.tolist()
        with np.errstate(all="ignore"):  # probes detect divergence
            return [float(values @ self.direction)]

    def _array(self, vector: Any) -> np.ndarray:
        return vector


class NumpyPlane(_WithRows):
    """The plane of an arm that `runs_in_numpy`."""

    def __init__(self, arm: Arm, seed: int):
        problem = problem_of(arm, seed)
        super().__init__(arm, seed, problem, partial(NumpyExecutor, problem))
        self.evaluate = self.executor.read


class TorchPlane(_WithRows):
    """The plane of any arm that has a problem."""

    def __init__(self, arm: Arm, seed: int):
        from ..numeric.expressions import read
        from ..numeric.reference import Reference
        from ..problems.build import build, device_named
        from ..problems.threads import one_thread
        from ..scenario.estimates.device_choice import device_of_run

        assert arm.problem is not None
        with one_thread():  # initial parameters must not depend on the number of cores
            problem = build(arm.problem, arm.workers, seed, arm.precision, device_named(device_of_run({"": arm})))
        super().__init__(arm, seed, problem, partial(Reference, problem))
        self.evaluate = partial(read, problem, self.executor)

    def _array(self, vector: Any) -> np.ndarray:
        return vector.cpu().numpy()
