"""Seeding of the global random generators of torch, numpy and Python, which user modules and models may use."""

from __future__ import annotations

import importlib
import random
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from types import ModuleType

GLOBAL_RNG_LOCK = threading.RLock()
"""Lock held while a thread uses the global generators, because several threads may run scenarios at once."""

UNSEEDED = 67280421310721
"""The default seed of torch's global generator."""


@contextmanager
def seeded(key: int) -> Iterator[None]:
    """Seed the global generators of torch, numpy and Python with `key`, and restore them after the `with` block.

    Layers draw their initial weights from torch's generator, and a user-defined function may draw from any of the
    three. torch is seeded only if it has already been imported.
    """
    import numpy as np

    with GLOBAL_RNG_LOCK:
        states = np.random.get_state(), random.getstate()  # noqa: NPY002
        torch = sys.modules.get("torch")
        torch_state = torch.get_rng_state() if torch else None
        try:
            if torch:
                torch.default_generator.manual_seed(key)
            np.random.seed(key % 2**32)  # noqa: NPY002 (a factory may draw from the global generator)
            random.seed(key)
            yield
        finally:
            if torch:
                torch.set_rng_state(torch_state)
            np.random.set_state(states[0])  # noqa: NPY002
            random.setstate(states[1])


def import_seeded(name: str) -> ModuleType:
    """Import a module that a scenario names, with the global generators seeded.

    Random numbers drawn during the import, such as the parameters of a layer, then do not depend on what the process
    imported earlier. Nor do they disturb a generator that another thread has seeded.

    Args:
        name: The module name, such as `package.module`.

    Raises:
        Exception: Any error that the module raises.
    """
    if name in sys.modules:
        return importlib.import_module(name)
    with seeded(UNSEEDED):
        return importlib.import_module(name)
