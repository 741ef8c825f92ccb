"""Decide whether an algorithm is self-contained: its workers share no state, and it has no effect outside its run.

Lockstep, planned steps, shared buffers and the preview change how often, or in which order, the code of the workers
runs, so they require this. The search checks that everything the code can reach is constant. What only a run can show
is left to `gossim.timing.inspection.watch`.
"""

from __future__ import annotations

import builtins
import dataclasses
import enum
import inspect
import itertools
import logging
import sys
from collections import deque
from collections.abc import Iterator
from functools import cached_property
from types import BuiltinFunctionType, CodeType, FunctionType, ModuleType
from typing import Any

from pydantic import BaseModel

from ...base.process.call_cache import cache_for_class, call_cache
from ...base.process.user_code import global_value, members_of
from .code import (
    ACCESSES,
    code_objects,
    first_use,
    functions_of,
    functions_used,
    has_filled_cells,
    instructions_of,
    is_searched,
    loaded_name,
    own_packages,
)

CONSTANTS = (bool, int, float, complex, str, bytes, range, type(None), enum.Enum, CodeType)
WATCHED_CONTAINERS = (list, dict, set, deque)
CONTAINERS = (tuple, frozenset, property, classmethod, staticmethod)
PURE_PACKAGES = {"abc", "builtins", "collections", "enum", "functools", "itertools", "math", "operator"}
PURE_PACKAGES |= {"statistics", "typing"}
PURE_PACKAGES |= {"_collections", "_functools", "_operator", "dataclasses", "fractions", "gossim", "numpy", "torch"}
IMPURE_NAMES = {"breakpoint", "delattr", "eval", "exec", "globals", "id", "input", "open", "print", "setattr", "vars"}
IMPURE_PREFIXES = ("rand", "save", "load")
"""Code is self-contained only if it uses these packages, without the functions that have these names or prefixes."""

LOG_FUNCTIONS = {
    "logging": {"critical", "debug", "error", "exception", "getLogger", "info", "log", "warning"},
    "pprint": {"pformat", "pp", "pprint"},
    "time": {"monotonic", "perf_counter", "process_time", "time"},
}
"""The functions, by module, with which code writes and dates its messages."""

NAMESPACES = {"__dict__", "__globals__", "__setattr__", "__delattr__"}  # they bypass ordinary assignments
DYNAMIC_LOOKUPS = {"getattr", "attrgetter", "methodcaller", "__getattribute__"}


@dataclasses.dataclass
class Effects:
    """What an algorithm can reach.

    Attributes:
        allows_preview: Whether running a deep copy of the algorithm changes nothing else, apart from writing text.
        cause: Why running the algorithm may change something, or empty. A watch sets it if a run shows a change.
        assignable: Each object that the workers share, with the attribute names that the code might assign to it.
        containers: The mutable containers among the hyperparameters.
        references: The target of every reference that was followed. They differ after a definition has changed.
    """

    allows_preview: bool
    cause: str
    assignable: list[tuple[Any, set[str]]]
    containers: list[Any]
    references: list[object]

    def assigned(self) -> list[tuple[Any, str]]:
        """Return the assignable attributes that exist now."""
        return [(owner, name) for owner, names in self.assignable for name in names if name in vars(owner)]


def is_self_contained(algorithm: object) -> bool:
    """Return whether an algorithm has no effect outside its run, and depends on nothing that can change.

    It is False if the algorithm uses a mutable global or attribute, a global random generator, `functools.cache`,
    `print` or a file. For a class, only the code is checked.
    """
    effects = effects_of(algorithm)
    return not (effects.cause or effects.assigned())


def effects_of(algorithm: object) -> Effects:
    """Return the cached search. Instances that differ only in plain values, such as numbers, share one."""
    kind = algorithm if isinstance(algorithm, type) else type(algorithm)
    held = [] if algorithm is kind else [value for value in _held_by(algorithm) if not _is_plain(value)]
    cache = call_cache() if held else cache_for_class(kind)
    key = "effects", kind, *map(id, held)  # the result refers to these values, so their ids are not reused
    if key not in cache:
        cache[key] = _search(kind, algorithm, held)
    effects: Effects = cache[key]
    return effects


def _held_by(instance: Any) -> Iterator[object]:
    """Yield the values of an object's own attributes, including the private ones of a pydantic model."""
    for namespace in ("__dict__", "__pydantic_private__", "__pydantic_extra__"):
        yield from (getattr(instance, namespace, None) or {}).values()
    if dataclasses.is_dataclass(instance):
        for field in dataclasses.fields(instance):
            if inspect.ismemberdescriptor(inspect.getattr_static(instance, field.name, None)):  # a slot
                yield getattr(instance, field.name, None)


def _is_plain(value: object) -> bool:
    """Return whether a value is constant, and its class is not the user's."""
    if type(value).__module__.partition(".")[0] not in ("builtins", "gossim", "numpy"):
        return False
    if isinstance(value, tuple):
        return all(map(_is_plain, value))
    return isinstance(value, CONSTANTS) or _is_frozen(value)


def _search(algorithm: type, instance: object, held: list[object]) -> Effects:
    """Check everything that the code can reach from its class and from the values that its instance holds."""
    packages = own_packages(algorithm)
    instance_data = _contents(held, packages)
    containers = {key: value for key, value in instance_data.items() if isinstance(value, WATCHED_CONTAINERS)}
    functions, references, names = _reach(algorithm, list(instance_data.values()))
    values = list({id(value): value for value in references}.values())

    impure = [value for value in values if id(value) not in containers and not _is_pure(value, packages)]
    uses_torch = any(_module_of(value).partition(".")[0] == "torch" for value in values)
    draws = set(filter(_is_random_in_torch, names)) if uses_torch else set()  # by a method of a tensor
    stores = {name for function in functions for name in _stored_state(function)}
    is_frozen = getattr(algorithm, "model_config", {}).get("frozen")
    suspects = draws | stores | (names & NAMESPACES)

    cause = "" if is_frozen else "its class is not frozen"
    if suspects or impure:
        owners = [*values, instance]
        cause = first_use(functions, suspects, impure, owners)

    def is_harmless(value: object) -> bool:
        return _only_writes_text(value) or _stays_in_copy(value, instance_data)

    return Effects(
        allows_preview=not (draws or stores) and all(map(is_harmless, impure)),
        cause=cause,
        assignable=list(_assignable(functions, values)),
        containers=list(containers.values()),
        references=references,
    )


def _contents(held: list[object], packages: set[str]) -> dict[int, object]:
    """Return values and all the data inside them, by id."""
    contents: dict[int, object] = {}
    waiting: list[Any] = list(held)
    while waiting:
        value = waiting.pop()
        if id(value) in contents or _is_plain(value):
            continue

        contents[id(value)] = value
        if isinstance(value, (tuple, frozenset, *WATCHED_CONTAINERS)):
            waiting.extend(value)
        if isinstance(value, dict):
            waiting.extend(value.values())
        if is_searched(type(value), packages) and not isinstance(value, type | enum.Enum):
            waiting.extend(_held_by(value))
    return contents


def _only_writes_text(value: object) -> bool:
    """Return whether a value serves only to print or to log, which a preview mutes."""
    if isinstance(value, logging.Logger | logging.LoggerAdapter):
        return True
    if getattr(value, "__name__", None) in LOG_FUNCTIONS.get(_module_of(value), ()):
        return True
    return any(value is writer for writer in (print, sys.stdout, sys.stderr))


def _stays_in_copy(value: object, instance_data: dict[int, object]) -> bool:
    """Return whether a deep copy of an algorithm, which holds `instance_data`, has its own state of a value."""
    if value is BaseModel:  # as the base class of a hyperparameter
        return any(isinstance(item, BaseModel) for item in instance_data.values())
    is_code = callable(value) or isinstance(value, ModuleType)
    return isinstance(value, cached_property) or (id(value) in instance_data and not is_code)


def _assignable(functions: list[FunctionType], values: list[object]) -> Iterator[tuple[object, set[str]]]:
    """Yield each of the values that accepts attributes, with the names that the functions might assign to it."""
    codes = [code for function in functions for code in code_objects(function.__code__)]
    instructions = (instruction for code in codes for instruction in instructions_of(code))
    stored = {instruction.argval for instruction in instructions if instruction.opname == "STORE_ATTR"}

    for owner in values:
        if hasattr(owner, "__dict__") and not _is_frozen(owner):
            of_instances = {name for name in stored if inspect.isdatadescriptor(vars(owner).get(name))}
            yield owner, stored - of_instances


def _reach(algorithm: type, instance_data: list[object]) -> tuple[list[FunctionType], list[object], set[str]]:
    """Return the functions that an algorithm may run, the targets of their references, and the names that they use.

    The search follows every reference among the user's objects until it finds no new one.
    """
    functions = list(functions_used(algorithm))
    packages = own_packages(algorithm)
    direct = [algorithm, *instance_data]
    values: dict[int, object] = {}
    names: set[str] = set()
    searched = 0  # each function is searched once, because a module may return a new object at every access

    while True:
        for function in functions[searched:]:
            names.update(_names(function))
            direct += [function.__code__, *_values(function)]
        searched = len(functions)

        references = direct + [part for value in values.values() for part in _parts(value, names, packages)]
        new = {id(value): value for value in references if id(value) not in values}
        if not new:
            return functions, references, names

        values |= new
        for value in new.values():
            if isinstance(value, FunctionType) and is_searched(value, packages):
                functions += [function for function in functions_of(value) if function not in functions]


def _names(function: FunctionType) -> Iterator[str]:
    """Yield the names of the globals and attributes that a function uses. A class pattern counts as `getattr`."""
    for code in code_objects(function.__code__):
        yield from code.co_names
        if any(instruction.opname == "MATCH_CLASS" for instruction in instructions_of(code)):
            yield "getattr"


def _parts(value: Any, names: set[str], packages: set[str]) -> Iterator[object]:
    """Yield the objects that code with these attribute names can get from a value."""
    if is_searched(type(value), packages):
        yield type(value)
        if not isinstance(value, type):
            yield from _held_by(value)

    if isinstance(value, type) and is_searched(value, packages):
        yield from value.__bases__  # a library's class may call methods that the code does not name
        yield from _members(value, names, packages)
        if dataclasses.is_dataclass(value):
            for field in dataclasses.fields(value):
                defaults = (field.default, field.default_factory)
                yield from (default for default in defaults if default is not dataclasses.MISSING)
        if "__subclasses__" in names:
            yield from type.__subclasses__(value)
    elif isinstance(value, FunctionType) and is_searched(value, packages):
        yield from vars(value).values()
    elif isinstance(value, tuple | frozenset):
        yield from value
    elif _is_frozen(value):
        yield type(value)
        yield from _held_by(value)
    elif isinstance(value, cached_property):
        yield value.func
    elif isinstance(value, property):
        yield from (value.fget, value.fset, value.fdel)
    elif isinstance(value, classmethod | staticmethod):
        yield value.__wrapped__


def _members(owner: type, names: set[str], packages: set[str]) -> Iterator[object]:
    """Yield the members of a class that are named, that Python calls implicitly, or whose name may be computed."""
    for name, member in members_of(owner).items():
        if name in names:
            yield member
        elif name.startswith("__"):
            function = member.__func__ if isinstance(member, classmethod | staticmethod) else member
            may_run = name != "__init_subclass__"  # it runs only when a class is defined
            if may_run and isinstance(function, FunctionType) and is_searched(function, packages):
                yield function
        elif names & DYNAMIC_LOOKUPS:
            yield member


def _stored_state(function: FunctionType) -> Iterator[str]:
    """Yield the names that a function assigns in a shared object, or in a way that a watch would miss."""
    captured = function.__code__.co_freevars
    for code in code_objects(function.__code__):
        for before, instruction in itertools.pairwise(instructions_of(code)):
            name = instruction.argval
            if instruction.opname in ("STORE_GLOBAL", "DELETE_GLOBAL", "DELETE_ATTR", "IMPORT_NAME"):
                yield name
            if instruction.opname in ("STORE_DEREF", "DELETE_DEREF") and name in captured:
                yield name

            if instruction.opname != "STORE_ATTR":
                continue
            if name.startswith("_"):  # even a frozen model accepts it
                yield name
            if before.opname == "LOAD_GLOBAL" or loaded_name(before) in ("cls", *captured):
                yield name  # as in `Mine.count = 0`
            if {"type", "__class__"}.intersection(code.co_names) and name != "x":
                yield name  # it may be a class that the search has not found, such as `type(w)`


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
                value = global_value(function.__globals__, instruction.argval, vars(builtins).get(instruction.argval))


def _is_pure(value: object, packages: set[str]) -> bool:
    """Return whether a value cannot change, and using it has no effect. Its code and `_parts` are not checked."""
    if isinstance(value, CONSTANTS + CONTAINERS) or _is_frozen(value):
        return True
    if inspect.ismemberdescriptor(value) or type(value).__name__ == "_tuplegetter":  # a field of each instance
        return True

    if isinstance(value, FunctionType) and not isinstance(inspect.unwrap(value), FunctionType):
        return False  # a wrapper has the module of what it wraps
    is_our_cache = hasattr(type(value), "cache_info") and _module_of(value).startswith("gossim.")
    if is_our_cache or type(value).__name__ == "_ArrayFunctionDispatcher":  # as `np.mean` is
        value = getattr(value, "__wrapped__", value)
    if isinstance(value, type | FunctionType) and is_searched(value, packages):
        return True
    if not isinstance(value, type | FunctionType | BuiltinFunctionType) and type(value).__name__ != "ufunc":
        return False
    return _is_pure_library_callable(value)


def _is_pure_library_callable(value: object) -> bool:
    """Return whether a function or class whose code is not searched has no effect, judged by its module and name."""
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


def _is_frozen(value: object) -> bool:
    """Return whether a value is an instance of a frozen pydantic model or dataclass."""
    if isinstance(value, BaseModel):
        return bool(value.model_config.get("frozen"))
    options = getattr(type(value), "__dataclass_params__", None)
    return bool(options and options.frozen)


def _module_of(value: object) -> str:
    # The class of Cython's functions, such as `np.random.default_rng`, has a descriptor in place of a name.
    return str(getattr(value, "__module__", None) or type(value).__module__)


def _is_random_in_torch(name: str) -> bool:
    """Return whether PyTorch marks its operator of this name, such as `uniform_`, as drawing random numbers."""
    torch = sys.modules["torch"]
    operator: Any = getattr(torch.ops.aten, name, None)
    overloads = operator.overloads() if hasattr(operator, "overloads") else []
    return any(torch.Tag.nondeterministic_seeded in getattr(operator, overload).tags for overload in overloads)
