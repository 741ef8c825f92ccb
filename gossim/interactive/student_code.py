"""Load an algorithm from the page's editor. Outside the browser, it loads only the lessons' own edits."""

from __future__ import annotations

import re
import sys
import traceback
from types import ModuleType

from ..algorithms import Algorithm
from ..base.errors import InputError, RunError, error_line, error_summary

MODULE = "my_algorithm"
FILE = f"{MODULE}.py"


def load_algorithm(code: str) -> type[Algorithm]:
    """Run `code` as the module `my_algorithm`, and return the last algorithm that it defines."""
    module = ModuleType(MODULE)
    del module.__spec__  # if it is None, Python 3.15 warns whenever it formats a traceback
    sys.modules[MODULE] = module
    exec(compile(code, FILE, "exec", dont_inherit=True), vars(module))
    classes = [value for value in vars(module).values() if isinstance(value, type) and value.__module__ == MODULE]
    algorithms = [kind for kind in classes if issubclass(kind, Algorithm)]
    if not algorithms:
        raise InputError("the code must define a subclass of gossim.Algorithm")
    return algorithms[-1]


def describe_error(error: BaseException) -> dict[str, object]:
    """Return the `message` of an error, and the `line` of the student's code that caused it, or None."""
    if isinstance(error, SyntaxError) and error.filename == FILE:
        return {"message": f"{type(error).__name__}: {error.msg}", "line": error.lineno}
    message = error_summary(error) if isinstance(error, InputError | RunError) else error_line(error)
    if isinstance(error, ModuleNotFoundError):
        message += "; the engine in the browser has NumPy and networkx, but not PyTorch or SciPy"
    if located := re.match(rf"{re.escape(FILE)}, line (\d+): (.*)", message, re.DOTALL):
        return {"message": located[2], "line": int(located[1])}
    line = None
    cause: BaseException | None = error
    while cause is not None:  # SimPy raises a copy of the error in a worker
        frames = [frame for frame in traceback.extract_tb(cause.__traceback__) if frame.filename == FILE]
        line = frames[-1].lineno if frames else line
        cause = cause.__cause__
    return {"message": message, "line": line}
