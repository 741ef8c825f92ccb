"""Versions are compared as numbers."""

import pytest

import gossim
from gossim.compat.releases import rules_of

RULES = {(0, 11): "newer", (0, 9): "older"}


@pytest.mark.parametrize(
    ("version", "expected"),
    [("0.1.0", "older"), ("0.9.3.dev0", "older"), ("0.10.0", "newer"), ("0.11", "newer"), ("0.90.0", None)],
)
def test_a_version_has_the_rules_of_the_next_listed_release(version, expected):
    assert rules_of(version, RULES) == expected


@pytest.mark.parametrize("version", [gossim.__version__, "1.0.0", "1.5.0rc1", "10.9.0", None, "", ["0.9"]])
def test_a_later_or_unknown_version_has_the_current_rules(version):
    assert rules_of(version, RULES) is None
