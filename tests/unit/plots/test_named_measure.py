"""The figures of a named measure show the medians of a written-out table.

The three seeds of a curve are 1, 2 and 9 times its unit. So the median is twice the unit, and the mean four times.
"""

import warnings
from dataclasses import replace

import numpy as np
import pandas as pd
import pytest
from matplotlib.colors import to_rgb
from matplotlib.legend import Legend

from gossim.analysis.measures.final_average import RECORDED, Charge
from gossim.analysis.measures.metric import metrics_of
from gossim.analysis.measures.records import ArmDiagnostics, SweepData
from gossim.analysis.measures.sharing import sharing
from gossim.plots import draw_named
from gossim.plots.trends import trends
from gossim.scenario.sweep import Sweep
from gossim.scenario.vary import vary_arms
from support.drawing import unfitted_text
from support.written import AVERAGING, NAN, TRAINING, near, scenario_with, task, written_run

FACTORS = (9, 1, 2)
TIMES_S = [0, 1, 2, 3]
LATENCY = "network.latency_s"
SHORT = {"until": {"time_s": 3}, "repeats": 3}
TRAINED = TRAINING | SHORT | {"target": {"test_loss": 1}, "watts": 100, "prices": {"worker_per_hour": 1}}
TRAINED["probe"] = {"every_s": 1, "measures": ["support.measures:spread"]}
AVERAGED = AVERAGING | SHORT

UNITS = {
    "train_loss": [7, 3, 1, 0.5],
    "test_loss": [8, 0.8, 0.4, 0.1],  # the seeds reach 1 after 3, 1 and 2 s
    "test_accuracy": [0.01, 0.05, 0.08, 0.1],
    "consensus_distance": [0, 3, 2, 1],
    "mean_consensus_distance": [0, 2.5, 2.5, 2],
    "spread": [0, 5, 6, 4],
    "alpha_sum": [0.11, 0.1, 0.08, 0.05],
    "gradient_steps": [0, 3, 6, 12],
    "bytes_sent": [0, 10, 300, 700],
    "cost": [0, 1, 2, 3],
    "energy_kwh": [0, 0.1, 0.2, 0.3],
}
ERRORS = [[100, 50, 9, 0.009], [100, 0.001, 0.001, 0.001], [100, 2, 0.004, 0.004]]
"""The mean squared errors of each seed. They fall below 0.01, which is 1% of the RMS error, after 3, 1 and 2 s."""

ALPHAS = [[0.3, 0.3, 0.4], [0.2, 0.5, 0.3], [0.1, 0.7, 0.2], [0.4, 0.25, 0.35]]


def training_task(arm, seed, scale=1, **changes):
    factor = FACTORS[seed] * scale
    probes = {name: [factor * cell for cell in column] for name, column in UNITS.items()}
    weights = {"smallest": 0.01 * factor, "in_flight": 0.02 * factor, "largest": 0.03 * factor}
    entry = {"staleness_steps": factor, "mean_weights": weights | {"heavy": {}, "light": {}}}
    workers = {"alpha": ALPHAS, "busy_s": [[0.75 * time_s] * 3 for time_s in TIMES_S]}
    workers["waiting_s"] = [[0.25 * time_s] * 3 for time_s in TIMES_S]
    tables = {
        "logs": {"time_s": TIMES_S, "worker": 0, "name": "norm", "value": [factor * cell for cell in (4, 3, 2, 1)]},
        "activities": {"worker": [0, 1, 2], "computing_s": 2.25, "waiting_s": 0.75, "sending_s": 0.0, "down_s": 0.0},
    }
    probes |= {"alpha_in_flight": 0.0, "alpha_lost": [1 - total for total in probes["alpha_sum"]]} | changes
    return task(arm, seed, entry=entry, workers=workers, tables=tables, **probes)


def averaging_task(arm, seed, scale=1, variance_share=0):
    errors = [scale * error for error in ERRORS[seed]]
    variances = [errors[0], *(variance_share * error for error in errors[1:])]
    distances = list(np.sqrt(variances))
    return task(
        arm,
        seed,
        mean_error=errors,
        consensus_variance=variances,
        consensus_distance=distances,
        consensus_max=distances,
    )


def plain_run(sections, make, **changes):
    return sharing(written_run(sections, *(make("ant", seed, **changes) for seed in range(3))))


def varied_run(sections, make, **changes):
    """Return a run with two latencies. At the second, all numbers are a tenth larger."""
    scenario = vary_arms(scenario_with(sections), {LATENCY: [0.1, 0.2]})
    scales = dict(zip(scenario.arms, (1, 1.1), strict=True))
    tasks = [make(arm, seed, scale, **changes) for arm, scale in scales.items() for seed in range(3)]
    return sharing(replace(written_run(sections, *tasks), scenario=scenario))


def sweep_of(key, times_s, **sections):
    """Return a sweep of one arm, with the times to the target of its seeds at each value."""
    sweep = Sweep.parse(TRAINING | SHORT | {"arms": {"ant": "gosgd_push"}, "sweep": {key: list(times_s)}} | sections)
    rows = [(value, seed, time_s) for value, seeds in times_s.items() for seed, time_s in enumerate(seeds)]
    table = pd.DataFrame(rows, columns=[key, "seed", "time_to_target_s"])
    table = table.assign(arm="ant", status="complete", time_s=100.0, gradient_steps=100, train_loss=2.0, test_loss=2.0)
    table = table.assign(time_to_model_s=table["time_to_target_s"], consensus_distance=0.0, steps_per_s=1.0)
    return SweepData(sweep, table, {}, {point.name: {"ant": ArmDiagnostics()} for point in sweep.points})


@pytest.fixture(scope="module", autouse=True)
def unfitted():
    with unfitted_text():
        yield


@pytest.fixture(scope="module")
def runs():
    return {"training": plain_run(TRAINED, training_task), "averaging": plain_run(AVERAGED, averaging_task)}


@pytest.fixture(scope="module")
def overviews(runs):
    """The figure over time of every measure, by the kind of run and the measure."""
    figures = {}
    for kind, results in runs.items():
        metrics = metrics_of(results.scenario)
        if kind == "training":
            metrics.append("logged_norm_last")
        else:
            metrics = [name for name in metrics if ("training", name) not in figures]
        figures |= {(kind, name): draw_named(results.with_metric(name)).get(f"overview_{name}") for name in metrics}
    return figures


@pytest.fixture(scope="module")
def varied():
    return {"training": varied_run(TRAINED, training_task), "averaging": varied_run(AVERAGED, averaging_task)}


def only_panel(figure):
    (axes,) = figure.axes
    return axes


def line_of(axes, label):
    """Return the line with points that has the colour of a label."""
    (colour,) = {line.get_color() for line in axes.lines if line.get_label().startswith(label)}
    return next(line for line in axes.lines if line.get_color() == colour and len(line.get_xdata()))


def dots_of(axes):
    return np.concatenate([line.get_xydata() for line in axes.lines if line.get_linestyle() == "None"])


def legend_of(figure):
    return [text.get_text() for legend in figure.findobj(Legend) for text in legend.get_texts()]


def test_every_measure_has_a_figure_with_one_panel(overviews):
    assert {"cost_to_model", "energy_to_target_kwh", "spread", "bias"} <= {name for _, name in overviews}
    assert [key for key, figure in overviews.items() if figure is None or len(figure.axes) != 1] == []


@pytest.mark.parametrize(
    ("metric", "medians"),
    [
        ("train_loss", [14, 6, 2, 1]),
        ("test_accuracy", [0.02, 0.1, 0.16, 0.2]),
        ("consensus_distance", [0, 6, 4, 2]),
        ("mean_consensus_distance", [0, 6, 4, 2]),
        ("alpha_sum", [0.22, 0.2, 0.16, 0.1]),
        ("spread", [0, 10, 12, 8]),
        ("logged_norm_last", [8, 6, 4, 2]),
        ("steps_per_s", [0, 6, 12, 24]),
        ("time_to_target_s", [16, 1.6, 0.8, 0.2]),
    ],
)
def test_a_curve_is_the_median_in_the_range_of_the_seeds(overviews, metric, medians):
    axes = only_panel(overviews["training", metric])
    assert line_of(axes, "ant").get_xydata() == near(np.column_stack([TIMES_S, medians]))

    (band,) = axes.collections
    corners = band.get_paths()[0].vertices
    at_the_end = corners[corners[:, 0] == 3, 1]
    assert (at_the_end.min(), at_the_end.max()) == near((medians[-1] / 2, 4.5 * medians[-1]))
    assert "lines: median" in axes.figure.get_suptitle()


@pytest.mark.parametrize(
    ("metric", "arrival", "scale", "label"),
    [
        ("time_to_target_s", 2, "linear", "simulated time"),  # of 3, 1 and 2
        ("bytes_to_target", 600, "log", "sent"),  # of 6300, 10 and 600
        ("cost_to_target", 4, "linear", "cost"),  # of 27, 1 and 4
        ("energy_to_target_kwh", 0.4, "linear", "kWh"),
    ],
)
def test_the_median_arrival_lies_on_the_target(overviews, metric, arrival, scale, label):
    figure = overviews["training", metric]
    axes = only_panel(figure)
    assert dots_of(axes) == near(np.array([[arrival, 1]]))
    assert list(line_of(axes, "target").get_ydata()) == [1, 1]
    assert legend_of(figure) == ["ant", "target 1", "median arrival"]

    low, high = axes.get_xlim()
    assert low < arrival < high
    assert axes.get_xscale() == scale
    assert label in axes.get_xlabel()


@pytest.mark.parametrize(("metric", "arrival"), [("time_to_model_s", 2 + 0.5), ("bytes_to_model", 600 + 70)])
def test_the_arrival_of_the_model_includes_the_final_average(metric, arrival):
    tasks = [training_task("ant", seed) for seed in range(3)]
    for (entry, _), start_s in zip(tasks, (3, 1, 2), strict=True):
        entry[RECORDED] = {"start_s": start_s, **dict(zip(Charge._fields, (0.5, 70, 0, 0), strict=True))}

    figure = draw_named(written_run(TRAINED, *tasks).with_metric(metric))[f"overview_{metric}"]
    assert dots_of(only_panel(figure)) == near(np.array([[arrival, 1]]))
    assert legend_of(figure)[-1] == "median arrival, with the final average"


def test_the_score_is_drawn_against_the_bytes_without_the_probe_that_has_none():
    results = plain_run(TRAINED, training_task, bytes_sent=[0, 100, 300, 700]).with_metric("bytes_to_target")
    axes = only_panel(draw_named(results)["overview_bytes_to_target"])
    assert line_of(axes, "ant").get_xydata() == near(np.array([[100, 1.6], [300, 0.8], [700, 0.2]]))


def test_an_arm_that_misses_the_target_has_no_arrival():
    tasks = [training_task(arm, seed, scale) for arm, scale in {"ant": 1, "bee": 6}.items() for seed in range(3)]
    results = written_run(TRAINED, *tasks).with_metric("time_to_target_s")  # bee ends at 5.4, 0.6 and 1.2
    axes = only_panel(draw_named(results)["overview_time_to_target_s"])
    assert dots_of(axes) == near(np.array([[2, 1]]))
    assert line_of(axes, "bee").get_ydata() == near([96, 9.6, 4.8, 1.2])


@pytest.mark.parametrize("metric", ["averaging_time_s", "bias"])
def test_the_error_of_averaging_has_the_line_of_one_percent(overviews, metric):
    axes = only_panel(overviews["averaging", metric])
    assert line_of(axes, "ant").get_ydata() == near([100, 2, 0.004, 0.004])

    (goal,) = [line for line in axes.lines if "1%" in line.get_label()]
    assert list(goal.get_ydata()) == near([0.01, 0.01])
    assert axes.get_yscale() == "log"
    assert axes.get_ylim()[0] < 0.01


@pytest.mark.parametrize(
    ("metric", "seeds", "median"),
    [("bytes_sent", [6300, 700, 1400], 1400), ("gradient_steps", [108, 12, 24], 24), ("staleness_steps", [9, 1, 2], 2)],
)
def test_any_other_measure_has_a_dot_for_each_seed_on_an_axis_from_zero(overviews, metric, seeds, median):
    axes = only_panel(overviews["training", metric])
    assert dots_of(axes)[:, 0] == near(seeds)
    assert axes.collections[0].get_segments()[0][:, 0] == near([median, median])
    assert axes.get_xlim()[0] == 0


def test_the_idle_share_is_drawn_as_the_shares_of_the_time(overviews):
    widths = [bar.get_width() for bar in only_panel(overviews["training", "idle_share"]).patches if bar.get_width()]
    assert np.divide(widths, sum(widths)) == near([0.75, 0.25])


def tops_of_bands(axes):
    """Return the top of each worker's band at the second probe, and whether the band is red."""
    bands = []
    for band in axes.collections[:3]:
        red, _, blue = to_rgb(band.get_facecolor()[0])
        heights = np.linspace(0.005, 0.995, 100)
        inside = heights[band.get_paths()[0].contains_points([(1.01, height) for height in heights])]
        bands.append((round(inside.max() + 0.005, 2), red > blue))
    return bands


@pytest.mark.parametrize("metric", ["largest_alpha", "smallest_alpha", "mean_alpha_in_flight"])
def test_the_weights_of_the_workers_are_stacked(overviews, metric):
    assert tops_of_bands(only_panel(overviews["training", metric])) == [(0.2, False), (0.7, False), (1, False)]


@pytest.mark.parametrize(("start_s", "is_marked"), [(1, True), (50, False)])
def test_a_worker_that_is_slow_for_a_while_is_marked_unless_the_run_ends_before(start_s, is_marked):
    slowdown = {"name": "temporary", "workers": [1], "factor": 10, "from_s": start_s, "until_s": start_s + 1}
    sections = TRAINED | {"until": {"time_s": 100}, "compute": {"time_s": 0.1, "stragglers": [slowdown]}}
    figure = draw_named(plain_run(sections, training_task).with_metric("largest_alpha"))["overview_largest_alpha"]
    assert tops_of_bands(only_panel(figure)) == [(0.2, False), (0.7, is_marked), (1, False)]
    assert ("a slow worker" in legend_of(figure)) == is_marked


@pytest.mark.parametrize(
    ("kind", "metric", "medians"),
    [
        ("training", "train_loss", [1, 1.1]),
        ("training", "mean_consensus_distance", [14 / 3, 15.4 / 3]),  # the mean of 5, 5 and 4
        ("training", "spread", [8, 8.8]),
        ("training", "alpha_sum", [0.1, 0.11]),
        ("training", "bytes_to_target", [600, 660]),
        ("training", "largest_alpha", [0.06, 0.066]),
        ("training", "idle_share", [0.25, 0.25]),
        ("training", "steps_per_s", [8, 26 / 3]),  # 26.4 steps are stored as 26
        ("training", "staleness_steps", [2, 2.2]),
        ("averaging", "averaging_time_s", [2, 2]),
        ("averaging", "bias", [0.004**0.5, 0.0044**0.5]),
    ],
)
def test_the_trend_has_the_medians_of_one_measure(varied, kind, metric, medians):
    axes = only_panel(varied[kind].plot(f"trends_{metric}"))
    assert line_of(axes, "ant").get_xydata() == near(np.column_stack([[0.1, 0.2], medians]))


def test_a_small_difference_fills_neither_figure():
    results = varied_run(TRAINED, training_task, spread=[100, 100.5, 101, 101]).with_metric("spread")
    figures = draw_named(results)
    assert list(figures) == ["trends_spread", "overview_spread"]
    for figure in figures.values():
        low, high = only_panel(figure).get_ylim()
        assert low < 100 < 101 < high
        assert high - low > 20


def test_the_trends_of_plain_averaging_have_the_final_error_of_workers_that_never_agree():
    figure = trends(varied_run(AVERAGED, averaging_task, variance_share=1))  # the bias is 0
    _, errors = figure.axes
    assert "error" in errors.get_ylabel()
    assert line_of(errors, "ant").get_ydata() == near([0.004, 0.0044])


def test_the_label_of_a_category_breaks_only_at_an_underscore():
    times_s = {"ring": [1, 2, 9], "static_exponential": [2, 3, 9]}
    figure = trends(sweep_of("topology", times_s, target={"test_loss": 1}))
    assert [label.get_text() for label in figure.axes[0].get_xticklabels()] == ["ring", "static_\nexponential"]


def test_a_logarithmic_panel_with_one_time_gives_no_warning():
    times_s = {1: [0.1] * 3, 2: [NAN] * 3, 4: [NAN] * 3}  # matplotlib warns of 0.1, but not of 1 or 0.3
    results = sweep_of(LATENCY, times_s, target={"test_loss": 1})
    with warnings.catch_warnings(action="error"):
        axes = trends(results).axes[0]
    low, high = axes.get_ylim()
    assert axes.get_yscale() == "log"
    assert low < 0.1 < 100 < high
