"""gossim simulates distributed SGD, by gossip or in synchrony, on a cluster with slow workers and a real network.

results = gossim.run("scenarios/straggler.yaml")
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
    from .results import Results, SweepResults
    from .scenario.scenario import Scenario, load
    from .scenario.sweep import Sweep

__all__ = ["Algorithm", "InputError", "Results", "RunError", "Scenario", "ScenarioError", "lab", "load", "run", "sweep"]
__version__ = "0.2.0.dev0"

os.environ.setdefault("MKL_CBWR", "AUTO")
"""Makes the rounding of MKL independent of where matrices lie in memory; otherwise one more probe could change a last
bit. MKL reads the variable at its first product, so a program that uses torch before it imports gossim must set it
itself.
"""

_ELSEWHERE = {
    "Algorithm": "algorithms",
    "Results": "results",
    "Scenario": "scenario.scenario",
    "load": "scenario.scenario",
}
"""The module of each public name. pandas, torch and pydantic are slow to import, so each name is imported when it is
first used.
"""


def run(scenario: Scenario | str | Path, out: str | Path | None = None, **options: Any) -> Results:
    """Run a scenario.

    Args:
        scenario: A `Scenario`, or the path of its file.
        out: The run directory to write, figures included. If None, nothing is written.
        **options: The options of `gossim.runner.run.run`, such as `jobs=2`.

    Returns:
        The results.
    """
    from .runner import run as running

    return running.run(scenario, out, **options)


def sweep(
    scenario: Sweep | Scenario | str | Path, over: dict[str, list[Any]] | None = None, **options: Any
) -> SweepResults:
    """Run a scenario at every point of a sweep.

    Args:
        scenario: A `Sweep`, a `Scenario`, or the path of a file.
        over: Values to try for each key, in place of the scenario's `sweep:`.
        **options: The options of `gossim.runner.sweep.sweep`, such as `out="sweeps/mine"`.

    Returns:
        A table with one row for each point, arm and seed.
    """
    from .runner import sweep as sweeping

    return sweeping.sweep(scenario, over, **options)


def lab(scenario: Scenario | str | Path) -> Any:
    """Show a scenario in a notebook, with sliders that redraw its figures.

    Each move runs a smaller version of the scenario. Needs `pip install panel`.

    Args:
        scenario: A `Scenario`, or the path of its file.

    Returns:
        A Panel object, which a notebook shows if it is the last expression of a cell.
    """
    from .interactive import page

    return page.lab(scenario)


def __getattr__(name: str) -> Any:
    if name in _ELSEWHERE:
        return getattr(importlib.import_module(f".{_ELSEWHERE[name]}", __name__), name)
    raise AttributeError(f"module 'gossim' has no attribute '{name}'")
