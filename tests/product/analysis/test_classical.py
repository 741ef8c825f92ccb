"""Classical results of optimization and distributed computing, as the screen and the figures show them by default."""

import json
import math

import numpy as np
import pytest
import yaml

import gossim
from gossim.analysis import per_seed
from support.commands import gossim_command
from support.shown import drawn_curves, drawn_text, printed_column, screen

pytestmark = pytest.mark.system

DIGITS = {"model": "logistic", "data": "digits", "batch_size": 8}
FREE_LINKS = {"latency_s": 0, "bandwidth_bytes_per_s": None, "message_bytes": 1000}
PRINTED = 0.005
"""The relative error of three significant digits."""


def training(arms, problem, rate, steps, workers=4):
    optimizer = {"learning_rate": rate}
    return {"workers": workers, "until": {"steps": steps}, "problem": problem, "optimizer": optimizer, "arms": arms}


def run(scenario, out=None, **keys):
    return gossim.run(scenario | keys, out, quiet=True, jobs=1)


def quadratic(**keys):
    return {"model": {"name": "quadratic", **keys}}


def allreduce(**keys):
    return {"algorithm": {"name": "allreduce", **keys}}


def test_gradient_descent_is_stable_below_two_over_the_curvature():
    rates = {"slow": 0.01, "fast": 0.1, "limit": 0.2, "beyond": 0.21}
    arms = {name: allreduce() | {"optimizer": {"learning_rate": rate}} for name, rate in rates.items()}
    results = run(training(arms, quadratic(spectrum=[1, 10]), 0.1, 70))

    expected = {name: sum(a / 2 * (1 - rate * a) ** 140 for a in (1, 10)) for name, rate in rates.items()}
    assert printed_column(results, "loss") == pytest.approx(expected, rel=PRINTED)
    assert list(results.diagnosis()["arm"]) == ["beyond"]


@pytest.mark.parametrize(
    "keys",
    [
        {"until": {"steps": 100}, "probe": {"every_s": 0.5}},
        {"problem": quadratic(spectrum=[1, 10], gradient_noise=0.005) | {"batch_size": 1}},
        {"target": {"train_loss": 0.01}},
        {"dtype": "float64"},
    ],
    ids=["still falling", "noise floor", "timed", "float64"],
)
def test_a_small_loss_is_not_always_due_to_rounding(keys):
    scenario = training(["sgd"], quadratic(spectrum=[1, 10]), 0.1, 250, workers=1)
    assert "converges up to rounding errors" in screen(run(scenario))
    assert "rounding" not in screen(run(scenario, **keys)).lower()


def test_the_noise_floor_falls_with_the_workers_even_if_they_average_only_once():
    """The mean model's stationary loss is η / (2M(2 − η)) times a χ² variable with 2,000 degrees of freedom."""
    problem = quadratic(dim=2000, condition_number=1, gradient_noise=1) | {"batch_size": 1}
    scenario = training(["allreduce", "sgd"], problem, 0.1, 100)
    swept = gossim.sweep(scenario, {"workers": [1, 4, 16]}, quiet=True, jobs=1)

    front, behind = (line for line in swept.plot()["sweep"].axes[0].get_lines() if len(line.get_ydata()))
    expected = 2000 * 0.1 / (2 * np.array([1, 4, 16]) * 1.9)
    np.testing.assert_allclose([front.get_ydata(), behind.get_ydata()], [expected] * 2, rtol=5 * math.sqrt(2 / 2000))
    assert behind.get_zorder() < front.get_zorder()
    assert behind.get_markersize() > math.sqrt(2) * front.get_markersize()


@pytest.mark.parametrize("backup", [0, 1, 4])
def test_a_round_with_backup_workers_lasts_an_order_statistic(backup):
    """With exponential steps, the wait for the next of k running workers is exponential with the mean 1/k."""
    scenario = {"workers": 8, "until": {"time_s": 1000}, "problem": "none", "network": FREE_LINKS}
    compute = {"time_s": {"distribution": "expon", "scale": 1}}
    results = run(scenario, compute=compute, arms={"a": allreduce(backup=backup)})

    waits_s = 1 / np.arange(backup + 1, 9)
    relative_error = np.linalg.norm(waits_s) / math.sqrt(1000 * waits_s.sum())
    assert printed_column(results, "all workers")["a"] == pytest.approx(
        (8 - backup) / waits_s.sum(), rel=5 * relative_error
    )


@pytest.mark.parametrize(("size_bytes", "winner"), [(10**3, "parameter_server"), (10**5, "tree"), (10**6, "ring")])
def test_the_fastest_collective_depends_on_the_message_size(size_bytes, winner):
    transfer_s = size_bytes / 1.25e8
    times_s = {
        "ring": 30 * (0.001 + transfer_s / 16),
        "tree": 8 * (0.001 + transfer_s),
        "parameter_server": 2 * (0.001 + 16 * transfer_s),
    }
    network = {"latency_s": 0.001, "bandwidth_bytes_per_s": 1.25e8, "sharing": "fair", "message_bytes": size_bytes}
    scenario = {"workers": 16, "until": {"steps": 10}, "problem": "none", "compute": {"time_s": 0.01}}
    results = run(scenario, network=network, arms={name: allreduce(collective=name) for name in times_s})

    expected = {name: 16 / (0.01 + time_s) for name, time_s in times_s.items()}
    assert printed_column(results, "all workers") == pytest.approx(expected, rel=PRINTED)
    assert screen(results).startswith(f'The arm "{winner}"')


def test_error_feedback_recovers_most_of_what_sparsification_loses():
    top = {"name": "top_k", "fraction": 0.01}
    arms = {"full": allreduce(), "top": allreduce(compression=top), "fed": allreduce(compression=top, error_feedback=1)}
    losses = printed_column(run(training(arms, DIGITS, 0.2, 300)), "loss")
    assert abs(losses["fed"] - losses["full"]) < (losses["top"] - losses["full"]) / 10


def test_fedavg_drifts_to_another_point_and_scaffold_does_not():
    """After K local steps, a worker with the curvature a has covered 1 − (1 − ηa)^K of the way to its own optimum."""
    arms = {f"every_{period}": {"algorithm": {"name": "local_sgd", "period": period}} for period in (1, 10, 50)}
    arms["scaffold"] = {"algorithm": {"name": "scaffold", "period": 10, "clients_per_round": 2}}
    results = run(training(arms, quadratic(spectrum=[[1], [10]], optimum=[0, 10]), 0.02, 1000, workers=2))

    expected = {"scaffold": 0}
    for period in (1, 10, 50):
        fixed_point = np.average([0, 10], weights=1 - np.array([0.98, 0.8]) ** period)
        expected[f"every_{period}"] = 5.5 / 2 * (fixed_point - 100 / 11) ** 2
    assert printed_column(results, "loss") == pytest.approx(expected, rel=PRINTED, abs=1e-8)
    assert 'Rounding in float32 may limit the result of "every_1" and "scaffold";' in screen(results)

    # Its clients drift until the control variates are learned, although every probe falls on an average.
    (drift,) = (curve for label, curve in drawn_curves(results, "consensus_distance").items() if "scaffold" in label)
    assert drift.max() > printed_column(results, "mean")["scaffold"] > drift[-1]


def test_the_median_survives_a_byzantine_minority_and_the_mean_does_not(tmp_path):
    attack = {"name": "scaled", "factor": -10, "fraction": 0.2}
    median = allreduce(aggregate="median")
    arms = {"mean": allreduce(), "median": median, "majority": median | {"byzantine": [attack | {"fraction": 0.6}]}}
    scenario = training(arms, DIGITS, 0.5, 50, workers=10) | {"byzantine": [attack]}
    (tmp_path / "attack.yaml").write_text(yaml.safe_dump(scenario, sort_keys=False))

    printed = " ".join(gossim_command("run", "attack.yaml", "--jobs=1", cwd=tmp_path).stdout.split())
    assert printed.startswith('The arm "median"')
    assert 'Diagnosis of "mean": learned nothing' in printed
    assert "the arm has Byzantine workers" in printed
    assert 'The same kind of problem occurs in "majority".' in printed
    assert "gossim tune" not in printed


def test_a_rule_that_selects_no_worker_is_not_blamed():
    results = run(training(["allreduce"], quadratic(), 0.21, 50), byzantine=[{"name": "sign_flipped", "fraction": 0}])
    assert "`gossim tune` can try others" in screen(results)


@pytest.mark.parametrize("workers", [8, 16])
def test_staleness_lowers_the_largest_stable_learning_rate(workers):
    """x ← x − ηx', where x' is τ = M − 1 updates old, is stable if η < 2 sin(π / (4τ + 2))."""
    results = run(training(["downpour", "allreduce"], quadratic(condition_number=1), 0.15, 100, workers))
    is_stable = 2 * math.sin(math.pi / (4 * workers - 2)) > 0.15
    assert set(results.diagnosis()["arm"]) == (set() if is_stable else {"downpour"})
    assert (printed_column(results, "loss")["downpour"] < 1e-6) == is_stable


def test_a_rate_that_grows_with_the_workers_keeps_the_progress_per_epoch():
    scaled = allreduce() | {"optimizer": {"learning_rate": 0.08}}
    arms = {"one": {"algorithm": "sgd", "workers": 1}, "unscaled": allreduce(), "scaled": scaled}
    results = run(training(arms, DIGITS, 0.01, 1, workers=8), until={"gradient_steps": 800})
    losses = printed_column(results, "loss")
    assert abs(losses["scaled"] - losses["one"]) < (losses["unscaled"] - losses["one"]) / 10
    assert printed_column(results, "[steps]") == {"one": 800, "unscaled": 100, "scaled": 100}


def restarting(every_s):
    return allreduce() | {"restart": {"checkpoint_every_s": every_s, "save_s": 5, "load_s": 0}}


FAILING = {
    "workers": 2,
    "until": {"steps": 2000},
    "problem": "none",
    "compute": {"time_s": 5},
    "network": FREE_LINKS,
    "faults": [{"name": "churn", "mean_up_s": 2000, "mean_down_s": 1, "parameters": "kept"}],
}


def test_the_best_checkpoint_interval_is_that_of_youngs_formula():
    """A checkpoint takes 5 s, and the job fails every 1,000 s, so the best interval is √(2 · 5 · 1,000) = 100 s."""
    results = run(FAILING, arms={f"every_{every_s}": restarting(every_s) for every_s in (10, 100, 1000)})
    assert screen(results).startswith('The arm "every_100" takes')

    # A run that ends by steps has as many useful steps as it was asked for.
    expected = (2 * 2000 / results.summary()["time_s"]).to_dict()
    assert printed_column(results, "all workers") == pytest.approx(expected, rel=PRINTED)
    assert [drawn_curves(results, "overview")[arm][-1] for arm in expected] == [2 * 2000] * 3


def test_the_details_compare_checkpoint_intervals_as_the_table_does():
    """Jobs of equal duration cost the same, so their cost cannot order them."""
    arms = {f"every_{every_s}": restarting(every_s) for every_s in (10, 100)}
    results = run(FAILING, arms=arms, until={"time_s": 3000}, prices={"worker_per_hour": 1})

    standings = results.standings()
    assert list(standings.index) == ["every_100", "every_10"]
    assert standings["median"].to_dict() == pytest.approx(printed_column(results, "all workers"), rel=PRINTED)
    assert results.sentences()[0].startswith("every_10 vs every_100, number of useful steps per second:")


def test_a_sweep_counts_useful_steps_at_points_with_and_without_restarts():
    scenario = FAILING | {"until": {"steps": 500}, "arms": ["allreduce"]}
    swept = gossim.sweep(scenario, {"restart": [None, restarting(500)["restart"]]}, quiet=True, jobs=1)
    without, repeated = swept.table["gradient_steps"]
    np.testing.assert_allclose(swept.table["useful_steps_per_s"] * swept.table["time_s"], [without, 2 * 500])
    assert repeated > 2 * 500
    assert "useful steps per second" in drawn_text(swept.plot()["sweep"])


def test_all_steps_are_useful_in_an_arm_that_ignores_the_restart():
    results = run(
        FAILING, until={"steps": 500}, restart=restarting(500)["restart"], arms=["allreduce", "sgd"], repeats=2
    )
    seeds = per_seed(results)
    np.testing.assert_allclose(seeds["useful_steps_per_s"] * seeds["time_s"], 2 * 500)
    summary = results.summary()
    assert list(summary["useful_steps_per_s"] < summary["steps_per_s"]) == [True, False]


def test_a_stored_run_says_if_its_undone_steps_are_unknown(tmp_path):
    results = run(FAILING, tmp_path, until={"steps": 500}, arms={"rare": restarting(500)})
    assert screen(gossim.Results.open(tmp_path)) == screen(results)

    path = tmp_path / "manifest.json"
    manifest = json.loads(path.read_text())
    del manifest["runs"][0]["undone_steps"]
    path.write_text(json.dumps(manifest))
    earlier = gossim.Results.open(tmp_path)
    assert "useful_steps_per_s" not in per_seed(earlier)
    assert "so the goodput decides" in screen(earlier)
    assert list(earlier.standings()["measure"]) == ["goodput"]
