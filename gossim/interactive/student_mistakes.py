"""Turn an error in the code of the page's editor into one sentence, and the line that it concerns."""

from __future__ import annotations

import ast
import builtins
import inspect
import keyword
import linecache
import re
import sys
import traceback
from collections.abc import Iterable, Iterator

from pydantic import PydanticUserError, ValidationError

from ..algorithms import Algorithm, Worker
from ..base.errors import InputError, RunError, closest, error_line, error_summary, original_error
from ..timing.nodes.checked_worker import KEYWORDS
from ..timing.nodes.slips import suggest_public_name

MODULE = "my_algorithm"
FILE = f"{MODULE}.py"

INTERNAL_NAMES = re.compile(rf"the algorithm '{MODULE}:\w+': |arms\.{MODULE}\.(algorithm\.)?")
"""How errors refer to the algorithm and its arm. The student has written neither name."""

METHOD_AS_VALUE = re.compile(r"bound method|\bmethod'|a method\b")
"""How errors refer to a method that was used in place of its result."""

Mistake = tuple[str, int | None]
"""A sentence, and the line that it concerns."""


def describe_error(error: BaseException) -> dict[str, object]:
    """Return the `message` of an error, and the `line` of the student's code that caused it, or None."""
    error = original_error(error)
    suggest_public_name(error)
    message, line = _slip_behind(error) or _reworded(error)
    return {"message": message, "line": line}


def _slip_behind(error: BaseException) -> Mistake | None:
    """Return the slip that explains an error, if its own message would not tell the student what to write."""
    if isinstance(error, PydanticUserError):
        return _missing_type(error)
    if isinstance(error, NameError) and not isinstance(error, UnboundLocalError) and error.name:
        return unknown_name(error.name, _line_of(error))
    if isinstance(error, ImportError):
        return _unknown_import(error)
    if isinstance(error, AttributeError) and type(error.obj).__module__.startswith("simpy."):
        return missing_yield() or ("this is an event: get its result with `yield`", _line_of(error))
    if METHOD_AS_VALUE.search(str(error)) and (mistake := uncalled_method(nodes())):
        return mistake
    if isinstance(error, AttributeError) and error.name:
        return _unknown_attribute(error, error.name)
    return None


def _reworded(error: BaseException) -> Mistake:
    """Return the error's own message, without the names that the student has not written."""
    if isinstance(error, SyntaxError) and error.filename == FILE:
        return f"{type(error).__name__}: {error.msg}", error.lineno
    if isinstance(error, ValidationError):
        return error.errors()[0]["msg"], _line_of(error)

    message = error_summary(error) if isinstance(error, InputError | RunError) else error_line(error)
    message = INTERNAL_NAMES.sub("", message)
    if located := re.match(rf"{re.escape(FILE)}, line (\d+): (.*)", message, re.DOTALL):
        return located[2], _line_of_argument(located[2]) or int(located[1])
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
    declarations = (node for node in nodes() if isinstance(node, ast.AnnAssign))
    return next((node.lineno for node in declarations if ast.unparse(node.target) == field[1]), None)


def _line_of_argument(message: str) -> int | None:
    """Return the line of an unknown keyword argument, because its call may span several lines."""
    unknown = re.search(r"has no argument `(\w+)`", message)
    if unknown is None:
        return None
    return next((node.lineno for node in nodes() if isinstance(node, ast.keyword) and node.arg == unknown[1]), None)


def nodes() -> Iterator[ast.AST]:
    """Yield the syntax nodes of the code that was loaded last."""
    return ast.walk(ast.parse("".join(linecache.getlines(FILE))))


def _definitions() -> dict[str, int]:
    """Return the first line that defines each variable, argument, field, function, class and imported name."""
    found = []
    for node in nodes():
        if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
            found.append((node.lineno, node.id))
        elif isinstance(node, ast.arg):
            found.append((node.lineno, node.arg))
        elif isinstance(node, ast.FunctionDef | ast.ClassDef):
            found.append((node.lineno, node.name))
        elif isinstance(node, ast.alias):
            found.append((node.lineno, node.asname or node.name))
    return {name: line for line, name in sorted(found, reverse=True)}


def _hint(name: str, valid: Iterable[str]) -> str:
    """Return a question that names the nearest valid name. The slip may be in its definition, so it has that line."""
    others = {other for other in valid if other != name and not other.startswith("_")}
    reordered = [other for other in others if sorted(other) == sorted(name)]
    nearest = closest(name, reordered or others) or min(reordered, default=None)
    if nearest is None:
        return ""
    line = _definitions().get(nearest)
    return f"; did you mean '{nearest}', from line {line}?" if line else f"; did you mean '{nearest}'?"


def unknown_name(name: str, line: int | None) -> Mistake:
    """Describe a name that is not defined. Without a `line`, that of its first use is taken."""
    uses = (node.lineno for node in nodes() if isinstance(node, ast.Name) and node.id == name)
    valid = [*_definitions(), *dir(builtins), *keyword.kwlist]
    return f"'{name}' is not defined{_hint(name, valid)}", line or min(uses, default=None)


def _unknown_attribute(error: AttributeError, name: str) -> Mistake | None:
    hint = _hint(name, dir(error.obj))
    if not hint or "has no attribute" not in str(error):  # gossim's own messages already say what there is
        return None
    owners = (node.value for node in nodes() if isinstance(node, ast.Attribute) and node.attr == name)
    owner = next(owners, None)
    return (f"`{ast.unparse(owner)}` has no attribute '{name}'{hint}", _line_of(error)) if owner else None


def _unknown_import(error: ImportError) -> Mistake | None:
    module = error.name or ""
    if isinstance(error, ModuleNotFoundError):
        own = [name for name in sys.modules if name.startswith("gossim") and name.count(".") == module.count(".")]
        installed = "; the engine in the browser has NumPy and networkx, but not PyTorch or SciPy"
        return f"there is no module '{module}'{_hint(module, own) or installed}", _line_of(error)

    imported = re.match(r"cannot import name '(\w+)'", str(error))
    if imported is None or module not in sys.modules:
        return None
    return f"`{module}` has no '{imported[1]}'{_hint(imported[1], dir(sys.modules[module]))}", _line_of(error)


def _missing_type(error: PydanticUserError) -> Mistake | None:
    """Return the assignment in a class that Pydantic has rejected for its lack of a type."""
    statements = [statement for node in nodes() if isinstance(node, ast.ClassDef) for statement in node.body]
    for statement in statements:
        if not isinstance(statement, ast.Assign):
            continue
        name = ast.unparse(statement.targets[0])
        if f"`{name} = " not in error.message and f"'{name}'" not in error.message:
            continue

        value = statement.value
        kind = type(value.value).__name__ if isinstance(value, ast.Constant) and value.value is not None else "object"
        typed = f"write `{name}: {kind} = {ast.unparse(value)}`"
        if declaration := closest(name, Algorithm.__class_vars__):
            return f"did you mean '{declaration}'? For a new field, {typed}", statement.lineno
        return f"`{name}` needs a type: {typed}", statement.lineno
    return None


def missing_yield() -> Mistake | None:
    """Return a call of a waiting method of the worker that is not yielded."""
    parents = [node for node in nodes() if not isinstance(node, ast.Yield | ast.YieldFrom | ast.Return | ast.BinOp)]
    calls = (child for node in parents for child in ast.iter_child_nodes(node) if isinstance(child, ast.Call))
    for call in calls:
        method = ast.unparse(call.func).removeprefix("w.")
        needed = KEYWORDS.get(method)
        is_deferred = any(argument.arg == "wait" for argument in call.keywords)
        if needed and not is_deferred:
            return f"`w.{method}` waits for its result: write `{needed}` before it", call.lineno
    return None


def uncalled_method(candidates: Iterable[ast.AST]) -> Mistake | None:
    """Return the first of these nodes that names a method of `w` or of `w.rng`, without calling it."""
    called = {(node.func.lineno, ast.unparse(node.func)) for node in nodes() if isinstance(node, ast.Call)}
    for node in candidates:
        if not isinstance(node, ast.Attribute) or (node.lineno, ast.unparse(node)) in called:
            continue
        owner = ast.unparse(node.value)
        if owner == "w.rng" or (owner == "w" and inspect.isfunction(getattr(Worker, node.attr, None))):
            return f"`{ast.unparse(node)}` is a method: write `{ast.unparse(node)}()` to call it", node.lineno
    return None
