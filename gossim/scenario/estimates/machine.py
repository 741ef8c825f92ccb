"""Detect the cores, memory and GPUs that this process may use."""

from __future__ import annotations

import ctypes
import math
import os
import re
import sys
from collections.abc import Iterator
from contextlib import suppress
from importlib.util import find_spec
from pathlib import Path, PurePosixPath

CGROUP = Path("/sys/fs/cgroup")

PROCESS_CGROUP = Path("/proc/self/cgroup")
"""The file in which Linux lists the control group of this process."""

MEMORY_LIMITS = ("memory.max", "memory.limit_in_bytes")
"""The file with the memory limit of a control group, in cgroup v2 and v1."""

LAUNCHED = ("TORCHELASTIC_RUN_ID", "LOCAL_RANK")
"""Environment variables that torchrun sets. It starts one process per core or device itself."""


def cores() -> int:
    """Return the number of cores that this process may use, from its affinity and the quota of its control groups."""
    allowed = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
    return max(1, min([allowed, *_cpu_quotas()]))


def machine_bytes() -> float:
    """Return the memory that this process may use: physical memory, or less under a cgroup or `ulimit -v`."""
    import psutil

    limits = [limit for group in _cgroups("memory") for name in MEMORY_LIMITS for limit in _integers(group / name)]
    if hasattr(psutil, "RLIMIT_AS"):  # Linux and FreeBSD
        address_space, _ = psutil.Process().rlimit(psutil.RLIMIT_AS)
        if address_space != psutil.RLIM_INFINITY:
            limits.append(address_space)
    return float(min([psutil.virtual_memory().total, *limits]))


def torch_threads() -> int:
    """Return the number of threads that torch uses, or will use once it is imported."""
    if torch := sys.modules.get("torch"):
        return int(torch.get_num_threads())
    requested = os.environ.get("OMP_NUM_THREADS", "")
    return max(1, int(requested)) if requested.isdecimal() else cores()


def concurrent_gradients(gradient_bytes: float) -> int:
    """Return how many gradients of this size may be computed at once within an eighth of memory."""
    return max(1, int(machine_bytes() / 8 / max(1.0, gradient_bytes)))


def gpu_bytes() -> float:
    """Return the memory of the current GPU, or infinity without a GPU or before torch is imported."""
    torch = sys.modules.get("torch")
    if torch and torch.cuda.is_available():
        with suppress(Exception):  # a driver may raise anything, which `problems.device.device_named` reports
            return float(torch.cuda.get_device_properties(torch.cuda.current_device()).total_memory)
    return math.inf


def visible_gpus() -> int:
    """Return the number of CUDA devices that torch can use in this process, without importing torch.

    If torch is already imported, its count is used. Otherwise the NVIDIA driver is asked, unless torch was built
    without CUDA. Both honor `CUDA_VISIBLE_DEVICES`, and neither allocates GPU memory.
    """
    if torch := sys.modules.get("torch"):
        return int(torch.cuda.device_count()) if torch.cuda.is_available() else 0
    return _driver_gpus() if torch_supports_cuda() else 0


def under_torchrun() -> bool:
    """Return whether torchrun started this process."""
    return any(name in os.environ for name in LAUNCHED)


def torch_supports_cuda() -> bool:
    """Return whether the installed torch is a CUDA build, according to its `version.py`."""
    spec = find_spec("torch")
    source = _read(Path(spec.origin).with_name("version.py")) if spec and spec.origin else ""
    return re.search(r"^cuda\b[^=]*= *['\"]", source, re.MULTILINE) is not None


def _driver_gpus() -> int:
    """Return the number of devices that the NVIDIA driver exposes to this process, or 0 without a working driver."""
    try:
        driver = ctypes.CDLL("nvcuda.dll" if sys.platform == "win32" else "libcuda.so.1")
    except OSError:
        return 0
    count = ctypes.c_int(0)
    failed = driver.cuInit(0) or driver.cuDeviceGetCount(ctypes.pointer(count))
    return 0 if failed else count.value


def _cpu_quotas() -> Iterator[int]:
    """Yield the CPU quota, in whole cores, of each control group of this process that has one."""
    for group in _cgroups("cpu"):
        v1 = _integers(group / "cpu.cfs_quota_us") + _integers(group / "cpu.cfs_period_us")
        match _integers(group / "cpu.max") or v1:
            case [quota, period]:
                yield quota // period


def _cgroups(controller: str) -> set[Path]:
    """Return the directories of this process's control groups and of their ancestors, whose limits all apply.

    cgroup v2 has a single hierarchy, and v1 one per controller. A container may see its own group as the root.
    """
    groups = {CGROUP, CGROUP / controller}
    for controllers, name in re.findall(r"^\d+:([^:]*):/(.*)$", _read(PROCESS_CGROUP), re.MULTILINE):
        if not controllers or controller in controllers.split(","):
            root = CGROUP / controller if controllers else CGROUP
            path = PurePosixPath(name)
            groups.update(root / ancestor for ancestor in (path, *path.parents))
    return groups


def _integers(file: Path) -> list[int]:
    """Return the numbers in a cgroup file, without `max` and `-1`, which mean unlimited."""
    return [int(word) for word in _read(file).split() if word.isdecimal()]


def _read(file: Path) -> str:
    """Return the content of a file, or an empty string if this system does not provide it."""
    try:
        return file.read_text(encoding="utf-8", errors="surrogateescape")
    except OSError:
        return ""
