"""The public functions of `gossim.analysis`, `gossim.plots` and `gossim.report`."""

from __future__ import annotations

import re

import pytest

import gossim
from gossim import InputError, analysis
from gossim.report import animation_page
from support.commands import ROOT
from support.drawing import figure_of
from support.scenarios import scenario

pytestmark = pytest.mark.system

CLASSIFIER = {"model": {"name": "logistic"}, "batch_size": 4}


def test_the_example_of_the_reference_runs(folder):
    (code,) = re.findall(
        r"```python\n(.*?)```", (ROOT / "docs/reference/api/analysis.md").read_text("utf-8"), re.DOTALL
    )
    exec(code.replace('gossim.run("straggler"', 'gossim.run(gossim.load("straggler").override(short)'), {
        "short": {"repeats": 1, "until.time_s": 2}
    })  # fmt: skip
    assert (folder / "throughput.png").exists()


@pytest.mark.usefixtures("laid_out")
def test_a_notebook_does_not_crop_the_legend_of_a_figure():
    short = gossim.load("straggler").override({"repeats": 1, "until.time_s": 2})
    figure = figure_of(gossim.run(short, gradients=False), "timeline")
    (legend,) = figure.legends
    assert figure.get_tightbbox().y0 * figure.dpi <= legend.get_window_extent().y0 + 1


def test_lazy_names_are_listed_and_unknown_names_raise():
    assert set(analysis.__all__) <= set(dir(analysis))
    assert not hasattr(analysis, "per_sed")


def test_the_data_set_of_an_arm_excludes_validation_samples():
    full, reduced = (
        analysis.load_dataset(scenario(problem={**CLASSIFIER, "data": {"name": "digits", **options}}).arms["arm"])
        for options in ({}, {"validation": 0.25})
    )
    assert len(full.train_x) + len(full.test_x) == len(full.train_y) + len(full.test_y) == 1797
    assert len(reduced.train_x) == pytest.approx(0.75 * len(full.train_x), abs=10)
    assert not full.train_x.flags.writeable


def test_an_arm_without_data_is_rejected():
    with pytest.raises(InputError, match="has no data set"):
        analysis.load_dataset(scenario(problem={"model": {"name": "quadratic", "dim": 2}}).arms["arm"])


def test_the_animation_shows_only_the_selected_arms():
    arms = {name: {"algorithm": {"name": "allreduce"}} for name in ("first, kept", "omitted_arm")}
    changes = {"arms": arms, "repeats": 1, "until.time_s": 2}
    results = gossim.run(gossim.load("straggler").override(changes), gradients=False)
    assert "omitted_arm" in animation_page(results)
    page = animation_page(results, ["first, kept"])
    assert "first, kept" in page
    assert "omitted_arm" not in page
    with pytest.raises(InputError, match="did you mean 'omitted_arm'"):
        animation_page(results, ["omitted_arn"])
