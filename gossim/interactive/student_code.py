"""Load an algorithm from the page's editor. Outside the browser, it loads only the lessons' own edits."""

from __future__ import annotations

import ast
import inspect
import linecache
import sys
from types import ModuleType

from pydantic import BaseModel, PydanticUserError

from ..algorithms import Algorithm
from ..base.errors import InputError, closest
from .student_mistakes import FILE, MODULE, Mistake, missing_yield, nodes, uncalled_method, unknown_name


def load_algorithm(code: str) -> type[Algorithm]:
    """Run `code` as the module `my_algorithm`, and return the last algorithm that it defines."""
    module = ModuleType(MODULE)
    del module.__spec__  # if it is None, Python 3.15 warns whenever it formats a traceback
    sys.modules[MODULE] = module
    linecache.cache[FILE] = (len(code), None, code.splitlines(keepends=True), FILE)  # checks read the source
    exec(compile(code, FILE, "exec", dont_inherit=True), vars(module))
    classes = [value for value in vars(module).values() if isinstance(value, type) and value.__module__ == MODULE]
    algorithms = [kind for kind in classes if issubclass(kind, Algorithm)]
    if not algorithms:
        raise InputError("the code must define a subclass of gossim.Algorithm")
    if mistake := _mistake_in_class(algorithms[-1]):
        message, line = mistake
        raise InputError(f"{FILE}, line {line}: {message}")
    return algorithms[-1]


def _mistake_in_class(algorithm: type[Algorithm]) -> Mistake | None:
    """Return what makes a class unusable. A scenario would reject it too, but without a line."""
    lines = [node.lineno for node in nodes() if isinstance(node, ast.ClassDef) and node.name == algorithm.__name__]
    class_line = max(lines, default=1)
    try:
        algorithm.model_rebuild()
    except NameError as error:  # since Python 3.14, the types of fields are looked up this late
        return unknown_name(error.name or "", line=None)
    except PydanticUserError:
        return "each field needs a plain type, such as `float`, `int` or `bool`", class_line

    for field in nodes():
        if not (isinstance(field, ast.AnnAssign) and field.value):
            continue
        if _is_class_of_settings(algorithm, ast.unparse(field.target)):
            return f"a field needs an object, not its class: write `{ast.unparse(field.value)}()`", field.lineno

    worker = inspect.unwrap(algorithm.worker)
    if worker is Algorithm.worker:
        methods = {node.name: node.lineno for node in nodes() if isinstance(node, ast.FunctionDef)}
        return "the class needs a method `worker(self, w)`", methods.get(closest("worker", methods) or "", class_line)
    worker_line = worker.__code__.co_firstlineno
    if worker.__code__.co_argcount < 2:
        return "write `def worker(self, w)`", worker_line
    if not inspect.isgeneratorfunction(worker):
        return missing_yield() or ("`worker` must yield, as in `yield from w.compute_gradient()`", worker_line)
    return uncalled_method([node.value for node in nodes() if isinstance(node, ast.Expr)])


def _is_class_of_settings(algorithm: type[Algorithm], name: str) -> bool:
    """Return whether the default of a field is a class such as `Mean`. Pydantic does not validate defaults."""
    field = algorithm.model_fields.get(name)
    return field is not None and isinstance(field.default, type) and issubclass(field.default, BaseModel)
