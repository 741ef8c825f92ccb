"""Find out what an algorithm's code may use, without running it.

This only chooses a faster path or words a message. The search reads bytecode, so it also works for code that was typed
at a prompt. In doubt, it must report a use, because the faster paths are wrong for workers that share state.
"""

from __future__ import annotations

import builtins
import dis
import enum
import inspect
import itertools
import os
import sys
from collections.abc import Iterator
from functools import cache, cached_property, lru_cache
from types import BuiltinFunctionType, CodeType, FunctionType, ModuleType
from typing import Any, NamedTuple

from pydantic import BaseModel

ACCESSES = ("LOAD_ATTR", "LOAD_METHOD", "STORE_ATTR")

CONSTANTS = (bool, int, float, complex, str, bytes, range, type(None), enum.Enum)
CONTAINERS = (tuple, frozenset, property, cached_property, classmethod, staticmethod)
PURE_PACKAGES = {"abc", "builtins", "collections", "enum", "functools", "itertools", "math", "operator"}
PURE_PACKAGES |= {"statistics", "typing"}
PURE_PACKAGES |= {"_collections", "_functools", "_operator", "dataclasses", "fractions", "gossim", "numpy", "torch"}
IMPURE_NAMES = {"breakpoint", "eval", "exec", "globals", "id", "input", "open", "print", "setattr", "vars"}
IMPURE_PREFIXES = ("rand", "save", "load")
"""Code is self-contained only if it uses these packages, without the functions that have these names or prefixes."""

DYNAMIC_LOOKUPS = {"getattr", "attrgetter", "methodcaller", "__getattribute__"}
CLASS_HOOKS = {"__init_subclass__", "__annotate__", "__annotate_func__"}  # called when a class is defined
PYDANTIC_MEMBERS = {"model_config", "model_fields", "model_computed_fields", "_abc_impl"}


class Access(NamedTuple):
    """The use of an attribute of a node, such as `w.x = …`, at a `place` in the algorithm's code."""

    name: str
    is_store: bool
    place: str


@cache
def handler_names(kind: type) -> frozenset[str]:
    """Return the names of the public methods that take a node, a message and a reply."""
    return frozenset(name for name in dir(kind) if not name.startswith("_") and _is_handler(kind, name))


def _is_handler(kind: type, name: str) -> bool:
    method = inspect.getattr_static(kind, name)
    if not isinstance(method, FunctionType):
        return False
    try:
        inspect.signature(method).bind("self", "node", "message", "reply")
    except TypeError:
        return False
    return True


@lru_cache(maxsize=256)
def _functions(algorithm: type) -> tuple[FunctionType, ...]:
    """Return `worker`, `serve`, the request handlers, and the user's functions and methods that they refer to."""
    packages = _packages(algorithm)
    names = ("worker", "serve", *sorted(handler_names(algorithm) - _inherited_handlers(algorithm)))
    functions = [each for name in names for each in _methods(algorithm, name)]
    for function in functions:
        for other in _referenced(function, algorithm, packages):
            if other not in functions:
                functions.append(other)
    return tuple(functions)


def _packages(algorithm: type) -> set[str]:
    """Return the packages that define a custom algorithm and its base classes."""
    return {base.__module__.partition(".")[0] for base in algorithm.__mro__} - {"gossim", "pydantic", "builtins"}


def _inherited_handlers(algorithm: type) -> set[str]:
    """Return the handler that every algorithm has, unless this one overrides it."""
    return {"give_half"} if sum("give_half" in vars(base) for base in algorithm.__mro__) == 1 else set()


@lru_cache(maxsize=256)
def accesses(algorithm: type) -> tuple[Access, ...]:
    """Return the attributes that the algorithm's code may use on a node: those of any local object but `self`."""
    return tuple(access for function in _functions(algorithm) for access in _attributes_of_nodes(function.__code__))


@lru_cache(maxsize=256)
def methods_used(algorithm: type) -> frozenset[str]:
    """Return the names of the `accesses`, such as `read` for `w.read(drift)`."""
    return frozenset(access.name for access in accesses(algorithm))


def has_waiting_handlers(algorithm: type) -> bool:
    """Return whether the code names a request handler that is a generator."""
    codes = (code for function in _functions(algorithm) for code in _codes(function.__code__))
    named = {constant for code in codes for constant in code.co_consts if isinstance(constant, str)}
    return any(inspect.isgeneratorfunction(getattr(algorithm, name)) for name in named & handler_names(algorithm))


@lru_cache(maxsize=256)
def is_self_contained(algorithm: type) -> bool:
    """Return whether the algorithm's code has no effect outside its run, and depends on nothing that can change.

    It is False if the code uses a mutable global or class attribute, a global random generator, `print` or a file.
    """
    functions, values, names = _reach(algorithm)
    packages = _packages(algorithm)
    if not all(_is_pure(value, packages) for value in values):
        return False
    if names.intersection(getattr(algorithm, "__private_attributes__", ())):  # they can be assigned
        return False
    uses_torch = any(_module_of(value).partition(".")[0] == "torch" for value in values)
    if uses_torch and any(map(_is_random_in_torch, names)):  # a method of a tensor
        return False
    owners = [value for value in values if isinstance(value, type) and _is_users(value, packages)]
    for name in _private_attributes_of_self(functions):
        if not any(hasattr(owner, name) for owner in values if isinstance(owner, type)):
            return False  # it was assigned before the run, as in `model_post_init`
    shared = {name: member for owner in owners for name, member in vars(owner).items()}
    return not any(_stores_state(function, shared) for function in functions)


@lru_cache(maxsize=256)
def may_share_a_cache(algorithm: type) -> bool:
    """Return whether the workers may share an object that the user's code caches, or stores in a `__dict__`."""
    _, values, names = _reach(algorithm)
    for value in values:
        is_cache = isinstance(value, cached_property) or hasattr(type(value), "cache_info")
        if is_cache and not _module_of(value).startswith("gossim."):
            return True
        if isinstance(value, FunctionType) and names & vars(value).keys():
            return True
    return bool(names & {"__dict__", "__setattr__"})


def _reach(algorithm: type) -> tuple[list[FunctionType], list[object], set[str]]:
    """Return the functions that an algorithm may run, the objects that they can reach, and the names that they use.

    The search follows every reference among the user's objects until it finds no new one.
    """
    functions = list(_functions(algorithm))
    packages = _packages(algorithm)
    values: dict[int, object] = {id(algorithm): algorithm}
    searched = 0  # each function is searched once, because a module may return a new object at every access
    while True:
        names = {name for function in functions for code in _codes(function.__code__) for name in code.co_names}
        found = [value for function in functions[searched:] for value in _values(function)]
        searched = len(functions)
        found += [part for value in values.values() for part in _parts(value, names, packages)]
        new = {id(value): value for value in found if id(value) not in values}
        if not new:
            return functions, list(values.values()), names
        values |= new
        for value in new.values():
            if isinstance(value, FunctionType) and _is_users(value, packages):
                functions += _functions_of(value)


def _parts(value: Any, names: set[str], packages: set[str]) -> Iterator[object]:
    """Yield the objects that code with these attribute names can get from a value."""
    if _is_users(type(value), packages):
        yield type(value)
    if isinstance(value, type) and _is_users(value, packages):
        yield from value.__bases__  # a library's class may call methods that the code does not name
        yield from _members(value, names, packages)
        if "__subclasses__" in names:
            yield from type.__subclasses__(value)
    elif isinstance(value, FunctionType) and _is_users(value, packages):
        yield from vars(value).values()
    elif isinstance(value, tuple | frozenset):
        yield from value
    elif isinstance(value, enum.Enum):
        yield value._value_
    elif _is_frozen_model(value):
        yield from vars(value).values()
    elif isinstance(value, property):
        yield from (value.fget, value.fset, value.fdel)
    elif isinstance(value, cached_property):
        yield value.func
    elif isinstance(value, classmethod | staticmethod) or hasattr(type(value), "cache_info"):
        yield value.__wrapped__


def _members(owner: type, names: set[str], packages: set[str]) -> Iterator[object]:
    """Yield the members of a class that are named, that Python calls implicitly, or whose name may be computed."""
    for name, member in vars(owner).items():
        if name.startswith("__"):
            function = member.__func__ if isinstance(member, classmethod | staticmethod) else member
            if isinstance(function, FunctionType) and _is_users(function, packages) and name not in CLASS_HOOKS:
                yield function
        elif name in names or (names & DYNAMIC_LOOKUPS and name not in PYDANTIC_MEMBERS):
            yield member


def _private_attributes_of_self(functions: list[FunctionType]) -> Iterator[str]:
    for function in functions:
        for code in _codes(function.__code__):
            for before, access in itertools.pairwise(dis.get_instructions(code)):
                if access.opname in ACCESSES and _loaded(before) == "self" and access.argval.startswith("_"):
                    yield access.argval


def _stores_state(function: FunctionType, shared: dict[str, object]) -> bool:
    """Return whether a function may assign to something that outlasts a run. `shared` has the attributes of classes."""
    captured = function.__code__.co_freevars
    for code in _codes(function.__code__):
        for before, instruction in itertools.pairwise(dis.get_instructions(code)):
            name = instruction.argval
            if instruction.opname in ("STORE_GLOBAL", "IMPORT_NAME"):
                return True
            if instruction.opname == "STORE_DEREF" and name in captured:
                return True
            if instruction.opname != "STORE_ATTR":
                continue
            if name.startswith("_") or (name in shared and not inspect.isdatadescriptor(shared[name])):
                return True
            if before.opname in ("LOAD_GLOBAL", "CALL") or _loaded(before) in ("cls", *captured):
                return True  # as in `Mine.count = 0`
            if {"type", "__class__"}.intersection(code.co_names) and name != "x":
                return True  # the object may be a class, except in `w.x = …`
    return False


def _loaded(instruction: dis.Instruction) -> object:
    """Return the last name that an instruction loads. Since Python 3.13, one instruction can load two."""
    loaded = instruction.argval
    return loaded[-1] if isinstance(loaded, tuple) and loaded else loaded


def _values(function: FunctionType) -> Iterator[object]:
    """Yield the globals, built-ins, defaults and captured variables that a function uses, such as `np.sign`."""
    yield from function.__defaults__ or ()
    yield from (function.__kwdefaults__ or {}).values()
    if _has_filled_cells(function):
        yield from (cell.cell_contents for cell in function.__closure__ or ())
    for code in _codes(function.__code__):
        value: object = None
        for instruction in dis.get_instructions(code):
            if isinstance(value, ModuleType) and instruction.opname in ACCESSES:
                value = getattr(value, instruction.argval, None)
                continue
            if value is not None:
                yield value
            value = None
            if instruction.opname == "LOAD_GLOBAL":
                value = function.__globals__.get(instruction.argval, vars(builtins).get(instruction.argval))


def _is_pure(value: object, packages: set[str]) -> bool:
    """Return whether a value cannot change, and using it has no effect. Its code and `_parts` are not checked."""
    if isinstance(value, CONSTANTS + CONTAINERS) or _is_frozen_model(value):
        return True
    if inspect.ismemberdescriptor(value) or type(value).__name__ == "_tuplegetter":  # a field of each instance
        return True
    if isinstance(value, FunctionType) and not isinstance(inspect.unwrap(value), FunctionType):
        return False  # a wrapper has the module of what it wraps
    if hasattr(type(value), "cache_info") or type(value).__name__ == "_ArrayFunctionDispatcher":  # as `np.mean` is
        value = getattr(value, "__wrapped__", value)
    if isinstance(value, type | FunctionType) and _is_users(value, packages):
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


def _methods(kind: type, name: str) -> list[FunctionType]:
    """Return the class's method of this name. If it may call one that it overrides, those follow."""
    found = []
    for base in kind.__mro__:
        if base.__module__.startswith("pydantic"):  # such as its method `dict`
            continue
        functions = _functions_of(vars(base).get(name))
        found += functions
        if functions and not {"super", name} & set(functions[0].__code__.co_names):
            return found
    return found


def _functions_of(member: object) -> list[FunctionType]:
    """Return the function behind a member of a class, if it has one, and a user's wrapper of it."""
    function = member.fget if isinstance(member, property) else getattr(member, "__func__", member)
    if not isinstance(function, FunctionType):
        return []
    inner = inspect.unwrap(function)
    if not isinstance(inner, FunctionType):
        return [function]
    is_ours = function.__globals__.get("__package__") == "gossim.compat"
    return [inner] if inner is function or is_ours else [inner, function]


def _codes(code: CodeType) -> Iterator[CodeType]:
    """Yield the code of a function and of those that it defines."""
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _codes(constant)


def _attributes_of_nodes(function: CodeType) -> Iterator[Access]:
    for code in _codes(function):
        instructions = [each for each in dis.get_instructions(code) if each.opname != "EXTENDED_ARG"]
        delegating = {each.positions.lineno for each in instructions if each.opname == "SEND" and each.positions}
        for before, access in itertools.pairwise(instructions):
            owner = _loaded(before)
            is_named = "getattr" in code.co_names and access.opname == "LOAD_CONST" and isinstance(access.argval, str)
            is_access = access.opname in ACCESSES and before.opname != "LOAD_GLOBAL" and owner not in ("self", "cls")
            line = access.positions.lineno if access.positions else None
            is_of_file = access.argval == "read" and line not in delegating  # a node's `read` follows `yield from`
            if (is_named or is_access) and not is_of_file:
                place = f"{os.path.basename(code.co_filename)}, line {line}"
                yield Access(access.argval, access.opname == "STORE_ATTR", place)


def _referenced(function: FunctionType, algorithm: type, packages: set[str]) -> Iterator[FunctionType]:
    """Yield the functions to which a function may pass its node."""
    names = {name for code in _codes(function.__code__) for name in code.co_names}
    for name in names:
        yield from _methods(algorithm, name)
    closure = inspect.getclosurevars(function).nonlocals if _has_filled_cells(function) else {}
    values = [*closure.values(), *(function.__globals__.get(name) for name in names)]
    values += function.__defaults__ or ()
    values += [item for value in values if isinstance(value, tuple) for item in value]
    modules = [value for value in values if isinstance(value, ModuleType)]
    values += [vars(module).get(name) for module in modules for name in names]
    for value in values:
        value = getattr(value, "__wrapped__", value) if hasattr(type(value), "cache_info") else value
        if not isinstance(value, type | FunctionType):
            continue
        if not (value.__module__ == function.__module__ or _is_users(value, packages)):
            continue
        if isinstance(value, type) and value not in algorithm.__mro__:
            yield from (each for member in vars(value).values() for each in _functions_of(member))
        elif isinstance(value, FunctionType):
            yield from _functions_of(value)


def _has_filled_cells(function: FunctionType) -> bool:
    try:
        return bool([cell.cell_contents for cell in function.__closure__ or ()])
    except ValueError:
        return False


def _is_users(value: type | FunctionType, packages: set[str]) -> bool:
    """Return whether a definition is in the algorithm's own package, or in a file that no package manager installed."""
    module = inspect.getmodule(value)
    package = str(value.__module__ or "").partition(".")[0]
    if package in packages:
        return True
    is_installed = "site-packages" in (getattr(module, "__file__", None) or "") or package in sys.stdlib_module_names
    return not is_installed and package != "gossim"
