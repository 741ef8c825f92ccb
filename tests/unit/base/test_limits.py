"""All limits are in one table, which the manual shows."""

from __future__ import annotations

import re

from gossim.base import limits
from support.commands import ROOT


def test_the_manual_lists_every_limit():
    section = (ROOT / "docs" / "reference" / "api" / "limits.md").read_text(encoding="utf-8")
    table = [limit for limit in vars(limits).values() if isinstance(limit, limits.Limit)]
    expected = [(limit.subject, f"{limit.maximum:,} {limit.unit}") for limit in table]
    assert re.findall(r"^\| (.+) \| (\d.+) \|$", section, re.MULTILINE) == expected


def test_each_limit_is_used_and_no_other_module_defines_one():
    files = [file for file in (ROOT / "gossim").rglob("*.py") if file != ROOT / "gossim" / "base" / "limits.py"]
    code = "\n".join(file.read_text(encoding="utf-8") for file in files)
    names = {name for name, limit in vars(limits).items() if isinstance(limit, limits.Limit)}
    assert names <= set(re.findall(r"\w+", code))
    assert not re.search(r"\bLimit\(", code)
