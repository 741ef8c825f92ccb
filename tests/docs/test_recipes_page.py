"""The recipes in docs/examples/recipes/ are valid scenarios with the authors' learning rates."""

import math
import re
import sys
from types import ModuleType

import pytest

import gossim
from support.commands import ROOT, gossim_command
from support.examples import EXAMPLES
from support.files import read_yaml

PAGE = (ROOT / "docs" / "guides" / "coming_from.md").read_text(encoding="utf-8")
FILES = {title: EXAMPLES / name for title, name in re.findall(r"\[([^]]+)\]\(../examples/(recipes/\w+\.yaml)\)", PAGE)}


@pytest.fixture
def recipes(monkeypatch):
    """Return the last arm of each recipe. Its factories are not called."""
    mine = ModuleType("mine")
    exec((EXAMPLES / "recipes" / "mine.py").read_text(encoding="utf-8"), vars(mine))
    monkeypatch.setitem(sys.modules, "mine", mine)
    scenarios = (gossim.Scenario.parse(read_yaml(file.read_text(encoding="utf-8"))) for file in FILES.values())
    return {title: arm for title, each in zip(FILES, scenarios, strict=True) for arm in each.arms.values()}


def test_all_eight_are_valid_and_take_the_published_number_of_steps(recipes):
    assert set(FILES.values()) == set(EXAMPLES.glob("recipes/*.yaml"))
    steps = [arm.until.steps or arm.until.gradient_steps / arm.workers for arm in recipes.values()]
    assert steps == [300 * 98, 90 * 1252, 80 * 3, 5000, 88_000, 8160, 300 * 25, 100 * 400]
    assert math.ceil(math.ceil(1_281_167 / 4) / 256) == recipes["SGP"].problem.reshuffle_every


@pytest.mark.parametrize(
    ("title", "rates"),
    [
        ("quasi-global momentum", {0: 0.1, 98: 0.24, 150 * 98 - 1: 0.8, 150 * 98: 0.08, 225 * 98: 0.008}),
        ("SGP", {99: 0.1 + 0.3 / 6260, 1352: 0.1 + 0.3 * 1353 / 6260, 6260: 0.4, 30 * 1252: 0.04}),
        ("EXO Gym", {500: 2e-4, 3000: 2.2e-4, 5000: 4e-5}),
        ("OpenDiLoCo", {0: 0, 1000: 4e-4, 44_500: 2e-4}),
        ("MuLoCo", {0: 0.044 / 500, 499: 0.044, 500: 0.044, 4330: 0.044 * 0.55}),
    ],
)
def test_the_learning_rates_are_the_authors(recipes, title, rates):
    optimizer = recipes[title].optimizer
    assert {step: optimizer.learning_rate * optimizer.schedule.at(step, 0) for step in rates} == pytest.approx(rates)


def test_the_lora_scenario_names_the_extra_that_it_needs(tmp_path, monkeypatch):
    monkeypatch.setitem(sys.modules, "transformers", None)
    done = gossim_command("run", "lora_finetuning", cwd=tmp_path)
    assert done.returncode == 2
    assert "pip install 'gossim[lora]'" in " ".join(done.stderr.split())
    assert not list(tmp_path.iterdir())
