"""Errors for slips in an algorithm that Python would accept in silence, or that SimPy would report in its own terms."""

from __future__ import annotations

import difflib
import inspect
from functools import partial
from types import FrameType
from typing import Any, NoReturn, TypeVar, cast

import simpy

from ...base.errors import AlgorithmError, closest, is_engine, place_of
from ...base.process.call_cache import cached_for_class
from ..inspection.code import accesses, code_objects, functions_of, instructions_of
from .pending import PendingAverage, PendingGradient
from .worker import Worker

AnyWorker = TypeVar("AnyWorker", bound=Worker)


ASSIGNABLE = "x", "alpha", "round", "output", "version", "request"
"""The attributes of a worker to which an algorithm may assign."""

SIMILAR = 0.8
"""The ratio of `difflib` from which a name counts as a misspelling."""


def without_misspellings(kind: type[AnyWorker], algorithm: type) -> type[AnyWorker]:
    """Return a class of workers that rejects an assignment to a misspelt attribute, which would create a new one.

    `__setattr__` would slow down every event. So the class guards only such names as the code assigns to some object.
    """
    assigned = {access.name for access in accesses(algorithm) if access.is_store}
    misspelt = [name for name in assigned - _attributes(kind) if _meant(name)]
    if not misspelt:
        return kind
    guards = {name: property(partial(_missing, name), partial(_reject_assignment, name)) for name in misspelt}
    return cast(type[AnyWorker], type(kind.__name__, (kind,), guards))


def _meant(name: str) -> str | None:
    """Return the assignable attribute that has the same letters as this name, or nearly its spelling."""
    reordered = [other for other in ASSIGNABLE if sorted(other) == sorted(name.lower())]
    return next(iter(reordered or difflib.get_close_matches(name, ASSIGNABLE, 1, SIMILAR)), None)


@cached_for_class
def _attributes(kind: type) -> frozenset[str]:
    """Return the attributes that a class has or declares, and those that its methods assign."""
    names = set(dir(kind))
    for base in kind.__mro__:
        names |= inspect.get_annotations(base).keys()
        functions = (function for member in vars(base).values() for function in functions_of(member))
        for code in (code for function in functions for code in code_objects(function.__code__)):
            names |= {step.argval for step in instructions_of(code) if step.opname == "STORE_ATTR"}
    return frozenset(names)


def _missing(name: str, worker: Worker) -> NoReturn:
    raise AttributeError(f"`w` has no attribute '{name}'", name=name, obj=worker)


def _reject_assignment(name: str, worker: Worker, value: object) -> NoReturn:
    raise AlgorithmError(f"`w` has no attribute '{name}'; did you mean '{_meant(name)}'?")


def _hint(name: str) -> str:
    """Return a question that names the nearest public attribute of a worker, or an empty string."""
    public = [other for other in _attributes(Worker) if not other.startswith("_")]
    methods = [other for other in public if inspect.isfunction(getattr(Worker, other, None))]
    longer = [other for other in sorted(methods) if other.startswith(f"{name}_")]
    nearest = min(longer, key=len, default=None) or closest(name, public)
    return f"; did you mean '{nearest}'?" if nearest else ""


def suggest_public_name(error: BaseException) -> None:
    """Add the nearest public name to the error about an unknown attribute of a worker. Python suggests private ones."""
    if isinstance(error, AttributeError) and isinstance(error.obj, Worker) and error.name:
        error.args = (f"`w` has no attribute '{error.name}'{_hint(error.name)}",)
        error.name = None


def reject_wrong_yield(error: BaseException, process: simpy.Process | None) -> None:
    """Raise AlgorithmError if SimPy has raised `error` because the process yielded something other than an event."""
    cause = error.__context__
    if process is None or not isinstance(cause, AttributeError) or cause.name != "callbacks":
        return

    if cause.obj is None:
        mistake = "`yield` needs something to wait for, as in `yield w.wait(0.1)`"
    elif inspect.isgenerator(cause.obj) or isinstance(cause.obj, PendingAverage | PendingGradient):
        mistake = "write `yield from` instead of `yield`"
    else:
        mistake = "there is nothing to wait for here: delete `yield`"
    raise AlgorithmError(f"{place_of(_suspended_frame(process._generator))}: {mistake}") from None


def _suspended_frame(generator: Any) -> FrameType:
    """Return the innermost frame of the algorithm among the generators to which this one delegates."""
    frame: FrameType = generator.gi_frame
    while inspect.isgenerator(generator := generator.gi_yieldfrom):
        if generator.gi_frame and not is_engine(generator.gi_frame):
            frame = generator.gi_frame
    return frame
