"""Detect random transforms in a `Dataset`. Reading it into arrays would freeze them at one outcome."""

from __future__ import annotations

import gc
import itertools
import pickle
import random
import sys
import time
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from types import FunctionType, ModuleType
from typing import Any

import numpy as np

from ...errors import InputError, error_line

BLOCK = 256
"""The number of samples read between two comparisons of the generator states."""

EXTRA_PASSES, EXTRA_S = 32, 0.25
"""Limits on the number and the CPU time of the additional passes that look for rarely applied transforms."""

MAX_VISITED, MAX_CONTAINER_SIZE = 20_000, 1000
"""Limits of the search for generators: the objects visited, and the size above which a container is skipped."""

ADVICE = "gossim stores one version of each sample, so remove the transform, or make it the first layer of the model"


def require_deterministic(
    place: str, dataset: Any, stored: Sequence[np.ndarray], fields: Callable[[Any], Iterable[np.ndarray]]
) -> list[str]:
    """Read every sample of a Dataset again, and compare it with the stored one.

    Args:
        place: The name of the Dataset in messages.
        dataset: The Dataset.
        stored: The result of the first pass, an array `(samples, ...)` for each field.
        fields: Converts a sample to an array for each field.

    Returns:
        A warning if reading consumes random numbers although no sample changed.

    Raises:
        InputError: If a sample changes, or cannot be read again.
    """
    if type(dataset) in (list, tuple, getattr(sys.modules.get("torch.utils.data"), "TensorDataset", None)):
        return []
    generators, indices = _reachable_generators(dataset), range(len(stored[0]))

    def compare(index: int) -> None:
        try:
            same = all(
                _are_equal(array[index], field) for array, field in zip(stored, fields(dataset[index]), strict=True)
            )
        except Exception as error:  # user code may raise anything
            raise InputError(f"{place}: sample {index} cannot be read a second time: {error_line(error)}") from None
        if not same:
            raise InputError(f"{place}: sample {index} changes between reads, as with a random transform; {ADVICE}")

    def advances(block: range) -> bool:
        before = [_generator_state(generator) for generator in generators]
        for index in block:
            compare(index)
        return before != [_generator_state(generator) for generator in generators]

    blocks = (indices[first : first + BLOCK] for first in indices[::BLOCK])
    # A Dataset that seeds a generator with the index is deterministic: a repeated read ends in the same state.
    suspects = [index for block in blocks if all(advances(block) for _ in range(2)) for index in block]
    deadline = time.process_time() + EXTRA_S
    for index in itertools.chain(*[suspects or indices] * EXTRA_PASSES):
        if time.process_time() > deadline:
            break
        compare(index)
    warning = f"{place}: reading it draws random numbers, as with a rarely applied random transform; {ADVICE}"
    return [warning] if suspects else []


def _are_equal(stored: Any, field: np.ndarray) -> bool:
    """Compare values. NaN equals itself here, because a later check reports it."""
    return np.array_equal(stored, field) or (field.dtype.kind == "f" and np.array_equal(stored, field, equal_nan=True))


def _reachable_generators(dataset: object) -> list[Any]:
    """Return the global generators, and those that a Dataset reaches by attributes, closures or global variables."""
    generators: list[Any] = [random, np.random]
    kinds: tuple[type, ...] = (random.Random, np.random.RandomState, np.random.Generator)
    if torch := sys.modules.get("torch"):
        generators, kinds = [*generators, torch.default_generator], (*kinds, torch.Generator)
    queue, seen = deque([dataset]), {id(dataset): dataset}
    for _ in range(MAX_VISITED):
        if not queue:
            break
        value = queue.popleft()
        if issubclass(type(value), kinds) and not isinstance(value, random.SystemRandom):  # it is stateless
            generators.append(value)
        else:
            new = {id(referent): referent for referent in _referents(value) if id(referent) not in seen}
            seen |= new
            queue.extend(new.values())
    return generators


def _referents(value: Any) -> list[Any]:
    """Return the objects that `value` uses, without entering modules or large containers."""
    if type(value) is FunctionType:
        named = map(value.__globals__.get, value.__code__.co_names)
        return [value.__closure__, value.__defaults__, value.__kwdefaults__, *named]
    referents = [] if issubclass(type(value), ModuleType) else gc.get_referents(value)
    return referents if len(referents) <= MAX_CONTAINER_SIZE else []


def _generator_state(generator: Any) -> object:
    """Return the state of a generator of Python, NumPy or torch as a comparable value."""
    if hasattr(generator, "getstate"):
        return generator.getstate()
    if isinstance(generator, np.random.Generator):
        return pickle.dumps(generator.bit_generator.state)
    if generator is np.random or isinstance(generator, np.random.RandomState):
        return pickle.dumps(generator.get_state(legacy=False))
    return generator.get_state().numpy().tobytes()
