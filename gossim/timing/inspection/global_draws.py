"""Notice if an algorithm draws from a global random generator, which the seed of the run does not determine."""

from __future__ import annotations

import random
import sys
from typing import Any

import numpy as np

WARNING = (
    "the algorithm draws from a global random generator, so the same seed gives other results in every run; draw from "
    "`w.rng` instead"
)

CHECKED_WINDOWS = 256
"""Only this many windows are checked, because an algorithm that reads values has one in every step."""


class GlobalDraws:
    """Compares the states of the global generators before and after the events of a window."""

    def __init__(self, is_active: bool, mistakes: dict[str, None]):
        self._windows = CHECKED_WINDOWS if is_active else 0
        self._mistakes = mistakes
        self._states: tuple[Any, ...] = ()
        self.begin()

    def begin(self) -> None:
        if self._windows:
            self._states = _states()

    def check(self) -> None:
        """Add a warning if a generator was used since `begin`."""
        if self._windows:
            self._windows -= 1
            if any(now != before for now, before in zip(_states(), self._states, strict=False)):
                self._mistakes[WARNING] = None


def _states() -> tuple[Any, ...]:
    """Return the states of the global generators of Python, NumPy and, if it has been imported, PyTorch."""
    numpy_state: Any = np.random.get_state()  # noqa: NPY002
    states = (random.getstate(), (numpy_state[1].tobytes(), *numpy_state[2:]))

    torch = sys.modules.get("torch")
    if torch is None or not hasattr(torch, "get_rng_state"):
        return states
    return (*states, torch.get_rng_state().numpy().tobytes())
