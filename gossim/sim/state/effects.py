"""Decide whether an algorithm is self-contained: its workers share no state, and it has no effect outside its run.

Lockstep, planned steps, shared buffers and the preview change how often, or in which order, the code of the workers
runs, so they require this. A search first checks that everything the code can reach is constant. It cannot tell which
object an assignment such as `state.count = 0` refers to, so the run then watches the objects that the search has found.
"""

from __future__ import annotations

import builtins
import enum
import inspect
import itertools
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from types import BuiltinFunctionType, FunctionType, ModuleType
from typing import Any, TypeVar

from pydantic import BaseModel

from ...process.call_cache import cache_for_class, call_cache
from .inspection import (
    ACCESSES,
    code_objects,
    functions_of,
    functions_used,
    has_filled_cells,
    instructions_of,
    is_users,
    loaded_name,
    own_packages,
)

Window = TypeVar("Window")

CONSTANTS = (bool, int, float, complex, str, bytes, range, type(None), enum.Enum)
CONTAINERS = (tuple, frozenset, property, classmethod, staticmethod)
PURE_PACKAGES = {"abc", "builtins", "collections", "enum", "functools", "itertools", "math", "operator"}
PURE_PACKAGES |= {"statistics", "typing"}
PURE_PACKAGES |= {"_collections", "_functools", "_operator", "dataclasses", "fractions", "gossim", "numpy", "torch"}
IMPURE_NAMES = {"breakpoint", "delattr", "eval", "exec", "globals", "id", "input", "open", "print", "setattr", "vars"}
IMPURE_PREFIXES = ("rand", "save", "load")
"""Code is self-contained only if it uses these packages, without the functions that have these names or prefixes."""

NAMESPACES = {"__dict__", "__globals__", "__setattr__", "__delattr__"}  # they bypass ordinary assignments
DYNAMIC_LOOKUPS = {"getattr", "attrgetter", "methodcaller", "__getattribute__"}
CLASS_HOOKS = {"__init_subclass__", "__annotate__", "__annotate_func__"}  # called when a class is defined
PYDANTIC_MEMBERS = {"model_config", "model_fields", "model_computed_fields", "_abc_impl"}


class SharedStateError(Exception):
    """The workers share state, so the task must restart without the paths for self-contained algorithms."""


@dataclass
class _Finding:
    """The result of the search.

    Attributes:
        is_constant: False if the search, or a run since then, has found state or an effect.
        assignable: Each object that the workers share, with the attribute names that the code might assign to it.
        memoizes: Whether the user's code has a `functools.cache`.
    """

    is_constant: bool
    assignable: list[tuple[Any, set[str]]]
    memoizes: bool = False

    def assigned(self) -> list[tuple[Any, str]]:
        """Return the assignable attributes that exist now."""
        return [(owner, name) for owner, names in self.assignable for name in names if name in vars(owner)]


def is_self_contained(algorithm: object) -> bool:
    """Return whether an algorithm has no effect outside its run, and depends on nothing that can change.

    It is False if the algorithm has a mutable hyperparameter, or uses a mutable global or class attribute, a global
    random generator, `print` or a file. The results of a `functools.cache` are assumed not to be modified. For a class,
    only the code is checked.
    """
    finding = _finding(algorithm)
    return finding.is_constant and not finding.assigned()


def may_share_a_cache(algorithm: object) -> bool:
    """Return whether the workers of a self-contained algorithm may get the same object from a user's cache."""
    return _finding(algorithm).memoizes


class SharedStateWatch:
    """Notices if an algorithm that was self-contained at the start of a run assigns to an object that workers share.

    Such code cannot delete attributes, so one check finds all assignments since the start.
    """

    def __init__(self, algorithm: object):
        self._finding = _finding(algorithm) if is_self_contained(algorithm) else None

    def check(self) -> None:
        """Undo any assignments, and then raise SharedStateError. The algorithm no longer counts as self-contained."""
        if self._finding is None:
            return
        assigned = self._finding.assigned()
        if not assigned:
            return
        for owner, name in assigned:
            delattr(owner, name)
        self._finding.is_constant = False
        places = sorted(f"`{getattr(owner, '__name__', owner)}.{name}`" for owner, name in assigned)
        raise SharedStateError(f"the workers share {', '.join(places)}")

    def checked(self, windows: Iterator[Window]) -> Iterator[Window]:
        """Yield the windows of a run, each after a `check`."""
        while True:
            try:
                window = next(windows, None)
            except Exception:  # the shared state may be its cause
                self.check()
                raise
            self.check()
            if window is None:
                return
            yield window


def _finding(algorithm: object) -> _Finding:
    """Return the cached search. Instances that differ only in plain values, such as numbers, share one."""
    kind = algorithm if isinstance(algorithm, type) else type(algorithm)
    held = [] if algorithm is kind else [value for value in _held_by(algorithm) if not _is_plain(value)]
    cache = call_cache() if held else cache_for_class(kind)
    key = "effects", kind, *map(id, held)
    if key not in cache:
        cache[key] = _search(kind, held), held  # holds the values, so their ids are not reused
    finding: _Finding = cache[key][0]
    return finding


def _held_by(instance: object) -> Iterator[object]:
    """Yield the values of an object's own attributes, including the private ones of a pydantic model."""
    for namespace in ("__dict__", "__pydantic_private__", "__pydantic_extra__"):
        yield from (getattr(instance, namespace, None) or {}).values()


def _is_plain(value: object) -> bool:
    """Return whether a value is constant, and its class is not the user's."""
    if type(value).__module__.partition(".")[0] not in ("builtins", "gossim", "numpy"):
        return False
    if isinstance(value, tuple):
        return all(map(_is_plain, value))
    return isinstance(value, CONSTANTS) or _is_frozen_model(value)


def _search(algorithm: type, held: list[object]) -> _Finding:
    """Check everything that the code can reach from its class and from the values that its instance holds."""
    functions, values, names = _reach(algorithm, held)
    packages = own_packages(algorithm)
    uses_torch = any(_module_of(value).partition(".")[0] == "torch" for value in values)
    if (
        not getattr(algorithm, "model_config", {}).get("frozen")
        or not all(_is_pure(value, packages) for value in values)
        or names & NAMESPACES
        or (uses_torch and any(map(_is_random_in_torch, names)))  # a method of a tensor
        or any(map(_stores_state, functions))
    ):
        return _Finding(False, [])
    codes = [code for function in functions for code in code_objects(function.__code__)]
    stored = {each.argval for code in codes for each in instructions_of(code) if each.opname == "STORE_ATTR"}
    assignable = []
    for owner in values:
        if hasattr(owner, "__dict__") and not _is_frozen_model(owner):
            of_instances = {name for name in stored if inspect.isdatadescriptor(vars(owner).get(name))}
            assignable.append((owner, stored - of_instances))
    memoizes = any(_is_memoized(value) and not _module_of(value).startswith("gossim.") for value in values)
    return _Finding(True, assignable, memoizes)


def _reach(algorithm: type, held: list[object]) -> tuple[list[FunctionType], list[object], set[str]]:
    """Return the functions that an algorithm may run, the objects that they can reach, and the names that they use.

    The search follows every reference among the user's objects until it finds no new one.
    """
    functions = list(functions_used(algorithm))
    packages = own_packages(algorithm)
    values: dict[int, object] = {}
    names: set[str] = set()
    searched = 0  # each function is searched once, because a module may return a new object at every access
    while True:
        found = [algorithm, *held]
        for function in functions[searched:]:
            names.update(_names(function))
            found += _values(function)
        searched = len(functions)
        found += [part for value in values.values() for part in _parts(value, names, packages)]
        new = {id(value): value for value in found if id(value) not in values}
        if not new:
            return functions, list(values.values()), names
        values |= new
        for value in new.values():
            if isinstance(value, FunctionType) and is_users(value, packages):
                functions += [each for each in functions_of(value) if each not in functions]


def _names(function: FunctionType) -> Iterator[str]:
    """Yield the names of the globals and attributes that a function uses. A class pattern counts as `getattr`."""
    for code in code_objects(function.__code__):
        yield from code.co_names
        if any(each.opname == "MATCH_CLASS" for each in instructions_of(code)):
            yield "getattr"


def _parts(value: Any, names: set[str], packages: set[str]) -> Iterator[object]:
    """Yield the objects that code with these attribute names can get from a value."""
    if is_users(type(value), packages):
        yield type(value)
        if not isinstance(value, type):
            yield from _held_by(value)
    if isinstance(value, type) and is_users(value, packages):
        yield from value.__bases__  # a library's class may call methods that the code does not name
        yield from _members(value, names, packages)
        if "__subclasses__" in names:
            yield from type.__subclasses__(value)
    elif isinstance(value, FunctionType) and is_users(value, packages):
        yield from vars(value).values()
    elif isinstance(value, tuple | frozenset):
        yield from value
    elif _is_frozen_model(value):
        yield from _held_by(value)
    elif isinstance(value, property):
        yield from (value.fget, value.fset, value.fdel)
    elif isinstance(value, classmethod | staticmethod) or _is_memoized(value):
        yield value.__wrapped__


def _members(owner: type, names: set[str], packages: set[str]) -> Iterator[object]:
    """Yield the members of a class that are named, that Python calls implicitly, or whose name may be computed."""
    for name, member in vars(owner).items():
        if name in names:
            yield member
        elif name.startswith("__"):
            function = member.__func__ if isinstance(member, classmethod | staticmethod) else member
            if isinstance(function, FunctionType) and is_users(function, packages) and name not in CLASS_HOOKS:
                yield function
        elif names & DYNAMIC_LOOKUPS and name not in PYDANTIC_MEMBERS:
            yield member


def _stores_state(function: FunctionType) -> bool:
    """Return whether a function changes an object that is certainly shared, or in a way that a watch would miss."""
    captured = function.__code__.co_freevars
    for code in code_objects(function.__code__):
        for before, instruction in itertools.pairwise(instructions_of(code)):
            name = instruction.argval
            if instruction.opname in ("STORE_GLOBAL", "DELETE_GLOBAL", "DELETE_ATTR", "IMPORT_NAME"):
                return True
            if instruction.opname in ("STORE_DEREF", "DELETE_DEREF") and name in captured:
                return True
            if instruction.opname != "STORE_ATTR":
                continue
            if name.startswith("_"):  # even a frozen model accepts it
                return True
            if before.opname == "LOAD_GLOBAL" or loaded_name(before) in ("cls", *captured):
                return True  # as in `Mine.count = 0`
            if {"type", "__class__"}.intersection(code.co_names) and name != "x":
                return True  # it may be a class that the search has not found, such as `type(w)`
    return False


def _values(function: FunctionType) -> Iterator[object]:
    """Yield the globals, built-ins, defaults and captured variables that a function uses, such as `np.sign`."""
    yield from function.__defaults__ or ()
    yield from (function.__kwdefaults__ or {}).values()
    if has_filled_cells(function):
        yield from (cell.cell_contents for cell in function.__closure__ or ())
    for code in code_objects(function.__code__):
        value: object = None
        for instruction in instructions_of(code):
            if isinstance(value, ModuleType) and instruction.opname in ACCESSES:
                value = getattr(value, instruction.argval, None)
                continue
            if value is not None:
                yield value
            value = None
            if instruction.opname in ("LOAD_GLOBAL", "LOAD_NAME"):
                value = function.__globals__.get(instruction.argval, vars(builtins).get(instruction.argval))


def _is_pure(value: object, packages: set[str]) -> bool:
    """Return whether a value cannot change, and using it has no effect. Its code and `_parts` are not checked."""
    if isinstance(value, CONSTANTS + CONTAINERS) or _is_frozen_model(value):
        return True
    if inspect.ismemberdescriptor(value) or type(value).__name__ == "_tuplegetter":  # a field of each instance
        return True
    if isinstance(value, FunctionType) and not isinstance(inspect.unwrap(value), FunctionType):
        return False  # a wrapper has the module of what it wraps
    if _is_memoized(value) or type(value).__name__ == "_ArrayFunctionDispatcher":  # as `np.mean` is
        value = getattr(value, "__wrapped__", value)
    if isinstance(value, type | FunctionType) and is_users(value, packages):
        return True
    if not isinstance(value, type | FunctionType | BuiltinFunctionType) and type(value).__name__ != "ufunc":
        return False
    module = _module_of(value)
    package = module.partition(".")[0]
    name = getattr(value, "__name__", "")
    if name in IMPURE_NAMES or ".random" in module or (package != "gossim" and name.startswith(IMPURE_PREFIXES)):
        return name == "range"
    if package == "torch" and _is_random_in_torch(name):
        return False
    if module.startswith("torch.") and module != "torch.functional" and not isinstance(value, BuiltinFunctionType):
        return False  # layers, initializers and distributions draw random numbers
    # A function such as `random.random` is a method of a hidden generator.
    owner = None if isinstance(value, type) else getattr(value, "__self__", None)
    return package in PURE_PACKAGES and (owner is None or isinstance(owner, ModuleType | type))


def _is_memoized(value: object) -> bool:
    return hasattr(type(value), "cache_info")


def _is_frozen_model(value: object) -> bool:
    return isinstance(value, BaseModel) and bool(value.model_config.get("frozen"))


def _module_of(value: object) -> str:
    # The class of Cython's functions, such as `np.random.default_rng`, has a descriptor in place of a name.
    return str(getattr(value, "__module__", None) or type(value).__module__)


def _is_random_in_torch(name: str) -> bool:
    """Return whether PyTorch marks its operator of this name, such as `uniform_`, as drawing random numbers."""
    torch = sys.modules["torch"]
    operator: Any = getattr(torch.ops.aten, name, None)
    overloads = operator.overloads() if hasattr(operator, "overloads") else []
    return any(torch.Tag.nondeterministic_seeded in getattr(operator, overload).tags for overload in overloads)
