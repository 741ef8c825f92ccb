"""Seed the global random generators of PyTorch, NumPy and Python, and detect whether a call uses them."""

from __future__ import annotations

import random
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, TypeVar

import numpy as np
import torch

from ...errors import InputError
from ...process.global_rng import GLOBAL_RNG_LOCK, seeded
from ...rng import Purpose
from ...rng import key as key_of

Returned = TypeVar("Returned")

ATTEMPTS = 3
"""The number of times that a detection is tried, because another thread may use the generators meanwhile."""


class CachedDrawsError(InputError):
    """User code caches random numbers between calls."""

    def __init__(self, what: str):
        super().__init__(
            f"{what} draws random numbers at its first call and keeps them, for example in functools.cache, so its "
            "results depend on earlier calls; draw them in the factory without a cache, or from a separate generator "
            "with a fixed seed"
        )


@contextmanager
def torch_seeded(key: int, device: torch.device) -> Iterator[None]:
    """Seed PyTorch's global generators for the CPU and `device` within a `with` block, then restore them."""
    on_gpu = device.type == "cuda"
    with GLOBAL_RNG_LOCK, torch.random.fork_rng(devices=[device] if on_gpu else []):
        torch.default_generator.manual_seed(key)
        if on_gpu:
            with torch.cuda.device(device):
                torch.cuda.manual_seed(key)
        yield


def generator_states() -> dict[str, Any]:
    """Return the states of PyTorch's and NumPy's global generators. Python's is omitted: other threads often use it."""
    cuda = torch.cuda.get_rng_state_all() if torch.cuda.is_initialized() else []
    numpy_state: Any = np.random.get_state()  # noqa: NPY002 (the legacy global generator is the one to inspect)
    torch_states = [state.numpy().tobytes() for state in (torch.get_rng_state(), *cuda)]
    return {"torch": torch_states, "numpy": (numpy_state[1].tobytes(), *numpy_state[2:])}


def generator_moved_by(call: Callable[[], object]) -> str | None:
    """Return the library whose global generator the call uses or seeds: `torch`, `numpy`, `Python`, or None."""
    for attempt in range(ATTEMPTS):
        with seeded(key_of(attempt, Purpose.INITIALISATION)):  # an unusual seed, so that reseeding is detected
            before = generator_states() | {"Python": random.getstate()}
            call()
            after = generator_states() | {"Python": random.getstate()}
        if after == before:
            return None
    return next(name for name in before if before[name] != after[name])


def reject_cached_draws(what: str, call: Callable[[], Returned]) -> Returned:
    """Return the result of `call`. Raises CachedDrawsError if a second call consumes different random numbers."""
    final_states, gpus = [], range(torch.cuda.device_count() if torch.cuda.is_initialized() else 0)
    for _ in range(2):
        with GLOBAL_RNG_LOCK, torch.random.fork_rng(gpus), seeded(0):
            before, result = generator_states(), call()
            final_states.append(generator_states())
        if final_states[-1] == before:
            break
    if final_states[-1] != final_states[0]:
        raise CachedDrawsError(what)
    return result
