"""Simulate decentralized SGD and its synchronous baselines on clusters with slow workers and limited networks.

Example:
    results = gossim.run("straggler")
    results.summary()

The command `gossim run straggler` has these stages. A task is one arm with one seed.

1. `Scenario.parse` in `scenario/scenario.py` validates the input, and resolves its defaults.
2. `prepare_run` in `runner/run.py` plans the tasks, and `run_tasks` in `runner/scheduler.py` hands them to processes.
3. `simulate_group` in `runner/group.py` alternates the next two stages, for several small tasks at once.
4. `World.event_loop` in `timing/world.py` is the SimPy event loop. Each worker runs its algorithm, such as
   `GoSGDPull.worker` in `algorithms/gosgd_pull.py`. Its calls take simulated time, and emit operations, but touch no
   tensor.
5. `ParameterBuffer.run` in `numeric/batched.py` carries out the operations with PyTorch. For this small MLP,
   `Dense.descend` in `problems/gradients/dense.py` computes SGD steps from explicit formulas.
6. `Recorder.measure` in `numeric/recorder.py` measures the losses and the consensus distance ‖x_m − x̄‖ at each probe.
7. `weight_totals` in `analysis/measures/mixing_weights.py` checks that Σα = 1, and `answer_text` in
   `analysis/answer.py` compares the arms.

For the general form of stage 5, read `numeric/reference.py`, `problems/gradients/supervised.py`, which uses autograd,
and `optimizers/sgd.py`.
"""

from __future__ import annotations

import importlib
import os
from typing import TYPE_CHECKING, Any

from ._version import __version__ as __version__
from .base.errors import InputError, RunError, ScenarioError
from .base.process import file_audit as _file_audit  # noqa: F401 (it observes the user's modules from here on)

if TYPE_CHECKING:
    from .algorithms import Algorithm
    from .decide.advice.api import advise
    from .results import Results
    from .runner.average import average
    from .runner.run import run
    from .runner.sweep import sweep
    from .runner.tune import tune
    from .scenario.scenario import Scenario
    from .scenario.sources import Source, load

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
    "load": "scenario.sources",
    "run": "runner.run",
    "sweep": "runner.sweep",
    "tune": "runner.tune",
}
"""The module that defines each public name. pandas, torch and pydantic are slow to import, so a name is imported on
first use.
"""


def lab(scenario: Source | None = None) -> Any:
    """Show the interactive playground in a notebook.

    If you installed `gossim[lab]`, the playground is a widget, which also works if the kernel is on another machine.
    Otherwise, this function starts a web server that only the local machine can reach.

    Args:
        scenario: A scenario in any form that `run` accepts. Without one, the page opens with the race.

    Returns:
        An object that a notebook displays if it is the last expression of a cell. Its attribute `url` is the address of
        the playground. Its method `save(path)` writes the initial view as an HTML file, and `close()` stops the
        playground.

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
