"""Every built-in algorithm trains on every ordinary cluster, or gossim says beforehand that it may not."""

from __future__ import annotations

import pytest

import gossim
from support.matrix import BASE, CONDITIONS, NAMES, SHOWN, cell, cells_of_page, example, outcome

pytestmark = pytest.mark.system

CELLS = [(name, condition) for name in NAMES for condition in CONDITIONS]

IN_TURN = [f"{name}-{list(CONDITIONS)[place % len(CONDITIONS)]}" for place, name in enumerate(NAMES)]
"""One cell of each algorithm."""


@pytest.mark.sample(*IN_TURN, "adpsgd-two workers", "adpsgd-changing graph", "decentlam-changing graph", "sgp-crash")
@pytest.mark.parametrize(("name", "condition"), CELLS)
def test_it_trains_or_gossim_has_said_why_not(name, condition):
    found = outcome(name, condition)
    assert found.trains or found.is_rejected or found.is_warned
    if found.trains:
        assert not {"stalled", "growing_distance"} & set(found.findings)
    if condition in ("healthy", "ring", "latency", "straggler"):
        assert found.trains
        assert not found.findings
    if condition in SHOWN:
        assert cells_of_page()[name][condition] == cell(name, condition), "run python tests/support/matrix.py"


def test_the_manual_has_a_row_for_each_algorithm():
    assert list(cells_of_page()) == NAMES


@pytest.mark.parametrize(
    ("name", "condition", "cause", "instead"),
    [
        ("sgp", "crash", "weight that is sent to a failed worker is lost", "gosgd_push"),
        ("osgp", "crash and return", "weight that is sent to a failed worker is lost", "gosgd_push"),
        ("swift", "crash", "the last copy of a failed neighbour", "adpsgd"),
        ("event_triggered", "crash", "the last copy of a failed neighbour", "adpsgd"),
        ("scaffold", "crash", "the last c_i of a failed client", "local_sgd"),
        ("decentlam", "changing graph", "changes from round to round", "qg_dsgdm"),
        ("decentlam", "directed graph", "is directed", "qg_dsgdm"),
        ("swift", "slow links", "7 times what a link can carry", "local_steps"),
        ("decoupled_diloco", "slow links", "2 times what a link can carry", "diloco"),
    ],
)
def test_a_warning_names_the_cause_and_what_to_use_instead(name, condition, cause, instead):
    timeout = {"timeout_s": 5} if name in ("sgp", "osgp", "scaffold") else {}
    arms = {"arm": {"algorithm": example(name) | timeout}}
    warnings = gossim.load(BASE | CONDITIONS[condition] | {"arms": arms}).warnings
    (warning,) = [warning for warning in warnings if cause in warning]
    assert instead in warning
    assert not gossim.load(BASE | {"arms": {"arm": {"algorithm": example(name)}}}).warnings
