"""Preserve the variables that a user's function has captured.

A function that is passed to `Vector.map` runs later, when the algorithm has moved on. In `v.map(lambda t: t / step)`,
it must still see the value that `step` had at the call. It therefore runs on copies, and must not change them.
"""

from __future__ import annotations

import copy
import operator
import sys
import types
import zlib
from collections import deque
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import lru_cache, partial
from typing import Any

import numpy as np

from ...base.errors import AlgorithmError, user_location
from ...base.process.user_code import global_value
from ...program.expressions import Callback

CONSTANT = (int, float, complex, str, bytes, range, slice, type, types.NoneType, types.ModuleType)

LIBRARIES = sys.stdlib_module_names | {"numpy", "pandas", "scipy", "torch"}
"""The packages whose functions and objects are used as they are."""

MODULE_NAMES = ("__builtins__", "__name__", "__package__")

CHANGING = frozenset({"alpha", "gradients", "now_s", "round", "steps", "version"})
"""The attributes of a node that are preserved even if no code names them, as with `getattr`."""

MAX_DEPTH = 12
"""How many references are followed from the function. It ends the search in a recursive structure."""

MAX_COPIED_BYTES = 2**16
"""A larger array is not copied, but checked for changes, like a tensor."""

MODIFIED = "it uses a tensor or an array that was modified in place after the call; create a new one instead"
KEEPS_STATE = (
    "it changes a variable outside itself, which would be lost because it runs later, on copies; keep that state in a "
    "vector, and pass it as an argument, as in `state = state.map(function, v)`"
)


def callback_of(function: Callable[..., Any]) -> Callback:
    """Return a callback that behaves as `function` would if it were called now."""
    snapshot = _Snapshot()
    copied = snapshot.of(function, frozenset(), 0)
    return Callback(copied, user_location(), partial(_check, snapshot.versions, snapshot.contents))


def _check(versions: list[tuple[Any, int]], contents: list[tuple[Callable[[], Iterable[Any]], list[Any]]]) -> None:
    if any(_version_of(value) != version for value, version in versions):
        raise ValueError(MODIFIED)
    for get_items, before in contents:
        after = list(get_items())
        if len(after) != len(before) or not all(map(operator.is_, after, before)):
            raise ValueError(KEEPS_STATE)


def _version_of(value: Any) -> int:
    """Return a number that changes when a tensor or an array is modified."""
    return zlib.crc32(value.tobytes()) if isinstance(value, np.ndarray) else value._version


class _Attributes:
    """Stands in for an object of gossim, with the values that some of its attributes had earlier."""

    def __init__(self, original: object, values: dict[str, Any]):
        self._original = original
        vars(self).update(values)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._original, name)


class _Snapshot:
    """Copies values.

    Attributes:
        versions: The tensors and arrays, each with its version.
        contents: For each mutable copy, a function that returns its items, and the items that it has now.
    """

    def __init__(self) -> None:
        self.versions: list[tuple[Any, int]] = []
        self.contents: list[tuple[Callable[[], Iterable[Any]], list[Any]]] = []
        self._copies: dict[int, Any] = {}  # of functions and objects, by the id of the original

    def of(self, value: Any, names: frozenset[str], depth: int) -> Any:
        """Return a copy of `value` for code that uses the attributes `names`."""
        if isinstance(value, CONSTANT) or depth > MAX_DEPTH:
            return value
        if id(value) in self._copies:
            return self._copies[id(value)]

        depth += 1
        if isinstance(value, types.FunctionType):
            return value if _package_of(value) in LIBRARIES else self._function(value, names, depth)
        if isinstance(value, types.MethodType) and isinstance(value.__func__, types.FunctionType):
            owner = self.of(value.__self__, names | _names(value.__func__.__code__), depth)
            return types.MethodType(self.of(value.__func__, names, depth), owner)
        if isinstance(value, partial):
            used = names | _names_in([value.func])
            function, arguments, options = self.of((value.func, value.args, value.keywords), used, depth)
            return partial(function, *arguments, **options)

        if isinstance(value, tuple | list | dict | set | deque):
            return self._container(value, names, depth)
        if isinstance(value, np.ndarray):
            array = value.copy() if value.nbytes <= MAX_COPIED_BYTES else value
            if not array.dtype.hasobject:
                self.versions.append((array, _version_of(array)))
            return array
        if hasattr(type(value), "is_inference"):  # a tensor
            if not value.is_inference():
                self.versions.append((value, _version_of(value)))
            return value
        return self._object(value, names, depth)

    def _watch(self, get_items: Callable[[], Iterable[Any]]) -> None:
        self.contents.append((get_items, list(get_items())))

    def _container(self, value: Any, names: frozenset[str], depth: int) -> Any:
        if isinstance(value, tuple):
            is_plain = type(value) is tuple or hasattr(value, "_fields")
            if not is_plain:
                return value
            return tuple.__new__(type(value), [self.of(item, names, depth) for item in value])

        copied = copy.copy(value)
        if not isinstance(value, set):
            entries = value.items() if isinstance(value, dict) else enumerate(value)
            for key, item in entries:
                copied[key] = self.of(item, names, depth)
        self._watch(copied.values if isinstance(value, dict) else copied.__iter__)
        return copied

    def _function(self, function: types.FunctionType, names: frozenset[str], depth: int) -> types.FunctionType:
        """Return a function with the same code, and with copies of its globals, captured variables and defaults."""
        code_names = _names(function.__code__)
        namespace = function.__globals__
        used_globals = {name: global_value(namespace, name) for name in code_names if name in namespace}
        captured = _captured(function.__closure__ or ())

        # The copy is registered before it is filled, because a recursive function refers to itself.
        copied_globals = {name: namespace[name] for name in MODULE_NAMES if name in namespace}
        cells = tuple(types.CellType() for _ in function.__closure__ or ())
        copied = types.FunctionType(function.__code__, copied_globals, function.__name__, None, cells)
        self._copies[id(function)] = copied

        names = names | code_names | _names_in([*used_globals.values(), *captured.values()])
        for name, value in used_globals.items():
            is_record = type(value) is list and "append" in code_names  # as while debugging
            copied_globals[name] = value if is_record else self.of(value, names, depth)
        for index, value in captured.items():
            cells[index].cell_contents = self.of(value, names, depth)
        copied.__defaults__ = self.of(function.__defaults__, names, depth)
        copied.__kwdefaults__ = self.of(function.__kwdefaults__, names, depth)

        self._watch(lambda: [*map(copied_globals.get, code_names), *_captured(cells).values()])
        return copied

    def _object(self, value: Any, names: frozenset[str], depth: int) -> Any:
        kind = type(value)
        if hasattr(kind, "lease"):  # a vector or a scalar, whose rows must not live as long as the callback
            return object.__new__(kind)
        if _package_of(kind) == "gossim" and not callable(value):
            return self._stand_in(value, names, depth)
        is_data = kind is types.SimpleNamespace or hasattr(kind, "named_parameters")
        if not hasattr(value, "__dict__") or (_package_of(kind) in LIBRARIES and not is_data):
            return value

        copied = copy.copy(value)
        if copied is value:  # such as a member of an enumeration
            return value
        self._copies[id(value)] = copied

        class_data = {}
        for name in names:
            item = getattr(kind, name, None)
            if isinstance(item, list | dict | float):
                class_data[name] = item
        for name, item in (class_data | vars(value)).items():
            vars(copied)[name] = self.of(item, names, depth)
        self._watch(vars(copied).values)
        return copied

    def _stand_in(self, value: Any, names: frozenset[str], depth: int) -> Any:
        """Preserve the data attributes that the code uses, and those that change as a worker runs."""
        values = {}
        for name in sorted(names | CHANGING):  # `w.x` allocates a row
            with suppress(AttributeError, AlgorithmError):
                attribute = getattr(value, name)
                if not callable(attribute):
                    values[name] = self.of(attribute, names, depth)
        return _Attributes(value, values) if values else value


def _package_of(definition: type | types.FunctionType) -> str:
    return (definition.__module__ or "").partition(".")[0]


def _captured(cells: Iterable[types.CellType]) -> dict[int, Any]:
    """Return the values of the cells that are assigned, by position."""
    values = {}
    for index, cell in enumerate(cells):
        with suppress(ValueError):
            values[index] = cell.cell_contents
    return values


def _names_in(values: Iterable[Any]) -> frozenset[str]:
    """Return the names that the functions among `values` use."""
    return frozenset().union(*[_names(value.__code__) for value in values if isinstance(value, types.FunctionType)])


@lru_cache(maxsize=256)
def _names(code: types.CodeType) -> frozenset[str]:
    """Return the names of the attributes and globals that a function, or one that it defines, uses."""
    inner = [_names(constant) for constant in code.co_consts if isinstance(constant, types.CodeType)]
    return frozenset(code.co_names).union(*inner)
