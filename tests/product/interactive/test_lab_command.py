"""`gossim lab` and `gossim.lab` report why they cannot show a page."""

from __future__ import annotations

import sys

import pytest

import gossim
from support.commands import gossim_command


def test_missing_extra_is_reported_before_anything_runs(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "panel", None)
    ended = gossim_command("lab", "scenarios/straggler.yaml", "--no-open")
    assert ended.returncode == 2
    assert ended.stderr == "error: gossim lab needs the package panel: pip install panel\n"
    with pytest.raises(gossim.InputError, match="pip install panel"):
        gossim.lab("scenarios/straggler.yaml")


def test_an_invalid_port_is_rejected() -> None:
    ended = gossim_command("lab", "scenarios/straggler.yaml", "--port", "70000", "--no-open")
    assert ended.returncode == 2
    assert "Invalid value for '--port'" in ended.stderr
