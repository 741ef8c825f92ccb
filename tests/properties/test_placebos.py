"""An algorithm without an idea never wins, unless the screen names its advantage."""

import re

import pytest

import gossim
from support.commands import ROOT
from support.placebos import PLACEBOS, SITUATIONS, STARTERS, final_losses, scenario_of, wins

OPTIONS = {"quiet": True, "jobs": 1, "figures": False}


@pytest.fixture(autouse=True)
def importable_folder(folder, monkeypatch):
    monkeypatch.syspath_prepend(folder)


def test_every_template_is_a_placebo():
    files = [ROOT / "README.md", *ROOT.glob("docs/tutorials/*.md"), *(ROOT / STARTERS).iterdir()]
    templates = [file for file in files if "def worker" in file.read_text("utf-8")]
    sources = {placebo.source for placebo in PLACEBOS.values()}
    assert {file.relative_to(ROOT).as_posix() for file in templates} <= sources


@pytest.mark.sample("readme-non_iid", "tracking-non_iid", "chatty-non_iid")
@pytest.mark.parametrize("situation", SITUATIONS)
@pytest.mark.parametrize("name", PLACEBOS)
def test_a_placebo_wins_only_by_a_named_advantage(name, situation):
    placebo = PLACEBOS[name]
    results = gossim.run(scenario_of(situation, {name: placebo.algorithm(name), "rival": placebo.rival}), **OPTIONS)

    screen = " ".join(str(results).split())
    is_explained = placebo.advantage and re.search(placebo.advantage, screen)
    assert is_explained or not wins(final_losses(results), name, "rival"), screen


def test_a_weak_baseline_would_be_noticed():
    weak = {"name": "dpsgd", "order": "combine_then_adapt"}
    scenario = scenario_of("non_iid", {"readme": PLACEBOS["readme"].algorithm("readme"), "weak": weak})
    assert wins(final_losses(gossim.run(scenario, **OPTIONS)), "readme", "weak")


@pytest.mark.slow
@pytest.mark.parametrize("situation", ["iid", "non_iid_straggler"])
def test_no_tuned_placebo_beats_the_best_control(situation):
    placebos = {name: PLACEBOS[name] for name in ("readme", "tracking", "longer", "heavy", "chatty")}
    algorithms = {name: placebo.algorithm(name) for name, placebo in placebos.items()}
    algorithms |= {placebo.rival: placebo.rival for placebo in placebos.values()}
    tuned = gossim.tune(scenario_of(situation, algorithms), controls=True, seeds=2, strict=False, **OPTIONS)

    losses = final_losses(tuned.results)
    best_control = losses.mean().drop(list(algorithms)).idxmin()
    for name, placebo in placebos.items():
        assert not wins(losses, name, best_control), name
        assert placebo.advantage or not wins(losses, name, placebo.rival), name
