"""Find out what an algorithm's code may use, without running it.

The search reads bytecode, so it also works for code that was typed at a prompt. In doubt, it reports a use. The
docstring of this package says which results depend on it.
"""

from __future__ import annotations

import dis
import inspect
import itertools
import os
import sys
from collections.abc import Iterator, Mapping
from types import CodeType, FunctionType, ModuleType
from typing import NamedTuple

from ...base.process.call_cache import cached_for_class
from ...base.process.user_code import global_value, is_users_module, members_of

ACCESSES = ("LOAD_ATTR", "LOAD_METHOD", "STORE_ATTR")


class Access(NamedTuple):
    """The use of an attribute of a node, such as `w.x = …`, at a `location` in the algorithm's code."""

    name: str
    is_store: bool
    location: str


@cached_for_class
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


@cached_for_class
def functions_used(algorithm: type) -> tuple[FunctionType, ...]:
    """Return `worker`, `serve`, the request handlers, and the user's functions and methods that they refer to."""
    packages = own_packages(algorithm)
    names = ("worker", "serve", *sorted(handler_names(algorithm) - _inherited_handlers(algorithm)))
    functions = [method for name in names for method in _methods(algorithm, name)]
    for function in functions:
        for other in _referenced(function, algorithm, packages):
            if other not in functions:
                functions.append(other)
    return tuple(functions)


def own_packages(algorithm: type) -> set[str]:
    """Return the packages that define a custom algorithm and its base classes."""
    return {base.__module__.partition(".")[0] for base in algorithm.__mro__} - {"gossim", "pydantic", "builtins"}


def _inherited_handlers(algorithm: type) -> set[str]:
    """Return the handler that every algorithm has, unless this one overrides it."""
    definitions = sum("give_half" in vars(base) for base in algorithm.__mro__)
    return {"give_half"} if definitions == 1 else set()


@cached_for_class
def accesses(algorithm: type) -> tuple[Access, ...]:
    """Return the attributes that the algorithm's code may use on a node: those of any local object but `self`."""
    return tuple(access for function in functions_used(algorithm) for access in _attributes_of_nodes(function.__code__))


@cached_for_class
def methods_used(algorithm: type) -> frozenset[str]:
    """Return the names of the `accesses`, such as `read` for `w.read(drift)`."""
    return frozenset(access.name for access in accesses(algorithm))


def first_use(functions: list[FunctionType], names: set[str], values: list[object], owners: list[object]) -> str:
    """Describe the first line that uses one of these names, or a variable or attribute that holds one of the values."""
    names = names | _names_of_values(values, functions, owners)
    codes = (code for function in functions for code in code_objects(function.__code__))
    for code in codes:
        for instruction in instructions_of(code):
            has_name = instruction.opcode in dis.hasname + dis.hasfree
            if has_name and instruction.argval in names and instruction.positions:
                return f"it uses `{instruction.argval}` ({_location(code, instruction.positions.lineno)})"

    code = functions[0].__code__
    return f"`{code.co_name}` ({_location(code, code.co_firstlineno)}) can reach a {type(values[0]).__name__}"


def _names_of_values(values: list[object], functions: list[FunctionType], owners: list[object]) -> set[str]:
    """Return the names that values have themselves, as variables of the `functions`, or as attributes of `owners`."""
    namespaces = [getattr(owner, kind, None) or {} for owner in owners for kind in ("__dict__", "__pydantic_private__")]
    for function in functions:
        namespaces += [function.__globals__, _captured(function)]

    ids = set(map(id, values))
    names = {getattr(value, "__name__", "") for value in values if callable(value)}
    for namespace in namespaces:
        if isinstance(namespace, Mapping):
            names |= {name for name, value in namespace.items() if id(value) in ids}
    return names


def _location(code: CodeType, line: int | None) -> str:
    return f"{os.path.basename(code.co_filename)}, line {line}"


def _captured(function: FunctionType) -> Mapping[str, object]:
    return inspect.getclosurevars(function).nonlocals if has_filled_cells(function) else {}


def has_waiting_handlers(algorithm: type) -> bool:
    """Return whether the code names a request handler that is a generator."""
    codes = (code for function in functions_used(algorithm) for code in code_objects(function.__code__))
    named = {constant for code in codes for constant in code.co_consts if isinstance(constant, str)}
    return any(inspect.isgeneratorfunction(getattr(algorithm, name)) for name in named & handler_names(algorithm))


def loaded_name(instruction: dis.Instruction) -> object:
    """Return the last name that an instruction loads. Since Python 3.13, one instruction can load two."""
    loaded = instruction.argval
    return loaded[-1] if isinstance(loaded, tuple) and loaded else loaded


def _methods(kind: type, name: str) -> list[FunctionType]:
    """Return the class's method of this name. If it may call one that it overrides, those follow."""
    methods = []
    for base in kind.__mro__:
        if base.__module__.startswith("pydantic"):  # such as its method `dict`
            continue
        functions = functions_of(vars(base).get(name))
        methods += functions
        if functions and not {"super", name} & set(functions[0].__code__.co_names):
            return methods
    return methods


def functions_of(member: object) -> list[FunctionType]:
    """Return the function behind a member of a class, if it has one, and a user's wrapper of it."""
    function = member.fget if isinstance(member, property) else getattr(member, "__func__", member)
    if not isinstance(function, FunctionType):
        return []

    inner = inspect.unwrap(function)
    if not isinstance(inner, FunctionType):
        return [function]
    if inner.__code__.co_qualname.startswith("__create_fn__"):  # generated by `dataclass`
        return []
    return [inner] if inner is function else [inner, function]


def code_objects(code: CodeType) -> Iterator[CodeType]:
    """Yield the code of a function and of those that it defines."""
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from code_objects(constant)


def instructions_of(code: CodeType) -> list[dis.Instruction]:
    """Return the instructions of a code object, without the prefixes of large arguments."""
    return [instruction for instruction in dis.get_instructions(code) if instruction.opname != "EXTENDED_ARG"]


def _attributes_of_nodes(function: CodeType) -> Iterator[Access]:
    """Yield the attributes that code uses on anything but a global, `self` or `cls`, or may pass to `getattr`."""
    for code in code_objects(function):
        instructions = instructions_of(code)
        sends = (instruction for instruction in instructions if instruction.opname == "SEND")
        yield_from_lines = {send.positions.lineno for send in sends if send.positions}

        for before, access in itertools.pairwise(instructions):
            owner = loaded_name(before)
            is_named = "getattr" in code.co_names and access.opname == "LOAD_CONST" and isinstance(access.argval, str)
            is_access = access.opname in ACCESSES and before.opname != "LOAD_GLOBAL" and owner not in ("self", "cls")
            line = access.positions.lineno if access.positions else None
            # A node's `read` follows `yield from`.
            is_of_file = access.argval == "read" and line not in yield_from_lines
            if (is_named or is_access) and not is_of_file:
                yield Access(access.argval, access.opname == "STORE_ATTR", _location(code, line))


def _referenced(function: FunctionType, algorithm: type, packages: set[str]) -> Iterator[FunctionType]:
    """Yield the functions to which a function may pass its node."""
    names = {name for code in code_objects(function.__code__) for name in code.co_names}
    for name in names:
        yield from _methods(algorithm, name)

    for value in _named_values(function, names):
        if hasattr(type(value), "cache_info"):
            value = getattr(value, "__wrapped__", value)
        if not isinstance(value, type | FunctionType):
            continue
        if not (value.__module__ == function.__module__ or is_searched(value, packages)):
            continue

        if isinstance(value, type) and value not in algorithm.__mro__:
            for member in members_of(value).values():
                for method in functions_of(member):
                    if method.__module__ == value.__module__ or is_searched(method, packages):
                        yield method
        elif isinstance(value, FunctionType):
            yield from functions_of(value)


def _named_values(function: FunctionType, names: set[str]) -> list[object]:
    """Return a function's captured variables, its defaults, and its globals with these names.

    The items of the tuples among them follow, and then the named members of the modules.
    """
    values = [*_captured(function).values(), *(global_value(function.__globals__, name) for name in names)]
    values += function.__defaults__ or ()
    values += [item for value in values if isinstance(value, tuple) for item in value]
    modules = [value for value in values if isinstance(value, ModuleType)]
    values += [global_value(vars(module), name) for module in modules for name in names]
    return values


def has_filled_cells(function: FunctionType) -> bool:
    """Return whether a function captures variables, and all of them have been assigned."""
    try:
        return bool([cell.cell_contents for cell in function.__closure__ or ()])
    except ValueError:
        return False


def is_searched(value: type | FunctionType, packages: set[str]) -> bool:
    """Return whether the search enters a definition: the user's code, and the algorithm's package even if installed."""
    module = str(value.__module__ or "")
    package = module.partition(".")[0]
    is_imported = package in sys.modules  # code that `exec` or `runpy` has run may belong to no module
    return package in packages or is_users_module(module) or not is_imported
