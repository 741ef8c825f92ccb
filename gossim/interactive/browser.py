"""The entry point of the engine in the browser, where Pyodide calls `respond` in a Web Worker."""

from __future__ import annotations

import io
import json
from contextlib import redirect_stdout
from functools import lru_cache

from ..base.files import yaml12
from ..base.process.gc_control import gc_paused
from .engine import answer, to_json
from .lessons import Lesson
from .request import Request
from .student_code import load_algorithm
from .student_mistakes import describe_error

MAX_PRINTED = 10_000
"""The number of characters that the page shows of what an algorithm prints."""


def respond(definition: str, request: str, code: str | None = None) -> str:
    """Return the answer to a request, as JSON.

    Args:
        definition: The lesson, as YAML.
        request: The request, as JSON.
        code: The source of an algorithm that replaces the arm's. It is executed.
    """
    with gc_paused(), redirect_stdout(io.StringIO()) as printed:
        try:
            parsed = Request.parse(json.loads(request))
            custom = None if code is None else load_algorithm(code)
            result = answer(_lesson(definition), parsed, custom, describe=describe_error)
        except (Exception, SystemExit) as error:  # the code may raise anything
            result = {"error": describe_error(error)}
    return to_json(result | {"printed": printed.getvalue()[:MAX_PRINTED]})


@lru_cache(maxsize=8)
def _lesson(definition: str) -> Lesson:
    return Lesson(yaml12.read(definition))
