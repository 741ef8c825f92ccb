"""Test an installation: short training runs on a device, compared with the reference executor on the CPU."""

from __future__ import annotations

import platform
from importlib.metadata import version
from typing import Any, NamedTuple

import numpy as np

from .._version import __version__
from ..base.errors import error_line
from ..base.formatting import readable_bytes
from ..problems import device as devices
from ..problems.build import build
from ..problems.checks.replays import replays_are_exact
from ..problems.settings import ProblemSettings
from ..profiling import Stopwatch
from ..runner.run import run
from ..scenario.estimates.machine import cores, machine_bytes, torch_supports_cuda, visible_gpus

WORKERS = 4

MODELS: dict[str, tuple[dict[str, Any], int]] = {
    "MLP": ({"model": {"name": "mlp", "hidden": [128]}, "data": {"name": "mnist5k"}, "batch_size": 16}, 200),
    "CNN": ({"model": {"name": "resnet", "depth": 8, "width": 8}, "data": {"name": "mnist5k"}, "batch_size": 8}, 24),
    "transformer": (
        {"model": {"name": "gpt", "dropout": 0.1}, "data": {"name": "python_source", "context": 32}, "batch_size": 4},
        24,
    ),
}
"""The `problem` section and the number of gradient steps of each run. All data sets are available offline."""

TOLERANCES = {"float64": 1e-9, "float32": 1e-3}
"""The largest relative error of a loss or consensus distance, against the reference in float64."""

COMPARED = ["train_loss", "test_loss", "consensus_distance"]


class Diagnosis(NamedTuple):
    """The result of the runs of one model.

    Attributes:
        errors: For each dtype, the largest relative difference from the reference over all probes.
        repeats: Whether two runs in float32 gave identical numbers.
        replays: Whether replayed gradients have the bits of ordinary passes, or None if none are replayed.
        obstacle: Why a GPU does not replay them, or None.
        steps_per_s: Gradient steps per second of wall time in float32, without start-up and evaluation.
        reference_steps_per_s: The same for the reference executor on the CPU.
    """

    errors: dict[str, float]
    repeats: bool
    replays: bool | None
    obstacle: str | None
    steps_per_s: float
    reference_steps_per_s: float

    @property
    def faults(self) -> list[str]:
        """A description of each failed comparison."""
        faults = [
            f"in {dtype} it differs from the reference by {error:.1e}, and the tolerance is {TOLERANCES[dtype]:.0e}"
            for dtype, error in self.errors.items()
            if not error <= TOLERANCES[dtype]
        ]
        if not self.repeats:
            faults.append("two identical runs gave different numbers")
        if self.replays is False:
            faults.append("a replayed gradient differs from an ordinary pass")
        return faults


def describe_machine(device: Any, requested: str) -> dict[str, str]:
    """Describe the software and hardware that a run on this torch device would use. `requested` may be `auto`."""
    described = f"{device.type} ({devices.device_name(device)})"
    if devices.is_gpu(device):
        free, total = map(readable_bytes, devices.gpu_memory(device))
        described += f", {free} of {total} free; visible GPUs: {visible_gpus()}"
    elif requested == "auto" and visible_gpus():
        described += f"; {devices.gpu_failure()}"
    elif requested == "auto":
        described += (
            "; PyTorch finds no GPU" if torch_supports_cuda() else "; this build of PyTorch has no CUDA support"
        )
    return {
        "gossim": f"{__version__}, Python {platform.python_version()}, PyTorch {version('torch')}",
        "device": described,
        "cores": str(cores()),
        "memory": readable_bytes(machine_bytes()),
    }


def diagnose(model: str, device: str) -> Diagnosis | str:
    """Train one of `MODELS` on a device and on the CPU. Returns the comparison, or the error that stopped a run."""
    try:
        reference, _ = _train(model, "cpu", "float64", "reference")
        _, reference_rate = _train(model, "cpu", "float32", "reference")
        measured = {dtype: _train(model, device, dtype, "batched")[0] for dtype in TOLERANCES}
        again, rate = _train(model, device, "float32", "batched")  # timed, because the device is now warmed up
        replays, obstacle = _compare_replays(model, device)
    except Exception as error:  # a broken driver may raise anything, and the other models should still be tried
        return error_line(error)
    scales = np.abs(reference).max(axis=0)
    errors = {dtype: float((np.abs(values - reference) / scales).max()) for dtype, values in measured.items()}
    return Diagnosis(errors, np.array_equal(again, measured["float32"]), replays, obstacle, rate, reference_rate)


def _compare_replays(model: str, device: str) -> tuple[bool | None, str | None]:
    """Return the fields `replays` and `obstacle` of a diagnosis."""
    settings = ProblemSettings.model_validate(MODELS[model][0])
    problem = build(settings, WORKERS, 0, "float32", devices.device_named(device))
    are_exact = replays_are_exact(problem, WORKERS) if problem.warm_up_waves else None
    if obstacle := problem.method_entry().get("replay_obstacle"):
        return None, obstacle
    return are_exact, None


def _train(model: str, device: str, dtype: str, executor: str) -> tuple[np.ndarray, float]:
    """Return the `COMPARED` columns of all probes, and the gradient steps per second."""
    problem, steps = MODELS[model]
    scenario = {
        "workers": WORKERS,
        "until": {"gradient_steps": steps},
        "problem": problem | {"evaluate": {"train_samples": 32, "test_samples": 32}},
        "optimizer": {"learning_rate": 0.003, "momentum": 0.9},
        "compute": {"time_s": 1.0},
        "network": {"latency_s": 0.01, "bandwidth_bytes_per_s": None},
        "probe": {"every_s": steps / WORKERS / 2},
        "dtype": dtype,
        "device": device,
        "arms": {"gossip": {"algorithm": {"name": "gosgd_push", "push_probability": 0.3}}},
    }
    stopwatch = Stopwatch()
    probes = run(scenario, executor=executor, stopwatch=stopwatch, quiet=True).probes
    seconds = stopwatch.read()
    stepping_s = sum(seconds.get(share, 0.0) for share in ("events", "scheduling", "gradients", "combining"))
    return probes[COMPARED].to_numpy(float), steps / stepping_s
