"""The page of experiments, and the script that writes its numbers."""

from __future__ import annotations

import importlib
import re
import sys
from pathlib import Path
from typing import Any

import pytest

import gossim
from support.commands import ROOT
from support.drawing import only
from support.files import read_yaml
from support.sweeps import sweep_of

PAGE = (ROOT / "docs" / "experiments.md").read_text(encoding="utf-8")


@pytest.fixture(scope="module")
def experiments() -> Any:
    """Return analysis/experiments.py as a module. It is a script outside of any package."""
    sys.path.insert(0, str(ROOT / "analysis"))
    yield importlib.import_module("experiments")
    sys.path.remove(str(ROOT / "analysis"))


def test_every_experiment_has_its_place_with_numbers_and_figures(experiments: Any) -> None:
    blocks = re.findall(r"<!-- measured: (\w+) -->\n(.+?)\n\n<!-- end -->", PAGE, re.DOTALL)
    assert [name for name, _ in blocks] == [experiment.scenario for experiment in experiments.EXPERIMENTS]
    for (name, told), experiment in zip(blocks, experiments.EXPERIMENTS, strict=True):
        data = read_yaml((ROOT / "scenarios" / f"{name}.yaml").read_text("utf-8"))
        described = sweep_of(data).scenario if "sweep" in data else gossim.Scenario.parse(data)
        assert all(arm in told for arm in described.arms)
        assert f"scenarios/{name}.yaml" in PAGE
        for figure in experiment.figures:
            assert f"(figures/{name}_{figure}.png)" in PAGE
            assert (ROOT / "docs" / "figures" / f"{name}_{figure}.png").is_file()
    for what in ("Question", "Command", "Found", "The source"):
        assert PAGE.count(f"**{what}.**") == len(blocks)


@pytest.mark.slow
def test_what_is_written_is_what_the_run_says(experiments: Any, tmp_path: Path, monkeypatch: Any) -> None:
    """Runs a small scenario in its own folder. The second time, complete runs are kept."""
    (tmp_path / "scenarios").mkdir()
    small = gossim.load(ROOT / "scenarios" / "gradient_gap.yaml").override(
        {"until.time_s": 1.0, "repeats": 2, "workers": 4}
    )
    (tmp_path / "scenarios" / "gradient_gap.yaml").write_text(small.to_yaml(), encoding="utf-8")
    (tmp_path / "page.md").write_text("# A\n<!-- measured: gradient_gap -->\nold\n<!-- end -->\nprose\n")
    for name, path in {"ROOT": ".", "PAGE": "page.md", "FIGURES": "", "RUNS": "runs"}.items():
        monkeypatch.setattr(experiments, name, tmp_path / path)
    (experiment,) = [each for each in experiments.EXPERIMENTS if each.scenario == "gradient_gap"]
    with only(*experiment.figures):
        experiment.run(keep=False)
    page = (tmp_path / "page.md").read_text(encoding="utf-8")
    results = gossim.Results.open(tmp_path / "runs" / "gradient_gap")
    assert "old" not in page
    assert page.endswith("prose\n")
    for sentence in results.sentences():
        assert sentence in page
    early = results.gaps[results.gaps["arm"] == "p_1"].groupby(["seed", "time_s"])["gradient_gap"].mean()
    assert f"{early.mean():.3f}" in page
    started = results.manifest["started"]
    assert {path.stem for path in tmp_path.glob("*.png")} == {f"gradient_gap_{name}" for name in experiment.figures}
    monkeypatch.setattr(experiments, "save", lambda *_: None)
    experiment.run(keep=True)
    assert gossim.Results.open(tmp_path / "runs" / "gradient_gap").manifest["started"] == started
    assert (tmp_path / "page.md").read_text(encoding="utf-8") == page
    (tmp_path / "page.md").write_text("no place\n")
    with pytest.raises(SystemExit, match="must have one place .* and has 0"):
        experiment.run(keep=True)
