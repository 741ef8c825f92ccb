"""The figures of a sweep."""

from __future__ import annotations

import math
import warnings
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from matplotlib.collections import PathCollection
from matplotlib.figure import Figure

import gossim
from gossim.analysis.comparisons.sweeps import SPEEDUPS, median_speedups
from gossim.plots import draw_sweep
from gossim.plots.sweep_panels import MAX_SHOWN
from gossim.scenario.key_labels import key_label
from support.drawing import figure_of, only
from support.layout import COLUMN, check
from support.present import present
from support.scenarios import scenario
from support.sweeps import PUSH, SWEPT, sweep_of, sweep_results_with

pytestmark = [pytest.mark.system, pytest.mark.usefixtures("laid_out")]


def results_of(grid, measures, **sections):
    """As if the sweep had been run: `measures(values, arm, seed)` are the columns of a row, or its `status`."""
    described = sweep_of({**SWEPT, "probe": {"every_s": 0.05}, **sections, "sweep": grid})
    usual = {"status": "complete", "time_s": 9.0, "test_loss": 0.1}
    rows = {
        point.name: [
            {"arm": arm, "seed": seed, **usual, **measures(point.values, arm, seed)}
            for arm in point.scenario.arms
            for seed in point.scenario.seeds
        ]
        for point in described.points
    }
    return sweep_results_with(described, rows)


def legend_labels(figure: Figure) -> list[str]:
    """The labels in the figure's legends."""
    legends = [*figure.legends, *(legend for axes in figure.axes if (legend := axes.get_legend()))]
    return [text.get_text() for legend in legends for text in legend.get_texts()]


MORE: list[tuple[int, float | None]] = [(2, None), (24, COLUMN)]
LATENCY, BANDWIDTH = "network.latency_s", "network.bandwidth_bytes_per_s"


def arrival(values: Any, arm: str, seed: int) -> dict[str, Any]:
    """Later with latency, and where bandwidth is limited; the first arm is twice as fast."""
    slow = 1 + 10 * (values.get(LATENCY) or 0) + (1 if values.get(BANDWIDTH) else 0)
    return {"time_to_target_s": slow * (1 if arm == "push" else 2) + 0.1 * seed}


@pytest.mark.sample("latency first")
@pytest.mark.parametrize("keys", [(LATENCY, BANDWIDTH), (BANDWIDTH, LATENCY)], ids=["latency first", "bandwidth first"])
def test_null_has_its_own_panel_in_the_figure_of_a_sweep(keys: tuple[str, str]) -> None:
    values: dict[str, list[Any]] = {LATENCY: [0.0, 0.1], BANDWIDTH: [None, 1000]}
    results = results_of({key: values[key] for key in keys}, arrival)
    figure: Any = figure_of(results, "sweep")
    panels = ["bandwidth_bytes_per_s = null", "bandwidth_bytes_per_s = 1000"]
    assert [axes.get_title() for axes in figure.axes] == panels
    for axes, slow in zip(figure.axes, (1, 2), strict=True):
        first, *_ = [line for line in axes.lines if line.get_marker() in ("o", "s") and len(line.get_xdata())]
        assert list(first.get_xdata()) == [0.0, 0.1]
        assert list(first.get_ydata()) == pytest.approx([slow + 0.05, slow + 1.05])
    assert legend_labels(figure_of(results, "speedup")) == ["null", "1000", "hollow: too few seeds to test"]


def test_null_on_the_axis_is_drawn_as_a_horizontal_line() -> None:
    results = results_of({BANDWIDTH: [None, 1000, 100000]}, arrival)
    figure: Any = figure_of(results, "sweep")
    (axes,) = figure.axes
    across = [line for line in axes.lines if line.get_linestyle() == ":" and len(line.get_xdata())]
    assert sorted(line.get_ydata()[0] for line in across) == pytest.approx([1.05, 2.05])
    assert legend_labels(figure) == ["push", "together", "at null"]
    speedup: Any = figure_of(results, "speedup")
    assert legend_labels(speedup) == [
        "at bandwidth_bytes_per_s = null, too few seeds to test",
        "hollow: too few seeds to test",
    ]
    (line,) = [line for line in speedup.axes[0].lines if line.get_linestyle() == "--" and len(line.get_xdata())]
    assert line.get_ydata()[0] == pytest.approx(2.05 / 1.05)
    hollow = [marks for marks in speedup.axes[0].collections if marks.get_facecolor().tolist() == [[1, 1, 1, 1]]]
    assert [x for marks in hollow for x, _ in marks.get_offsets().tolist() if x] == [1000, 100000]


def test_the_figure_says_if_not_every_seed_with_null_reached_the_target() -> None:
    def late(values: Any, arm: str, seed: int) -> dict[str, Any]:
        lost = values[BANDWIDTH] is None and arm == "together" and seed == 1
        return {"time_to_target_s": math.nan} if lost else arrival(values, arm, seed)

    figure: Any = figure_of(results_of({BANDWIDTH: [None, 1000]}, late), "sweep")
    assert legend_labels(figure) == [
        "push",
        "together",
        "at null",
        "together, at null:\nnot all seeds reached the target",
    ]


def test_a_sweep_panel_without_complete_rows_causes_no_warning(tmp_path: Path) -> None:
    def diverging(values: Any, arm: str, seed: int) -> dict[str, Any]:
        return {"status": "diverged"} if values["workers"] == 4 else {"test_loss": 1.0 + seed}

    one = results_of({"workers": [2, 4], PUSH: [0.1, 1.0]}, diverging, target=None)
    other = results_of({PUSH: [0.1, 1.0], "workers": [2, 4]}, diverging, target=None)
    half = results_of({PUSH: [0.1, 1.0]}, lambda values, arm, seed: {"test_loss": None if seed else 1.0})
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        for results in (one, other, half):
            figures = results.plot()
            assert set(figures) == {"trends", "sweep"}
            for name, figure in figures.items():
                figure.savefig(tmp_path / f"{name}.png")


def test_a_sweep_figure_shows_only_some_of_very_many_values() -> None:
    values = [n / 100 for n in range(1, 31)]
    results = results_of({LATENCY: [0.0, 0.1], PUSH: values}, arrival)
    figures: dict[str, Any] = results.plot()
    panels = [axes.get_title() for axes in figures["sweep"].axes]
    assert len(panels) == MAX_SHOWN
    assert (panels[0], panels[-1]) == ("push_probability = 0.01", "push_probability = 0.3")
    note = f"\n{MAX_SHOWN} of 30 values of push_probability; sweep.parquet has all"
    assert note in figures["sweep"]._suptitle.get_text()
    assert note in figures["speedup"]._suptitle.get_text()
    assert len(legend_labels(figures["speedup"])) == MAX_SHOWN + 1  # and the entry for hollow markers
    assert max(figures["sweep"].get_size_inches()) < 25


@pytest.mark.slow
def test_a_speedup_figure_shows_only_some_of_very_many_arms() -> None:
    arms = {f"arm{n:02}": {"algorithm": {"name": "allreduce"}} for n in range(20)}
    grid = {LATENCY: [0.0, 0.1]}
    figure: Any = figure_of(results_of(grid, arrival, arms=arms), "speedup")
    assert len(figure.axes) == MAX_SHOWN
    assert f"\n{MAX_SHOWN} of 19 arms" in figure._suptitle.get_text()
    assert max(figure.get_size_inches()) < 25


def test_every_panel_of_the_speedup_has_ratios_of_medians() -> None:
    arms = {name: {"algorithm": {"name": "allreduce"}} for name in ("push", "second", "third")}
    place = {"push": 1.0, "second": 2.0, "third": 8.0}
    results = results_of(
        {LATENCY: [0.01, 0.1]},
        lambda values, arm, seed: {"time_to_target_s": place[arm] * (1 + seed * (arm != "push"))},
        arms=arms,
    )
    figure: Any = figure_of(results, "speedup")
    for axes, expected in zip(figure.axes, (3, 3 / 12), strict=True):  # against the runner-up
        (line,) = [line for line in axes.lines if line.get_marker() in ("o", "s") and len(line.get_xdata())]
        assert list(line.get_ydata()) == pytest.approx([expected, expected])
        assert (axes.get_yscale(), axes.get_xscale()) == ("log", "log")


def test_values_of_mixed_types_get_separate_panels() -> None:
    distribution = {"distribution": "expon", "scale": 0.1}
    results = results_of({"compute.time_s": [0.1, distribution], LATENCY: [0.0, 0.1]}, arrival)
    titles = [axes.get_title() for axes in figure_of(results, "sweep").axes]
    assert titles == ["time_s = 0.1", "time_s = {distribution: expon, scale: 0.1}"]


def test_a_sweep_draws_its_medians_and_speedups(swept):
    results, out = swept
    files = {f"{name}.{kind}" for name in ("trends", "sweep", "speedup") for kind in ("png", "svg")}
    assert {path.name for path in (out / "figures").glob("[!.]*")} == files
    figure: Any = figure_of(results, "sweep")
    assert [axes.get_title() for axes in figure.axes] == ["push_probability = 0.1", "push_probability = 1"]
    assert figure._supxlabel.get_text().startswith("workers")
    assert figure._supylabel.get_text() == "simulated seconds to test loss 0.5,\nwith the final average"
    assert figure.axes[0].get_xscale() == "linear"
    wide: Any = figure_of(gossim.sweep(scenario(), {PUSH.replace("push.", "arm.", 1): [0.01, 0.1]}, jobs=1), "sweep")
    (axes,) = wide.axes
    assert axes.get_xscale() == "log"
    assert [text.get_text() for text in present(axes.get_legend()).get_texts()] == ["arm"]
    (line,) = [
        line
        for line in axes.lines
        if len(line.get_xdata()) == 2 and line.get_marker() in ("o", "s") and len(line.get_xdata())
    ]
    assert list(line.get_xdata()) == [0.01, 0.1]


def test_no_median_is_drawn_if_half_of_the_seeds_miss_the_target(swept):
    results, _ = swept
    table = results.table.assign(time_to_target_s=4.0, time_s=5.0)
    late = (table["workers"] == 4) & (table["arm"] == "together") & (table["seed"] == 1)
    table.loc[late, "time_to_target_s"] = np.nan
    table["time_to_model_s"] = table["time_to_target_s"]
    first: Any = figure_of(replace(results, table=table), "sweep").axes[0]
    scattered: list[Any] = [marks.get_offsets() for marks in first.collections if isinstance(marks, PathCollection)]
    (marks,) = [offsets for offsets in scattered if len(offsets)]
    assert marks.tolist() == [[4.0, 5.0]]
    lengths = {
        np.isfinite(line.get_ydata()).sum()
        for line in first.lines
        if line.get_marker() in ("o", "s") and len(line.get_xdata())
    }
    assert lengths == {1, 2}


def test_the_speedup_is_of_the_first_arm_seed_by_seed(swept):
    results, _ = swept
    table = results.table.copy()
    place = {"push": 2.0, "together": 5.0}
    table["time_to_target_s"] = (
        table["arm"].map(place) * table["workers"] ** (table["arm"] == "together") + table["seed"]
    )
    table.loc[(table["workers"] == 4) & (table[PUSH] == 1.0) & (table["seed"] == 0), "time_to_target_s"] = np.nan
    table["time_to_model_s"] = table["time_to_target_s"] + 1
    changed_results = replace(results, table=table)
    speedup: Any = figure_of(changed_results, "speedup")
    (axes,) = speedup.axes
    both, one = [line.get_ydata() for line in axes.lines if tuple(line.get_xdata()) == (2, 4)]
    assert both == pytest.approx([11.5 / 3.5, 21.5 / 3.5])
    assert one == pytest.approx([11.5 / 3.5, math.nan], nan_ok=True)
    table[["time_to_target_s", "time_to_model_s"]] = np.nan
    with only("speedup"):
        assert replace(results, table=table).plot() == {}


def five_seeds(times: dict[float, dict[str, list[Any]]], charge_s: float = 1.0) -> Any:
    """A sweep with these times to the target by latency and arm. Only `push` pays for a final average."""

    def row(values: Any, arm: str, seed: int) -> dict[str, Any]:
        time_s = times[values[LATENCY]][arm][seed]
        if isinstance(time_s, str):
            return {"status": time_s, "time_s": 0.5, "time_to_target_s": 0.25, "time_to_model_s": 0.25}
        return {"time_s": 40.0, "time_to_target_s": time_s, "time_to_model_s": time_s + charge_s * (arm == "push")}

    return results_of({LATENCY: list(times)}, row, repeats=5)


MISS = math.nan
CASES: dict[float, dict[str, list[Any]]] = {
    0.1: {"push": [3, 3, 3, 3, 3], "together": [8, 8.4, 8, 7.6, 8]},
    0.2: {"push": [1, 2, 3, 4, 30], "together": [9, 1, 5, 6, MISS]},
    0.3: {"push": [3, 3, 3, 3, 3], "together": [MISS] * 5},
    0.4: {"push": [MISS] * 5, "together": [5, 5, 5, 5, 5]},
    0.5: {"push": ["diverged", 1, 2, 3, 4], "together": [2, 2, 2, 2, 2]},
    0.6: {"push": ["failed", 1, 2, 3, 4], "together": [2, 2, 2, 2, 2]},
    0.7: {"push": [MISS] * 5, "together": [MISS] * 5},
}


def test_speedups_are_ratios_of_median_times_to_the_model_with_misses_as_infinity() -> None:
    found = median_speedups(five_seeds(CASES)).dropna(subset=SPEEDUPS, how="all").set_index(LATENCY)
    assert found["speedup"].dropna().to_dict() == pytest.approx({0.1: 8 / 4, 0.2: 6 / 4, 0.5: 2 / 4})
    assert found["at_least"].dropna().to_dict() == {0.3: 40 / 4}
    assert found["at_most"].dropna().to_dict() == {0.4: 5 / 40}
    assert found[["lowest", "highest"]].dropna().to_numpy().tolist() == [pytest.approx([7.6 / 4, 8.4 / 4])]
    assert found["resolved"][[0.1, 0.2, 0.3, 0.4]].tolist() == [True, False, True, True]
    assert list(found.index) == [0.1, 0.2, 0.3, 0.4, 0.5]


@pytest.mark.slow
@pytest.mark.parametrize(("charge_s", "word"), [(1.0, "with"), (math.nan, "without")])
def test_the_figures_have_median_times_and_say_whether_the_final_average_is_known(charge_s: float, word: str) -> None:
    known = {latency: {**arms, "together": [2.0] * 5} for latency, arms in CASES.items()}
    figures: dict[str, Any] = five_seeds(known, charge_s).plot()
    assert " ".join(figures.pop("trends").axes[0].get_ylabel().split()).endswith(f"{word} the final average")
    assert all(figure._supylabel.get_text().endswith(f"\n{word} the final average") for figure in figures.values())
    push = next(line for line in figures["sweep"].axes[0].lines if len(line.get_xdata()))
    expected = np.array([3, 3, 3, MISS, 3, MISS, MISS]) + (word == "with")
    assert list(push.get_ydata()) == pytest.approx(expected, nan_ok=True)


@pytest.mark.slow
def test_a_point_of_a_sweep_has_the_verdict_of_its_run() -> None:
    data = {key: value for key, value in SWEPT.items() if key != "sweep"} | {"repeats": 4, "target": {"test_loss": 1.5}}
    found, _ = median_speedups(gossim.sweep(data, {LATENCY: [0.05]}, jobs=1)).itertuples()
    results = gossim.run(gossim.load(data).override({LATENCY: 0.05}))
    assert found.speedup == results.speedups(found.arm).loc["together", "speedup"]
    assert found.resolved == (results.standings().loc["together", "outcome"] != "unresolved")


def test_a_run_that_diverged_after_it_met_the_target_has_no_speedup() -> None:
    def diverging(values: Any, arm: str, seed: int) -> dict[str, Any]:
        lost = values[LATENCY] == 0.1 and arm == "push" and seed == 1
        return arrival(values, arm, seed) | ({"status": "diverged"} if lost else {})

    found = median_speedups(results_of({LATENCY: [0.0, 0.1, 0.2]}, diverging))
    assert set(found.dropna(subset="speedup")[LATENCY]) == {0.0, 0.2}


def test_lines_of_a_sweep_are_interrupted_at_points_without_a_value() -> None:
    """Five misses of five seeds show that an arm is slower. Three misses and two ties do not."""
    misses = {(0.1, "together"): 5, (0.5, "together"): 3}
    latencies = [0.0, 0.1, 0.2, 0.3, 0.4, 0.5]

    def told_at(values: Any, arm: str, seed: int) -> dict[str, Any]:
        late = seed < misses.get((values[LATENCY], arm), 0)
        lost = (values[LATENCY], arm) == (0.3, "push") and seed < 3
        return {"time_to_target_s": math.nan if late else 2.0, "status": "diverged" if lost else "complete"}

    results, nan = results_of({LATENCY: latencies}, told_at, repeats=5), math.nan
    for name, expected, label in (
        ("sweep", [[2, 2, 2, nan, 2, 2], [2, nan, 2, 2, 2, nan]], "a seed diverged"),
        ("speedup", [[1, nan, 1, nan, 1, nan]], "not comparable"),
    ):
        figure: Any = figure_of(results, name)
        (axes,) = figure.axes
        drawn = [line.get_ydata() for line in axes.lines if line.get_marker() in ("o", "s") and len(line.get_xdata())]
        assert drawn == [pytest.approx(heights, nan_ok=True) for heights in expected]
        assert list(axes.get_xticks()) == latencies
        assert label in legend_labels(figure)
        blended = axes.get_xaxis_transform()
        crosses = [marks for marks in axes.collections if marks.get_offset_transform() == blended]
        worst = 1 if name == "sweep" else 0
        assert [marks.get_offsets().tolist() for marks in crosses if len(marks.get_offsets())] == [[[0.3, worst]]]

        bound = 9 if name == "sweep" else 9 / 2  # the runs end after 9 s
        (bounds,) = [marks for marks in axes.collections if [0.1, bound] in marks.get_offsets().tolist()]
        assert bounds.get_offsets().tolist() == [[0.1, bound], [0.5, bound]]
        if name == "speedup":
            assert [face == [1, 1, 1, 1] for face in bounds.get_facecolor().tolist()] == [False, True]


def test_a_diverged_seed_counts_as_the_lowest_accuracy():
    def final(values, arm, seed):
        return {"test_accuracy": 0.2 * seed, "status": "complete" if seed else "diverged"}

    problem = {"model": "logistic", "data": "digits"}
    results = results_of({LATENCY: [0.0, 0.1]}, final, repeats=3, problem=problem, target={"test_accuracy": 0.9})
    assert list(figure_of(results, "sweep").axes[0].lines[0].get_ydata()) == [0.2, 0.2]


@pytest.mark.parametrize(
    ("arms", "width"), [(2, COLUMN), *(pytest.param(*case, marks=pytest.mark.slow) for case in [(24, None), *MORE])]
)
def test_sweep_figure_labels_do_not_overlap_and_are_not_clipped(arms: int, width: float | None) -> None:
    named_arms = {f"_push (factor={n})": {"algorithm": {"name": "allreduce"}} for n in range(arms)}
    grid = {LATENCY: [0.0, 0.1, 0.11, 0.12]} | ({BANDWIDTH: [None, 1000]} if arms == 2 else {})
    figures = draw_sweep(results_of(grid, arrival, arms=named_arms), width)
    for name in ("sweep", "speedup") if arms == 2 else ("sweep",):
        check(figures[name])
    assert legend_labels(figures["sweep"])[:arms] == list(named_arms)


@pytest.mark.parametrize(
    ("key", "label"),
    [
        ("workers", "workers"),
        ("compute.stragglers.0.factor", "slowdown of the straggler [×]"),
        ("network.bandwidth_bytes_per_s", "bandwidth [bytes/s]"),
        ("compute.stragglers.1.factor", "stragglers, entry 1: factor"),
        ("faults.1.at_s", "faults, entry 1: at [s]"),
        ("compute.time_s.3", "time per gradient [s], entry 3"),
        ("optimizer.name", "optimizer"),
        ("arms.ring.topology.mixing", "mixing (neighbour's weight), in ring"),
        ("arms.p_0.1.algorithm.outer.learning_rate", "outer: learning rate, in p_0.1"),
    ],
)
def test_an_axis_describes_its_key_in_words(key: str, label: str) -> None:
    assert key_label(key) == label


def test_the_baseline_of_a_sweep_is_the_synchronous_arm_even_if_it_is_listed_first() -> None:
    results = results_of({"workers": [2, 4]}, arrival, arms=dict(reversed(SWEPT["arms"].items())))
    assert list(median_speedups(results)["speedup"].dropna()) == pytest.approx([2.05 / 1.05] * 2)
    assert figure_of(results, "speedup").axes[0].get_title() == "push against together"
