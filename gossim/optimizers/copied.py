"""Look up the copy of a user's optimizer and scheduler that a scenario names."""

from __future__ import annotations

from fractions import Fraction
from typing import TYPE_CHECKING

from ..base.errors import InputError
from ..base.process.call_cache import call_cache
from ..base.process.copies import COPIES

if TYPE_CHECKING:  # torch
    from .template import History, Template


def template_of(name: str) -> Template:
    """Return the template with this name. Raises InputError if this process does not have it."""
    if name not in COPIES:
        raise InputError(f"optimizer = {name!r}: is an object of a script; run that script again")
    if ("template", name) not in call_cache():
        call_cache()["template", name] = COPIES[name]()
    template: Template = call_cache()["template", name]
    return template


def history_of(name: str, factor: float, interval: Fraction | int | None) -> History:
    """Return the history of a template, which all workers and tasks of a call share."""
    key = "history", name, factor, interval
    if key not in call_cache():
        from .template import History

        call_cache()[key] = History(template_of(name), factor, interval)
    history: History = call_cache()[key]
    return history
