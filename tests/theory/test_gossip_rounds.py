"""D-PSGD with k gossip rounds per step applies Wᵏ, pays for each round, and is unchanged with one."""

from __future__ import annotations

import numpy as np
import pytest

import gossim
from gossim.algorithms.dpsgd import DPSGD
from gossim.profiling import Stopwatch
from support.interrupted import NEVER, Stopped

WORKERS = 8
STEPS = 6
RATE = 0.1
SPECTRUM = np.array([1.0, 3.0])
OPTIMA = np.random.default_rng(0).normal(size=(WORKERS, 2))
ORDERS = ["combine_then_adapt", "adapt_then_combine"]

SCENARIO = {
    "workers": WORKERS,
    "topology": "ring",
    "until": {"steps": STEPS},
    "dtype": "float64",
    "problem": {"model": {"name": "quadratic", "spectrum": SPECTRUM.tolist(), "optimum": OPTIMA.tolist()}},
    "optimizer": {"learning_rate": RATE},
}
CLUSTER = {"compute": {"time_s": 0.1}, "network": {"latency_s": 0.03, "bandwidth_bytes_per_s": None}}


def run(algorithm, changes=None, **options):
    scenario = SCENARIO | {"arms": {"arm": {"algorithm": algorithm}}} | (changes or {})
    return gossim.run(scenario, quiet=True, jobs=1, **options)


def dpsgd(order, rounds):
    return {"name": "dpsgd", "order": order, "gossip_rounds": rounds}


def in_numpy(order, rounds):
    identity = np.eye(WORKERS)
    ring = (identity + np.roll(identity, 1, axis=0) + np.roll(identity, -1, axis=0)) / 3
    power = np.linalg.matrix_power(ring, rounds)
    x = np.zeros((WORKERS, 2))
    for _ in range(STEPS):
        step = RATE * SPECTRUM * (x - OPTIMA)
        x = power @ (x - step) if order == "adapt_then_combine" else power @ x - step
    return x


@pytest.mark.parametrize("order", ORDERS)
@pytest.mark.parametrize("path", ["lockstep", "batched", "reference"])
def test_both_orders_apply_the_power_of_the_matrix(order, path):
    changes = {} if path == "lockstep" else CLUSTER
    stopwatch = Stopwatch()
    results = run(dpsgd(order, 3), changes, executor=path.replace("lockstep", "batched"), stopwatch=stopwatch)
    np.testing.assert_allclose(results.values()[-1], in_numpy(order, 3), atol=1e-12)
    assert ("in lockstep" in stopwatch.paths) == (path == "lockstep")


@pytest.mark.parametrize(("order", "step_s"), [(ORDERS[0], 0.1 + 2 * 0.03), (ORDERS[1], 0.1 + 3 * 0.03)])
def test_each_round_is_sent_and_only_the_first_overlaps(order, step_s):
    last = run(dpsgd(order, 3), CLUSTER).probes.iloc[-1]
    assert last["time_s"] == pytest.approx(STEPS * step_s)

    assert last["messages_sent"] == STEPS * 3 * WORKERS * 2


def test_three_rounds_on_the_one_peer_exponential_graph_are_an_exact_average():
    gossip = run(dpsgd("adapt_then_combine", 3), {"topology": "one_peer_exponential"})
    local_sgd = run({"name": "local_sgd", "period": 1}, {"topology": "complete"})
    np.testing.assert_allclose(gossip.values(), local_sgd.values(), atol=1e-12)


@pytest.mark.parametrize("order", ORDERS)
def test_a_recovered_worker_steps_in_the_same_round_as_the_others(order):
    crash = {"name": "crash", "workers": [0], "at_s": 0.5, "back_after_s": 1.03, "parameters": "kept"}
    timed = CLUSTER | {"until": {"time_s": 20}, "heartbeat_timeout_s": 0.2}
    timed["probe"] = {"every_s": 10, "recovery": False}
    steps = [run(dpsgd(order, 3), timed | {"faults": faults}).probes["gradient_steps"] for faults in ([], [crash])]
    undisturbed, recovered = (each.diff().iloc[-1] for each in steps)
    assert recovered == pytest.approx(undisturbed, abs=WORKERS)


@pytest.mark.system
@pytest.mark.parametrize("order", ORDERS)
def test_real_processes_apply_it_too(order):
    results = run(dpsgd(order, 3), CLUSTER | {"probe": {"every_s": 100}}, real=True, verify=True)
    assert results.manifest["runs"][0]["verified"]["snapshots"] == 2 * WORKERS
    if order == "combine_then_adapt":  # a real run ends with its last step, which the other order takes first
        np.testing.assert_allclose(results.values()[-1], in_numpy(order, 3), atol=1e-12)


@pytest.mark.parametrize("order", ORDERS)
def test_a_resumed_run_is_the_whole_run(order, tmp_path, pretend):
    pretend.checkpoints_after(gradients=WORKERS)
    with pytest.raises(KeyboardInterrupt):
        run(dpsgd(order, 3), CLUSTER, out=tmp_path, checkpoint_every_s=0, progress=Stopped(0, 0.5))
    progress = Stopped(NEVER)
    resumed = run(dpsgd(order, 3), CLUSTER, out=tmp_path, progress=progress)
    assert progress.resumed_after
    assert resumed.probes.equals(run(dpsgd(order, 3), CLUSTER).probes)


def test_one_round_is_the_default():
    stated, default = (run(algorithm).scenario.to_yaml() for algorithm in (dpsgd(ORDERS[1], 1), "dpsgd"))
    assert stated == default


class WithField(DPSGD):
    gossip_rounds: int = 3


class WithRequiredField(DPSGD):
    gossip_rounds: int

    def worker(self, w):
        while self.gossip_rounds == 3:
            yield from w.local_steps(1)
            w.x = yield from self.average(w)
            yield from self.further_rounds(w)


class Plain(DPSGD):
    pass


@pytest.mark.parametrize(
    "algorithm",
    [WithField(), WithRequiredField(gossip_rounds=3), Plain(gossip_rounds=3)],
    ids=["field", "required field", "inherited"],
)
def test_a_subclass_has_the_rounds(algorithm):
    np.testing.assert_allclose(run(algorithm).values()[-1], in_numpy(ORDERS[1], 3), atol=1e-12)
