"""Load an algorithm from the page's editor. Outside the browser, it loads only the lessons' own edits."""

from __future__ import annotations

import ast
import inspect
import linecache
import re
import sys
import traceback
from collections.abc import Iterator
from types import ModuleType

from pydantic import PydanticUserError, ValidationError

from ..algorithms import Algorithm
from ..base.errors import InputError, RunError, error_line, error_summary, original_error
from ..timing.nodes.checked_worker import KEYWORDS, suggest_public_name

MODULE = "my_algorithm"
FILE = f"{MODULE}.py"

INTERNAL_NAMES = re.compile(rf"the algorithm '{MODULE}:\w+': |arms\.{MODULE}\.(algorithm\.)?")
"""How errors refer to the algorithm and its arm. The student has written neither name."""

Mistake = tuple[str, int | None]
"""A sentence, and the line that it concerns."""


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
    lines = [node.lineno for node in _nodes() if isinstance(node, ast.ClassDef) and node.name == algorithm.__name__]
    class_line = max(lines, default=1)
    try:
        algorithm.model_rebuild()
    except (PydanticUserError, NameError):
        return "each field needs a plain type, such as `float`, `int` or `bool`", class_line

    worker = inspect.unwrap(algorithm.worker)
    if worker is Algorithm.worker:
        return "the class needs a method `worker(self, w)`", class_line
    worker_line = worker.__code__.co_firstlineno
    if worker.__code__.co_argcount < 2:
        return "write `def worker(self, w)`", worker_line
    if not inspect.isgeneratorfunction(worker):
        return _missing_yield() or ("`worker` must yield, as in `yield from w.compute_gradient()`", worker_line)
    return None


def describe_error(error: BaseException) -> dict[str, object]:
    """Return the `message` of an error, and the `line` of the student's code that caused it, or None."""
    message, line = _mistake_of(original_error(error))
    return {"message": message, "line": line}


def _mistake_of(error: BaseException) -> Mistake:
    if isinstance(error, SyntaxError) and error.filename == FILE:
        return f"{type(error).__name__}: {error.msg}", error.lineno
    if isinstance(error, PydanticUserError) and (mistake := _missing_type(error)):
        return mistake
    if isinstance(error, ValidationError):
        return error.errors()[0]["msg"], _line_of(error)
    if isinstance(error, AttributeError) and type(error.obj).__module__.startswith("simpy."):
        return _missing_yield() or ("this is an event: get its result with `yield`", _line_of(error))

    suggest_public_name(error)
    message = error_summary(error) if isinstance(error, InputError | RunError) else error_line(error)
    message = INTERNAL_NAMES.sub("", message)
    if isinstance(error, ModuleNotFoundError):
        message += "; the engine in the browser has NumPy and networkx, but not PyTorch or SciPy"
    if located := re.match(rf"{re.escape(FILE)}, line (\d+): (.*)", message, re.DOTALL):
        return located[2], int(located[1])
    return message, _line_of(error) or _line_of_field(error)


def _line_of(error: BaseException) -> int | None:
    """Return the innermost line of the student's code in the traceback of an error or of its causes."""
    line = None
    cause: BaseException | None = error
    while cause is not None:
        frames = [frame for frame in traceback.extract_tb(cause.__traceback__) if frame.filename == FILE]
        line = frames[-1].lineno if frames else line
        cause = cause.__cause__
    return line


def _line_of_field(error: BaseException) -> int | None:
    """Return the line that declares the field whose value a scenario rejects."""
    field = re.search(rf"arms\.{MODULE}\.algorithm\.(\w+)", str(error))
    if field is None:
        return None
    declarations = (node for node in _nodes() if isinstance(node, ast.AnnAssign))
    return next((node.lineno for node in declarations if ast.unparse(node.target) == field[1]), None)


def _nodes() -> Iterator[ast.AST]:
    """Yield the syntax nodes of the code that was loaded last."""
    return ast.walk(ast.parse("".join(linecache.getlines(FILE))))


def _missing_type(error: PydanticUserError) -> Mistake | None:
    """Return the assignment in a class that Pydantic has rejected for its lack of a type."""
    statements = [statement for node in _nodes() if isinstance(node, ast.ClassDef) for statement in node.body]
    for statement in statements:
        if not isinstance(statement, ast.Assign):
            continue
        name = ast.unparse(statement.targets[0])
        if f"`{name} = " not in error.message and f"'{name}'" not in error.message:
            continue

        value = statement.value
        kind = type(value.value).__name__ if isinstance(value, ast.Constant) and value.value is not None else "object"
        return f"`{name}` needs a type: write `{name}: {kind} = {ast.unparse(value)}`", statement.lineno
    return None


def _missing_yield() -> Mistake | None:
    """Return a statement that calls a waiting method of the worker, but does not yield it."""
    for node in _nodes():
        if not (isinstance(node, ast.Assign | ast.Expr) and isinstance(node.value, ast.Call)):
            continue
        method = ast.unparse(node.value.func).removeprefix("w.")
        keyword = KEYWORDS.get(method)
        is_deferred = any(argument.arg == "wait" for argument in node.value.keywords)
        if keyword and not is_deferred:
            return f"`w.{method}` waits for its result: write `{keyword}` before it", node.lineno
    return None
