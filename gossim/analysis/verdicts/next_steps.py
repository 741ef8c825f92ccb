"""The commands that a run suggests: tuning after a diagnosis, and controls after a comparison."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np

from ...errors import InputError
from ...formatting import round_significant, shell_line
from ...process.copies import SUFFIX
from ...scenario.overrides import LEARNING_RATE
from ...scenario.scenario import Scenario
from ...tables.run_data import RunData
from ..controls.arms import CONTROLS, ControlRules
from ..diagnosis import Finding
from .baselines import synchronous_baseline
from .causes import time_shares

RATE_FACTORS = {
    "target_not_held": (0.25, 0.5, 1.0),
    "collapsed": (0.01, 0.03, 0.1, 0.3),
    "learned_nothing": (0.001, 0.01, 0.1),
    "diverged": (0.001, 0.01, 0.1),
}
"""The learning rates to try after each kind of finding, relative to the arm's own."""

HOLD_PROBES = 5
"""Tuning favours a rate that meets the target by luck, unless the target must hold for about this many probes."""

LONG_WAITING = 1 / 3
"""From this share of its time on, the waiting of synchronous SGD is named as the reason for controls."""


def tune_command(scenario: Scenario, findings: Sequence[Finding], directory: str) -> str | None:
    """Return the command that tunes the arms whose loss was diagnosed, in the run with this `directory`."""
    grids = {}
    for finding in findings:
        optimizer = scenario.arms[finding.arm].optimizer
        if optimizer and finding.kind in RATE_FACTORS:
            rate = float(np.mean(optimizer.learning_rate)) or 1.0
            grids[finding.arm] = [round_significant(rate * factor, 2) for factor in RATE_FACTORS[finding.kind]]
    if not grids or any(map(SUFFIX.search, scenario.own_code())):  # only the script has its objects
        return None
    words = ["gossim", "tune", f"{directory}/scenario.yaml", "--widen"]
    for arm, rates in grids.items():
        words += ["--over", f"arms.{arm}.{LEARNING_RATE}={','.join(map(str, rates))}"]
    if scenario.target and any(finding.kind == "target_not_held" for finding in findings):
        words += ["--set", f"target.hold_probes={max(HOLD_PROBES, 2 * scenario.target.hold_probes)}"]
    return shell_line([*words, "--out", f"{directory},tuned"])


def controls_advice(results: RunData) -> str | None:
    """Return the sentence before the command that adds controls, or None if the run has no use for them."""
    scenario = results.scenario
    if len(scenario.arms) == 1 or set(CONTROLS) & set(scenario.arms) or results.is_real:
        return None
    try:
        ControlRules.require_applicable(scenario)
    except InputError:
        return None
    baseline = synchronous_baseline(results)
    if baseline and time_shares(results, baseline).get("waiting", 0) >= LONG_WAITING:
        return "Synchronous SGD need not wait, and may then be the fastest. To see that:"
    return "To try stronger baselines, such as well-run synchronous SGD:"
