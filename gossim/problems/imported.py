"""Import the objects that a scenario names as `package.module:name`."""

from __future__ import annotations

import inspect
from collections.abc import Callable
from contextlib import suppress
from numbers import Integral
from typing import Any

from ..base.errors import InputError, error_line
from ..base.files import trust
from ..base.process.copies import COPIES, SUFFIX
from ..base.process.global_rng import import_seeded


def import_named(path: str, name: str) -> Any:
    """Import and return the object `name`. `path` is its scenario key, used in error messages.

    Raises InputError if the import fails or is not allowed.
    """
    if SUFFIX.search(name) and name not in COPIES:
        rule = "only the process that defined it has it; run that script again, or define it at the top of a module"
        raise InputError(f"{path} = {name!r}: is an object, a lambda or a nested function, so {rule}")
    if not trust.current_trust().imports:
        raise InputError(f"{path} = {name!r}: must be imported; {trust.IMPORT_HINT}")
    module_name, _, attribute = name.partition(":")
    try:
        return COPIES[name]() if name in COPIES else getattr(import_seeded(module_name), attribute)
    except (Exception, SystemExit) as error:  # user code may raise anything
        raise InputError(f"{path} = {name!r}: cannot be imported: {error_line(error)}") from None


TARGETS = ("y_true", "labels_true", "true", "truth", "ground_truth", "target", "targets", "label", "labels")
"""Parameter names that libraries commonly use for the targets."""


def function_of_outputs(path: str, name: str) -> Callable[..., Any]:
    """Import a loss or metric, which is called as `f(outputs, targets)`.

    Raises InputError if it is not a function, or if its first parameter is the targets, as in scikit-learn.
    """
    function = import_named(path, name)
    if not callable(function):
        raise InputError(f"{path} = {name!r}: is a {type(function).__name__}, not a function")
    try:
        first = next(iter(inspect.signature(function).parameters), "")
    except (TypeError, ValueError):  # C functions may have no signature
        return function
    if first.lower() in TARGETS:
        called = name.rpartition(":")[2]
        raise InputError(
            f"{path} = {name!r}: takes '{first}' first, but is called with outputs and then targets; write a function "
            f"f(outputs, targets) that returns {called}(targets, outputs)"
        )
    return function


def loss_option(loss: Any, name: str) -> Any:
    """Return an attribute of a loss module, or the default of a function's parameter, or None."""
    if hasattr(loss, "forward"):
        return getattr(loss, name, None)
    with suppress(KeyError, TypeError, ValueError):  # C functions may have no signature
        return inspect.signature(loss).parameters[name].default
    return None


def ignored_label(loss: Any) -> int | None:
    """Return the `ignore_index` of a loss. It has one if it takes class indices, as cross-entropy does."""
    label = loss_option(loss, "ignore_index")
    return int(label) if isinstance(label, Integral) else None
