"""A varied run has the columns and the figure of a sweep, and titles, labels and tables are true."""

from __future__ import annotations

import colorsys
import json
import re

import networkx as nx
import numpy as np
import pandas as pd
import pytest
from matplotlib.text import Text

import gossim
from gossim.analysis import per_seed
from gossim.analysis.comparisons.cells import CellResult
from gossim.analysis.measures.cells import Cell, View
from gossim.plots import arm_colours, draw
from gossim.plots.drawing.layout import caption_of, named_in
from gossim.plots.names import as_text
from gossim.plots.style import PAPER
from gossim.report import paper_tables

pytestmark = pytest.mark.system

FACTOR = "compute.stragglers.0.factor"
SCENARIO = {
    "title": "One of four workers is slow",
    "workers": 4,
    "repeats": 2,
    "until": {"time_s": 4},
    "target": {"test_loss": 1.0},
    "problem": {"model": {"name": "quadratic", "dim": 4, "gradient_noise": 0.1}},
    "optimizer": {"learning_rate": 0.1},
    "compute": {"time_s": 0.05, "stragglers": [{"workers": [-1], "factor": 5}]},
    "network": {"latency_s": 0.001, "bandwidth_bytes_per_s": None},
    "probe": {"every_s": 0.05},
    "arms": {"gossip": {"algorithm": "adpsgd"}, "sync": {"algorithm": "allreduce"}},
}
AVERAGING = {
    "workers": 4,
    "until": {"time_s": 60},
    "target": {"mean_error": 0.01},
    "problem": {"model": {"name": "average", "values": {"linspace": [0, 100]}}},
    "arms": ["dpsgd"],
}
GRID = {FACTOR: [1, 2, 4, 8]}


@pytest.fixture(scope="module")
def varied(tmp_path_factory):
    folder = tmp_path_factory.mktemp("varied")
    gossim.run(SCENARIO, folder, vary=GRID, quiet=True, figures=False)
    return gossim.Results.open(folder)


def curves(figure):
    return [line.get_xydata() for line in figure.axes[0].lines if len(line.get_xdata())]


@pytest.mark.draws
def test_a_varied_run_has_the_table_and_the_figure_of_a_sweep(varied):
    swept = gossim.sweep(SCENARIO, GRID, quiet=True)
    columns = [FACTOR, "seed", "time_to_model_s"]
    tables = [table[columns].sort_values(columns, ignore_index=True) for table in (per_seed(varied), swept.table)]
    pd.testing.assert_frame_equal(*tables)
    assert varied.summary()[FACTOR].tolist() == 2 * GRID[FACTOR]
    assert f"{FACTOR}_se" not in varied.summary()

    assert len(curves(varied.plot("sweep"))) == 2
    np.testing.assert_array_equal(curves(varied.plot("sweep")), curves(swept.plot()["sweep"]))


def test_an_arm_keeps_its_hue_at_all_values(varied):
    hues, lightness, _ = np.array([colorsys.rgb_to_hls(*colour) for colour in arm_colours(varied).values()]).T
    assert len(set(hues.round(6))) == 2
    assert len(set(hues[:4].round(6))) == 1
    assert (np.diff(lightness[:4]) < 0).all()


@pytest.mark.draws
def test_the_timeline_shows_a_value_at_which_workers_wait(varied):
    assert [axes.get_title() for axes in varied.plot("timeline").axes] == ["gossip (factor=4)", "sync (factor=4)"]


@pytest.mark.draws
def test_values_that_are_not_numbers_get_short_names_a_column_and_an_axis():
    scenario = AVERAGING | {"workers": 16, "target": None, "until": {"steps": 3}}
    graphs = ["ring", nx.barbell_graph(8, 0), nx.wheel_graph(16)]
    results = gossim.run(scenario, vary={"topology": graphs}, quiet=True)
    names = list(results.scenario.arms)
    assert names[0] == "dpsgd (topology=ring)"
    assert len(names[1]) < 50
    assert json.loads(results.summary()["topology"].iloc[0]) == "ring"
    assert results.plot("sweep").axes[0].get_xticklabels()[0].get_text() == "ring"


def test_an_arm_that_the_key_does_not_affect_has_no_value():
    results = gossim.run(SCENARIO | {"repeats": 1}, vary={"arms.sync.optimizer.learning_rate": [0.1, 0.2]}, quiet=True)
    np.testing.assert_array_equal(results.summary()["arms.sync.optimizer.learning_rate"], [np.nan, 0.1, 0.2])


def test_a_title_names_the_changes_that_may_contradict_it(varied):
    scenario = gossim.load(SCENARIO)
    assert scenario.override({"workers": 6, "repeats": 3}).shown_title == f"{scenario.title} (changed: workers=6)"
    assert scenario.override({"until.time_s": 9}).shown_title == scenario.title
    assert scenario.override({"workers": 6}).override({"title": "Six"}).shown_title == "Six"
    assert scenario.override({"workers": 6}).title == scenario.title
    assert f"{scenario.title} (changed: stragglers.factor)" in str(varied)


def test_a_damaged_record_of_the_edits_is_rejected(tmp_path):
    gossim.run(AVERAGING, tmp_path, vary={"workers": [3, 4]}, quiet=True, figures=False)
    manifest = json.loads((tmp_path / "manifest.json").read_text())
    manifest["edits"]["grid"]["workers"].pop()
    (tmp_path / "manifest.json").write_text(json.dumps(manifest))
    with pytest.raises(gossim.InputError, match="is damaged"):
        gossim.Results.open(tmp_path)


@pytest.mark.draws
def test_a_time_within_few_probes_is_marked_as_a_bound_and_claims_no_final_average():
    results = gossim.sweep(AVERAGING | {"topology": "ring"}, {"probe.every_s": [1, 20]}, quiet=True)
    figure = results.plot()["sweep"]
    assert "upper bound: the probes\nare too coarse" in named_in(figure)[1]
    assert " ".join(figure.get_supylabel().split()) == "steps to mean squared error 0.01"
    assert re.findall(r"  (≤?\d+) steps(?:  |\n)", str(results)) == ["6", "≤20"]


@pytest.mark.draws
def test_a_sweep_compares_each_arm_under_its_own_conditions():
    easy = {f"easy_{name}": arm | {"compute": {"stragglers": []}} for name, arm in SCENARIO["arms"].items()}
    scenario = SCENARIO | {"arms": SCENARIO["arms"] | easy, "repeats": 1}
    figure = gossim.sweep(scenario, {"network.latency_s": [0.001, 0.002]}, quiet=True).plot()["speedup"]
    for axes in figure.axes:
        assert axes.get_title().count("easy_") in (0, 2)
    assert len(figure.axes) == 2


def test_a_sweep_without_a_loss_prints_the_consensus_distance():
    scenario = SCENARIO | {"target": None, "repeats": 1, "problem": {"model": {"name": "noise", "dim": 3}}}
    assert "mean consensus distance" in " ".join(str(gossim.sweep(scenario, {"workers": [2, 4]}, quiet=True)).split())


@pytest.mark.draws
def test_a_figure_for_a_paper_has_its_explanations_in_a_caption(varied):
    figure = draw(varied, look=PAPER, names=["loss"])["loss"]
    assert "simulated time [s]" in [figure.get_supxlabel(), *(axes.get_xlabel() for axes in figure.axes)]
    assert caption_of(figure).startswith("Loss against time. One of four workers is slow")
    assert caption_of(figure).endswith("band: lowest to highest of 2 seeds.")


def test_the_bold_entry_of_a_table_of_means_has_the_best_mean(varied, monkeypatch):
    """The first arm has the better median, but the worse mean."""
    first, second, *_ = varied.scenario.arms
    found = {first: CellResult(np.array([1.0, 1, 7]), 0, True), second: CellResult(np.array([2.0, 2, 2]), 0, True)}
    monkeypatch.setattr(paper_tables, "cell_results", lambda *_: (found, False))
    table = paper_tables.result_table([Cell({}, varied, {})], View("test_loss")).latex()
    assert table.count("mathbf") == 1
    assert r"\mathbf{2.00}" in table
    assert r"arm & Final test loss \\" in table


def test_a_latex_table_explains_its_numbers(varied):
    assert "mean ± standard error over 2 seeds" in varied.to_latex().splitlines()[0]


def test_a_tuned_rate_is_not_called_unfair():
    tuned = gossim.tune(SCENARIO | {"repeats": 1}, {"optimizer.learning_rate": [1e-6, 0.1]}, seeds=1, quiet=True)
    text = " ".join(str(tuned.results).split())
    assert "may favor" not in text
    assert "Tuning chose the learning rate 0.1 for each arm." in text


@pytest.mark.parametrize(
    ("name", "label"),
    [
        ("a (partition=name: shards, per_worker: 1, workers=4)", "a (partition=shards, per_worker=1, workers=4)"),
        ("a (topology=name: ring)", "a (topology=ring)"),
        ("name: mine, rate: 1", "name: mine, rate: 1"),
    ],
)
def test_a_varied_section_has_a_readable_label(name, label):
    assert as_text(name) == label


def test_a_title_that_looks_like_a_varied_section_is_drawn_as_written():
    title = "Data (partition=name: shards, per_worker: 1)"
    results = gossim.run(SCENARIO | {"repeats": 1, "title": title}, quiet=True)
    assert title in " ".join(text.get_text() for text in results.plot("loss").findobj(Text)).replace("\n", " ")
