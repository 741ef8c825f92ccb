"""`gossim reproduce`, its scenarios, and its page."""

from __future__ import annotations

import re

import pytest

import gossim
from support.commands import ROOT, TERMINAL, gossim_command

pytestmark = pytest.mark.system

NAMES = sorted(path.stem for path in (ROOT / "scenarios" / "published").glob("*.yaml"))
TOO_LONG = ("fedavg_fashion", "fedavg_sampling", "flamby_heart", "relaysgd_vgg11")
PAGE = (ROOT / "docs" / "reference" / "api" / "published.md").read_text(encoding="utf-8")


@pytest.fixture(autouse=True)
def wide_terminal(monkeypatch):
    """Keep each row on one line."""
    monkeypatch.setitem(TERMINAL, "COLUMNS", "200")


def rows_of(text: str) -> list[list[str]]:
    """Return the cells of the rows that have a verdict, in the terminal or on the page."""
    rows = (re.split(r" \| |\s{2,}", line.strip(" |")) for line in text.splitlines())
    shown = ([*row[:3], row[4], row[6]] if len(row) == 7 else row for row in rows)
    return [row for row in shown if len(row) == 5 and row[0] not in ("arm", "---")]


def test_every_scenario_is_listed_and_has_a_section():
    done = gossim_command("reproduce")
    assert done.returncode == 0
    assert all(name in done.stdout for name in NAMES)
    assert sorted(re.findall(r"(?m)^## (\w+)$", PAGE)) == NAMES


@pytest.mark.sample("base_graphs")
@pytest.mark.parametrize("name", NAMES)
def test_a_copy_is_the_same_scenario(name, tmp_path):
    assert gossim_command("new", name, cwd=tmp_path).returncode == 0
    assert gossim.load(tmp_path / f"{name}.yaml") == gossim.load(name)


def test_only_arms_with_the_settings_of_the_source_are_compared(tmp_path):
    changes = ["--set=workers=16", "--set=repeats=1", "--jobs=1"]
    done = gossim_command("reproduce", "base_graphs", *changes, "--out=kept", cwd=tmp_path)
    rows = {row[0]: row[2:] for row in rows_of(done.stdout)}
    assert rows["degree_1_of_5"] == ["–", "4 (one seed)", "other settings"]  # lg 16
    assert rows["degree_1_of_6"] == ["4", "4 (one seed)", "agrees"]
    assert "3 of 3 values agree" in done.stdout
    (directory,) = (tmp_path / "kept").iterdir()
    assert rows_of(gossim_command("reproduce", "base_graphs", "--from", directory).stdout) == rows_of(done.stdout)


def test_a_narrow_terminal_has_one_table(monkeypatch):
    monkeypatch.setitem(TERMINAL, "COLUMNS", "80")
    printed = gossim_command("reproduce", "base_graphs", "--set=repeats=1", "--jobs=1").stdout
    (headings,) = (line.split() for line in printed.splitlines() if line.startswith(" arm "))
    assert headings == ["arm", "measure", "source", "gossim", "verdict"]
    assert "…" not in printed


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["base_graph"], "base_graphs"),
        (["--set=workers=3"], "needs the name of a result"),
        (["all", "--from=x"], "takes one name"),
        (["base_graphs", "--from=absent"], "absent"),
        (["base_graphs", "--set=workers=0", "--out=kept"], "workers"),
    ],
)
def test_bad_input_is_rejected_before_anything_runs(arguments, message, tmp_path):
    done = gossim_command("reproduce", *arguments, cwd=tmp_path)
    assert (done.returncode, done.stdout, list(tmp_path.iterdir())) == (2, "", [])
    assert message in done.stderr


@pytest.mark.slow
@pytest.mark.parametrize("name", [name for name in NAMES if name not in TOO_LONG])
def test_a_run_gives_the_verdicts_of_the_page(name):
    on_page = rows_of(PAGE.partition(f"## {name}\n")[2].partition("\n## ")[0])
    printed = rows_of(gossim_command("reproduce", name, "--jobs=1").stdout)
    assert printed
    assert [(*row[:3], row[4]) for row in printed] == [(*row[:3], row[4]) for row in on_page]
