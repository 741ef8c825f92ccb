"""Recognize that a process has run out of memory, and release what it no longer needs. Neither imports torch."""

from __future__ import annotations

import gc
import re
import sys
from collections.abc import Iterable
from contextlib import suppress
from weakref import WeakSet

ALLOCATION_FAILED = re.compile(r"DefaultCPUAllocator: |CUDA (driver )?error: out of memory|CU\w+_ALLOC(ATION)?_FAILED")
"""The allocation failures that torch reports as a general `RuntimeError`, so that only the message identifies them:
those of its CPU allocator, and those of CUDA, cuBLAS and cuDNN outside of torch's caching allocator.
"""

_leftovers: WeakSet[object] = WeakSet()


def is_out_of_memory(error: BaseException) -> bool:
    """Return whether an exception reports a failed allocation, in host memory or on a GPU."""
    if isinstance(error, MemoryError):
        return True
    torch = sys.modules.get("torch")
    if torch is None or not isinstance(error, RuntimeError):
        return False
    return isinstance(error, torch.OutOfMemoryError) or ALLOCATION_FAILED.search(str(error)) is not None


def release_memory() -> None:
    """Free unreachable objects, and return torch's cached GPU memory to the driver for other processes to use."""
    gc.collect()
    if torch := sys.modules.get("torch"):
        with suppress(RuntimeError):  # an earlier run may have left the GPU unusable
            torch.cuda.empty_cache()  # does nothing unless CUDA is initialized


def expect_release(objects: Iterable[object]) -> None:
    """Register large objects that should be gone by the next call of `collect_leftovers`."""
    _leftovers.update(objects)


def collect_leftovers() -> None:
    """Collect garbage if a registered object is still alive.

    A user's model or the traceback of a failed task may have a reference cycle. Python's collector counts objects
    instead of bytes, so it would let the tensors of many tasks accumulate.
    """
    if _leftovers:
        gc.collect()
        _leftovers.clear()
