"""How a worker's method is checked follows from its definition."""

from __future__ import annotations

from gossim.algorithms import Worker
from gossim.algorithms._rules import RULES
from gossim.timing.nodes.checked_worker import KEYWORDS


def test_each_kind_of_method_gets_its_keyword():
    expected = {"wait": "yield", "mix": "yield from", "gossip": "yield from", "step": "", "ask": None, "push": None}
    assert {name: KEYWORDS[name] for name in expected} == expected
    assert "zeros" not in KEYWORDS


def test_every_method_with_rules_is_checked_during_a_run():
    """A method that needs no `yield` must declare `Trait.CHECKED`."""
    assert {name for name in RULES if hasattr(Worker, name)} <= KEYWORDS.keys()
