"""Every algorithm states how it was checked, and docs/reference/api/evidence.md shows it."""

import re
import runpy

import pytest

from support.commands import ROOT
from support.registry import ALGORITHMS

GENERATOR = runpy.run_path(str(ROOT / "tools" / "evidence_page.py"))


def test_the_evidence_table_is_current_and_complete():
    page = GENERATOR["PAGE"].read_text(encoding="utf-8")
    assert page == GENERATOR["with_table"](page), "run: python -m tools.evidence_page"
    assert sorted(re.findall(r"\[`(\w+)`\]\(algorithms", page)) == sorted(ALGORITHMS)


@pytest.mark.parametrize(
    "docstring",
    [
        None,
        "Source: a paper.",
        "Evidence: tested. It works.\nSource: a paper.",
        "Evidence: official code run.\nSource: a paper.",
        "Evidence: official code run.\nDifferences: none.\nSource: a paper.",
    ],
)
def test_missing_inherited_or_incomplete_evidence_is_rejected(docstring):
    with pytest.raises(ValueError, match="Variant: the docstring needs 'Evidence:"):
        GENERATOR["evidence_of"](type("Variant", (ALGORITHMS["d2"],), {"__doc__": docstring}))
