"""The imports of every process that computes gradients. They are loaded once, in the process from which the others are
forked.
"""

# ruff: noqa: E402

from __future__ import annotations

from ...process.gc_control import collect_seldom

collect_seldom()  # before the imports, for which it counts; the others inherit it

from ...execute import batched, recorder, reference, runtime
from ...problems import build
from ...problems.checks import check
from . import base

__all__ = ["base", "batched", "build", "check", "recorder", "reference", "runtime"]
