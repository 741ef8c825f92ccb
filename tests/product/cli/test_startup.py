"""Each command imports only the packages that it needs."""

from __future__ import annotations

from pathlib import Path

import pytest
import yaml

import gossim
from gossim import ScenarioError
from support.commands import ROOT
from support.processes import imported_by
from support.scenarios import BASE

pytestmark = pytest.mark.system

HEAVY = {"torch", "pandas", "scipy", "matplotlib", "networkx", "seaborn", "sklearn", "pyarrow"}


def test_top_level_help_imports_no_heavy_package() -> None:
    assert not imported_by("--help") & {*HEAVY, "numpy", "plotly", "yaml", "simpy", "rich", "pydantic"}


def test_command_help_imports_no_heavy_package() -> None:
    """It does import pydantic, with which typer reads the types of the options."""
    assert not imported_by("run --help", "validate --help") & {*HEAVY, "numpy", "plotly", "yaml", "simpy", "rich"}


def test_validate_imports_no_heavy_package(tmp_path):
    names = ("straggler", "heterogeneous_cluster", "two_regions")
    (tmp_path / "ring.yaml").write_text(yaml.safe_dump({**BASE, "topology": "ring"}))
    files = [tmp_path / "ring.yaml", *(f"scenarios/{name}.yaml" for name in names)]
    short_sweep = "validate scenarios/straggler_sweep.yaml --set until.time_s=1"  # the whole one is long, and timed
    assert not imported_by(short_sweep, *(f"validate {file}" for file in files)) & HEAVY


def test_every_public_name_of_the_package_exists() -> None:
    for name in gossim.__all__:
        assert getattr(gossim, name).__name__ == name
    with pytest.raises(AttributeError, match="module 'gossim' has no attribute 'lode'"):
        _ = gossim.lode


def test_an_invalid_distribution_parameter_is_rejected(tmp_path: Path) -> None:
    path = tmp_path / "wrong.yaml"
    text = (ROOT / "scenarios" / "straggler.yaml").read_text(encoding="utf-8")
    path.write_text(text.replace("{distribution: lognorm, s: 0.25", "{distribution: lognorm, s: -0.25"))
    with pytest.raises(ScenarioError, match="scipy rejects these parameters of lognorm"):
        gossim.load(path)
