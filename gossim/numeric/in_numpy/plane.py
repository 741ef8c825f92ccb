"""Connect the NumPy executor to a run."""

from __future__ import annotations

import platform
from collections.abc import Sequence

import numpy as np

from ...base.errors import InputError, NeedsTorch
from ...base.process.gc_control import gc_paused
from ...problems.point_precision import float32_warnings
from ...program import Op
from ...scenario.arm import Arm
from ...tables.probe_rows import Observations
from ..plane_protocol import Plane, Snapshot
from ..recorder import Recorder
from .executor import NumpyExecutor
from .problems import problem_of


def require_supported(arm: Arm) -> None:
    """Raise NeedsTorch if a setting of an arm, other than its problem and its algorithm, needs PyTorch."""
    needs = {
        "dtype": arm.precision == "tf32" or _has_rounded_points(arm),
        "device": arm.device == "cuda",
        "save_models": arm.save_models != "none",
        "probe.gradient_gap": arm.probe.gradient_gap,
        "probe.running_average": arm.probe.running_average,
        "probe.measures": arm.probe.measures,
    }
    for key, is_needed in needs.items():
        if is_needed:
            raise NeedsTorch(f"{key}: needs PyTorch; the executor 'numpy' only trains and probes")


def _has_rounded_points(arm: Arm) -> bool:
    """Return whether float32 changes the workers' points. Only a run with PyTorch warns of that, or rejects it."""
    if arm.precision != "float32" or arm.problem is None:
        return False
    try:
        return bool(float32_warnings(arm.problem, arm.problem.parameters() or 1, arm.workers, seed=0))
    except InputError:
        return True


class NumpyFactory:
    """The counterpart of `TrainingFactory` without PyTorch."""

    device = "cpu"
    device_name = platform.machine()

    def check(self, arm: Arm, seeds: Sequence[int]) -> None:
        """Raise NeedsTorch if the arm's problem or a measurement needs PyTorch."""
        require_supported(arm)
        problem_of(arm, seeds[0])

    def plane(self, arm: Arm, seed: int, observed: Observations) -> Plane:
        problem = problem_of(arm, seed)
        return _NumpyPlane(NumpyExecutor(problem, Recorder.from_arm(problem, observed, arm, seed).measure))


class _NumpyPlane:
    def __init__(self, executor: NumpyExecutor):
        self.executor = executor
        self.read = executor.read
        self.run_context = gc_paused

    def run(self, ops: Sequence[Op], live: Sequence[int] | None = None) -> None:
        self.executor.run(ops)

    def snapshot(self, rows: Sequence[int]) -> Snapshot:
        return Snapshot({}, [self.executor.values(rows)])

    def restore(self, rows: Sequence[int], values: np.ndarray) -> None:
        self.executor.restore(rows, values)
