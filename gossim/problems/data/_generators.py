"""Find the random number generators and files that a `Dataset` uses, and control the generators."""

from __future__ import annotations

import gc
import pickle
import random
import sys
from collections import deque
from collections.abc import Container, Iterator
from contextlib import contextmanager
from types import FunctionType, ModuleType
from typing import Any

import numpy as np

from ...base.process.global_rng import GLOBAL_RNG_LOCK
from ...base.process.user_code import global_value

MAX_VISITED = 20_000
MAX_CONTAINER_SIZE = 1000
"""Limits of the search: the objects visited, and the size above which a container is skipped."""

SEED_STEP = 0x9E3779B9
"""The difference between the seeds of two generators. With equal seeds, PyTorch and NumPy would draw the same bits."""


class Generators:
    """The random generators that a `Dataset` may use.

    Attributes:
        all: The global generators of Python, NumPy and PyTorch, followed by those that the `Dataset` reaches.
        of_gpus: The global generator of each GPU, once CUDA is initialized.
    """

    def __init__(self, dataset: object):
        self.all: list[Any] = [random, np.random]
        self.of_gpus: list[Any] = []
        kinds: tuple[type, ...] = (random.Random, np.random.RandomState, np.random.Generator)
        if torch := sys.modules.get("torch"):
            self.all.append(torch.default_generator)
            self.of_gpus += torch.cuda.default_generators if torch.cuda.is_initialized() else ()  # not after a fork
            kinds = (*kinds, torch.Generator)

        # A function such as `random.random` is a method of the global generator.
        known = [*self.all, random.random.__self__, np.random.random.__self__]  # type: ignore[attr-defined]
        self.all += [
            generator
            for generator in reachable(dataset, kinds)
            if not (isinstance(generator, random.SystemRandom) or any(generator is other for other in known))
        ]
        self._of_torch = {number for number, generator in enumerate(self.all) if hasattr(generator, "manual_seed")}

    @contextmanager
    def borrowed(self) -> Iterator[None]:
        """Restore the generators after a `with` block, and keep other threads from using them meanwhile."""
        with GLOBAL_RNG_LOCK:
            generators = self.all + self.of_gpus
            states = [_state(generator) for generator in generators]
            try:
                yield
            finally:
                for generator, state in zip(generators, states, strict=True):
                    _restore(generator, state)

    def seed(self, key: int, used: Container[int] | None = None) -> None:
        """Seed the i-th generator with (`key` + i · SEED_STEP) mod 2³². For GPUs, i is −1.

        The generators of Python and NumPy are slow to seed, and are skipped if `used` lacks their numbers.
        """
        for number, generator in enumerate(self.all):
            seed = (key + number * SEED_STEP) % 2**32
            if number in self._of_torch:
                generator.manual_seed(seed)
            elif used is not None and number not in used:
                continue
            elif isinstance(generator, np.random.Generator):
                generator.bit_generator.state = type(generator.bit_generator)(seed).state
            else:
                generator.seed(seed)
        for generator in self.of_gpus:  # one seed for all, because processes differ in the GPU that they use
            generator.manual_seed((key - SEED_STEP) % 2**32)

    def states(self) -> list[bytes]:
        """Return a value that changes whenever one of the generators is used."""
        states = map(_state, self.all + self.of_gpus)
        return [state.numpy().tobytes() if hasattr(state, "numpy") else pickle.dumps(state) for state in states]


def _state(generator: Any) -> Any:
    if hasattr(generator, "getstate"):
        return generator.getstate()
    if isinstance(generator, np.random.Generator):
        return generator.bit_generator.state
    return generator.get_state() if hasattr(generator, "manual_seed") else generator.get_state(legacy=False)


def _restore(generator: Any, state: Any) -> None:
    if isinstance(generator, np.random.Generator):
        generator.bit_generator.state = state
    else:
        (generator.setstate if hasattr(generator, "setstate") else generator.set_state)(state)


def reachable(dataset: object, kinds: tuple[type, ...]) -> list[Any]:
    """Return the objects of these types that a Dataset reaches by attributes, closures or global variables."""
    matches: list[Any] = []
    queue = deque([dataset])
    seen = {id(dataset): dataset}
    for _ in range(MAX_VISITED):
        if not queue:
            break
        value = queue.popleft()
        if issubclass(type(value), kinds):
            matches.append(value)
        else:
            new = {id(referent): referent for referent in _referents(value) if id(referent) not in seen}
            seen |= new
            queue.extend(new.values())
    return matches


def _referents(value: Any) -> list[Any]:
    """Return the objects that `value` uses, without entering modules or large containers."""
    if type(value) is FunctionType:
        named = [global_value(value.__globals__, name) for name in value.__code__.co_names]
        return [value.__closure__, value.__defaults__, value.__kwdefaults__, *named]
    if issubclass(type(value), np.ndarray):  # a view of a memory map
        return [value.base]
    referents = [] if issubclass(type(value), ModuleType) else gc.get_referents(value)
    return referents if len(referents) <= MAX_CONTAINER_SIZE else []
