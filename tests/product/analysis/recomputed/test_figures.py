"""Each line, band and bar that a run draws equals a formula. Anything drawn without a formula fails the test."""

import base64
import re

import numpy as np
import pytest
from matplotlib.collections import QuadMesh
from matplotlib.colors import to_hex
from numpy.testing import assert_allclose
from scipy.spatial.distance import cdist

from support.recomputed import ACTIVITIES, assert_shows
from support.reports import data_of, weight_at


def assert_close(drawn, expected):
    assert_allclose(np.asarray(drawn, float), np.asarray(expected, float), rtol=1e-9, atol=1e-12)


def check_shades(run, shades, position=float):
    assert len(shades) == len(run.outages)
    for shade, outage in zip(shades, run.outages, strict=True):
        assert_close([shade.get_x(), shade.get_x() + shade.get_width()], list(map(position, outage)))


def check_curves(run, axes, seeds_of):
    """Check a panel that has the mean and the range of the seeds for each arm."""
    bands = iter(axes.collections)
    shown = []
    targets = 0
    for line in axes.lines:
        label = line.get_label()
        if label.startswith("target"):
            assert_shows(label, [run.target])
            assert_close(line.get_ydata(), run.target)
            targets += 1
            continue

        arm, _, remark = label.partition(": ")
        shown.append(arm)
        seeds = seeds_of(arm)
        if remark:
            assert (remark, len(line.get_xdata()), seeds.max(axis=None)) == ("0 at every probe", 0, 0)
            continue
        if axes.get_yscale() == "log":  # the workers start in agreement
            seeds = seeds[(seeds > 0).all(axis=1) | (seeds.index > 0)]

        assert_close(line.get_xydata(), np.column_stack([seeds.index, seeds.mean(axis=1)]))
        (outline,) = next(bands).get_paths()
        assert_close(outline.vertices[: len(seeds)], np.column_stack([seeds.index, seeds.min(axis=1)]))
        assert_close(outline.vertices[len(seeds) : -1][::-1], np.column_stack([seeds.index, seeds.max(axis=1)]))

    assert shown == run.arms
    assert targets == ("test loss" in axes.get_ylabel())
    assert next(bands, None) is None


def check_loss(run, axes):
    assert run.loss.replace("_", " ") in axes.get_ylabel()
    check_curves(run, axes, lambda arm: run.over_time(arm, run.loss))
    check_shades(run, axes.patches)


def check_loss_by_steps(run, axes):
    def per_worker(arm):
        seeds = run.over_count(arm, run.loss, "gradient_steps")
        return seeds.set_axis(seeds.index / run.scenario["workers"])

    assert "steps per worker" in axes.get_xlabel()
    check_curves(run, axes, per_worker)
    assert not axes.patches


def check_distance(run, axes):
    check_curves(run, axes, run.distance_over_time)
    check_shades(run, axes.patches)


def check_weights(run, axes):
    probes = run.rows("probes", axes.get_title()).set_index("time_s")
    (total,) = axes.lines
    assert_close(total.get_xydata(), probes["alpha_sum"].reset_index())

    weights = run.rows("workers", axes.get_title()).pivot(index="time_s", columns="worker", values="alpha")
    weights = weights.rename(columns="worker {}".format)
    weights = weights.rename(columns={f"worker {worker}": f"worker {worker} (slow)" for worker in run.stragglers})
    weights["in flight"] = probes["alpha_in_flight"]
    weights["lost"] = probes["alpha_lost"]
    assert [band.get_label().lstrip("_") for band in axes.collections] == list(weights)

    # A weight holds from its probe until the next one, so the outline of a band has both corners of that step.
    assert total.get_drawstyle() == "steps-post"
    tops = weights.cumsum(axis=1)
    for band, name in zip(axes.collections, weights, strict=True):
        (outline,) = band.get_paths()
        for edge in (tops[name], tops[name] - weights[name]):
            corners = [*edge.items(), *zip(edge.index[1:], edge, strict=False)]
            assert cdist(corners, outline.vertices, "chebyshev").min(axis=1).max() <= 1e-12
    check_shades(run, axes.patches)


def legend_colours(axes):
    """Return the activity that each colour of the figure's legend stands for."""
    names = {"in all-reduce": "sending", "message under way": "message"}
    colours = {}
    for legend in axes.figure.legends:
        for handle, text in zip(legend.legend_handles, legend.get_texts(), strict=True):
            colour = handle.get_facecolor() if hasattr(handle, "get_facecolor") else handle.get_color()
            label = " ".join(text.get_text().split())
            if names.get(label, label) in (*ACTIVITIES, "message"):
                colours[to_hex(colour)] = names.get(label, label)
    return colours


def check_timeline(run, axes):
    workers = [int(label.get_text()) for label in axes.get_yticklabels()]
    activities = legend_colours(axes)
    drawn = []
    for collection in axes.collections:
        for box in collection.get_paths():
            left, bottom = box.vertices.min(axis=0)
            right, top = box.vertices.max(axis=0)
            activity = activities[to_hex(collection.get_facecolor()[0])]
            drawn.append((workers[round((bottom + top) / 2)], activity, left, right))

    start_s, end_s = axes.get_xlim()
    intervals = run.rows("timeline", axes.get_title())
    intervals = intervals[(intervals["start_s"] < end_s) & (intervals["end_s"] > start_s)]
    assert len(intervals) >= 4 * len(workers)
    assert sorted(drawn) == sorted(intervals[["worker", "activity", "start_s", "end_s"]].itertuples(index=False))

    assert all(start_s < down_s < up_s < end_s for down_s, up_s in run.outages)
    assert not axes.lines
    check_shades(run, axes.patches)


def check_time_shares(run, axes):
    labels = [label.get_text() for label in axes.get_yticklabels()]
    shares = run.time_shares(axes.get_title(), "worker")
    if labels == [f"all {len(shares)}"]:
        assert (shares.max() - shares.min()).max() <= 0.02
        shares = run.time_shares(axes.get_title())
    else:
        assert labels == list(map(str, shares.index))

    drawn = 0 * shares
    for bar in axes.patches:
        row = round(bar.get_center()[1])
        assert_close(bar.get_x(), drawn.iloc[row].sum())
        if bar.get_width():
            drawn.loc[drawn.index[row], legend_colours(axes)[to_hex(bar.get_facecolor())]] = bar.get_width()
    assert_close(drawn, shares)

    for text, share in zip(axes.texts, shares["computing"], strict=True):
        assert_shows(text.get_text(), [100 * share])
    assert not [*axes.lines, *axes.collections]


def check_distance_map(run, axes):
    distances = run.rows("workers", axes.get_title()).pivot(index="worker", columns="time_s", values="distance")
    intervals_s = np.diff(distances.columns)
    if intervals_s[-1] < 0.999 * intervals_s.max():  # the run has ended between two probes, and time must run evenly
        distances = distances.iloc[:, :-1]
    (cells,) = axes.collections
    assert isinstance(cells, QuadMesh)
    assert_close(cells.get_array().filled(np.nan), distances)
    assert_close(
        [cells.norm.vmin, cells.norm.vmax], [0, max(run.rows("workers", arm)["distance"].max() for arm in run.arms)]
    )

    def position(time_s):
        return np.interp(time_s, distances.columns, np.arange(len(distances.columns)) + 0.5)

    assert_close(axes.get_xticks(), [position(float(label.get_text())) for label in axes.get_xticklabels()])
    check_shades(run, axes.patches, position)


def check_overview_panel(run, axes):
    checks = {"worker": check_timeline, "weight": check_weights, "distance": check_distance}
    checks |= {"test": check_loss, "suboptimality": check_loss}
    checks[axes.get_ylabel().split()[0].rstrip(",")](run, axes)


PANELS = {
    "loss": check_loss,
    "loss_by_steps": check_loss_by_steps,
    "consensus_distance": check_distance,
    "alpha": check_weights,
    "timeline": check_timeline,
    "time_shares": check_time_shares,
    "worker_distances": check_distance_map,
    "overview": check_overview_panel,
}
"""The check of the panels of each default figure."""


@pytest.mark.draws
def test_the_default_figures(stored, results):
    figures = results.plot()
    assert figures.keys() == PANELS.keys()
    for name, figure in figures.items():
        panels = [axes for axes in figure.axes if axes.get_label() != "<colorbar>"]
        assert panels
        for axes in panels:
            PANELS[name](stored, axes)

        labels = " ".join([figure.get_supxlabel(), *(axes.get_xlabel() for axes in panels)])
        assert set(re.findall(r"(\d+) seeds", labels)) <= {str(len(stored.seeds))}
        assert set(re.findall(r"seed (\d+)", labels)) <= {str(stored.seeds[0])}

    apart = [arm for arm in stored.arms if stored.rows("workers", arm)["distance"].any()]
    for name, arms in {"timeline": stored.arms, "time_shares": stored.arms, "worker_distances": apart}.items():
        assert [axes.get_title() for axes in figures[name].axes if axes.get_title()] == arms


def decoded(array):
    return np.frombuffer(base64.b64decode(array["bdata"]), array["dtype"])


def seeds_in_chart(run, key, arm):
    column, _, x = key.removeprefix("animation_").partition("_by_")
    if column == "consensus_distance":
        return run.distance_over_time(arm)
    seeds = run.over_time(arm, column) if x == "time" else run.over_count(arm, column, x)
    return seeds.set_axis(seeds.index / 1000) if x == "bytes_sent" else seeds


def test_the_charts_of_the_report(stored, report):
    charts = data_of(report)["charts"]
    assert len(charts) >= 9
    for chart in charts:
        layout = chart["figure"]["layout"]
        traces = chart["figure"]["data"]
        assert ("[kB]" in layout["xaxis"]["title"]["text"]) == chart["key"].endswith("bytes_sent")

        checked = 0
        for index, arm in enumerate(stored.arms):
            seeds = seeds_in_chart(stored, chart["key"], arm).dropna()
            if layout["yaxis"]["type"] == "log":
                seeds = seeds[(seeds > 0).all(axis=1) | (seeds.index > 0)]
            own = [trace for trace in traces if trace["meta"] == index]
            if not seeds.any(axis=None):
                assert not own
                continue

            expected = [seeds.mean(axis=1)]
            if (seeds.min(axis=1) < seeds.max(axis=1)).any():
                expected = [seeds.min(axis=1), seeds.max(axis=1), *expected]
            assert own[-1]["name"] == arm
            for trace, values in zip(own, expected, strict=True):
                assert_close(decoded(trace["x"]), seeds.index)
                assert_close(decoded(trace["y"]), values)
            checked += len(own)
        assert checked == len(traces)

        shapes = layout.get("shapes", [])
        outages = stored.outages if chart["key"].endswith("_by_time") else []
        targets = [stored.target] if stored.target and "test_loss" in chart["key"] else []
        assert [(shape["x0"], shape["x1"]) for shape in shapes if shape["type"] == "rect"] == outages
        assert [shape["y0"] for shape in shapes if shape["type"] != "rect"] == targets


def test_the_animation_of_the_report(stored, report):
    animation = data_of(report)["animation"]
    assert [arm["name"] for arm in animation["arms"]] == stored.arms
    for arm in animation["arms"]:
        probes = stored.rows("probes", arm["name"]).query("time_s <= @animation['end_s']")
        workers = stored.rows("workers", arm["name"]).query("time_s <= @animation['end_s']")
        distances = workers.pivot(index="time_s", columns="worker", values="distance")

        # The page has four digits.
        assert_allclose(arm["probe_s"], probes["time_s"], atol=1e-3)
        assert_allclose(arm["losses"], probes[stored.loss], rtol=5e-4)
        assert_allclose(np.array(arm["distance"], float), distances, rtol=5e-4)
        assert arm["steps"] == list(probes["gradient_steps"])
        assert arm["end_s"] == pytest.approx(stored.tasks[arm["name"]]["time_s"][0])
        assert arm["slow"] == stored.stragglers

        intervals = stored.rows("timeline", arm["name"]).query("activity != 'message'").sort_values("start_s")
        for shown, (_, own) in zip(arm["activities"], intervals.groupby("worker"), strict=True):
            assert_allclose([shown["from"], shown["to"]], [own["start_s"], own["end_s"]], atol=1e-3)
            assert shown["what"] == "".join(activity[0] for activity in own["activity"])


def test_the_weights_in_the_animation_are_those_of_the_probes(stored, report):
    push, *others = data_of(report)["animation"]["arms"]
    assert [arm["weights"] for arm in others] == [None] * len(others)

    # The page rounds its times, so a probe that falls on a change may show either side of it.
    def is_shown(changes, time_s, alpha):
        return any(np.isclose(weight_at(changes, time_s + shift_s), alpha, atol=1e-6) for shift_s in (-1e-3, 0, 1e-3))

    for worker in stored.rows("workers", "push").itertuples():
        assert is_shown(push["weights"]["workers"][worker.worker], worker.time_s, worker.alpha)
    for probe in stored.rows("probes", "push").itertuples():
        assert is_shown(push["weights"]["lost"], probe.time_s, probe.alpha_lost)


def test_the_mean_weights_are_those_of_the_animation(stored, report):
    task = stored.tasks["push"].iloc[0]
    weights = data_of(report)["animation"]["arms"][0]["weights"]
    times_s = np.arange(0, task["time_s"], 1e-3)
    held = np.array([[weight_at(changes, time_s) for time_s in times_s] for changes in weights["workers"]])
    shares = (held / [1 - weight_at(weights["lost"], time_s) for time_s in times_s]).mean(axis=1)

    recorded = list(task[["largest_alpha", "smallest_alpha", "mean_alpha_in_flight"]])
    assert_allclose(recorded, [shares.max(), shares.min(), 1 - shares.sum()], atol=1e-3)
