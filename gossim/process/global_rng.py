"""The global generators of torch, numpy and Python, from which modules and networks may draw."""

from __future__ import annotations

import importlib
import random
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from types import ModuleType

PROCESS = threading.RLock()
"""Held by the thread that uses this state, because several threads may run scenarios at the same time."""

UNSEEDED = 67280421310721
"""The seed of torch's generator in a process that has not seeded it."""


@contextmanager
def seeded(key: int) -> Iterator[None]:
    """Start the global generators of torch, numpy and Python from `key` for a `with` block. They are restored
    afterwards.

    Layers draw from torch's generator when they are made, and your own function may draw from any of them. torch is not
    imported for this.
    """
    import numpy as np

    with PROCESS:
        states = np.random.get_state(), random.getstate()  # noqa: NPY002
        torch = sys.modules.get("torch")
        torchs = torch.get_rng_state() if torch else None
        try:
            if torch:
                torch.default_generator.manual_seed(key)
            np.random.seed(key % 2**32)  # noqa: NPY002 (the global generator is what a factory may draw from)
            random.seed(key)
            yield
        finally:
            if torch:
                torch.set_rng_state(torchs)
            np.random.set_state(states[0])  # noqa: NPY002
            random.setstate(states[1])


def module_named(name: str) -> ModuleType:
    """Import a module that a scenario names.

    Its random draws during the import, such as the parameters of a layer, do not depend on what the process has
    imported before. They also leave alone any generator that another thread has started for its own use.

    Args:
        name: The name, such as `package.module`.

    Raises:
        Exception: Any error that the module raises.
    """
    if name in sys.modules:
        return importlib.import_module(name)
    with seeded(UNSEEDED):
        return importlib.import_module(name)
