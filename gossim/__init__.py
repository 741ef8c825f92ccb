"""gossim simulates distributed SGD, by gossip or in synchrony, on a cluster with slow workers and a real network.

results = gossim.run("straggler")
results.summary()
"""

from __future__ import annotations

import importlib
import os
import sys
from typing import TYPE_CHECKING, Any

from .errors import InputError, RunError, ScenarioError

if TYPE_CHECKING:
    from collections.abc import Mapping
    from pathlib import Path

    from .algorithms import Algorithm
    from .results import Results, SweepResults
    from .runner.tune import Tuned
    from .scenario.scenario import Scenario, load
    from .scenario.sweep import Sweep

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


def run(scenario: Scenario | Mapping[str, Any] | str | Path, out: str | Path | None = None, **options: Any) -> Results:
    """Run a scenario.

    Args:
        scenario: A `Scenario`, the path of its file, the name of one of gossim's, or a dictionary. In a dictionary,
            `model`, `data`, `algorithm`, `loss` and `metrics` may have your classes and functions themselves.
        out: The run directory to write, figures included. If None, nothing is written.
        **options: The options of `gossim.runner.run.run`, such as `jobs=2`.

    Returns:
        The results.

    Raises:
        InputError: If the scenario, `out` or an option cannot be used. Nothing has been written then.
        RunError: If the run fails, or `out` can no longer be written. What was recorded until then is kept.
    """
    from .runner import run as running

    return running.run(scenario, out, **options)


def sweep(
    scenario: Sweep | Scenario | Mapping[str, Any] | str | Path,
    over: dict[str, list[Any]] | None = None,
    **options: Any,
) -> SweepResults:
    """Run a scenario at every point of a sweep.

    Args:
        scenario: A `Sweep`, or what `run` takes.
        over: Values to try for each key, in place of the scenario's `sweep:`.
        **options: The options of `gossim.runner.sweep.sweep`, such as `out="sweeps/mine"`.

    Returns:
        A table with one row for each point, arm and seed.
    """
    from .runner import sweep as sweeping

    return sweeping.sweep(scenario, over, **options)


def tune(
    scenario: Scenario | Mapping[str, Any] | str | Path,
    over: dict[str, list[Any]],
    out: str | Path | None = None,
    **options: Any,
) -> Tuned:
    """Find the best values for each arm on trial seeds, and run them. Unless `quiet=True`, this shows its progress.

    Args:
        scenario: What `run` takes.
        over: Values to try for each key, `{"optimizer.learning_rate": [0.1, 0.3, 1.0]}`.
        out: The run directory to write. If None, nothing is kept.
        **options: The options of `gossim.runner.tune.tune`, such as `seeds=5`.

    Returns:
        The `chosen` values, the `results` with them, and all `trials`.
    """
    from .process.console import new_console, show_warnings
    from .runner import tune as tuning
    from .runner.progress_bars import LiveProgress

    quiet = options.get("quiet", False)
    console = new_console(stderr=True, quiet=quiet, force_jupyter=False, force_terminal=sys.stderr.isatty())
    options.setdefault("progress", lambda each: LiveProgress(each, console))
    found = tuning.tune(scenario, over, out, **options)
    show_warnings(list(found.warnings), quiet)
    return found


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
    if name in _ELSEWHERE:
        return getattr(importlib.import_module(f".{_ELSEWHERE[name]}", __name__), name)
    raise AttributeError(f"module 'gossim' has no attribute '{name}'")
