"""Every key of the reference has a meaning in its own row, and `gossim list` prints the same text."""

from __future__ import annotations

import re
from pkgutil import resolve_name

from pydantic import BaseModel

from gossim.base.validation.describe import key_meaning, keys
from gossim.base.validation.shared_keys import SHARED_KEYS
from support.commands import ROOT, command

API = ROOT / "docs" / "reference" / "api"


def documented_classes():
    found = []
    for page in API.glob("*.md"):
        for kind, path in re.findall(r"^<!-- (each of|one:) (\S+)", page.read_text(encoding="utf-8"), re.MULTILINE):
            found += resolve_name(path).values() if kind == "each of" else [resolve_name(path)]
    return [cls for cls in dict.fromkeys(found) if isinstance(cls, type) and issubclass(cls, BaseModel)]


MEANINGS = {f"{cls.__name__}.{key}": key_meaning(cls, key) for cls in documented_classes() for key in keys(cls)}


def test_every_key_has_a_meaning_of_its_own():
    assert len(MEANINGS) > 400
    assert [key for key, text in MEANINGS.items() if not text or re.search(r"\b[Ss]ee (above|below)", text)] == []


def test_every_key_in_seconds_names_its_unit():
    timed = {key: text for key, text in MEANINGS.items() if key.endswith("_s")}
    assert [key for key, text in timed.items() if "second" not in text] == []


def test_every_shared_text_is_used():
    assert [key for key, text in SHARED_KEYS.items() if text not in MEANINGS.values()] == []


def test_the_command_and_the_manual_print_the_same_text():
    printed = " ".join(command("list", "local_sgd")[1].split())
    page = (API / "algorithms.md").read_text(encoding="utf-8")
    for key in ("LocalSGD.period", "LocalSGD.timeout_s"):
        assert MEANINGS[key] in printed
        assert f"| {MEANINGS[key]} |" in page
