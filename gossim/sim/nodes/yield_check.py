"""Finds a missing `yield from` before an algorithm's own generators.

Without it their code never runs, so no worker can notice it, and only the source shows it.
"""

from __future__ import annotations

import ast
import inspect
import textwrap
from pathlib import Path
from typing import Any

from ..state.protocols import DistributedAlgorithm


def misused_in_source(algorithm: DistributedAlgorithm) -> str | None:
    """Return the place of a generator that is dropped or merely yielded, with what to write, or None.

    This looks at `worker` and the generators that it calls, as methods of `self` or by a global name.
    """
    functions: list[Any] = [type(algorithm).worker]
    for function in functions:
        try:
            lines, first = inspect.getsourcelines(function)
            tree = ast.parse(textwrap.dedent("".join(lines)))
        except (OSError, TypeError, SyntaxError):  # typed at a prompt, for example
            continue
        for node in ast.walk(tree):
            if isinstance(node, ast.Expr | ast.Yield | ast.YieldFrom | ast.Return) and isinstance(node.value, ast.Call):
                name = ast.unparse(node.value.func)
                called = _named(name, inspect.unwrap(function), type(algorithm))
                if not inspect.isgeneratorfunction(called):
                    continue
                if isinstance(node, ast.Expr | ast.Yield):
                    place = f"{Path(inspect.getfile(function)).name}, line {first + node.lineno - 1}"
                    return f"{place}: `{name}(…)` takes simulated time: write `yield from {name}(…)`"
                if called not in functions:
                    functions.append(called)
    return None


def _named(name: str, function: Any, owner: type) -> object:
    if name.startswith("self."):
        return getattr(owner, name.removeprefix("self."), None)
    return None if name in function.__code__.co_varnames else function.__globals__.get(name)
