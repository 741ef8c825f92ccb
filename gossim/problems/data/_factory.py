"""Custom data sets, returned by a factory function that the scenario names."""

from __future__ import annotations

import copy
import inspect
from dataclasses import replace
from typing import Any, ClassVar, NamedTuple

import numpy as np
from pydantic import ConfigDict, model_serializer

from ...errors import InputError, error_line
from ...process.call_cache import call_cache
from ...process.global_rng import UNSEEDED, seeded
from ..imported import import_named
from ..task import Task
from ._arrays import Pair, from_arrays, is_mapped, with_validation
from ._base import Dataset, ReadSpec
from ._randomness import require_deterministic
from ._splits import RULE, is_validation
from ._targets import Tasks, tasks_of


class Parts(NamedTuple):
    """The arrays that a factory returned for each split, and the warnings from reading them."""

    train: Pair
    validation: Pair | None
    test: Pair | None
    notes: tuple[str, ...]


class DataFactory(ReadSpec):
    """A custom data set: a function `package.module:factory` that returns `(train, test)`.

    The other keys of the section are passed as keyword arguments, except `partition` and `task`, which mean the same as
    for `npz`. Each split is either a PyTorch `Dataset` of (input, label) pairs or a pair (inputs, labels) of arrays or
    tensors. If `test` is None, 20% of the samples are held out, as for `npz`. Each call of `gossim.run` reads all
    samples into arrays, so a `Dataset` with random transforms is rejected. The global random generators of PyTorch,
    NumPy and Python are seeded identically in every process before the function is called.

    With `validation: own`, the function returns `(train, validation, test)`. If the function has a parameter named
    `validation`, any other value of that key is passed to it, and gossim holds out no validation split.
    """

    model_config = ConfigDict(extra="allow")
    __pydantic_extra__: dict[str, Any]
    task: Task = "classification"
    validation: Any = None
    accepts_validation_split: ClassVar[bool] = True
    cacheable: ClassVar[bool] = False
    KEY: ClassVar[str] = "problem.data.name"

    def imported(self) -> Any:
        """Import the function. Raises InputError if the import fails or is not allowed."""
        return import_named(self.KEY, self.name)

    @model_serializer(mode="wrap")
    def _without_default(self, dump: Any) -> Any:
        """Omit `validation` unless it was set: the factory may have such a parameter with a different default."""
        return {key: value for key, value in dump(self).items() if key != "validation" or key in self.model_fields_set}

    @property
    def _passes_validation(self) -> bool:
        if "validation" not in self.model_fields_set or self.validation == "own":
            return False
        try:
            inspect.signature(self.imported()).bind_partial(validation=None)
        except (InputError, TypeError, ValueError):
            return False
        return True

    @property
    def _arguments(self) -> dict[str, Any]:
        return self.__pydantic_extra__ | ({"validation": self.validation} if self._passes_validation else {})

    @property
    def validates(self) -> bool:
        return self.validation is not None and not self._passes_validation

    def notes(self) -> tuple[str, ...]:
        passed = f"{self._error_prefix}: takes the argument `validation`, so gossim holds out no validation split"
        return (*super().notes(), *([passed] if self._passes_validation else []))

    def load(self) -> Dataset:
        if self.validates and not is_validation(self.validation):
            raise InputError(f"problem.data.validation = {self.validation!r}: {RULE}")
        train, validation, test, notes = call_cache().pop(("parts", self._call_string), None) or self._seeded_parts()
        data = from_arrays(self._error_prefix, train, test, self.task)
        data = replace(data, notes=(*data.notes, *notes))
        return with_validation(self._error_prefix, data, validation) if validation else data

    def tasks(self) -> Tasks:
        if ("tasks", self._call_string) not in call_cache():
            train, _, test, _ = call_cache()["parts", self._call_string] = self._seeded_parts()
            are_tokens = train[0].dtype.kind in "iu" and train[0].shape == train[1].shape
            call_cache()["tasks", self._call_string] = tasks_of([part[1] for part in (train, test) if part], are_tokens)
        tasks: Tasks = call_cache()["tasks", self._call_string]
        return tasks

    def _seeded_parts(self) -> Parts:
        with seeded(UNSEEDED):  # the factory may draw random numbers; every process must get the same data
            return self._parts()

    @property
    def _call_string(self) -> str:
        return f"{self.name}({self.__pydantic_extra__!r}, {self.validation!r})"

    @property
    def _error_prefix(self) -> str:
        return f"{self.KEY} = {self.name!r}"

    def _parts(self) -> Parts:
        factory, place = self.imported(), self._error_prefix
        try:
            returned = factory(**copy.deepcopy(self._arguments))  # the factory may mutate its arguments
        except (Exception, SystemExit) as error:  # user code may raise anything
            raise InputError(f"{place}: cannot be called: {error_line(error)}") from None
        parts = ["train", "validation", "test"] if self.validation == "own" else ["train", "test"]
        if not isinstance(returned, tuple | list) or len(returned) != len(parts):
            hint = (
                f": it has {len(returned)} items; use three with validation: own" if isinstance(returned, tuple) else ""
            )
            raise InputError(f"{place}: returned a {type(returned).__name__}, not ({', '.join(parts)}){hint}")
        train, *validation, test = returned
        pairs = (
            _to_inputs_and_labels(place, train),
            _to_inputs_and_labels(place, validation[0]) if validation else None,
            None if test is None else _to_inputs_and_labels(place, test),
        )
        arrays = dict(zip(("train", "validation", "test"), pairs, strict=True))
        notes: list[str] = []
        for name, part in zip(parts, returned, strict=True):
            if pair := arrays[name]:
                notes += _check_reads(f"{place}: {name} set", part, pair)
        return Parts(*pairs, tuple(notes))


def _to_inputs_and_labels(place: str, part: Any) -> Pair:
    """Convert one split to an array of inputs and an array of labels."""
    try:
        if _is_pair(part):
            return _to_array(part[0]), _to_array(part[1])
    except Exception as error:  # the type depends on the library, e.g. PyTorch for a sparse tensor
        raise InputError(f"{place}: inputs and labels cannot be converted to arrays: {error_line(error)}") from None
    if not (hasattr(part, "__len__") and hasattr(part, "__getitem__")):
        kind = type(part).__name__
        raise InputError(f"{place}: a split is a {kind}, neither a torch Dataset with a length nor (inputs, labels)")
    try:
        samples = [_unpack_sample(part[number]) for number in range(len(part))]
        inputs, labels = zip(*samples, strict=True)
        return np.stack([_to_array(x) for x in inputs]), np.stack([_to_array(y) for y in labels])
    except Exception as error:  # user code may raise anything
        raise InputError(f"{place}: its samples cannot be converted to arrays: {error_line(error)}") from None


def _check_reads(place: str, part: Any, arrays: Pair) -> list[str]:
    """Raise InputError unless reading the split again gives the same `arrays`. Return any warnings."""
    if not _is_pair(part):
        return require_deterministic(place, part, arrays, lambda sample: map(_to_array, _unpack_sample(sample)))
    return [
        note
        for column, array in zip(part, arrays, strict=True)
        if array.ndim and hasattr(column, "__getitem__") and not hasattr(column, "shape")  # a lazy sequence
        for note in require_deterministic(place, column, [array], lambda item: [_to_array(item)])
    ]


def _is_pair(part: Any) -> bool:
    """Return whether a split is a pair (inputs, labels) rather than a sequence of samples."""
    return isinstance(part, tuple | list) and len(part) == 2 and not _are_samples(*part)


def _are_samples(first: Any, second: Any) -> bool:
    """Return whether a split of length two holds two (input, label) samples rather than (inputs, labels).

    Raises TypeError if this is ambiguous.
    """
    if not all(isinstance(item, tuple | list) and len(item) == 2 for item in (first, second)):
        return False
    if np.ndim(first[1]) and np.ndim(second[0]):
        raise TypeError("they could also be two samples; return arrays instead of lists")
    return np.ndim(first[1]) == 0 and np.ndim(first[0]) > 0


def _unpack_sample(sample: Any) -> Pair:
    """Return (input, label). Raises TypeError for any other type: unpacking a dictionary would give its keys."""
    if isinstance(sample, tuple | list) and len(sample) == 2:
        return sample[0], sample[1]
    raise TypeError(f"a sample is a {type(sample).__name__}, not (input, label)")


def _to_array(values: Any) -> np.ndarray:
    """Convert to a NumPy array. Tensors may be on any device, and memory maps are returned unchanged.

    Raises TypeError for masked values, because NumPy would silently return the data under the mask.
    """
    if is_mapped(values):
        return values
    if any(map(np.ma.is_masked, values if isinstance(values, tuple | list) else [values])):
        raise TypeError("some values are masked; fill them in, or remove their samples")
    return np.asarray(values.numpy(force=True) if hasattr(values, "detach") else values)
