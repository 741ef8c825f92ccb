"""Choose the best setting of a family on trial seeds, by a local search that is the same for all families.

The first settings race to the target. Then the untried neighbours of the best one race against its time, until none of
them is sooner. A trial stops as soon as it has reached the target or cannot win.
"""

from __future__ import annotations

import math
from typing import NamedTuple

from ...runner.tuning.early_stopping import UNBOUNDED, TrialBatch, run_batch_locally
from ...runner.tuning.search import trial_criteria
from ...runner.tuning.widening import MAX_ROUNDS
from ...scenario.overrides import Sections
from ...scenario.scenario import Scenario
from .entrants import Entrants, Setting

TRIAL_SEEDS = 2

TRIAL_OFFSET = 10**6
"""The trial seeds begin this far after the scenario's seed, so that they do not depend on how many seeds decide."""

AFTER_DIVERGENCE = 6
"""If all settings diverge, their learning rates are lowered by this many steps, which continues the first grid."""


class Choice(NamedTuple):
    """The best `setting`, its mean time `trial_s` (infinite if a trial missed the target), and `notes` with doubts."""

    setting: Setting
    trial_s: float
    notes: list[str]


def best_setting(entrants: Entrants, name: str, cluster: Scenario, horizon: Sections, limits: bool) -> Choice:
    """Tune a family or a control.

    Args:
        entrants: The entrants of the cell.
        name: A key of `entrants.first`.
        cluster: The scenario of the cell.
        horizon: The section that ends the runs of a control early, or nothing.
        limits: Whether to reject trials that are too large for this machine.

    Returns:
        The choice. If no setting works, it is the first one, with a note.
    """
    loss, target = trial_criteria(cluster)
    shared = {"seed": cluster.seed + TRIAL_OFFSET, "repeats": TRIAL_SEEDS, "target": target}
    todo = entrants.first[name]
    tried: set[Setting] = set()
    best = None
    best_key = UNBOUNDED
    error = ""
    for _ in range(1 + MAX_ROUNDS):
        settings = {str(number): setting for number, setting in enumerate(todo)}
        arms = {number: entrants.sections(setting) | horizon for number, setting in settings.items()}
        result = run_batch_locally(entrants.scenario(arms, **shared), TrialBatch(list(arms), loss, best_key), limits)
        tried.update(todo)
        for number, setting in settings.items():
            key = result.keys[number]
            if key and key < best_key:
                best = setting
                best_key = key
        if best:
            todo = [setting for setting in dict.fromkeys(entrants.neighbours(best)) if setting not in tried]
        elif error := next((trial.error for trial in result.trials.values() if trial.has_failed), ""):
            break
        else:
            todo = [setting._replace(rate_step=setting.rate_step - AFTER_DIVERGENCE) for setting in todo]
        if not todo:
            break
    if best is None:
        return Choice(entrants.first[name][0], math.inf, [f"{name}: no setting works: {error or 'all diverge'}"])
    misses, mean_s, _ = best_key
    notes = [f"{name}: was still improving after {1 + MAX_ROUNDS} rounds of tuning"] if todo else []
    return Choice(best, math.inf if misses else mean_s, notes)
