"""What `gossim run` says below its table is true of the run, and its overview has the panels that have data."""

from __future__ import annotations

import html
import math
import re
import shlex

import numpy as np
import pytest

import gossim
from gossim import Results
from support.commands import gossim_command
from support.drawing import figure_of, layout, only
from support.layout import COLUMN, check
from support.scenarios import scenario

pytestmark = pytest.mark.system

PUSH = {"algorithm": {"name": "gosgd_push", "push_probability": 0.5}}
ALLREDUCE = {"algorithm": {"name": "allreduce"}}
ARMS = {"push": PUSH, "alone": {"algorithm": {"name": "sgd"}, "workers": 1}, "together": ALLREDUCE}
SLOW = {"time_s": 0.1, "stragglers": [{"workers": [3], "factor": 5}]}
SECTIONS = {
    "arms": ARMS,
    "workers": 4,
    "compute": SLOW,
    "network": {"latency_s": 0, "bandwidth_bytes_per_s": None},
    "until": {"time_s": 2},
    "probe": {"every_s": 0.5},
    "problem": {"model": {"name": "quadratic", "dim": 4}},
}


def printed(folder, *options, **sections):
    """Run the command on a small scenario, and return its output and its results."""
    (folder / "my run.yaml").write_text(scenario(**SECTIONS | sections).to_yaml())
    done = gossim_command("run", "my run.yaml", "--out", "out", *options, cwd=folder)
    assert done.returncode == 0, done.stderr
    return done.stdout, Results.open(folder / "out")


def in_one_line(text):
    return " ".join(text.split())


def test_the_output_explains_the_weights_and_the_distance(tmp_path):
    output, results = printed(tmp_path, "--details", "--set", "title=it's $HOME; *", "--set", "probe.values=true")
    text = in_one_line(output)
    error = (results.probes["alpha_sum"] - 1).abs().max()
    assert f"stayed 1 at every probe of push (largest error {error:.2g})." in text
    x = results.values("push")[-1].astype(float)
    distance = np.linalg.norm(x - x.mean(axis=0), axis=1).mean()
    assert f"x̄ is their mean; {distance:.3g} in push is about {distance / math.sqrt(4):.2g} per parameter" in text
    (command,) = re.findall(r"^ +(gossim run .*)$", output, re.MULTILINE)
    changes = ["--set", "title=it's $HOME; *", "--set", "probe.values=true"]
    assert shlex.split(command) == ["gossim", "run", "my run.yaml", *changes, "--out", "out,controls", "--controls"]


def test_the_terminal_and_the_report_say_where_the_time_went(tmp_path):
    output, _ = printed(tmp_path, "--report", until={"time_s": 10}, target={"test_loss": 0.3})
    # In each round of 0.5 s, three of the four workers wait for 0.4 s.
    shares = "60% of the time waiting and 40% computing"
    page = (tmp_path / "out" / "report.html").read_text(encoding="utf-8")
    for text in (in_one_line(output), html.unescape(page)):
        assert f'"together" spends {shares}. Worker 3 takes 5× as long per step as the fast workers.' in text
        assert "To compare with synchronous SGD that waits less" in text
    assert f"Workers spend {shares}" in page


def test_the_verdict_against_the_best_synchronous_control_comes_first(tmp_path):
    arms = ARMS | {"sync_best": ALLREDUCE, "sync_backup": {"algorithm": {"name": "allreduce", "backup": 1}}}
    output, _ = printed(tmp_path, "--details", arms=arms)
    assert re.findall(r"push vs (\w+)", output) == ["sync_backup", "alone", "together"]
    assert "sync_best has the same results as together." in output


@pytest.mark.parametrize("options", [[], pytest.param(["--vary", "workers=4,5"], marks=pytest.mark.slow)])
def test_the_command_of_a_diagnosis_repairs_the_arm(tmp_path, options):
    output, results = printed(tmp_path, *options, arms={"together": ALLREDUCE}, optimizer={"learning_rate": 0.5})
    assert set(results.diagnosis()["kind"]) == {"learned_nothing"}  # a curvature of 10 needs a rate below 0.2
    (command,) = re.findall(r"^ +gossim (tune .*)$", output, re.MULTILINE)
    assert gossim_command(*shlex.split(command), "--jobs=1", cwd=tmp_path).returncode == 0
    assert Results.open(tmp_path / "out,tuned").diagnosis().empty


def test_lost_weight_is_reported(tmp_path):
    arms = {"lossy": PUSH | {"network": {"loss": 0.5}}}
    output, results = printed(tmp_path, "--no-gradients", "--details", arms=arms, until={"time_s": 20}, repeats=2)
    text = in_one_line(output)
    last = results.probes.query("arm == 'lossy' and time_s == 20")["alpha_sum"]
    assert f"fell from 1 to {last.median():.3g}, because" in text
    assert "because messages were lost (median)." in text
    assert "stayed 1" not in text
    assert "consensus distance" not in text


@pytest.mark.parametrize(
    ("options", "sections"),
    [
        (["--vary", "workers=4,5"], {"arms": {"together": ALLREDUCE}}),
        pytest.param([], {"arms": {"together": ALLREDUCE}}, marks=pytest.mark.slow),
        pytest.param([], {"arms": {"a": ALLREDUCE, "sync_best": ALLREDUCE}}, marks=pytest.mark.slow),
        pytest.param(["--controls", "--no-gradients"], {"arms": {"a": ALLREDUCE}}, marks=pytest.mark.slow),
    ],
)
def test_controls_and_weights_are_not_mentioned_where_they_do_not_apply(tmp_path, options, sections):
    output, _ = printed(tmp_path, "--details", *options, **sections)
    assert "gossim run" not in output
    assert "Σα" not in output


@pytest.mark.slow
def test_the_suggested_command_runs_and_the_overview_is_named(tmp_path):
    with only("overview"):
        output, _ = printed(tmp_path, "--no-gradients", "--set", "title=a 'b'")
    assert output.splitlines()[-3] == "Figure: out/figures/overview.png    More numbers: --details"
    (command,) = re.findall(r"^ +gossim (run .*)$", output, re.MULTILINE)
    assert gossim_command(*shlex.split(command), cwd=tmp_path).returncode == 0
    controlled = Results.open(tmp_path / "out,controls").scenario
    assert controlled.title == "a 'b'"
    assert "sync_backup" in controlled.arms


@pytest.mark.slow
def test_the_table_is_printed_before_the_figures_are_drawn(tmp_path):
    (tmp_path / "s.yaml").write_text(scenario(**SECTIONS).to_yaml())
    with only("overview"), pytest.MonkeyPatch.context() as patch:
        patch.setitem(gossim.plots.FIGURES, "overview", lambda _: print("drawing now"))
        output = gossim_command("run", "s.yaml", cwd=tmp_path).stdout
    assert output.index("together") < output.index("the distance is the average") < output.index("drawing now")


@pytest.mark.slow
def test_the_overview_shows_the_recorded_data():
    results = gossim.run(scenario(**SECTIONS, target={"test_loss": 0.1}))
    gossip, synchronous, loss, distance, weights = figure_of(results, "overview").axes
    assert [axes.get_title() for axes in (gossip, synchronous, weights)] == ["push", "together", "push"]
    push = results.probes.query("arm == 'push'")
    assert loss.get_lines()[0].get_ydata() == pytest.approx(push["test_loss"])
    assert loss.get_lines()[-1].get_ydata() == [0.1, 0.1]
    assert distance.get_lines()[0].get_ydata() == pytest.approx(push["consensus_distance"])
    assert weights.get_lines()[0].get_ydata() == pytest.approx(push["alpha_sum"])


@pytest.mark.slow
def test_a_slow_worker_has_the_colour_that_the_legend_shows():
    slow = {"time_s": 0.1, "stragglers": [{"workers": [0], "factor": 5}]}
    weights = figure_of(gossim.run(scenario(**SECTIONS | {"compute": slow})), "overview").subfigs[-1]
    (legend,) = weights.legends
    patches = {text.get_text(): patch for text, patch in zip(legend.get_texts(), legend.legend_handles, strict=True)}
    band = weights.axes[0].collections[0]
    assert band.get_facecolor()[0] == pytest.approx(patches["a slow worker"].get_facecolor())


TIMING_ONLY = {"problem": "none", "workers": 40, "network": SECTIONS["network"] | {"message_bytes": 1000}}
MANY = {f"arm {n} with a long name": PUSH for n in range(20)}


@pytest.mark.slow
@pytest.mark.parametrize("width", [None, COLUMN])
@pytest.mark.parametrize(
    ("sections", "headings"),
    [
        ({}, ["Timeline (2 of 3 arms)", "Test loss and consensus distance", "Mixing weights α"]),
        (TIMING_ONLY, ["Timeline (2 of 3 arms)", "Gradient steps", "Mixing weights α"]),
        ({"arms": {"a": ALLREDUCE}, "workers": 1, "compute": {"time_s": 0.1}}, ["Test loss"]),
        (
            {"arms": MANY},
            [
                "Timeline (2 of 20 arms)",
                "Test loss and consensus distance (16 of 20 arms)",
                "Mixing weights α (2 of 20 arms)",
            ],
        ),
    ],
)
def test_the_overview_has_the_sections_with_data_and_nothing_overlaps(sections, headings, width):
    results = gossim.run(scenario(**SECTIONS | sections))
    with only("overview"), layout():
        figure = results.plot(width=width)["overview"]
    assert [in_one_line(part.get_suptitle()) for part in figure.subfigs] == headings
    check(figure)


@pytest.mark.slow
def test_the_titles_tell_the_figures_apart():
    results = gossim.run(scenario(**SECTIONS, title="A title"))
    titles = [figure.get_suptitle() or figure.axes[0].get_title() for figure in results.plot().values()]
    assert len(set(titles)) == len(titles)
    assert all(title.endswith("A title") for title in titles)
