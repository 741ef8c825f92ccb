"""Summaries, comparisons and traces of a recorded run.

The names in `__all__` are public. They complement the methods of `gossim.Results` in a custom analysis.
"""

from __future__ import annotations

import importlib
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from .comparisons.significance import seeds_needed
    from .measures.dataset import load_dataset
    from .measures.summary import per_seed, staleness

__all__ = ["load_dataset", "per_seed", "seeds_needed", "staleness"]

_MODULES = {
    "load_dataset": "measures.dataset",
    "per_seed": "measures.summary",
    "seeds_needed": "comparisons.significance",
    "staleness": "measures.summary",
}
"""The module that defines each public name. It is imported on first use, because pandas and pydantic load slowly."""


def __dir__() -> list[str]:
    return sorted({*globals(), *__all__})


def __getattr__(name: str) -> Any:
    if name in _MODULES:
        return getattr(importlib.import_module(f".{_MODULES[name]}", __name__), name)
    raise AttributeError(f"module '{__name__}' has no attribute '{name}'")
