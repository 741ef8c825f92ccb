"""A straggler's profile describes its slowdown, and the rest of gossim relies on nothing else."""

from __future__ import annotations

import math
import re

import numpy as np
import pytest

from gossim.decide.advice.selection import CandidateSelector
from gossim.decide.advice.short_runs import is_repeatable, is_steady
from gossim.interactive.controls import controls_of
from gossim.interactive.scene import _slowdowns
from gossim.scenario.controls.arms import with_controls
from gossim.scenario.controls.description import describe_control
from gossim.scenario.controls.timeouts import Timeouts
from gossim.scenario.disturbances import disturbances_of
from gossim.scenario.estimates.cost import cost
from support.commands import ROOT
from support.registry import STRAGGLERS
from support.scenarios import scenario

EXAMPLES = {
    "persistent": {"factor": 3},
    "temporary": {"factor": 3, "from_s": 10, "until_s": 20},
    "random_slowdown": {"factor": 3, "probability": 0.25},
    "bursty": {"factor": 3, "mean_between_s": 3, "mean_length_s": 1},
    "heterogeneous": {"factor": {"distribution": "uniform", "loc": 2, "scale": 3}},
    "per_worker": {"factor": [2, 3], "extra_s": {"power": 1}},
}

LIKE_PERSISTENT = [
    {"name": "temporary", "from_s": 0},
    {"name": "random_slowdown", "probability": 1},
    {"name": "per_worker"},
]

SEEDS = 400
WORK_S = 1e-6
"""A gradient that is too short to span the start or the end of a slow interval."""


@pytest.mark.parametrize("name", sorted(STRAGGLERS))
def test_a_profile_agrees_with_the_slowdown(name):
    rule = STRAGGLERS[name].model_validate({"workers": [1], **EXAMPLES[name]})
    profile = rule.profile(1)
    assert rule.is_uniform == (profile == rule.profile(0))
    assert rule.renumbered([1]).profile(0) == profile

    def durations(now_s):
        return np.array([rule.lengthen(seed, 0, 1)(WORK_S, now_s) for seed in range(SEEDS)])

    early_s, during_s, late_s = durations(0.0), durations(15.0), durations(30.0)
    assert rule.time_independent == np.array_equal(early_s, during_s)
    assert (early_s == WORK_S).all() == (profile.from_s > 0)
    assert (late_s == WORK_S).all() == (profile.until_s < 30)
    if profile.drawn_from:
        is_below_median = during_s < profile.drawn_from.quantile(0.5) * WORK_S
        assert is_below_median.mean() == pytest.approx(0.5, abs=5 * 0.5 / math.sqrt(SEEDS))
    else:
        is_slow = np.isclose(during_s, profile.factor * WORK_S + profile.extra_s)
        standard_error = math.sqrt(profile.share * (1 - profile.share) / SEEDS)
        assert is_slow.mean() == pytest.approx(profile.share, abs=5 * standard_error)
        assert during_s[~is_slow] == pytest.approx(WORK_S)


def conclusions(rule, folder):
    """Return what the controls, the advice, the map, the estimates and the figures make of a rule."""
    compute = {"time_s": 0.1, "stragglers": [rule]}
    network = {"latency_s": 0, "bandwidth_bytes_per_s": 1e9, "sharing": "fair", "message_bytes": 16}
    sections = {"workers": 4, "problem": "none", "compute": compute, "network": network}
    task = scenario(compute=compute)
    (arm,) = task.arms.values()
    controlled, notes = with_controls(task)
    candidates = CandidateSelector(sections).candidates(sections, folder, trains=False)
    return {
        "controls": {name: describe_control(control) for name, control in controlled.arms.items()},
        "notes": notes,
        "candidates": {name: (each.label, each.arm["algorithm"]) for name, each in candidates.items()},
        "short runs": (is_steady(arm), is_repeatable(arm)),
        "timeouts": Timeouts(arm).slow_step_s,
        "cost": cost(arm),
        "disturbances": disturbances_of(arm),
        "playground": (list(_slowdowns(arm, 0)), controls_of(arm)),
    }


@pytest.mark.system
@pytest.mark.parametrize(
    "selection",
    [
        {"workers": [1]},
        pytest.param({"fraction": 0.25}, marks=pytest.mark.slow),
        pytest.param({"fraction": 1}, marks=pytest.mark.slow),
    ],
)
def test_equivalent_rules_lead_to_the_same_conclusions(selection, tmp_path, pretend):
    pretend.limits(steps_to_choose_controls=32)
    persistent = selection | {"factor": 5}
    expected = conclusions(persistent, tmp_path)
    for rule in LIKE_PERSISTENT:
        assert conclusions(persistent | rule, tmp_path) == expected, rule


def test_no_other_source_file_names_a_class_of_straggler():
    # Prices have a type `PerWorker` too, and a docstring may begin with a word such as "Bursty".
    classes = "|".join(kind.__name__ for kind in STRAGGLERS.values())
    pattern = re.compile(rf"stragglers(\.| import (\([^)]*|.*))\b({classes})\b")
    files = [path.name for path in (ROOT / "gossim").rglob("*.py") if pattern.search(path.read_text(encoding="utf-8"))]
    assert not files


@pytest.mark.parametrize(
    "rules",
    [
        [{"workers": [2], "factor": 20}],
        [{"name": "per_worker", "factor": [1, 1, 20, 1]}],
        [{"name": "per_worker", "extra_s": [0, 0, 1.9, 0]}],
        [{"workers": [2], "factor": 4}, {"workers": [1, 2], "factor": 5}],
        [{"name": "temporary", "workers": [2], "factor": 20, "from_s": 5}],
        [{"workers": [2], "factor": 20}, {"fraction": 0, "factor": 100}],
    ],
)
def test_timeouts_follow_the_slowest_step_however_it_is_written(rules):
    (arm,) = scenario(compute={"time_s": 0.1, "stragglers": rules}).arms.values()
    assert Timeouts(arm).slow_step_s == pytest.approx(2)
