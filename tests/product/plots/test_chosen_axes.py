"""Scales, limits and epochs in the figure for a paper, for runs, sweeps and two runs."""

from __future__ import annotations

import json
import shutil

import numpy as np
import pytest
from matplotlib.legend import Legend

import gossim
from support.commands import command

SCENARIO = {
    "workers": 3,
    "repeats": 2,
    "until": {"epochs": 4},
    "problem": {"model": "logistic", "data": "digits", "batch_size": 32},
    "optimizer": {"learning_rate": 0.5},
    "probe": {"every_s": 5},
    "arms": ["dpsgd", "sgd"],
}


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return tmp_path_factory.mktemp("runs")


@pytest.fixture(scope="module")
def run(folder):
    return gossim.run(SCENARIO, folder / "run", quiet=True, jobs=1, figures=False)


@pytest.fixture(scope="module")
def sweep(folder):
    return gossim.sweep(SCENARIO, {"workers": [2, 3]}, folder / "sweep", quiet=True, jobs=1, figures=False)


def legend(figure):
    return [text.get_text() for text in figure.findobj(Legend)[0].get_texts()]


def test_epochs_end_at_the_limit_of_the_run(run):
    (axes,) = run.plot("test_loss", x="epochs").axes
    assert axes.get_xlim() == pytest.approx((0, 4), abs=0.07)


def test_both_axes_are_logarithmic_and_an_arm_without_a_curve_is_named(run):
    figure = run.plot("test_accuracy", x="bytes", xscale="log", yscale="log")
    (axes,) = figure.axes
    sent = run.probes["bytes_sent"]
    assert (axes.get_xscale(), axes.get_yscale()) == ("log", "log")
    assert axes.get_xlim() == pytest.approx((sent[sent > 0].min(), sent.max()))
    assert legend(figure) == ["dpsgd", "sgd (no curve)"]


def test_limits_of_x_rescale_y(run):
    (axes,) = run.plot("test_loss", xlim=(30, None), yscale="linear").axes
    losses = run.probes.query("time_s >= 30")["test_loss"]
    low, high = axes.get_ylim()
    assert axes.get_xlim() == (30, run.probes["time_s"].max())
    assert low < losses.min() < losses.max() < high < losses.max() + 0.2 * np.ptp(losses)


@pytest.mark.system
def test_all_panels_of_a_sweep_and_two_runs_get_the_view(run, sweep):
    view = {"x": "epochs", "xlim": (1, 3), "ylim": (0.5, 1.5), "yscale": "linear"}
    panels = [*sweep.plot("test_loss", **view).axes, *run.beside(run, ("a", "b")).plot("test_loss", **view).axes]
    assert [(axes.get_xlim(), axes.get_ylim()) for axes in panels] == 3 * [((1, 3), (0.5, 1.5))]


@pytest.mark.parametrize(
    ("view", "message"),
    [
        ({"xscale": "logit"}, "must be linear or log"),
        ({"xlim": (3, 1)}, "must be a lower and a higher number"),
        ({"xlim": 3}, "must be a lower and a higher number"),
        ({"ylim": ("a", None)}, "must be a lower and a higher number"),
        ({"xlim": (0, 5), "xscale": "log"}, "must be positive"),
        ({"xlim": (1000, None)}, "leaves out all curves"),
        ({"ylim": (None, 1e-9)}, "leaves out all curves"),
        ({"xlimit": (1, 2)}, "did you mean 'xlim'"),
        ({"x": "epochs", "theory": True}, "cannot be combined"),
    ],
)
def test_a_bad_view_is_rejected(run, view, message):
    with pytest.raises(gossim.InputError, match=message):
        run.plot("test_loss", **view)


@pytest.mark.system
@pytest.mark.usefixtures("run", "sweep")
def test_the_command(folder, tmp_path):
    old = shutil.copytree(folder / "run", tmp_path / "old")
    options = "--x", "epochs", "--xlim", "1,", "--yscale", "log", "--format", "svg"
    for number, what in enumerate(([folder / "run"], [folder / "sweep"], [folder / "run", "--compare", old])):
        status, output = command("plot", *what, *options, "--out", tmp_path / str(number))
        assert status == 0, output
        assert (tmp_path / str(number) / "comparison.svg").is_file()
    assert "must be two plain numbers" in command("plot", old, "--xlim", "1")[1]

    manifest = json.loads((old / "manifest.json").read_text(encoding="utf-8"))
    for entry in manifest["runs"]:
        del entry["epoch_samples"]
    (old / "manifest.json").write_text(json.dumps(manifest), encoding="utf-8")
    assert "has not stored the size of its training set" in command("plot", old, *options)[1]


def test_the_columns_of_a_latex_table():
    problem = {"model": {"name": "quadratic", "dim": 2}}
    scenario = SCENARIO | {"until": {"steps": 3}, "problem": problem, "probe": {"suboptimality": True}}
    results = gossim.run(scenario | {"optimizer": {"learning_rate": 0.01}}, quiet=True, jobs=1, figures=False)
    assert "\narm & suboptimality & test loss \\\\" in results.to_latex(columns=["suboptimality", "test_loss"])
    with pytest.raises(gossim.InputError, match="must be a list of some of"):
        results.to_latex(columns=["loss"])
