"""The summary charges one average for a model that no node holds, and a target can be required to hold."""

from __future__ import annotations

import json
import math
import shutil

import numpy as np
import pytest

import gossim
from gossim.analysis import per_seed
from support.scenarios import BASE
from support.stored import unpacked

pytestmark = pytest.mark.system

M, SIZE, LATENCY_S, BANDWIDTH = 4, 100_000, 0.01, 1e6
NETWORK = {"latency_s": LATENCY_S, "bandwidth_bytes_per_s": BANDWIDTH, "sharing": "fair", "message_bytes": SIZE}
ALONE = {"alone": {"algorithm": {"name": "sgd"}}}
TASK = {**BASE, "until": {"time_s": 6}, "target": {"train_loss": 0.5}, "network": NETWORK, "arms": ALONE}


def direct_s(workers: int) -> float:
    """A reduce-scatter and an all-gather, in one round each."""
    return 2 * LATENCY_S + 2 * (workers - 1) / workers * SIZE / BANDWIDTH


def charged(results, column="time_to_{}_s"):
    rows = per_seed(results).set_index("arm")
    assert (rows["time_to_target_s"] > 0).all()
    return (rows[column.format("model")] - rows[column.format("target")]).to_dict()


def test_only_a_model_that_no_node_holds_is_charged():
    arms = {
        **ALONE,
        "gossip": {"algorithm": {"name": "gosgd_push", "push_probability": 0.1}},
        "allreduce": {
            "algorithm": {"name": "allreduce", "collective": {"name": "ring", "events": True, "barrier": False}}
        },
        "server": {"algorithm": {"name": "downpour"}},
        "one": {"algorithm": {"name": "sgd"}, "workers": 1},
    }
    prices = {"worker_per_hour": 900, "sent_per_gb": 2000}
    results = gossim.run(TASK | {"arms": arms, "prices": prices, "watts": 300, "until": {"time_s": 12}})
    seconds, sent = direct_s(M), 2 * (M - 1) * SIZE
    for column, charge in {
        "time_to_{}_s": seconds,
        "bytes_to_{}": sent,
        "cost_to_{}": M * 900 * seconds / 3600 + 2000 * sent / 1e9,
        "energy_to_{}_kwh": M * 300 * seconds / 3.6e6,
    }.items():
        assert charged(results, column) == pytest.approx(dict.fromkeys(arms, 0) | {"alone": charge, "gossip": charge})
    assert "The time includes a final all-reduce" in " ".join(repr(results).split())
    verdicts = results.sentences()[: len(arms) - 1]
    assert all("alone spends 0.17 s on the final average" in verdict for verdict in verdicts)


@pytest.mark.parametrize(("period", "charge"), [(5, 0), (1000, 2e-9)])
def test_workers_that_have_just_averaged_hold_the_model(period, charge):
    network = {"latency_s": 1e-9, "bandwidth_bytes_per_s": None}
    arms = {"local": {"algorithm": {"name": "local_sgd", "period": period}}}
    timing = {"compute": {"time_s": 0.1}, "probe": {"every_s": 0.501}, "network": network}
    assert charged(gossim.run(TASK | timing | {"arms": arms}))["local"] == pytest.approx(charge, abs=1e-12)


def test_local_models_need_no_average():
    own = {"probe": {"every_s": 0.25, "own_models": True}, "target": {"own_train_loss": 0.5}}
    assert charged(gossim.run(TASK | own)) == {"alone": 0}


def test_only_the_workers_that_are_up_take_part():
    crash = {"faults": [{"name": "crash", "workers": [1], "at_s": 0.1}]}
    assert charged(gossim.run(TASK | crash))["alone"] == pytest.approx(direct_s(M - 1))


def test_byzantine_workers_take_no_part():
    faulty = {"byzantine": {"name": "sign_flipped", "workers": [1]}}
    assert charged(gossim.run(TASK | faulty, quiet=True))["alone"] == pytest.approx(direct_s(M - 1))


def test_the_slowest_link_between_continents_sets_the_time():
    far = {"workers": 3, "network": {"places": {"us": 1, "europe": 1, "asia": 1}, "message_bytes": 14 * 10**9}}
    assert charged(gossim.run(TASK | far))["alone"] == pytest.approx(2 * (14e9 / 3 / (0.08e9 / 8) + 0.2531 / 2))


def test_the_average_waits_for_a_partition_and_cannot_cross_a_dead_network():
    split = NETWORK | {"partitions": [{"from_s": 0, "until_s": 1e6, "groups": [[0], [1, 2, 3]]}]}
    assert 1e6 < per_seed(gossim.run(TASK | {"network": split}))["time_to_model_s"].item() < 1e6 + 1
    assert charged(gossim.run(TASK | {"network": NETWORK | {"loss": 1}}, quiet=True)) == {"alone": math.inf}


def test_a_run_records_a_charge_that_depends_on_files(tmp_path):
    matrix, out = tmp_path / "latency.csv", tmp_path / "run"
    np.savetxt(matrix, LATENCY_S * (1 - np.eye(M)), delimiter=",")
    arms = ALONE | {"allreduce": {"algorithm": {"name": "allreduce"}}}
    task = TASK | {"network": NETWORK | {"latency_s": {"matrix": str(matrix)}}, "arms": arms, "until": {"time_s": 12}}
    gossim.run(task, out, figures=False, quiet=True)
    expected = pytest.approx({"alone": direct_s(M), "allreduce": 0})
    assert charged(gossim.Results.open(out)) == expected

    manifest = json.loads((out / "manifest.json").read_text())  # as the releases wrote it
    manifest["runs"] = [{k: v for k, v in entry.items() if k != "final_average"} for entry in manifest["runs"]]
    (out / "manifest.json").write_text(json.dumps(manifest))
    assert charged(gossim.Results.open(out, imports=True)) == expected
    stored = gossim.Results.open(out)
    assert math.isnan(charged(stored)["alone"])
    assert "unknown for alone: the run did not record it, and computing it needs the files" in stored.sentences()[-1]
    np.savetxt(matrix, 1 - np.eye(M), delimiter=",")
    assert "have changed since" in gossim.Results.open(out, imports=True).sentences()[-1]


@pytest.mark.parametrize("stored", ["0.1/whole", "0.2/finished"])
def test_runs_of_the_releases_get_the_column(stored, tmp_path):
    release, run = stored.split("/")
    results = gossim.Results.open(shutil.copytree(unpacked(release) / run, tmp_path / "run"))
    push = per_seed(results).query("arm == 'push'").dropna(subset="time_to_target_s")
    charges = push["time_to_model_s"] - push["time_to_target_s"]
    assert len(charges)
    for charge in charges:  # 12 bytes, among three workers, or two while one is down
        assert any(charge == pytest.approx(0.02 + 2 * (m - 1) / m * 12 / 1e5) for m in (2, 3))


def test_a_sweep_has_the_column():
    table = gossim.sweep(TASK | {"sweep": {"workers": [2, 4]}}, jobs=1).table
    assert list(table["time_to_model_s"] - table["time_to_target_s"]) == pytest.approx([direct_s(2), direct_s(4)])


NOISY = TASK | {
    "workers": 1,
    "repeats": 3,
    "problem": {"model": {"name": "quadratic", "dim": 2, "gradient_noise": 1.5}},
    "optimizer": {"learning_rate": 0.1},
    "target": {"train_loss": 0.15, "hold_probes": 3},
}


def test_a_target_must_hold_for_consecutive_probes():
    results, earlier = gossim.run(NOISY), 0
    for row in per_seed(results).itertuples():
        probes = results.probes[results.probes["seed"] == row.seed]
        met = list(probes["train_loss"] <= 0.15)
        first = next((place for place in range(len(met)) if met[place : place + 3] == [True] * 3), None)
        assert row.time_to_target_s == pytest.approx(
            math.nan if first is None else probes["time_s"].iloc[first], nan_ok=True
        )
        earlier += first is not None and met.index(True) < first
    assert earlier
    with pytest.raises(gossim.ScenarioError, match="must have exactly one"):
        gossim.load(NOISY | {"target": {"hold_probes": 3}})


def test_pruning_chooses_the_same_rate_for_a_target_that_must_hold():
    over = {"optimizer.learning_rate": [0.01, 0.03, 0.06, 0.1, 0.15]}
    full, pruned = (gossim.tune(NOISY, over, prune=prune, quiet=True) for prune in (False, True))
    assert pruned.chosen == full.chosen
    assert full.criterion == "time to train loss 0.15 for 3 probes"
    assert (pruned.trials["status"] == "pruned").any()


@pytest.mark.slow
def test_a_running_average_can_be_the_target():
    arms = {
        "local": {"algorithm": {"name": "local_sgd", "period": 5}},
        "allreduce": {"algorithm": {"name": "allreduce"}},
    }
    task = TASK | {"arms": arms, "compute": {"time_s": 0.1}, "target": {"averaged_train_loss": 0.5}}
    task["network"] = {"latency_s": 1e-9, "bandwidth_bytes_per_s": None}
    task["probe"] = {"every_s": 0.501, "running_average": True}
    over = {"optimizer.learning_rate": [0.003, 0.02, 0.1]}
    full, pruned = (gossim.tune(task, over, seeds=2, prune=prune, quiet=True) for prune in (False, True))
    assert pruned.chosen == full.chosen
    # The workers of local SGD agree at every probe, so each can form the running average from its own parameters.
    assert charged(full.results) == {"local": 0, "allreduce": 0}
    between_rounds = gossim.run(full.results.scenario.override({"probe.every_s": 0.2505}))
    assert charged(between_rounds) == pytest.approx({"local": 2e-9, "allreduce": 0}, abs=1e-12)
