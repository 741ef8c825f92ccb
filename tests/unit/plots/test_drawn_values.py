"""Each figure shows the numbers of its tables. These are random and skewed, so that no two of them are equal.

A line or a band is found as a reader finds it: by the colour that the legend gives to its name.
"""

from dataclasses import replace
from functools import cache
from itertools import product

import numpy as np
import pandas as pd
import pytest
from matplotlib.collections import LineCollection
from matplotlib.colors import to_hex
from matplotlib.figure import Figure
from matplotlib.legend import Legend

from gossim.analysis.measures.records import ArmDiagnostics, SweepData
from gossim.analysis.measures.sharing import sharing
from gossim.plots import draw, draw_sweep
from gossim.plots.sweep_panels import nest_markers
from gossim.plots.trends import trends
from gossim.scenario.key_labels import value_label
from gossim.scenario.sweep import Sweep
from gossim.scenario.vary import vary_arms
from support.drawing import unfitted_text
from support.written import AVERAGING, TRAINING, near, scenario_with, task, written_run

WORKERS = {"zebra": 4, "ant": 3}
"""The arms are not in alphabetical order."""

SEEDS = (2, 3, 4)
TIMES_S = np.arange(5) * 2.0
GOAL = 0.7
LATENCY = "network.latency_s"
LATENCIES_S = [0.1, 0.2, 0.5]
ACTIVITIES = {"computing": "computing", "waiting": "waiting", "sending": "in all-reduce", "down": "down"}
SCORES = ["train_loss", "test_loss", "averaged_test_loss", "own_test_loss", "worst_test_loss", "spread"]
SCORES += ["own_share_loss", "worst_share_loss", "consensus_distance", "consensus_max", "consensus_variance"]

PROBE = {"every_s": 2, "pairwise": True, "modes": True, "measures": ["support.measures:spread"]}
SHARED = {"seed": SEEDS[0], "repeats": len(SEEDS), "until": {"time_s": 8}, "probe": PROBE, "topology": "ring"}
SHARED["arms"] = {arm: {"algorithm": "gosgd_push", "workers": count} for arm, count in WORKERS.items()}
TRAINED = TRAINING | SHARED | {"target": {"test_loss": GOAL}}
TRAINED["problem"] = TRAINING["problem"] | {"metrics": ["accuracy"]}
AVERAGED = AVERAGING | SHARED | {"problem": {"model": "average"}}


def random_numbers(random, workers):
    """Return the numbers of one task. Their shape is `(probes,)` or `(probes, workers)`, unless it is given."""
    falling = random.uniform(0.25, 0.5) ** np.arange(5)
    numbers = {name: 4 * falling * random.uniform(1, 1.5, 5) ** 2 for name in [*SCORES, "mean_error"]}
    numbers["test_accuracy"] = np.sort(random.uniform(0.1, 0.9, 5))
    numbers["mean_consensus_distance"] = numbers["consensus_distance"] * random.uniform(1.1, 1.3, 5)
    numbers["gradient_steps"] = np.cumsum([0, *random.integers(20, 60, 4)])
    numbers |= {name: np.cumsum([0, *random.uniform(1, 3, 4)]) for name in ("cost", "energy_kwh")}
    numbers |= {name: random.lognormal(0, 0.3, (5, workers)) for name in ("distance", "gap", "x", "norm", "rate")}

    weights = random.dirichlet([4] * workers + [1, 1], 5)
    numbers |= {"alpha": weights[:, :-2], "alpha_in_flight": weights[:, -2], "alpha_lost": weights[:, -1]}
    numbers["alpha_sum"] = 1 - numbers["alpha_lost"]
    numbers["mean_weights"] = dict(zip(["smallest", "in_flight", "largest"], np.sort(weights[0, :3]), strict=True))
    numbers |= {name: random.dirichlet([4] * workers) for name in ("share", "fair")}

    numbers["spent_s"] = random.uniform(1, 4, (workers, 4))
    numbers["edges_s"] = np.cumsum(random.uniform(0.3, 0.5, (workers, 5)), axis=1)
    numbers["samples"] = random.integers(1, 500, (workers, 5))
    numbers["pairs"] = np.triu(random.lognormal(0, 1, (5, workers, workers)), 1)
    numbers["modes"] = random.lognormal(0, 1, (5, 2))
    numbers["spectral_factor"] = random.uniform(0.5, 1)
    return numbers


def long_table(places, **columns):
    """Return a row for each combination of the `places`, with a cell of each array."""
    index = pd.MultiIndex.from_product(places.values(), names=places)
    return pd.DataFrame({name: np.ravel(cells) for name, cells in columns.items()}, index).reset_index()


def written_task(arm, seed, numbers, omitted):
    workers = range(len(numbers["share"]))
    at_probes = {"time_s": TIMES_S, "worker": workers}
    spans_s = {"start_s": numbers["edges_s"][:, :-1], "end_s": numbers["edges_s"][:, 1:]}
    spent_s = {f"{kind}_s": column for kind, column in zip(ACTIVITIES, numbers["spent_s"].T, strict=True)}
    logged = np.stack([numbers["norm"], numbers["rate"]], axis=2)
    modes = long_table({"time_s": TIMES_S, "mode": [1, 2]}, variance=numbers["modes"], eigenvalue=[0.6, -0.2] * 5)
    tables = {
        "gaps": long_table(at_probes, gradient_gap=numbers["gap"], gradient_norm=numbers["norm"]),
        "logs": long_table(at_probes | {"name": ["norm", "rate"]}, value=logged),
        "pairwise": long_table(at_probes | {"other": workers}, distance=numbers["pairs"]).query("worker < other"),
        "parameters": long_table(at_probes).assign(x=[np.float32(x).tobytes() for x in numbers["x"].flat]),
        "timeline": long_table({"worker": workers, "activity": ACTIVITIES}, **spans_s),
        "activities": long_table({"worker": workers}, **spent_s),
        "class_counts": long_table({"worker": workers, "label": range(5)}, samples=numbers["samples"]),
        "modes": modes.assign(multiplicity=1),
    }

    entry = {"spectral_factor": numbers["spectral_factor"]}
    entry["mean_weights"] = numbers["mean_weights"] | {"heavy": {}, "light": {}}
    if seed == SEEDS[0]:
        entry["shares"] = {"share": numbers["share"], "fair": numbers["fair"], "slow": [1, 2], "neglected": []}

    names = [*SCORES, "mean_error", "test_accuracy", "mean_consensus_distance", "gradient_steps", "cost", "energy_kwh"]
    names += ["alpha_sum", "alpha_in_flight", "alpha_lost"]
    probes = {name: list(numbers[name]) for name in names if name not in omitted}
    by_worker = {name: numbers[name].tolist() for name in ("alpha", "distance")}
    return task(arm, seed, entry=entry, workers=by_worker, tables=tables, time_s=list(TIMES_S), **probes)


RANDOM = np.random.default_rng(1)
VARIED = vary_arms(scenario_with(TRAINED), {LATENCY: LATENCIES_S})
NUMBERS = {(arm, seed): random_numbers(RANDOM, count) for arm, count in WORKERS.items() for seed in SEEDS}
NUMBERS |= {(name, seed): random_numbers(RANDOM, arm.workers) for name, arm in VARIED.arms.items() for seed in SEEDS}


def run_of(sections, arms=WORKERS, omitted=("mean_error",)):
    tasks = [written_task(arm, seed, NUMBERS[arm, seed], omitted) for arm, seed in product(arms, SEEDS)]
    return written_run(sections, *tasks)


def seeds_of(arm, name):
    return np.array([NUMBERS[arm, seed][name] for seed in SEEDS])


def first_seed(arm, name):
    return NUMBERS[arm, SEEDS[0]][name]


@cache
def figure_of(results, name, heading=""):
    """Return a figure or, of the overview, the section with a heading."""
    if name == "overview" and heading:
        return next(part for part in figure_of(results, name).subfigs if heading in part.get_suptitle())
    return draw(results, names=[name])[name]


@pytest.fixture(scope="module", autouse=True)
def unfitted():
    with unfitted_text():
        yield
    figure_of.cache_clear()


@pytest.fixture(scope="module")
def trained():
    return sharing(run_of(TRAINED))


@pytest.fixture(scope="module")
def averaged():
    return sharing(run_of(AVERAGED, omitted=["train_loss", "test_loss", "test_accuracy", "mean_consensus_distance"]))


def panel(figure, words):
    """Return the only panel with these words in its title or in the label of an axis."""
    (axes,) = [axes for axes in figure.axes if words in labels_of(axes)]
    return axes


def labels_of(axes):
    return " ".join(f"{axes.get_title()} {axes.get_xlabel()} {axes.get_ylabel()}".split())


def colour_of(artist):
    return to_hex(artist.get_facecolor() if hasattr(artist, "get_facecolor") else artist.get_color())


def legend_colour(axes, name):
    (colour,) = {
        colour_of(handle)
        for legend in axes.figure.findobj(Legend)
        for text, handle in zip(legend.get_texts(), legend.legend_handles, strict=True)
        if name in (text.get_text(), text.get_text().partition(":")[0])
    }
    return colour


def line_of(axes, name):
    colour = legend_colour(axes, name)
    (line,) = [line for line in axes.lines if colour_of(line) == colour and len(line.get_xdata())]
    return line


def shapes_of(axes, name):
    """Return the vertices of the areas, or of the error bars, that have the colour of a name."""
    colour = legend_colour(axes, name)
    shapes = []
    for each in axes.collections:
        colours = each.get_color() if isinstance(each, LineCollection) else each.get_facecolor()
        if colour in map(to_hex, colours):
            shapes += [path.vertices for path in each.get_paths()]
    return shapes


def assert_line(axes, name, x, y):
    assert line_of(axes, name).get_xydata() == near(np.column_stack([x, y]))


def assert_outline(vertices, x, low, high):
    corners = np.column_stack([np.r_[x, x], np.r_[low, high]])
    assert np.unique(vertices, axis=0) == near(np.unique(corners, axis=0))


def assert_band(axes, name, x, low, high):
    (vertices,) = shapes_of(axes, name)
    assert_outline(vertices, x, low, high)


def assert_curve(axes, name, x, seeds):
    assert_line(axes, name, x, np.mean(seeds, axis=0))
    assert_band(axes, name, x, np.min(seeds, axis=0), np.max(seeds, axis=0))


def assert_curves(axes, column):
    for arm in WORKERS:
        assert_curve(axes, arm, TIMES_S, seeds_of(arm, column))
    assert axes.get_xlim() == (0, TIMES_S[-1])


@pytest.mark.parametrize(
    ("name", "words", "column", "scale"),
    [
        ("loss", "test loss", "test_loss", "log"),
        ("metrics", "test accuracy", "test_accuracy", "linear"),
        ("consensus_distance", "consensus distance", "consensus_distance", "log"),
        ("running_average", "mean model", "test_loss", "log"),
        ("running_average", "running average", "averaged_test_loss", "log"),
        ("measures", "spread", "spread", "linear"),
        ("overview", "test loss", "test_loss", "log"),
        ("overview", "distance", "consensus_distance", "linear"),
    ],
)
def test_a_curve_is_the_mean_of_the_seeds_in_their_range(trained, name, words, column, scale):
    axes = panel(figure_of(trained, name), words)
    assert_curves(axes, column)
    assert axes.get_yscale() == scale
    targets = {line.get_label(): list(line.get_ydata()) for line in axes.lines if "target" in line.get_label()}
    assert targets == ({"target 0.7": [GOAL, GOAL]} if column == "test_loss" else {})


@pytest.mark.parametrize("name", ["mean_error", "overview"])
def test_the_error_of_averaging(averaged, name):
    assert_curves(panel(figure_of(averaged, name), "error"), "mean_error")


def test_samples_replace_the_probes_that_miss_the_distance():
    results = run_of(TRAINED)
    results.probes.loc[results.probes["arm"] == "ant", "mean_consensus_distance"] *= 1000
    samples = 1000 * seeds_of("ant", "mean_consensus_distance")
    samples[:, 0] = seeds_of("ant", "consensus_distance")[:, 0]
    assert_curve(figure_of(results, "consensus_distance").axes[0], "ant", TIMES_S, samples)


@pytest.mark.parametrize(("name", "column"), [("gradient_gap", "gap"), ("logs", "norm"), ("logs", "rate")])
def test_the_workers_are_averaged_before_the_seeds(trained, name, column):
    for arm in WORKERS:
        assert_curve(panel(figure_of(trained, name), column), arm, TIMES_S, seeds_of(arm, column).mean(axis=2))


def loss_against(arm, column):
    """Return the counts of the seed that ends lowest, and the loss of each seed at these counts.

    The final losses follow, at the mean of the final counts.
    """
    counts = seeds_of(arm, column)
    losses = seeds_of(arm, "test_loss")
    grid = counts[counts[:, -1].argmin()]
    interpolated = [np.interp(grid, *curve) for curve in zip(counts, losses, strict=True)]
    return np.append(grid, counts[:, -1].mean()), np.column_stack([interpolated, losses[:, -1]])


def test_the_loss_against_steps_cost_and_energy(trained):
    by_steps = figure_of(trained, "loss_by_steps")
    by_cost = figure_of(trained, "loss_by_cost")
    for arm, workers in WORKERS.items():
        steps, losses = loss_against(arm, "gradient_steps")
        assert_curve(panel(by_steps, "per worker"), arm, steps / workers, losses)
        assert_curve(panel(by_steps, "all workers"), arm, steps, losses)
        assert_curve(panel(by_cost, "cost"), arm, *loss_against(arm, "cost"))
        assert_curve(panel(by_cost, "energy"), arm, *loss_against(arm, "energy_kwh"))


def test_arms_of_one_size_have_the_steps_of_all_workers_on_a_second_axis():
    sections = TRAINED | {"arms": {"zebra": SHARED["arms"]["zebra"]}}
    axes = panel(figure_of(run_of(sections, ["zebra"]), "loss_by_steps"), "per worker")
    steps, losses = loss_against("zebra", "gradient_steps")
    assert_curve(axes, "zebra", steps / 4, losses)

    (above,) = axes.child_axes
    above.get_tightbbox()  # updates its limits
    assert above.get_xlim() == near((0, steps[-1]))


def test_own_models_have_a_band_to_the_worst_workers(trained):
    figure = figure_of(trained, "own_models")
    for arm in WORKERS:
        assert_line(panel(figure, "mean model"), arm, TIMES_S, seeds_of(arm, "test_loss").mean(axis=0))
        for words, part in {"local models, on test data": "test", "training data": "share"}.items():
            means = seeds_of(arm, f"own_{part}_loss").mean(axis=0)
            worst = seeds_of(arm, f"worst_{part}_loss").mean(axis=0)
            assert_line(panel(figure, words), arm, TIMES_S, means)
            assert_band(panel(figure, words), arm, TIMES_S, means, worst)


@pytest.mark.parametrize("figure_name", ["values", "overview"])
def test_the_values_are_those_of_each_worker_in_the_first_seed(averaged, figure_name):
    figure = figure_of(averaged, figure_name, "Each worker's value")
    for arm in WORKERS:
        axes = panel(figure, arm)
        values = first_seed(arm, "x").astype(np.float32).astype(float)
        for worker, column in enumerate(values.T):
            assert_line(axes, f"worker {worker}", TIMES_S, column)
        assert_line(axes, "mean", TIMES_S, values.mean(axis=1))
        assert line_of(axes, "true mean").get_ydata() == near([0.5] * 2)  # of the scenario


@pytest.mark.parametrize("figure_name", ["alpha", "overview"])
def test_the_weights_of_the_first_seed_are_stacked(trained, figure_name):
    figure = figure_of(trained, figure_name, "Mixing weights")
    step_times_s = np.repeat(TIMES_S, 2)[1:]
    for arm in WORKERS:
        axes = panel(figure, arm)
        assert_line(axes, r"$\Sigma\alpha$", TIMES_S, first_seed(arm, "alpha_sum"))

        bands = {f"worker {worker}": column for worker, column in enumerate(first_seed(arm, "alpha").T)}
        bands |= {"in flight": first_seed(arm, "alpha_in_flight"), "lost": first_seed(arm, "alpha_lost")}
        assert [area.get_label() for area in axes.collections] == list(bands)
        edges = np.cumsum([np.zeros(5), *bands.values()], axis=0).repeat(2, axis=1)[:, :-1]
        for area, low, high in zip(axes.collections, edges[:-1], edges[1:], strict=True):
            assert_outline(area.get_paths()[0].vertices, step_times_s, low, high)
        assert_band(axes, "in flight", step_times_s, edges[-3], edges[-2])
        assert_band(axes, "lost", step_times_s, edges[-2], edges[-1])


def worker_at(axes, height):
    labels = dict(zip(axes.get_yticks(), axes.get_yticklabels(), strict=True))
    return int(labels[round(height)].get_text())


@pytest.mark.parametrize("figure_name", ["timeline", "overview"])
def test_the_timeline_has_the_intervals_of_the_first_seed(trained, figure_name):
    figure = figure_of(trained, figure_name, "Timeline")
    for arm, (index, name) in product(WORKERS, enumerate(ACTIVITIES.values())):
        axes = panel(figure, arm)
        edges_s = first_seed(arm, "edges_s")[:, index : index + 2]
        visible = [[worker, *span_s] for worker, span_s in enumerate(edges_s) if span_s[0] < axes.get_xlim()[1]]
        boxes = [[worker_at(axes, y.mean()), x.min(), x.max()] for x, y in map(np.transpose, shapes_of(axes, name))]
        assert axes.get_xlim()[0] == 0
        assert visible
        assert sorted(boxes) == visible


def bars_of(axes, name):
    colour = legend_colour(axes, name)
    return [bar for bars in axes.containers for bar in bars if colour_of(bar) == colour]


def test_time_shares_are_those_of_all_seeds_together(trained):
    figure = figure_of(trained, "time_shares")
    for arm in WORKERS:
        axes = panel(figure, arm)
        spent_s = seeds_of(arm, "spent_s").sum(axis=0)
        shares = spent_s / spent_s.sum(axis=1, keepdims=True)
        assert [text.get_text() for text in axes.texts] == [f"{share:.0%}" for share in shares[:, 0]]
        for index, name in enumerate(ACTIVITIES.values()):
            bars = [(worker_at(axes, bar.get_center()[1]), bar.get_x(), bar.get_width()) for bar in bars_of(axes, name)]
            expected = [(worker, row[:index].sum(), row[index]) for worker, row in enumerate(shares)]
            assert np.array(bars) == near(np.array(expected))


def test_each_share_stands_beside_the_fair_share(trained):
    figure = figure_of(trained, "shares")
    for arm in WORKERS:
        axes = panel(figure, arm)
        others = dict(enumerate(first_seed(arm, "share")))
        slow = {worker: others.pop(worker) for worker in (1, 2)}
        for name, shares in {"a worker": others, "a slow worker": slow}.items():
            assert {round(bar.get_center()[0]): bar.get_height() for bar in bars_of(axes, name)} == near(shares)
        assert axes.patches[-1].get_data().values == near(first_seed(arm, "fair"))
        assert axes.patches[-1].get_data().edges == near(np.arange(WORKERS[arm] + 1) - 0.5)
        assert float(axes.texts[0].get_text().removesuffix("%")) == pytest.approx(100 * min(slow.values()), abs=0.5)
        assert axes.yaxis.get_major_formatter()(0.25) == "25%"


def test_class_counts_have_a_row_per_class(trained):
    figure = figure_of(trained, "class_counts")
    for arm in WORKERS:
        axes = panel(figure, arm)
        samples = first_seed(arm, "samples")
        assert axes.images[0].get_array().tolist() == samples.T.tolist()
        assert {text.get_position(): int(text.get_text()) for text in axes.texts} == dict(np.ndenumerate(samples))


def test_the_maps_of_distances_from_the_mean_share_a_scale(trained):
    figure = figure_of(trained, "worker_distances")
    largest = max(first_seed(arm, "distance").max() for arm in WORKERS)
    for arm in WORKERS:
        (mesh,) = panel(figure, arm).collections
        assert mesh.get_array().data == near(first_seed(arm, "distance").T)
        assert mesh.get_clim() == near((0, largest))
        times_s = [float(label.get_text()) for label in mesh.axes.get_xticklabels()]
        assert mesh.axes.get_xticks() == near(np.array(times_s) / 2 + 0.5)  # a cell is two seconds wide


def test_pairwise_distances_at_the_start_in_the_middle_and_at_the_end(trained):
    figure = figure_of(trained, "pairwise_distances")
    for arm, probe in product(WORKERS, (0, 2, 4)):
        (mesh,) = panel(figure, f"{arm}, {TIMES_S[probe]:g} s").collections
        pairs = first_seed(arm, "pairs")[probe]
        assert mesh.get_array().data == near(pairs + pairs.T)
        assert mesh.get_clim() == near((0, pairs.max()))


def test_each_eigenmode_has_its_variance(trained):
    figure = figure_of(trained, "eigenmodes")
    for arm in WORKERS:
        modes = first_seed(arm, "modes")
        for name, variances in {"λ = 0.600": modes[:, 0], "λ = -0.200": modes[:, 1], "all modes": modes.sum(1)}.items():
            assert_line(panel(figure, arm), name, TIMES_S, variances)


def test_the_contraction_is_a_geometric_mean_per_step():
    results = run_of(TRAINED)
    results.probes["gradient_steps"] = results.probes["time_s"] * 3 * results.probes["arm"].map(WORKERS)
    lines = {line.get_label(): line for line in figure_of(results, "contraction").axes[0].lines}
    for arm in WORKERS:
        logarithms = np.diff(np.log(seeds_of(arm, "consensus_variance"))) / 2 / 6  # of the root, over six steps
        late = np.exp(logarithms[:, 2:].mean(axis=1)).mean()
        measured = lines[f"{arm}: measured {late:.4f} in the second half"]
        assert measured.get_xydata() == near(np.column_stack([3 * TIMES_S[1:], np.exp(logarithms.mean(axis=0))]))

        predicted = seeds_of(arm, "spectral_factor").mean()
        assert lines[f"{arm}: spectral prediction {predicted:.4f}"].get_ydata() == near([predicted] * 2)


def test_the_overview_without_a_loss_counts_steps():
    omitted = [*SCORES, "mean_error", "test_accuracy", "mean_consensus_distance"]
    results = run_of(TRAINED | {"target": None, "probe": {"every_s": 2}}, omitted=omitted)
    assert_curves(panel(figure_of(results, "overview"), "steps of all workers"), "gradient_steps")


def test_the_overview_draws_the_distance_of_a_far_worker():
    results = replace(run_of(TRAINED), metric="mean_consensus_distance")
    results.workers.loc[(results.workers["arm"] == "ant") & (results.workers["worker"] == 1), "distance"] *= 100
    means = results.workers.groupby(["arm", "seed", "time_s"])["distance"].mean().rename("mean")
    results.probes["consensus_distance"] = results.probes.join(means, on=["arm", "seed", "time_s"])["mean"]

    thin_line = panel(figure_of(results, "overview", "distance"), "distance").lines[-1]
    assert thin_line.get_ydata() == near(100 * seeds_of("ant", "distance")[:, :, 1].mean(axis=0))


def test_the_overview_omits_weights_that_never_change():
    results = run_of(TRAINED)
    results.workers["alpha"] = 0.25
    assert not [part for part in figure_of(results, "overview").subfigs if "weights" in part.get_suptitle()]


def assert_medians(axes, name, seeds):
    """Check a line and its bars against values of shape `(latencies, seeds)`."""
    assert_line(axes, name, LATENCIES_S, np.median(seeds, axis=1))
    assert_bars(axes, name, seeds)


def assert_bars(axes, name, seeds):
    bars = [[(x, min(values)), (x, max(values))] for x, values in zip(LATENCIES_S, seeds, strict=True)]
    assert np.array(shapes_of(axes, name)) == near(np.array(bars))


TRENDS = {
    "time_to_target_s": ("without the final average", lambda numbers: TIMES_S[numbers["test_loss"] <= GOAL][0]),
    "test_loss": ("test loss at the end", lambda numbers: numbers["test_loss"][-1]),
    "gradient_steps": ("gradient steps", lambda numbers: numbers["gradient_steps"][-1]),
    "mean_consensus_distance": ("consensus distance", lambda numbers: numbers["mean_consensus_distance"][1:].mean()),
    "largest_alpha": ("heaviest", lambda numbers: numbers["mean_weights"]["largest"]),
    "alpha_sum": ("Σα at the end", lambda numbers: round(numbers["alpha_sum"][-1], 9)),
    "mean_alpha_in_flight": ("in flight", lambda numbers: numbers["mean_weights"]["in_flight"]),
}
"""For each measure, the words on its axis and its value in one task."""


def test_a_varied_run_has_the_medians_of_each_measure():
    results = replace(run_of(TRAINED, VARIED.arms), scenario=VARIED)
    against_key = figure_of(replace(results, metric="test_loss"), "sweep")
    assert "test loss" in against_key.get_supylabel()

    checked = [("test_loss", against_key.axes[0])]
    panels = []
    for measure, (words, _) in TRENDS.items():
        if not any(words in labels_of(axes) for axes in panels):  # as the metric, a measure always gets a panel
            panels += figure_of(replace(results, metric=measure), "trends").axes
        checked.append((measure, next(axes for axes in panels if words in labels_of(axes))))

    for (measure, axes), arm in product(checked, WORKERS):
        _, value_of = TRENDS[measure]
        names = [name for name, variant in VARIED.variants.items() if variant.arm == arm]
        assert_medians(axes, arm, [[value_of(NUMBERS[name, seed]) for seed in SEEDS] for name in names])


def test_trends_show_lost_weight_and_the_scores_of_values_that_miss():
    results = replace(run_of(TRAINED, VARIED.arms), scenario=VARIED)
    reaching = results.probes["arm"] == next(iter(VARIED.arms))
    results.probes.loc[~reaching, "test_loss"] += GOAL
    labels = [labels_of(axes) for axes in figure_of(results, "trends").axes]
    assert labels[1] == "test loss at the end"
    assert labels[-1] == "total weight Σα at the end"


def test_an_arm_that_meets_another_has_larger_markers_behind_it():
    axes = Figure().subplots()
    first, second, apart, third = (axes.plot([1, 2], y, "o")[0] for y in ([1, 2], [1, 3], [5, 6], [4, 3]))
    nest_markers(axes)
    assert apart.get_markersize() == first.get_markersize() < second.get_markersize() < third.get_markersize()
    assert first.get_zorder() > second.get_zorder() > third.get_zorder()


@pytest.mark.parametrize(
    ("bytes_per_s", "label"), [(125e3, "1 Mbit/s"), (1e6, "1 MB/s"), (5e9, "40 Gbit/s"), (2e6, "2 MB/s")]
)
def test_the_speed_of_a_link_has_the_rounder_unit(bytes_per_s, label):
    assert value_label("network.bandwidth_bytes_per_s", bytes_per_s) == label


SIZES = [8, 4]
SWEPT = ["time_to_model_s", "time_to_target_s", "test_loss", "train_loss", "mean_consensus_distance", "spread"]
SWEPT += ["logged_norm_last", "consensus_distance", "test_accuracy", "steps_per_s", "idle_share", "bytes_sent"]
CELLS = {name: RANDOM.lognormal(0, 0.5, (3, 2, 2, 3)) for name in SWEPT}
"""The table of a sweep, by latency, size, arm and seed."""
CELLS["time_to_model_s"] += CELLS["time_to_target_s"]
CELLS["time_s"] = 3 * CELLS["time_to_model_s"] + 1


@pytest.fixture(scope="module")
def sweep_figures():
    grid = {LATENCY: LATENCIES_S, "workers": SIZES}
    arms = {"zebra": "adpsgd", "ant": "allreduce"}
    sections = {
        "arms": arms,
        "sweep": grid,
        "until": {"steps": 25},
        "probe": PROBE | {"modes": False, "every_s": 0.001},
    }
    sweep = Sweep.parse(TRAINED | sections)
    table = long_table(grid | {"arm": arms, "seed": SEEDS}, **CELLS).assign(status="complete", gradient_steps=100)
    diagnostics = {point.name: dict.fromkeys(arms, ArmDiagnostics()) for point in sweep.points}
    results = SweepData(sweep, table, {}, diagnostics)
    return draw_sweep(results) | {"trends of a score": trends(replace(results, metric="test_loss"))}


@pytest.mark.parametrize(
    ("name", "words", "column"),
    [
        ("sweep", "with the final average", "time_to_model_s"),
        ("measure_1", "spread", "spread"),
        ("measure_1", "duration", "time_s"),
        ("log_1", "norm", "logged_norm_last"),
        ("trends", "with the final average", "time_to_model_s"),
        ("trends", "consensus distance", "mean_consensus_distance"),
        ("trends of a score", "duration", "time_s"),
    ],
)
def test_a_sweep_has_a_panel_for_each_value_of_its_second_key(sweep_figures, name, words, column):
    figure = sweep_figures[name]
    first = next(axes for axes in figure.axes if words in f"{labels_of(axes)} {figure.get_supylabel()}")
    panels = [axes for axes in figure.axes if axes is first or axes.get_shared_y_axes().joined(axes, first)]
    titles = [axes.get_title() for axes in panels]
    assert titles == (["", ""] if (name, words) == ("measure_1", "duration") else ["workers = 8", "workers = 4"])
    for (size_index, axes), (arm_index, arm) in product(enumerate(panels), enumerate(WORKERS)):
        assert_medians(axes, arm, CELLS[column][:, size_index, arm_index])


def test_a_speedup_is_a_ratio_of_medians_with_the_range_of_paired_seeds(sweep_figures):
    axes = panel(sweep_figures["speedup"], "zebra against ant")
    assert list(axes.lines[-1].get_ydata()) == [1, 1]
    for index, size in enumerate(SIZES):
        own_s = CELLS["time_to_model_s"][:, index, 0]
        baseline_s = CELLS["time_to_model_s"][:, index, 1]
        assert_line(axes, str(size), LATENCIES_S, np.median(baseline_s, axis=1) / np.median(own_s, axis=1))
        assert_bars(axes, str(size), baseline_s / own_s)
