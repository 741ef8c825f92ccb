"""Tables of classes that are found by their file names."""

from __future__ import annotations

import sys
from pathlib import Path

import pytest

from gossim.base.validation.by_file import classes_by_file
from support.registry import MODELS

ONE = """
from typing import Literal

from gossim.problems.models.logistic import Logistic


class Mine(Logistic):
    name: Literal["{name}"] = "{name}"
"""


@pytest.fixture
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    package = tmp_path / "found_here"
    package.mkdir()
    (package / "__init__.py").write_text("")
    monkeypatch.syspath_prepend(str(tmp_path))
    monkeypatch.setattr(sys, "modules", sys.modules.copy())
    return package


def test_a_new_module_is_discovered_automatically(folder: Path) -> None:
    (folder / "mine.py").write_text(ONE.format(name="mine"))
    (folder / "_helper.py").write_text("raise RuntimeError('not imported')")
    found = classes_by_file("found_here", [str(folder)], MODELS["logistic"])
    assert list(found) == ["mine"]
    assert found["mine"].__name__ == "Mine"


def test_a_file_must_define_what_it_is_named_after(folder: Path) -> None:
    (folder / "other.py").write_text(ONE.format(name="mine"))
    with pytest.raises(ImportError, match="must define a subclass of Logistic with the name 'other'"):
        classes_by_file("found_here", [str(folder)], MODELS["logistic"])
