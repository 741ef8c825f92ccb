"""Decide which device `device: auto` stands for in a run. Nothing here imports torch."""

from __future__ import annotations

import sys
from collections.abc import Iterable, Mapping

from ...base.formatting import readable_bytes
from ...base.process.call_cache import warn_once
from ..arm import Arm
from .gpu_memory import gpu_memory
from .machine import cores, gpu_bytes, visible_gpus

FEW_NUMBERS = 2**14
"""Up to this number of parameters of all workers, a core finishes an operation in about the time that it takes to
launch a GPU's kernel. It is not measured on a GPU."""


def device_of_run(arms: Mapping[str, Arm], dims: Mapping[str, int] | None = None, begun_on: str | None = None) -> str:
    """Return `cuda` if any of the arms computes on a GPU, and otherwise `cpu`. The arms with `auto` use that device.

    Before torch is imported, every visible GPU is assumed to work and to have enough memory. Afterwards, a warning says
    if it does not.

    Args:
        arms: The arms, by name.
        dims: The number of parameters by arm, for models that must be built before their size is known.
        begun_on: The device type on which an unfinished run began. It continues there if it can.
    """
    training = {name: arm for name, arm in arms.items() if arm.problem}
    if any(arm.device == "cuda" for arm in training.values()):
        return "cuda"
    automatic = {name: arm for name, arm in training.items() if arm.device == "auto"}
    if not automatic or begun_on == "cpu":
        return "cpu"
    if begun_on == "cuda":
        return "cuda" if _has_working_gpu() else "cpu"
    if all(map(_is_faster_on_cpu, automatic.values())) or not _has_working_gpu():
        return "cpu"
    for name, arm in automatic.items():
        needed = sum(gpu_memory(arm, (dims or {}).get(name), gpu_bytes()).values())
        if needed > gpu_bytes():
            warn_once(
                f"device = auto: using the CPU, because arm '{name}' would take about {readable_bytes(needed)} of "
                f"memory, and the GPU has {readable_bytes(gpu_bytes())}; --device cuda --no-limits tries it anyway"
            )
            return "cpu"
    return "cuda"


def processors(devices: Iterable[str]) -> int:
    """Return the number of visible GPUs (at least 1) if any of these `device` values selects a GPU, else of cores."""
    names = set(devices)
    if "cuda" in names or ("auto" in names and _has_working_gpu()):
        return max(1, visible_gpus())
    return cores()


def _is_faster_on_cpu(arm: Arm) -> bool:
    """Return whether the arm has a small problem without data, whose time is that of the calls to PyTorch."""
    assert arm.problem is not None
    dim = arm.problem.parameters()
    if arm.problem.data is not None or dim is None or arm.precision == "tf32":
        return False
    return arm.workers * dim <= FEW_NUMBERS


def _has_working_gpu() -> bool:
    if not visible_gpus():
        return False
    if "torch" not in sys.modules:
        return True
    from ...problems.device import device_named

    return device_named("auto").type == "cuda"
