"""The commands that a run suggests: tuning after a diagnosis, and controls after a comparison."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np

from ...base.errors import InputError
from ...base.formatting import shell_line
from ...base.process.copies import SUFFIX
from ...scenario.controls.arms import ControlRules
from ...scenario.controls.names import CONTROLS
from ...scenario.scenario import Scenario
from ..comparisons.comparison import Comparison
from ..measures.diagnosis import OVERLOADED
from ..measures.records import Problem

ABOUT_THE_RATE = ("target_not_held", "collapsed", "learned_nothing", "diverged")
"""The kinds of findings that another learning rate may cure."""

LONG_WAITING = 1 / 3
"""From this share of its time on, the waiting of synchronous SGD is named as the reason for controls."""


def tune_command(scenario: Scenario, problems: Sequence[Problem], directory: str) -> str | None:
    """Return the command that tunes the run in `directory`, if an arm has a bad loss, and no evident cause of it."""
    explained = {problem.arm for problem in problems if problem.kind == OVERLOADED or problem.other_cause}
    with_bad_loss = {problem.arm for problem in problems if problem.kind in ABOUT_THE_RATE}
    diagnosed = [scenario.arms[name] for name in with_bad_loss - explained]
    if all(arm.has_byzantine_workers for arm in diagnosed):
        return None
    has_rates = all(arm.optimizer and np.any(arm.optimizer.learning_rate) for arm in scenario.arms.values())
    if not has_rates or any(map(SUFFIX.search, scenario.own_code())):  # only the script has its objects
        return None
    return shell_line(["gossim", "tune", f"{directory}/scenario.yaml", "--out", f"{directory},tuned"])


def controls_advice(comparison: Comparison) -> str | None:
    """Return the sentence before the command that adds controls, or None if the run has no use for them."""
    scenario = comparison.scenario
    if len(scenario.arms) == 1 or set(CONTROLS) & set(scenario.arms) or not comparison.run or comparison.run.is_real:
        return None
    if not comparison.all_arms.has_better_side:
        return None
    try:
        ControlRules.require_applicable(scenario)
    except InputError:
        return None

    order = comparison.all_arms
    baseline = order.baselines.of(order.first)
    waiting = order.diagnostics[baseline].time_shares.get("waiting", 0) if baseline in order.synchronous else 0
    if waiting >= LONG_WAITING:
        return "To compare with synchronous SGD that waits less:"
    return "To try stronger baselines, such as well-run synchronous SGD:"
