"""The modules needed to compute gradients. The fork server imports them once for all the processes that it forks."""

# ruff: noqa: E402

from __future__ import annotations

from ...base.process.gc_control import reduce_gc_frequency

reduce_gc_frequency()  # first, because it speeds up the imports; forked processes inherit the setting

from ...numeric import batched, recorder, reference, runtime
from ...problems import build
from ...problems.checks import check
from . import base

__all__ = ["base", "batched", "build", "check", "recorder", "reference", "runtime"]
