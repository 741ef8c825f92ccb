"""Seeding of the global random generators of torch, numpy and Python, which user modules and models may use."""

from __future__ import annotations

import importlib
import random
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from torch import device as Device

GLOBAL_RNG_LOCK = threading.RLock()
"""Lock held while a thread uses the global generators, because several threads may run scenarios at once."""

UNSEEDED = 67280421310721
"""The seed of code that must draw the same numbers under every seed of a run, such as imports and data factories."""


@contextmanager
def seeded(key: int, device: Device | None = None) -> Iterator[None]:
    """Seed the global generators of torch, numpy and Python with `key`, and restore them after the `with` block.

    Layers draw their initial weights from torch's generators, and a user-defined function may draw from any of the
    three libraries. `torch_seeded` describes `device`.
    """
    import numpy as np

    with torch_seeded(key, device), ExitStack() as restore:
        restore.callback(np.random.set_state, np.random.get_state())  # noqa: NPY002
        restore.callback(random.setstate, random.getstate())
        np.random.seed(key % 2**32)  # noqa: NPY002 (a factory may draw from the global generator)
        random.seed(key)
        yield


@contextmanager
def torch_seeded(key: int, device: Device | None = None) -> Iterator[None]:
    """Seed the global generators of torch with `key`, and restore them after the `with` block.

    This neither imports torch nor initializes CUDA. If the block does, their generators are seeded at that moment.

    Args:
        key: The seed.
        device: The device on which the block computes. Its generator is seeded, and that of the CPU. By default, those
            of all GPUs are seeded too, because code such as a factory chooses its device itself.
    """
    with GLOBAL_RNG_LOCK, ExitStack() as restore:
        if torch := sys.modules.get("torch"):
            _seed_torch(torch, key, device, restore)
        else:
            restore.enter_context(_AfterImport("torch", lambda torch: _seed_torch(torch, key, device, restore)))
        yield


def _seed_torch(torch: Any, key: int, device: Device | None, restore: ExitStack) -> None:
    if device is None:
        _seed_all_gpus(torch, key, restore)
    elif device.type == "cuda":
        restore.callback(torch.cuda.set_rng_state, torch.cuda.get_rng_state(device), device)
        with torch.cuda.device(device):
            torch.cuda.manual_seed(key)
    restore.callback(torch.set_rng_state, torch.get_rng_state())
    torch.default_generator.manual_seed(key)


def _seed_all_gpus(torch: Any, key: int, restore: ExitStack) -> None:
    gpus = range(torch.cuda.device_count())
    if not gpus:
        return
    if torch.cuda.is_initialized():
        for gpu in gpus:
            restore.callback(torch.cuda.set_rng_state, torch.cuda.get_rng_state(gpu), gpu)
    else:
        # Reading a state would initialize CUDA, whereas torch defers seeding until then. The GPUs have drawn nothing
        # yet, so their state is the seed that `torch.manual_seed` gave to them and to the CPU.
        restore.callback(torch.cuda.manual_seed_all, torch.initial_seed())
    torch.cuda.manual_seed_all(key)


class _AfterImport:
    """Within a `with` block, calls `then(module)` as soon as the module `name` has been imported."""

    def __init__(self, name: str, then: Callable[[ModuleType], None]):
        self.name = name
        self.then = then

    def __enter__(self) -> None:
        sys.meta_path.insert(0, self)

    def __exit__(self, *_: object) -> None:
        sys.meta_path = [finder for finder in sys.meta_path if finder is not self]  # another thread may be iterating

    def find_spec(self, name: str, path: Any = None, target: ModuleType | None = None) -> ModuleSpec | None:
        """Return the spec that the other finders give, with a loader that also calls `then`."""
        if name != self.name or self not in sys.meta_path:
            return None
        others = sys.meta_path[sys.meta_path.index(self) + 1 :]
        spec: Any = next(filter(None, (finder.find_spec(name, path, target) for finder in others)), None)
        if spec is None:
            return None
        load = spec.loader.exec_module

        def load_and_call(module: ModuleType) -> None:
            load(module)
            if self in sys.meta_path:  # an import in another thread may outlast the block
                self.then(module)

        spec.loader.exec_module = load_and_call
        return spec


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
