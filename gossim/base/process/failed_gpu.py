"""Recognize that this process cannot use the GPU. This module does not import torch.

CUDA reports a failed kernel at some later call, and then at every call. So neither the text nor the place of an
exception says anything about the cause, and a retry would fail too.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import contextmanager

from ..errors import GpuFailed

ASSERTED = "device-side assert"
"""What CUDA reports after an assertion in a kernel."""


def kernel_error() -> str | None:
    """Run one small kernel on the current GPU, and return CUDA's error, or None if it ran. torch must be imported."""
    try:
        sys.modules["torch"].ones(2, device="cuda").sum().item()
    except Exception as error:  # a driver may raise anything
        return str(error).strip().partition("\n")[0]  # further lines are advice on debugging kernels
    return None


def gpu_failure_in(device: str | None, where: object = None) -> GpuFailed | None:
    """Return the error for the user if work on this type of device has left the GPU unusable, and otherwise None."""
    torch = sys.modules.get("torch")
    if device != "cuda" or torch is None or not torch.cuda.is_initialized():
        return None
    cause = kernel_error()
    if cause is None or "out of memory" in cause:
        return None

    if ASSERTED in cause:
        event = "asserted on the GPU, as one does for an index out of range, or for a loss that rejects NaN"
    else:
        event = f"failed on the GPU ({cause})"
    prefix = f"{where}: " if where else ""
    return GpuFailed(
        f"{prefix}an operation {event}. CUDA does not say which; the same run with --device cpu shows it. This process "
        "cannot use the GPU again, so a notebook needs a restart."
    )


def raise_if_gpu_failed(device: str | None, where: object = None) -> None:
    """Raise GpuFailed if work on this type of device has left the GPU unusable."""
    if failure := gpu_failure_in(device, where):
        raise failure from None


@contextmanager
def reporting_failed_gpu(device: str | None, where: object = None) -> Iterator[None]:
    """Raise GpuFailed if a `with` block leaves the GPU unusable, in place of any exception of the block."""
    try:
        yield
    except Exception:
        raise_if_gpu_failed(device, where)
        raise
    raise_if_gpu_failed(device, where)  # the block may have caught the exception, or ended before it
