"""Find out what an algorithm's code may use, without running it.

This only chooses a faster path or words a message, and never decides a number. The search reads bytecode, so it also
works for code that was typed at a prompt. In doubt, it reports a use, which leads to the slower path.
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
from typing import NamedTuple

ACCESSES = ("LOAD_ATTR", "LOAD_METHOD", "STORE_ATTR")

CONSTANTS = (bool, int, float, complex, str, bytes, range, type(None), enum.Enum)
PURE_PACKAGES = {"builtins", "collections", "functools", "itertools", "math", "operator", "statistics", "typing"}
PURE_PACKAGES |= {"_collections", "_functools", "_operator", "dataclasses", "fractions", "gossim", "numpy", "torch"}
IMPURE_NAMES = {"breakpoint", "eval", "exec", "globals", "input", "open", "print", "setattr", "vars"}
IMPURE_PREFIXES = ("rand", "save", "load", "manual_seed", "bernoulli", "multinomial", "normal")
"""Code is self-contained only if it uses these packages, without the functions that have these names or prefixes."""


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
    packages = {base.__module__.partition(".")[0] for base in algorithm.__mro__} - {"gossim", "pydantic", "builtins"}
    names = ("worker", "serve", *sorted(handler_names(algorithm) - _inherited_handlers(algorithm)))
    functions = [each for name in names for each in _methods(algorithm, name)]
    for function in functions:
        for other in _referenced(function, algorithm, packages):
            if other not in functions:
                functions.append(other)
    return tuple(functions)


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
    functions = _functions(algorithm)
    owners = {*algorithm.__mro__, *(value for each in functions for value in _values(each) if isinstance(value, type))}
    shared = {name: value for owner in owners if _is_users(owner, set()) for name, value in vars(owner).items()}
    shared |= {name: [] for name in getattr(algorithm, "__private_attributes__", ())}  # they can be assigned
    for function in functions:
        if not all(map(_is_pure, _values(function))):
            return False
        for code in _codes(function.__code__):
            if any(_keeps_state(each, function, shared) for each in dis.get_instructions(code)):
                return False
    return True


@lru_cache(maxsize=256)
def may_share_a_cache(algorithm: type) -> bool:
    """Return whether the workers may share an object that the user's code caches, or stores in a `__dict__`."""
    functions = [function for function in _functions(algorithm) if not str(function.__module__).startswith("gossim.")]
    names = {name for function in functions for code in _codes(function.__code__) for name in code.co_names}
    used = [inspect.getattr_static(algorithm, name, None) for name in names]
    used += [value for function in functions for value in _values(function)]
    used += [vars(value).get(name) for value in used if isinstance(value, type) for name in names]
    for value in used:
        if isinstance(value, cached_property) or hasattr(type(getattr(value, "__func__", value)), "cache_info"):
            return True
        if isinstance(value, FunctionType) and names & vars(value).keys():
            return True
    return bool(names & {"__dict__", "__setattr__"})


def _keeps_state(instruction: dis.Instruction, function: FunctionType, shared: dict[str, object]) -> bool:
    """Return whether an instruction may use state that outlasts a run. `shared` has the attributes of classes."""
    name = instruction.argval
    if instruction.opname in ("STORE_GLOBAL", "IMPORT_NAME"):
        return True
    if instruction.opname == "STORE_DEREF":
        return name in function.__code__.co_freevars
    if instruction.opname == "STORE_ATTR":
        return name.startswith("_") or (name in shared and not inspect.isdatadescriptor(shared[name]))
    if instruction.opname in ACCESSES and name in shared:
        return not (_is_pure(shared[name]) or hasattr(type(shared[name]), "__get__"))
    return False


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


def _is_pure(value: object) -> bool:
    """Return whether a value cannot change, and using it has no effect. The user's code is inspected separately."""
    if isinstance(value, CONSTANTS):
        return True
    if isinstance(value, tuple | frozenset):
        return all(map(_is_pure, value))
    if getattr(type(value), "model_config", {}).get("frozen"):
        return True
    if hasattr(type(value), "cache_info") or type(value).__name__ == "_ArrayFunctionDispatcher":  # as `np.mean` is
        value = getattr(value, "__wrapped__", value)
    if isinstance(value, type | FunctionType) and _is_users(value, set()):
        return True
    if not isinstance(value, type | FunctionType | BuiltinFunctionType) and type(value).__name__ != "ufunc":
        return False
    module = getattr(value, "__module__", None) or type(value).__module__
    package = module.partition(".")[0]
    name = getattr(value, "__name__", "")
    if name in IMPURE_NAMES or ".random" in module or (package != "gossim" and name.startswith(IMPURE_PREFIXES)):
        return name == "range"
    # A function such as `random.random` is a method of a hidden generator.
    owner = None if isinstance(value, type) else getattr(value, "__self__", None)
    return package in PURE_PACKAGES and (owner is None or isinstance(owner, ModuleType | type))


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
            owner = before.argval[-1] if isinstance(before.argval, tuple) and before.argval else before.argval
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
    package = (value.__module__ or "").partition(".")[0]
    if package in packages:
        return True
    is_installed = "site-packages" in (getattr(module, "__file__", None) or "") or package in sys.stdlib_module_names
    return not is_installed and package != "gossim"
