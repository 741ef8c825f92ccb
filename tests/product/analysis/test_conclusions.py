"""The screen and the figures suggest no wrong conclusion, and have a note only where it applies."""

import re
from dataclasses import replace

import pytest

import gossim
from support.shown import drawn_text, printed_column, screen

pytestmark = pytest.mark.system

PUSH = {"algorithm": {"name": "gosgd_push", "push_probability": 0.2}}
TRAINING = {
    "workers": 4,
    "until": {"steps": 40},
    "problem": {"model": "logistic", "data": {"name": "digits"}, "batch_size": 4},
    "optimizer": {"learning_rate": 0.2},
    "arms": {"push": PUSH, "allreduce": "allreduce"},
}
ON_CLUSTER = TRAINING | {"compute": {"time_s": 0.1}, "network": {"latency_s": 0, "bandwidth_bytes_per_s": None}}


def run(changes, scenario=ON_CLUSTER, **options):
    return gossim.run(gossim.load(scenario).override(changes), quiet=True, jobs=1, **options)


def sweep(changes, grid):
    return gossim.sweep(gossim.load(ON_CLUSTER).override(changes), grid, quiet=True, jobs=1)


@pytest.mark.parametrize(("gradients", "column"), [(True, "test_loss"), (False, "steps_per_s")])
def test_an_interval_is_that_of_the_arm_against_its_baseline(gradients, column):
    arms = {f"rate_{rate}": {"algorithm": "adpsgd", "optimizer": {"learning_rate": rate}} for rate in (0.02, 1)}
    changes = {"repeats": 6, "probe.every_s": 100, "arms": arms | {"allreduce": "allreduce"}}
    results = run(changes | {"compute.time_s": {"distribution": "expon", "scale": 0.1}}, gradients=gradients)
    means = results.summary()[column]
    rows = re.findall(r"^(rate\S+) .*\((-?[\d.]+)(?:–| to )(-?[\d.]+)\)", str(results), re.MULTILINE)
    assert len(rows) == 2
    for arm, low, high in rows:
        lead = means[arm] - means["allreduce"] if gradients else means[arm] / means["allreduce"]
        assert float(low) <= lead <= float(high)


def test_a_larger_batch_that_costs_no_time_is_named():
    note = "same time with any batch size"
    sizes = {"problem.batch_size": [2, 16]}
    brief = {"until.steps": 2}
    assert note in screen(run(brief, vary=sizes))
    assert note not in screen(run(brief | {"compute.time_s": {"per_sample_s": 0.01}}, vary=sizes))
    assert note not in screen(run(brief))


@pytest.mark.parametrize("partition", ["iid", {"name": "dirichlet", "alpha": 0.3}])
def test_a_single_worker_is_said_to_have_all_of_non_iid_data(partition):
    results = run({"arms.alone": {"algorithm": "sgd", "workers": 1}, "problem.data.partition": partition})
    assert ('In "alone", one worker has all the data' in screen(results)) == (partition != "iid")


def test_the_measure_of_the_target_is_shown_beside_long_names():
    arms = {f"{name}_{25 * letter}": name for name in ("adpsgd", "allreduce") for letter in "ab"}
    results = run({"repeats": 3, "target": {"test_accuracy": 0.5}, "arms": arms})
    assert len(printed_column(results, "accuracy")) == 4


def test_much_weight_in_flight_is_named():
    slow = run({"network.latency_s": 1, "probe.every_s": 0.1, "arms": {"push": PUSH}})
    share = slow.probes["alpha_in_flight"].iloc[:-1].mean()  # it changes only at the probes
    assert f'Messages in flight held {share:.0%} of Σα in "push".' in screen(slow)
    assert "in flight" not in screen(run({"arms": {"push": PUSH}}))
    assert "in flight held 5%" in screen(run({}))  # a small share matters only beside an arm without it


def test_the_overview_has_no_timeline_if_all_workers_only_compute_equal_steps():
    results = run({}, TRAINING)
    assert "Timeline" not in drawn_text(results.plot("overview"))
    assert "Timeline" in drawn_text(results.plot("timeline"))
    assert "Timeline" not in drawn_text(run({}).plot("overview"))
    assert "Timeline" in drawn_text(run({"network.latency_s": 0.01}).plot("overview"))
    slow = {"compute.stragglers": [{"workers": [0], "factor": 2}], "arms": {"push": PUSH}}
    assert "Timeline" in drawn_text(run(slow).plot("overview"))


def test_the_distances_of_all_arms_have_one_colour_scale():
    results = run({"arms": {"push": PUSH, "silent": "sgd"}})
    first, second = (axes.collections[0].get_clim() for axes in results.plot("worker_distances").axes[:2])
    assert first == second
    assert first[1] == results.workers["distance"].max()


def test_many_variants_get_one_panel_per_arm_and_one_legend_entry_per_value():
    rates = [0.1, 0.2, 0.3, 0.4]
    ring = {"algorithm": "dpsgd", "topology": {"name": "ring", "mixing": "lazy"}}
    arms = {"push": PUSH, "dpsgd": ring, "allreduce": "allreduce", "alone": {"algorithm": "sgd", "workers": 1}}
    results = run({"arms": arms}, vary={"optimizer.learning_rate": rates})
    values = [f"learning_rate={rate}" for rate in rates]
    expected = {
        "loss": (list(arms), values),
        "consensus_distance": (["push", "dpsgd"], [*values, "allreduce, alone: 0 at every probe"]),
    }
    for name, (titles, entries) in expected.items():
        panels = results.plot(name).axes
        assert [axes.get_title() for axes in panels] == titles
        assert [text.get_text() for text in panels[-1].get_legend().get_texts()] == entries
        assert len({axes.get_ylim() for axes in panels}) == 1
    assert drawn_text(results.plot("overview")).count("| learning_rate=0.1") == 2


def test_a_sweep_has_the_units_of_its_table_and_calls_nothing_untested_insignificant():
    changes = {"target": {"test_loss": 2}, "network.sharing": "fair"}
    figures = sweep(changes, {"network.bandwidth_bytes_per_s": [1.25e5, 1.25e7]}).plot()
    for figure in figures.values():
        assert [label.get_text() for label in figure.axes[0].get_xticklabels()] == ["1 Mbit/s", "100 Mbit/s"]
    assert "too few seeds to test" in drawn_text(figures["speedup"])
    assert "not significant" not in drawn_text(figures["speedup"])


def test_the_staleness_of_gradients_omits_those_that_the_server_drops():
    arms = {"rennala": {"algorithm": {"name": "rennala", "batch_gradients": 2}}}
    (entry,) = run({"arms": arms, "compute.time_s": {"distribution": "expon", "scale": 1}}).manifest["runs"]
    assert entry["discarded"]["updates"] > 0
    assert entry["gradient_staleness"] == 0


DRIFTING = {
    "problem": {"model": {"name": "noise", "dim": 8}},
    "arms": {"local": {"algorithm": {"name": "local_sgd", "period": 40}}, "dpsgd": "dpsgd"},
}


def test_arms_without_a_loss_are_compared_by_their_mean_distance_and_not_their_cost():
    results = run({"prices": {"worker_per_hour": 1}}, ON_CLUSTER | DRIFTING)
    assert list(results.standings().index) == ["dpsgd", "local"]
    assert results.sentences()[0].startswith("local vs dpsgd, mean consensus distance:")


def test_a_run_without_samples_says_what_its_final_distances_favor():
    note = "These are final distances, which favors an arm that ends just after an average."
    results = run({}, ON_CLUSTER | DRIFTING)
    assert note not in screen(results)

    earlier = replace(results, probes=results.probes.assign(mean_consensus_distance=float("nan")))
    assert note in screen(earlier)
    assert earlier.standings().empty


def test_a_first_arm_without_a_loss_does_not_hide_the_others():
    results = run({"arms.push.problem": "none", "network.message_bytes": 100})
    assert screen(results).startswith("The arm allreduce ends at test loss")


def test_arms_that_have_all_diverged_are_not_called_insignificant():
    diverging = {"problem": {"model": "quadratic"}, "optimizer": {"learning_rate": 1e9}, "repeats": 4}
    with pytest.raises(gossim.RunError) as raised:
        run({}, ON_CLUSTER | diverging)
    printed = screen(raised.value.results)
    assert printed.startswith("No arm has a usable result.")
    assert "n.s." not in printed
