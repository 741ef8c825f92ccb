"""gossim simulates distributed SGD, by gossip or in synchrony, on a cluster with slow workers and a real network.

results = gossim.run("straggler")
results.summary()
"""

from __future__ import annotations

import importlib
import os
from typing import TYPE_CHECKING, Any

from .errors import InputError, RunError, ScenarioError

if TYPE_CHECKING:
    from pathlib import Path

    from .algorithms import Algorithm
    from .results import Results
    from .runner.run import run
    from .runner.sweep import sweep
    from .runner.tune import tune
    from .scenario.scenario import Scenario, load

__all__ = [
    "Algorithm",
    "InputError",
    "Results",
    "RunError",
    "Scenario",
    "ScenarioError",
    "lab",
    "load",
    "run",
    "sweep",
    "tune",
]
__version__ = "0.3.0.dev0"

os.environ.setdefault("MKL_CBWR", "AUTO")
"""Makes the rounding of MKL independent of where matrices lie in memory; otherwise one more probe could change a last
bit. MKL reads the variable at its first product, so a program that uses torch before it imports gossim must set it
itself.
"""

_LAZY_EXPORTS = {
    "Algorithm": "algorithms",
    "Results": "results",
    "Scenario": "scenario.scenario",
    "load": "scenario.scenario",
    "run": "runner.run",
    "sweep": "runner.sweep",
    "tune": "runner.tune",
}
"""The module of each public name. pandas, torch and pydantic are slow to import, so each name is imported when it is
first used.
"""


def lab(scenario: Scenario | str | Path) -> Any:
    """Show a scenario in a notebook, with sliders that redraw its figures.

    Each move runs a smaller version of the scenario. Needs `pip install panel`.

    Args:
        scenario: A `Scenario`, or the path of its file.

    Returns:
        A Panel object, which a notebook shows if it is the last expression of a cell.
    """
    from .interactive import page

    return page.lab_view(scenario)


def __dir__() -> list[str]:
    return [*__all__, *(name for name in globals() if name.startswith("__"))]


def __getattr__(name: str) -> Any:
    if name in _LAZY_EXPORTS:
        return getattr(importlib.import_module(f".{_LAZY_EXPORTS[name]}", __name__), name)
    raise AttributeError(f"module 'gossim' has no attribute '{name}'")
