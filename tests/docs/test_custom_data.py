"""The examples of the page on data work."""

import re
import sys
from pathlib import Path
from types import ModuleType

import pytest
import yaml

from support.scenarios import scenario

DOCS = Path(__file__).parents[2] / "docs"
PAGE = (DOCS / "guides" / "custom_data.md").read_text(encoding="utf-8")
RANDOM_DATASET, CIFAR_RECIPE, CSV_FILE = re.findall(r"```\w+\n(.*?)```", PAGE, re.DOTALL)


@pytest.mark.slow
def test_the_random_dataset_is_learned(monkeypatch):
    monkeypatch.setitem(sys.modules, "__main__", main := ModuleType("__main__"))
    exec(RANDOM_DATASET, vars(main))
    losses = main.results.probes["test_loss"]
    assert losses.iloc[-1] < losses.iloc[0] / 2


def test_the_cifar_recipe_has_full_size_images():
    problem = yaml.safe_load(CIFAR_RECIPE)["problem"] | {"model": {"name": "logistic"}, "batch_size": 1}
    assert scenario(problem=problem).problem.data.shape == (3, 32, 32)


def test_the_csv_file_is_learned(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    script = ModuleType("script")
    exec(CSV_FILE, vars(script))
    assert (script.results.summary()["test_accuracy"] > 0.9).all()
