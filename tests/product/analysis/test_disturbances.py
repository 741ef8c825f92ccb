"""The table, the screen and the figures show what a scheduled disturbance did."""

import json
import math
import re

import pandas as pd
import pytest

import gossim
from support.commands import gossim_command
from support.layout import check
from support.stored import unpacked

pytestmark = pytest.mark.system

NETWORK = {"latency_s": 0, "bandwidth_bytes_per_s": None}
PARTITION = NETWORK | {"latency_s": 0.001, "partitions": [{"from_s": 8, "until_s": 16, "groups": [[0, 1], [2, 3]]}]}
SLOWDOWN = {"name": "temporary", "workers": [3], "factor": 4, "from_s": 8, "until_s": 16}
PUSH = {"algorithm": {"name": "gosgd_push", "push_probability": 0.5}}
BASE = {
    "workers": 4,
    "until": {"time_s": 40},
    "problem": {"model": {"name": "quadratic", "spectrum": [1], "start": [5], "optimum": [[0], [0], [2], [2]]}},
    "optimizer": {"learning_rate": 0.5},
    "compute": {"time_s": 0.25},
    "network": NETWORK,
    "probe": {"every_s": 1, "pairwise": True},
    "dtype": "float64",
    "arms": {"push": PUSH, "allreduce": "allreduce"},
}


def run(**sections):
    return gossim.run(BASE | sections, quiet=True, jobs=1)


def slowed(step_s=0.25, **sections):
    return run(compute={"time_s": step_s, "stragglers": [SLOWDOWN]}, **sections)


def screen(results):
    return " ".join(str(results).split())


def labels_in(figure):
    return [" ".join(text.get_text().split()) for axes in figure.axes for text in axes.texts]


def shades_in(axes):
    return [(each.get_x(), each.get_x() + each.get_width()) for each in axes.patches if hasattr(each, "mark")]


@pytest.fixture(scope="module")
def split():
    return run(network=PARTITION)


def test_the_throughput_follows_from_the_step_times():
    rows = slowed(repeats=2).disturbances
    assert rows["steps_per_s_before"].tolist() == [16] * 4
    assert rows.groupby("arm")["steps_per_s_during"].agg(set).to_dict() == {"push": {3 * 4 + 1}, "allreduce": {4}}


def test_a_temporary_slowdown_is_not_called_constant():
    compute = {"time_s": 0.25, "stragglers": [SLOWDOWN | {"from_s": 2, "until_s": 36}]}
    results = gossim.run(BASE | {"compute": compute}, gradients=False, quiet=True)
    assert "as long per step as the fast workers, on average." in screen(results)


def test_each_half_reaches_its_own_optimum_while_all_reduce_stands_still(split):
    rows = split.disturbances.set_index("arm")
    assert rows["consensus_distance_at_end"].to_dict() == pytest.approx({"push": 1, "allreduce": 0})
    assert rows["steps_per_s_during"].to_dict() == {"push": 16, "allreduce": 0}
    assert "From 8 s to 16 s, the network was split into two groups." in screen(split)
    assert "With heartbeat_timeout_s" in screen(split)


def test_the_screen_says_if_a_partition_can_heal_in_no_time(split):
    assert "Messages take no time" in screen(run(network=PARTITION | NETWORK))
    assert "Messages take no time" not in screen(split)


def test_what_the_probes_do_not_resolve_is_missing():
    results = slowed(probe={"every_s": 20})
    assert results.disturbances.filter(regex="consensus").isna().all(axis=None)
    assert list(results.disturbances["steps_per_s_before"]) == [16, 16]  # steps are counted without a probe
    assert "lower probe.every_s" in screen(results)


def test_random_and_later_events_are_no_disturbances():
    churn = {"name": "churn", "mean_up_s": 3, "mean_down_s": 1, "parameters": "kept"}
    results = slowed(until={"time_s": 6}, faults=[churn], arms={"push": PUSH})
    assert results.disturbances.empty
    assert shades_in(results.plot("consensus_distance").axes[0]) == []


def test_a_run_of_an_earlier_release_has_the_table():
    results = gossim.Results.open(unpacked("0.11") / "stopped")
    rows = results.disturbances.dropna(subset="start_probe_s")
    probes = rows.merge(results.probes, left_on=["arm", "seed", "start_probe_s"], right_on=["arm", "seed", "time_s"])
    assert len(probes) == len(rows) > 0
    pd.testing.assert_series_equal(
        probes["consensus_distance_at_start"], probes["consensus_distance"], check_names=False
    )


@pytest.mark.sample("overview", "alpha", "timeline")
@pytest.mark.usefixtures("laid_out")
@pytest.mark.parametrize("name", ["overview", "consensus_distance", "alpha", "timeline", "worker_distances"])
def test_a_figure_shades_the_interval_and_labels_it_once(split, name):
    figure = split.plot(name)
    centre = 0.5 if name == "worker_distances" else 0  # of a probe's cell in the heat map
    assert {shade for axes in figure.axes for shade in shades_in(axes)} == {(8 + centre, 16 + centre)}
    assert labels_in(figure).count("partition") == 1
    check(figure)


def test_a_permanent_crash_is_a_line_and_its_label_names_the_arm():
    results = run(arms={"hit": PUSH | {"faults": [{"name": "crash", "workers": [1], "at_s": 8}]}, "spared": PUSH})
    assert results.disturbances["end_s"].tolist() == [math.inf]
    figure = results.plot("consensus_distance")
    assert shades_in(figure.axes[0]) == [(8, 8)]
    assert "worker 1 is down (in hit)" in labels_in(figure)


def test_a_slowdown_with_a_varied_factor_is_named_once():
    data = BASE | {"compute": {"time_s": 0.25, "stragglers": [SLOWDOWN]}}
    results = gossim.run(data, vary={"compute.stragglers.0.factor": [2, 4]}, quiet=True, jobs=1)
    assert re.findall(r"From 8 s.*?\.", screen(results)) == ["From 8 s to 16 s, worker 3 was slower."]
    assert results.disturbances["steps_per_s_during"].tolist() == [14, 13, 8, 4]
    assert shades_in(results.plot("loss").axes[0]) == [(8, 16)]


@pytest.mark.parametrize(("at_s", "side"), [(8, "has just returned"), (8.01, "just before the return")])
def test_the_screen_says_whether_the_distance_includes_a_returning_worker(at_s, side):
    crash = {"name": "crash", "workers": [1], "at_s": at_s, "back_after_s": 8, "parameters": "reset"}
    assert side in screen(run(faults=[crash], arms={"push": PUSH}))


def test_a_crash_that_ends_an_arm_is_said_once_and_shown(folder):
    data = BASE | {"repeats": 2, "faults": [{"name": "crash", "workers": [1], "at_s": 8}]}
    (folder / "crash.yaml").write_text(json.dumps(data))
    done = gossim_command("run", "crash.yaml", "--out=out", "--jobs=1", cwd=folder)
    assert (done.returncode, (done.stdout + done.stderr).count("permanently")) == (1, 1)

    results = gossim.Results.open(folder / "out")
    assert results.disturbances["steps_per_s_before"].notna().all()
    failed = results.plot("timeline").axes[1]
    assert (failed.get_title(), shades_in(failed)) == ("allreduce (failed)", [(8, 8)])
    assert failed.get_xlim()[1] > 8.5


def test_the_timeline_shows_a_crash_that_ends_the_only_arm_between_two_probes(folder):
    data = BASE | {"faults": [{"name": "crash", "workers": [1], "at_s": 8.1}], "arms": {"allreduce": "allreduce"}}
    (folder / "crash.yaml").write_text(json.dumps(data))
    assert gossim_command("run", "crash.yaml", "--out=out", "--jobs=1", cwd=folder).returncode == 1
    assert labels_in(gossim.Results.open(folder / "out").plot("timeline")) == ["worker 1 is down"]


def test_the_timeline_and_the_pairwise_maps_show_the_disturbance(split):
    left, right = split.plot("timeline").axes[0].get_xlim()
    assert 0 < left < 8 < 16 < right < 24
    titles = " ".join(axes.get_title() for axes in split.plot("pairwise_distances").axes)
    start_s, widest_s, end_s = map(int, re.findall(r"(\d+)\ss\b", titles))
    assert (start_s, end_s) == (8, 40)
    assert 8 < widest_s <= 16


def test_a_timeline_that_ends_too_early_gives_way_to_the_speeds():
    results = slowed(2**-10, until={"time_s": 10}, probe={"every_s": 0.5}, arms=["sgd"])
    (axes,) = results.plot("timeline").axes
    assert "from the probes" in axes.get_title()
    speeds = [patch.get_data().values[-1] for patch in axes.patches if hasattr(patch, "get_data")]
    assert speeds == [1024, 1024, 1024, 256]


def test_the_screen_gives_every_sum_of_weights_and_says_the_rest_once(split):
    total = split.probes.query("arm == 'push'")["alpha_sum"].iloc[-1]
    assert re.search(rf"^push .* {total:.3g}\b", str(split), re.MULTILINE)
    assert screen(split).count("too few seeds") <= 1


def test_only_a_run_with_random_draws_asks_for_more_seeds():
    averaging = {"problem": {"model": {"name": "average", "values": [0, 1, 2, 9]}}, "optimizer": None}
    averaging["until"] = {"time_s": 2}
    fixed = {name: {"algorithm": "dpsgd", "topology": name} for name in ("ring", "chain")}
    assert "seeds" not in screen(run(**averaging, arms=fixed))
    assert "seeds" in screen(run(**averaging, arms=fixed | {"push": PUSH}))


@pytest.mark.draws
@pytest.mark.parametrize("command", [["run"], ["sweep", "--set=sweep={workers: [2, 4]}"]], ids=["run", "sweep"])
def test_no_figures_writes_only_the_tables(command, folder):
    short = ["--set=repeats=1", "--set=until.time_s=2", "--jobs=1", "--out=out"]
    done = gossim_command(*command, "straggler", *short, "--no-figures", cwd=folder)
    assert done.returncode == 0, done.stderr
    assert list(folder.rglob("probes.parquet"))
    assert not list(folder.rglob("*.png"))
    assert ".png" not in done.stdout + done.stderr


@pytest.mark.parametrize(
    ("vary", "arm"),
    [
        ({"optimizer.learning_rate": [0.1, 0.2]}, "allreduce"),
        ({"network.loss": [0, 0.1]}, "allreduce (loss=0.1)"),
    ],
)
def test_a_warning_names_a_variant_only_if_another_lacks_it(vary, arm):
    data = BASE | {"until": {"time_s": 1}, "network": NETWORK | {"latency_s": 0.001, "loss": 0.1}}
    results = gossim.run(data, vary=vary, quiet=True, jobs=1)
    (warning,) = (text for text in results.scenario.warnings if "one by one" in text)
    assert warning.startswith(f"arms.{arm}.algorithm")


def test_the_throughputs_do_not_depend_on_the_probes():
    crash = {"name": "crash", "workers": [0], "at_s": 8.5, "back_after_s": 9, "parameters": "kept"}
    scenario = BASE | {"faults": [crash], "arms": [{"name": "local_sgd", "period": 10}]}
    sparse, at_both_ends = (
        gossim.run(scenario | {"probe": {"every_s": every_s}}).disturbances.filter(like="steps_per_s")
        for every_s in (20, 0.5)
    )
    assert sparse.equals(at_both_ends)
    assert (sparse > 0).all(axis=None)
