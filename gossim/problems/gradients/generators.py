"""Detect whether a call uses the global random generators of PyTorch, NumPy and Python."""

from __future__ import annotations

import random
from collections.abc import Callable
from typing import Any, TypeVar

import numpy as np
import torch

from ...base.errors import CachedDrawsError
from ...base.process.global_rng import seeded
from ...base.rng import Purpose
from ...base.rng import key as key_of

Returned = TypeVar("Returned")

ATTEMPTS = 3
"""The number of times that a detection is tried, because another thread may use the generators meanwhile."""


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
    final_states = []
    for _ in range(2):
        with seeded(0):
            before = generator_states()
            result = call()
            final_states.append(generator_states())
        if final_states[-1] == before:
            break
    if final_states[-1] != final_states[0]:
        raise CachedDrawsError(what)
    return result
