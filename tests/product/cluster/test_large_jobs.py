"""Times from the work, money, energy, places and restarts, against numbers worked out by hand."""

from __future__ import annotations

import math
from unittest.mock import patch

import pytest

import gossim
from gossim import InputError, Results, ScenarioError
from gossim.testing import trajectory
from support.algorithms import ALGORITHMS
from support.commands import gossim_command, measure_command
from support.drawing import figure_of
from support.files import read_yaml
from support.problems import PROBLEMS
from support.scenarios import DIGITS, only_arm, scenario

pytestmark = pytest.mark.system

FREE = {"latency_s": 0.0, "bandwidth_bytes_per_s": None, "message_bytes": 10**9}
ALLREDUCE, SILENT = {"name": "allreduce"}, {"name": "gosgd_push", "push_probability": 0}


def clock(**sections):
    return gossim.run(scenario(**{"network": FREE, "compute": {"time_s": 1.0}, **sections}), gradients=False)


def test_a_step_grows_with_the_batch_of_its_worker():
    compute = {"time_s": {"fixed_s": "10 ms", "per_sample_s": "1 ms"}, "stragglers": [{"workers": [3], "factor": 2}]}
    problem = {"model": {"name": "logistic"}, "data": DIGITS, "batch_size": [10, 40, 90, 90]}
    results = clock(algorithm=SILENT, compute=compute, problem=problem, until={"time_s": 1})
    assert results.workers.tail(4)["steps"].tolist() == [50, 20, 10, 5]


def seconds_of(model, data=DIGITS):
    compute = {"time_s": {"flops_per_s": 2, "efficiency": 0.5}}
    return only_arm(problem={"model": model, "data": data, "batch_size": 7}, compute=compute).work_s(0)


def test_operations_are_counted_or_rejected():
    assert seconds_of({"name": "mlp", "hidden": [5]}) == 7 * (4 * 64 * 5 + 6 * 5 * 10)  # inputs need no gradient
    gpt = seconds_of({"name": "gpt", "layers": 1, "width": 8, "heads": 2}, {"name": "python_source", "context": 4})
    assert gpt == 7 * 4 * 6 * (12 * 8**2 + 2 * 4 * 8 + 8 * 256)
    with pytest.raises(InputError, match="cannot count the operations of LSTM"):
        seconds_of({"name": "lstm"})


def test_measured_gradients_are_fitted(capsys):
    with patch("gossim.problems.work.time_gradient", lambda *given: 0.004 + 0.001 * given[3]):
        measure_command("--scenario", "straggler")
    assert read_yaml(capsys.readouterr().out) == {"compute": {"time_s": {"fixed_s": 0.004, "per_sample_s": 0.001}}}
    measure_command("--scenario", "straggler", "--repeats", "1")
    assert (
        scenario(compute=read_yaml(capsys.readouterr().out.splitlines()[-1][1:]), problem=PROBLEMS["logistic"]).work_s(
            0
        )
        > 0
    )


@pytest.mark.parametrize(
    ("algorithm", "within_gb", "between_gb"),
    [
        (ALLREDUCE, 3, 3),
        ({**ALLREDUCE, "collective": "direct"}, 2, 4),
        ({**ALLREDUCE, "collective": {"name": "direct", "events": True}}, 2, 4),
        ({"name": "sgp"}, 4, 8),
        ({"name": "downpour"}, 4, 4),
    ],
)
def test_the_bill_of_one_round(algorithm, within_gb, between_gb):
    prices = {"worker_per_hour": [1, 2, 3, 4], "sent_per_gb": 0.5, "between_regions_per_gb": 100}
    network = {"places": {"us": 2, "asia": 2}, "message_bytes": "1 GB"}
    times = {"compute": {"time_s": "20 min"}, "until": {"time_s": "30 min"}, "probe": {"every_s": 600}}
    last = clock(algorithm=algorithm, prices=prices, watts=250, network=network, **times).probes.iloc[-1]
    assert (last["cost"], last["energy_kwh"]) == pytest.approx((5 + 0.5 * within_gb + 100 * between_gb, 0.5))


@pytest.mark.parametrize(("until", "end_s"), [({"cost": 14.4}, 2.4), ({"cost": 16}, 3), ({"energy_kwh": 4.4}, 1.1)])
def test_a_run_ends_when_its_budget_is_spent(until, end_s):
    prices = {"worker_per_hour": 900, "sent_per_gb": 1}  # 1 for each second, and 6 at its end
    results = clock(algorithm=ALLREDUCE, prices=prices, watts=3.6e6, until=until, probe={"every_s": 1.3})
    assert results.probes["time_s"].iloc[-1] == pytest.approx(end_s)


def test_cost_is_stored_summed_up_and_drawn(tmp_path):
    gossim.run(scenario(prices={"worker_per_hour": 1800, "currency": "$"}, target={"train_loss": 2}), tmp_path)
    results = Results.open(tmp_path)
    assert results.summary()["cost_to_target"].item() == 2 * results.summary()["time_to_target_s"].item()
    assert "cost to" in repr(results)
    assert "[$]" in repr(results)
    assert figure_of(results, "loss_by_cost").axes[0].get_xlabel() == r"cost [\$]"


def test_the_published_case_across_continents():
    results = gossim.run("continents")
    assert gossim.load(results.scenario.to_data()) == results.scenario
    averaging_s = results.activities.groupby("arm")["sending_s"].mean()
    assert averaging_s[["us_2", "us_8"]].tolist() == pytest.approx([14.3, 21.6], abs=0.02)
    assert averaging_s["us_europe"] == pytest.approx(8 * 1.1202 / 0.21 + 2 * 2.283 + 0.1031)
    assert averaging_s["continents"] == pytest.approx(2 * 1.1202 / 0.07 + 2 * 2.283 + 0.272)


def crash(at_s, worker=1):
    return {"name": "crash", "workers": [worker], "at_s": at_s, "back_after_s": 2, "parameters": "reset"}


def test_restart_times_match_hand_calculation():
    """Saved at 3.5 and 7; down from 8.5, again while loading, until 14; six of ten rounds are left of before."""
    restart = {"checkpoint_every_s": 3, "load_s": 1, "save_s": 0.5}
    last = clock(algorithm=ALLREDUCE, restart=restart, faults=[crash(8.5), crash(11, 2)]).probes.iloc[-1]
    assert last[["time_s", "gradient_steps", "goodput"]].tolist() == pytest.approx([18.5, 44, 10 / 18.5])


@pytest.mark.sample("allreduce-sgd", "diloco-sgd")
@pytest.mark.parametrize(
    "optimizer", [{}, {"name": "adam", "schedule": {"name": "cosine", "over_steps": 40}}], ids=["sgd", "adam"]
)
@pytest.mark.parametrize("name", ["allreduce", "local_sgd", "diloco"])
def test_restarts_do_not_change_the_training_result(name, optimizer):
    same = {
        "algorithm": ALGORITHMS[name],
        "optimizer": {"learning_rate": 0.05, **optimizer},
        "until": {"gradient_steps": 120},
    }
    faults = [{"name": "failures", "mean_time_to_failure_s": 4, "repair_s": 0.1}]
    world, _, rows = trajectory(only_arm(**same, faults=faults, restart={"checkpoint_every_s": 0.5, "load_s": 0.1}))
    assert world.gradient_steps > 130
    assert rows[-1].equal(trajectory(only_arm(**same))[2][-1])


def test_repeated_gradients_are_weighted_only_once(tmp_path):
    restart, until = {"checkpoint_every_s": 9, "load_s": 1}, {"gradient_steps": 40}
    results = gossim.run(scenario(algorithm=ALLREDUCE, restart=restart, faults=[crash(1)], until=until), tmp_path)
    weights = results.weights("arm")
    assert weights.gradients.dropna().duplicated(["worker", "step"]).any()
    assert weights.sums["workers"][:10].tolist() == [4] * 10
    assert weights.sums["a_sum"][:10].tolist() == pytest.approx([1] * 10)
    assert gossim_command("weights", tmp_path).returncode == 0


def test_goodput_is_that_of_the_closed_form():
    """Work of τ between checkpoints takes (e^(λτ) − 1)/λ on average, if failures cost nothing else (Daly 2006)."""
    faults = [{"name": "failures", "mean_time_to_failure_s": 24, "machines_per_worker": 3, "repair_s": 1e-6}]
    restart, times = {"checkpoint_every_s": 2, "load_s": 0}, {"until": {"time_s": 300}, "probe": {"every_s": 300}}
    row = clock(algorithm=ALLREDUCE, workers=2, faults=faults, restart=restart, repeats=8, **times).summary().iloc[0]
    assert row["goodput"] == pytest.approx(0.5 / math.expm1(0.5), abs=3 * row["goodput_se"])


@pytest.mark.parametrize(
    ("sections", "words"),
    [
        ({"network": {"places": {"us": 2, "eruope": 2}}}, "did you mean 'europe'"),
        ({"network": {"places": {"us": 3}}}, "has 3 of 4 workers"),
        ({"network": {"places": {"us": 6}}}, "places has 6 workers"),
        ({"until": {"cost": 3}}, "needs prices.worker_per_hour"),
        ({"watts": [1, 2]}, "one value for each of 4"),
        ({"prices": {"worker_per_hour": 1, "between_regions_per_gb": 1}}, "regions or places"),
        ({"compute": {"time_s": {"per_sample_s": 1}}}, "samples_per_gradient"),
    ],
)
def test_invalid_settings_are_rejected(sections, words):
    with pytest.raises(ScenarioError, match=words):
        scenario(**sections)


@pytest.mark.parametrize(("name", "steps"), [("gosgd_push", 3 * 25 + 4 + 10), ("allreduce", 4 * 4 + 3 + 4 * 10)])
def test_waiting_for_a_failed_worker_does_not_count_as_goodput(name, steps):
    faults = [
        {"name": "crash", "workers": [0], "at_s": 4.5, "back_after_s": 10, "parameters": "kept"},
        {"name": "failures", "mean_time_to_failure_s": 1e12, "repair_s": 1},
    ]
    settings = scenario(
        algorithm=ALGORITHMS[name],
        faults=faults,
        network=FREE,
        compute={"time_s": 1},
        until={"time_s": 25},
        problem=None,
    )
    assert gossim.run(settings).probes["goodput"].iloc[-1] == pytest.approx(steps / 100)
