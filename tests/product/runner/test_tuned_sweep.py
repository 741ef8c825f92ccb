"""Tuning a sweep gives each point what its own tuning would, computes only what is new, and ends in a paper's table."""

from __future__ import annotations

import math
import re
import shutil
import subprocess

import numpy as np
import pandas as pd
import pytest
import yaml

import gossim
from gossim import InputError, RunError
from gossim.analysis import per_seed
from support.commands import gossim_command
from support.drawing import tables_only

pytestmark = pytest.mark.system

RATE = "optimizer.learning_rate"
OVER = {RATE: [0.03, 0.1]}

TASK = {
    "workers": 3,
    "repeats": 2,
    "until": {"time_s": 2},
    "target": {"train_loss": 0.3},
    "problem": {"model": {"name": "quadratic", "dim": 4, "condition_number": 4.0, "gradient_noise": 0.5}},
    "optimizer": {"learning_rate": 0.05},
    "compute": {"time_s": {"distribution": "lognorm", "s": 0.25, "scale": 0.1}},
    "network": {"latency_s": 0.01, "bandwidth_bytes_per_s": None},
    "probe": {"every_s": 0.2},
    "arms": {"gossip": {"algorithm": "dpsgd"}, "sync & co": {"algorithm": "allreduce"}},
}
SWEEP = TASK | {"sweep": {"network.latency_s": [0.001, 0.02]}}
LOCAL = {"local": {"algorithm": {"name": "local_sgd", "period": 3}}}


def tune(scenario, over=OVER, out=None, **options):
    return gossim.tune(scenario, over, out, **{"seeds": 2, "quiet": True, "figures": False} | options)


def assert_like_its_own_tuning(point, scenario, over=OVER, **options):
    own = tune(gossim.load(scenario).override(point.values), over, **options)
    assert (point.tuned.chosen, point.tuned.warnings) == (own.chosen, own.warnings)
    pd.testing.assert_frame_equal(point.tuned.trials, own.trials)
    for table in ("probes", "workers", "timeline", "exchanges"):
        pd.testing.assert_frame_equal(getattr(point.tuned.results, table), getattr(own.results, table))


class Counting:
    """A cluster that runs its tasks here, and records them."""

    slots = 4

    def __init__(self):
        self.names = []

    def ended(self, work, given, on_gpu):
        self.names += [order.name for order in given.values()]
        yield {key: work(order) for key, order in given.items()}


@pytest.mark.sample("prune widen")
@pytest.mark.parametrize("flags", ["", "prune widen", "prune controls"])
def test_each_point_gives_what_its_own_tuning_does(flags):
    options = dict.fromkeys(flags.split(), True)
    tuned = tune(SWEEP, **options)
    assert [point.values for point in tuned.points] == [{"network.latency_s": value} for value in (0.001, 0.02)]
    for point, column in zip(tuned.points, tuned.table().T.itertuples(index=False), strict=True):
        assert_like_its_own_tuning(point, TASK, **options)
        assert list(column) == list(point.tuned.results.summary()["median_time_to_model_s"])


def test_only_new_arms_values_and_points_are_computed(tmp_path):
    def computed(scenario, over):
        cluster = Counting()
        return tune(scenario, over, tmp_path, cluster=cluster), cluster.names

    first, names = computed(SWEEP, OVER)
    assert len(names) == 2 * 2 * (2 * 2 + 2)  # points, arms, and the trials and final seeds of each
    assert computed(SWEEP, OVER)[1] == []
    arms = {"arms": LOCAL | TASK["arms"]}
    _, names = computed(SWEEP | arms, OVER)
    assert [name.split()[0] for name in names] == ["local"] * 2 * (2 * 2 + 2)
    more = {RATE: [0.001, *OVER[RATE]]}
    _, names = computed(SWEEP | arms, more)
    assert ["0.001" in name for name in names] == [True] * 2 * 3 * 2
    last, names = computed(SWEEP | arms | {"sweep": {"network.latency_s": [0.001, 0.005, 0.02]}}, more)
    assert len(names) == 3 * (3 * 2 + 2)
    assert_like_its_own_tuning(last.points[2], TASK | arms, more)
    pd.testing.assert_frame_equal(gossim.Results.open(last.points[2].path).probes, last.points[2].tuned.results.probes)
    assert last.points[2].path == first.points[1].path


def test_pruned_trials_are_not_repeated_and_do_not_outlive_their_winner(tmp_path, capsys):
    sweep = TASK | {"sweep": {"workers": [3]}}
    tune(sweep, {RATE: [0.01, 0.03, 0.1]}, tmp_path, prune=True)
    arms = {"arms": LOCAL | TASK["arms"]}
    tune(sweep | arms, {RATE: [0.01, 0.03, 0.1]}, tmp_path, prune=True, quiet=False)
    assert re.findall(r"screening (\w+)", capsys.readouterr().err) == ["local"]
    for rates in ([0.01, 0.03], [0.01, 0.03, 0.1, 0.2]):
        (point,) = tune(sweep | arms, {RATE: rates}, tmp_path, prune=True).points
        assert_like_its_own_tuning(point, TASK | arms, {RATE: rates}, prune=True)


CUSTOM = """
import gossim

class Scaled(gossim.Algorithm):
    unused_default: float = 1.0

    def worker(self, w):
        while True:
            w.step((yield from w.compute_gradient()), scale={scale})
"""


@pytest.mark.slow
def test_an_edited_algorithm_is_computed_again_and_the_others_keep_their_models(tmp_path):
    arms = {"gossip": {"algorithm": "dpsgd"}, "mine": {"algorithm": "edited:Scaled"}}
    problem = {"model": "logistic", "data": "digits", "batch_size": 4}
    sweep = TASK | {"arms": arms, "problem": problem, "save_models": "mean", "sweep": {"workers": [2]}}
    (tmp_path / "study.yaml").write_text(yaml.safe_dump(sweep))
    tables = []
    for scale in (1.0, 0.25):
        (tmp_path / "edited.py").write_text(CUSTOM.format(scale=scale))
        done = gossim_command("tune", "study.yaml", f"--over={RATE}=0.1", "--y=test_loss", "--jobs=1", cwd=tmp_path)
        assert done.returncode == 0, done.stderr
        tables.append(pd.read_csv(tmp_path / "runs/study,tuned/figures/results.csv", index_col="arm")["workers=2"])
    assert "4 final runs, 2 of them stored before" in done.stderr
    assert (tables[0] == tables[1]).to_dict() == {"gossip": True, "mine": False}
    (run,) = tmp_path.glob("runs/study,tuned/points/*/run")
    assert gossim.Results.open(run).model_path("gossip", seed=1).is_file()


def test_a_point_in_which_no_value_works_leaves_the_others(tmp_path):
    sweep = TASK | {"sweep": {"problem.model.condition_number": [4.0, 1e30]}, "until": {"time_s": 6}}
    with pytest.raises(RunError, match="condition_number = 1.0e.*diverged or failed at every value") as raised:
        tune(sweep, out=tmp_path)
    assert raised.value.results.table().notna().all().tolist() == [True, False]
    assert pd.read_parquet(tmp_path / "sweep.parquet")["status"].tolist() == ["complete"] * 4 + ["failed"] * 4


@pytest.mark.parametrize(
    ("scenario", "options", "said"),
    [
        (TASK | {"sweep": {RATE: [0.1, 0.2]}}, {}, "cannot be tuned, because the sweep sets"),
        (SWEEP, {"metric": "test_accuracy"}, "is not measured"),
        (SWEEP, {"prune": True, "cluster": Counting()}, "--prune: runs on the processes of one machine"),
        (SWEEP, {"progress": print}, "cannot be combined with a sweep"),
    ],
)
def test_bad_input_writes_nothing(scenario, options, said, tmp_path):
    with pytest.raises(InputError, match=said):
        tune(scenario, out=tmp_path / "out", **options)
    assert not (tmp_path / "out").exists()


@pytest.mark.parametrize("name", ["tuned.yaml", "tuned_sweep.yaml"])
def test_a_users_file_is_not_taken_for_a_tuned_sweep(name, tmp_path):
    (tmp_path / name).write_text(yaml.safe_dump(SWEEP))
    with pytest.raises(InputError, match="holds other files and no tuned sweep"):
        tune(SWEEP, out=tmp_path)
    assert {path.name: path.read_text() for path in tmp_path.iterdir()} == {name: yaml.safe_dump(SWEEP)}


def test_the_cost_and_too_few_seeds_are_stated_before_the_start(capsys):
    tune(SWEEP, quiet=False)
    lines = capsys.readouterr().err.splitlines()
    assert re.match(r"2 points: 16 trials and 8 final runs", lines[0])
    assert "with 2 seeds, no difference between the arms can be significant; that needs at least 3" in lines[1]


def test_no_value_is_suggested_beyond_what_a_field_allows():
    arms = {"gossip": {"algorithm": "dpsgd"}}
    tuned = tune(TASK | {"arms": arms}, {"optimizer.weight_decay": [0, 5]})
    assert (tuned.chosen["gossip"], tuned.warnings) == ({"optimizer.weight_decay": 0}, [])


DIGITS = TASK | {
    "repeats": 4,
    "target": {"test_accuracy": 0.6},
    "problem": {"model": "logistic", "data": "digits", "batch_size": [4, 8, 2]},
    "optimizer": {"learning_rate": 0.3, "accumulate": 2},
    "until": {"time_s": 8},
    "probe": {"every_s": 0.5, "train_samples": 10},
    "arms": TASK["arms"] | {"slow": {"algorithm": "dpsgd", "optimizer": {"learning_rate": 1e-6}}},
    "sweep": {"topology": ["ring", "complete"], "network.latency_s": [0.001, 0.1]},
}


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    out = tmp_path_factory.mktemp("study")
    return tune(DIGITS, {RATE: [0.3]}, out, seeds=1), out


@pytest.mark.parametrize("x", ["steps", "samples", "bytes"])
def test_the_table_has_the_budget_at_the_first_probe_that_meets_the_target(study, x):
    tuned, _ = study
    results = tuned.points[1].tuned.results
    table = tuned.table(x=x)
    for arm in ("gossip", "sync & co"):
        probes = results.probes.query("arm == @arm and test_accuracy >= 0.6").groupby("seed").first()
        workers = results.workers.query("arm == @arm").merge(probes["time_s"].reset_index())
        expected = {
            "steps": probes["gradient_steps"],
            "samples": (workers["steps"] * workers["worker"].map({0: 8, 1: 16, 2: 4})).groupby(workers["seed"]).sum(),
            "bytes": per_seed(results).query("arm == @arm")["bytes_to_model"],
        }
        assert table.loc[arm].iloc[1] == np.median(expected[x])
    assert table.loc["slow"].tolist() == [math.inf] * 4


def test_a_chosen_metric_gives_its_final_mean_and_its_curves(study):
    tuned, _ = study
    figure = tuned.plot("test_loss", "bytes", columns=1)
    assert (figure.get_figwidth(), len(figure.axes)) == (3.3, 4)
    legends = [*figure.legends, *filter(None, (axes.get_legend() for axes in figure.axes))]
    assert [[text.get_text() for text in legend.get_texts()] for legend in legends] == [list(DIGITS["arms"])]
    for axes, point, column in zip(figure.axes, tuned.points, tuned.table("test_loss").T.to_numpy(), strict=True):
        summary = point.tuned.results.summary()
        assert column == pytest.approx(summary["test_loss"].to_numpy())
        mean_end = point.tuned.results.probes.query("arm == 'gossip'").groupby("seed")["bytes_sent"].max().mean()
        assert axes.get_lines()[0].get_xdata()[-1] == pytest.approx(mean_end)
    default = tuned.plot()
    assert default.get_figwidth() == 6.75
    assert default.axes[0].title.get_fontsize() == figure.axes[0].title.get_fontsize()


def test_plot_writes_the_same_tables_afterwards(study, tmp_path):
    tuned, out = study
    tuned.write(tmp_path / "python", x="samples")
    done = gossim_command("plot", out, "--x=samples", "--out", tmp_path / "command")
    assert done.returncode == 0, done.stderr
    names = sorted(path.name for path in (tmp_path / "python").iterdir())
    assert len(names) == 7
    for name in names:
        assert (tmp_path / "command" / name).read_bytes() == (tmp_path / "python" / name).read_bytes()
    latex = (tmp_path / "command" / "results.tex").read_text()
    assert "slow & not reached 4/4 & not reached 4/4" in latex
    assert r"sync \& co & $" in latex
    assert r"gossip & learning rate & 0.3" in (tmp_path / "command" / "hyperparameters.tex").read_text()


@pytest.mark.sample("time", "bytes")
@pytest.mark.parametrize("x", ["time", "steps", "samples", "bytes"])
@tables_only()
def test_the_latex_table_has_the_numbers_of_the_frame_in_the_unit_of_its_caption(study, x, tmp_path):
    tuned, _ = study
    tuned.write(tmp_path, x=x)
    caption, *lines = (tmp_path / "results.tex").read_text().replace("{,}", "").splitlines()
    unit = {"kB": 1e3, "MB": 1e6}[caption.split()[1]] if x == "bytes" else 1
    row = next(line for line in lines if line.startswith("gossip"))
    shown = [float(re.search(r"[\d.]+", field)[0]) * unit for field in row.split(" & ")[1:]]
    exact = tuned.table(x=x).loc["gossip"].tolist()
    assert shown == pytest.approx([round(time_s, 1) for time_s in exact] if x == "time" else exact, rel=5e-3)


@tables_only()
def test_plot_keeps_the_tuned_metric_and_leaves_no_figure_of_another_view(tmp_path):
    tune(SWEEP, out=tmp_path, metric="train_loss", figures=True)
    written = (tmp_path / "figures" / "results.tex").read_text()
    assert written.startswith("% Final train loss")
    done = gossim_command("plot", tmp_path, "--columns=1", "--format=svg")
    assert done.returncode == 0, done.stderr
    assert (tmp_path / "figures" / "results.tex").read_text() == written
    assert [path.name for path in tmp_path.glob("figures/comparison.*")] == ["comparison.svg"]


@tables_only()
def test_the_best_arm_is_bold_and_ties_have_their_own_mark(study, tmp_path):
    tuned, _ = study
    tuned.write(tmp_path, "test_accuracy")
    rows = {line.split(" & ")[0]: line for line in (tmp_path / "results.tex").read_text().splitlines()}
    assert "mathbf" not in rows["slow"]
    assert rows["gossip"].count("mathbf") + rows[r"sync \& co"].count("mathbf") == 4
    marks = pd.read_csv(tmp_path / "results.csv", index_col="arm").filter(like="marks: ")
    best = [per_seed(point.tuned.results).groupby("arm")["test_accuracy"].median().idxmax() for point in tuned.points]
    assert marks.eq("best").idxmax().tolist() == best
    ties = marks.eq("not significantly worse").sum().sum()
    caption, *lines = rows.values()
    assert "".join(lines).count(r"\dag") == ties > 0
    assert r"Bold: the best mean of its column. \textsuperscript{\dag}: not significantly worse" in caption
    tune(SWEEP).write(tmp_path)
    assert "mathbf" not in (tmp_path / "results.tex").read_text()  # two seeds show nothing


@tables_only()
def test_a_value_at_an_edge_is_marked_unless_its_key_ends_there(tmp_path):
    over = {
        f"arms.gossip.{RATE}": [0.03, 0.1],
        "arms.sync & co.optimizer.weight_decay": [0, 5],
        f"arms.sync & co.{RATE}": [0.001, 0.1, 0.9],
        "arms.local.algorithm.period": [3, 4],
    }
    tuned = tune(TASK | {"arms": TASK["arms"] | LOCAL, "sweep": {"workers": [3]}}, over, tmp_path)
    assert gossim_command("plot", tmp_path, "--format=svg").returncode == 0
    for name in ("results", "hyperparameters"):
        table = pd.read_csv(tmp_path / f"figures/{name}.csv", index_col="arm")
        assert table["marks: workers=3"].dropna().to_dict() == dict.fromkeys(["gossip", "local"], "edge of grid")
        lines = (tmp_path / f"figures/{name}.tex").read_text().splitlines()
        assert [line.split()[0] for line in lines if r"\ddag" in line] == ["%", "gossip", "local"]
    assert [line.split()[0] for line in repr(tuned).splitlines() if "‡" in line] == ["Seconds", "gossip", "local"]


def test_earlier_arms_are_drawn_on_top_and_the_target_above_all(study):
    for axes in study[0].plot().axes:
        drawn = sorted(axes.get_lines(), key=lambda line: line.get_zorder())
        assert [line.get_label().split(":")[0] for line in drawn[:-1]] == ["slow", "sync & co", "gossip"]


@pytest.mark.slow
@pytest.mark.skipif(shutil.which("pdflatex") is None, reason="needs pdflatex")
@pytest.mark.parametrize("y", [None, "test_loss"])
def test_the_tables_compile(study, y, tmp_path):
    study[0].write(tmp_path, y, "bytes")
    body = r"\input{results}\par\input{hyperparameters}\par\includegraphics{comparison.pdf}"
    paper = rf"\documentclass{{article}}\usepackage{{booktabs,graphicx}}\begin{{document}}{body}\end{{document}}"
    (tmp_path / "paper.tex").write_text(paper)
    done = subprocess.run([shutil.which("pdflatex"), "-halt-on-error", "paper.tex"], cwd=tmp_path, capture_output=True)
    assert done.returncode == 0, done.stdout


class ChoosesSamples(gossim.Algorithm):
    def worker(self, w):
        while True:
            w.step((yield from w.compute_gradient(batch=[0])))


def test_samples_that_are_not_counted_are_not_shown(tmp_path):
    scenario = DIGITS | {"arms": {"own": {"algorithm": ChoosesSamples()}}, "repeats": 1, "until": {"time_s": 1}}
    del scenario["sweep"]
    gossim.run(scenario, tmp_path, figures=False, quiet=True)
    done = gossim_command("plot", tmp_path, "--x=samples")
    assert (done.returncode, "chooses its own samples" in done.stderr) == (2, True)


@tables_only()
def test_plot_finds_the_points_of_a_custom_algorithm_with_a_default(tmp_path):
    (tmp_path / "own.py").write_text(CUSTOM.format(scale=1))
    (tmp_path / "grid.yaml").write_text(yaml.safe_dump(SWEEP | {"arms": {"mine": {"algorithm": "own:Scaled"}}}))
    assert gossim_command("sweep", "grid.yaml", "--out=out", "--jobs=1", cwd=tmp_path).returncode == 0
    for options in ([], ["--import"]):
        done = gossim_command("plot", "out", "--x=steps", "--format=svg", *options, cwd=tmp_path)
        assert (done.returncode, done.stderr) == (0, "")
        assert len(pd.read_csv(tmp_path / "out/figures/results.csv").columns) == 1 + 2 * 2


def test_plot_compares_with_one_run_only():
    done = gossim_command("plot", "north", "--compare=south", "--compare=west")
    assert (done.returncode, "--compare: takes one run, but got south, west" in done.stderr) == (2, True)
