"""The figures of consensus show what happened: their axes end with the story, run evenly, and invent no period."""

import numpy as np
import pytest

import gossim
from gossim.analysis import per_seed
from support.commands import gossim_command
from support.periodic import Periodic
from support.shown import drawn_text

pytestmark = pytest.mark.system

RING = {"workers": 8, "topology": "ring", "problem": "average", "until": {"steps": 600}, "arms": ["dpsgd"]}
NOISE = {"workers": 4, "problem": {"model": {"name": "noise", "dim": 50}}, "optimizer": {"learning_rate": 0.1}}
LATENCY = "network.latency_s"


def run(scenario, vary=None):
    return gossim.run(scenario, vary=vary, quiet=True, jobs=1)


def end_of(figure):
    return figure.axes[0].get_xlim()[1]


def test_the_axes_end_soon_after_the_values_and_the_errors_have_settled(tmp_path):
    results = run(RING | {"dtype": "float32"})
    assert end_of(results.plot("values")) == 2 * per_seed(results)["averaging_time_s"].item()

    # The error falls by |λ₂| per step, from 0.3 to a few spacings of float32.
    floor_steps = np.log(3e-7 / 0.3) / np.log((1 + 2 * np.cos(np.pi / 4)) / 3)
    for name in ("mean_error", "consensus_distance"):
        assert floor_steps < end_of(results.plot(name)) < 1.5 * floor_steps
        assert "continues until 600 steps" in drawn_text(results.plot(name))
    results.report(tmp_path / "report.html")
    assert "continues until 600 steps" in (tmp_path / "report.html").read_text(encoding="utf-8")


@pytest.mark.parametrize("figure", ["values", "mean_error"])
def test_a_miss_and_a_late_disturbance_keep_their_part_of_the_axis(figure):
    with_miss = run(RING | {"arms": ["dpsgd", {"name": "gosgd_push", "push_probability": 0.001}]}).plot(figure)
    assert end_of(with_miss) == 600
    assert "continues" not in drawn_text(with_miss)

    slow = {"name": "temporary", "workers": [1], "factor": 2, "from_s": 300, "until_s": 350}
    assert 350 < end_of(run(RING | {"compute": {"time_s": 1, "stragglers": [slow]}}).plot(figure)) < 450


def test_the_overview_of_one_varied_arm_has_its_first_and_its_last_values_and_no_timeline():
    scenario = RING | {"arms": ["gosgd_push"], "topology": "complete", "compute": {"time_s": 0.1}}
    results = run(scenario | {"until": {"time_s": 20}}, {LATENCY: [0, 0.01, 0.1, 1]})
    panels = [(axes.get_ylabel(), axes.get_title()) for axes in results.plot("overview").axes]
    assert panels[:2] == [("value", "gosgd_push (latency_s=0)"), ("value", "gosgd_push (latency_s=1)")]
    assert "worker" not in dict(panels)

    time, error, weight = results.plot("trends").axes
    assert "error" in error.get_ylabel()
    assert "in flight" in weight.get_ylabel()
    first, last = (time.transData + time.transAxes.inverted()).transform([(0, 1), (1, 1)])[:, 0]
    assert first == pytest.approx(1 - last)
    assert 0.02 < first < 0.1


def test_the_heat_map_and_the_bands_have_few_evenly_spaced_probes():
    results = run(RING | {"workers": 24, "topology": "chain", "arms": ["gosgd_push"]})
    assert len(results.probes) > 200

    axes = results.plot("worker_distances").axes[0]
    times = [float(label.get_text()) for label in axes.get_xticklabels()]
    assert len(set(np.round(np.diff(axes.get_xticks()) / np.diff(times), 9))) == 1
    (sums,) = results.plot("alpha").axes[0].get_lines()
    assert set(np.diff(sums.get_xdata())) == {8}


@pytest.mark.parametrize("algorithm", [{"name": "local_sgd", "period": 10}, Periodic], ids=["built_in", "custom"])
def test_a_curve_has_teeth_only_if_the_probes_resolve_the_period(algorithm):
    def curve(every_s):
        results = run(NOISE | {"until": {"steps": 400}, "probe": {"every_s": every_s}, "arms": [algorithm]})
        (line,) = results.plot("consensus_distance").axes[0].get_lines()[:1]
        return results, np.asarray(line.get_ydata())

    results, drawn = curve(9)  # the probes would show teeth of 90 steps
    np.testing.assert_allclose(drawn[2:-2], results.summary()["mean_consensus_distance"].item(), rtol=0.25)
    results, drawn = curve(1)
    np.testing.assert_array_equal(drawn, results.probes["consensus_distance"])


def test_trends_does_not_magnify_a_small_difference_even_in_the_metric():
    problem = {"model": {"name": "quadratic", "gradient_noise": 0.01}}
    scenario = NOISE | {"problem": problem, "until": {"steps": 5}, "arms": ["allreduce"]}
    results = run(scenario, {"optimizer.learning_rate": [0.01, 0.0101]})
    spans = [
        np.diff(each.plot("trends").axes[0].get_ylim()).item() for each in (results, results.with_metric("test_loss"))
    ]
    assert spans == pytest.approx([0.2 * results.summary()["test_loss"].max()] * 2, rel=0.01)


def test_the_table_of_a_paper_ranks_no_rounding_errors(tmp_path):
    scenario = RING | {"repeats": 4, "arms": ["dpsgd", "gosgd_push"], "sweep": {"workers": [4]}}
    gossim.sweep(scenario, out=tmp_path / "sweep", jobs=1, quiet=True, figures=False)
    gossim_command("plot", "sweep", "--y", "mean_error", "--out", "paper", cwd=tmp_path).check_returncode()

    (table,) = (tmp_path / "paper").glob("*.csv")
    assert table.read_text(encoding="utf-8").count("best") == 2
