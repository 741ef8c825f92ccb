"""Simulate decentralized SGD and its synchronous baselines on clusters with slow workers and limited networks.

Example:
    results = gossim.run("straggler")
    results.summary()

A run has these stages. A task is one arm with one seed.

1. `scenario/scenario.py`: `Scenario.parse` validates the input, and resolves its defaults.
2. `runner/run.py`: `run` plans the tasks, and `run_tasks` in `runner/scheduler.py` hands them to processes.
3. `runner/simulate.py`: `simulate` alternates the next two stages for one task, and `simulate_group` for several.
4. `sim/world.py`: `World.event_loop` is the SimPy event loop. Each worker runs the method `worker` of its algorithm,
   such as `algorithms/gosgd_pull.py`. Its calls take simulated time, and emit operations, but touch no tensor.
5. `execute/`: an executor carries out the operations with PyTorch; read `reference.py` first. A gradient step is
   `SupervisedProblem.gradient` in `problems/gradients/supervised.py`, and then an update from `optimizers/sgd.py`.
6. `execute/recorder.py`: each probe measures the losses and the consensus distance ‖x_m − x̄‖.
7. `analysis/consensus_notes.py`: `weight_totals` checks that Σα = 1. `analysis/answer/` compares the arms.
"""

from __future__ import annotations

import importlib
import os
from typing import TYPE_CHECKING, Any

from ._version import __version__ as __version__
from .errors import InputError, RunError, ScenarioError
from .process import file_audit as _file_audit  # noqa: F401 (it observes the user's modules from here on)

if TYPE_CHECKING:
    from .algorithms import Algorithm
    from .decide.advice.api import advise
    from .results import Results
    from .runner.average import average
    from .runner.run import run
    from .runner.sweep import sweep
    from .runner.tune import tune
    from .scenario.scenario import Scenario, load
    from .scenario.sources import Source

__all__ = [
    "Algorithm",
    "InputError",
    "Results",
    "RunError",
    "Scenario",
    "ScenarioError",
    "advise",
    "average",
    "lab",
    "load",
    "run",
    "sweep",
    "tune",
]

os.environ.setdefault("MKL_CBWR", "AUTO")
"""Makes MKL's rounding independent of memory alignment; otherwise an additional probe could change the last bit of a
result. MKL reads the variable at its first matrix product, so a program that computes with torch before importing
gossim must set it itself.
"""

_LAZY_EXPORTS = {
    "Algorithm": "algorithms",
    "Results": "results",
    "Scenario": "scenario.scenario",
    "advise": "decide.advice.api",
    "average": "runner.average",
    "load": "scenario.scenario",
    "run": "runner.run",
    "sweep": "runner.sweep",
    "tune": "runner.tune",
}
"""The module that defines each public name. pandas, torch and pydantic are slow to import, so a name is imported on
first use.
"""


def lab(scenario: Source | None = None) -> Any:
    """Show the page of `gossim lab` in a notebook.

    With the extra `gossim[lab]`, the page is a widget that talks through the kernel, which may be on another machine.
    Without it, the page is served from a thread of this process, and only to this machine.

    Args:
        scenario: A scenario in any form that `run` accepts. Without one, the page opens with the race.

    Returns:
        An object that a notebook displays if it is the last expression of a cell. Its `url` is an address of the page,
        `save(path)` writes its first runs as an HTML file, and `close()` ends it.

    Raises:
        InputError: If the scenario is invalid, or exceeds the limits of a run.
    """
    from .interactive.notebook import Lab
    from .scenario.sources import scenario_of

    return Lab(None if scenario is None else scenario_of(scenario))


def __dir__() -> list[str]:
    return [*__all__, *(name for name in globals() if name.startswith("__"))]


def __getattr__(name: str) -> Any:
    if name in _LAZY_EXPORTS:
        return getattr(importlib.import_module(f".{_LAZY_EXPORTS[name]}", __name__), name)
    raise AttributeError(f"module 'gossim' has no attribute '{name}'")
