"""`until.steps` finishes its last round, whatever the latency, and never waits forever."""

from __future__ import annotations

import pytest

import gossim
from gossim.algorithms import ALGORITHMS as REGISTRY
from support.algorithms import ALGORITHMS
from support.scenarios import BASE

pytestmark = pytest.mark.system

STEPS = 6
IN_ROUNDS = ["allreduce", "local_sgd", "diloco", "slowmo", "dpsgd", "sgp", "gossip_pga", "gradient_tracking", "choco"]
IN_ROUNDS += ["d2", "extra", "moshpit", "noloco", "relay_sgd", "scaffold", "demo", "qg_dsgdm"]
LOST = {
    "crash": {"faults": [{"name": "crash", "workers": [3], "at_s": 1.05}], "network.latency_s": 0.1},
    "partition": {
        "network.partitions": [{"groups": [[0, 1], [2, 3]], "from_s": 0.9, "until_s": 1e9}],
        "network.resend": True,
    },
}


class TwoGradients(gossim.Algorithm):
    def worker(self, w):
        while True:
            yield from w.compute_gradient()
            gradient = yield from w.compute_gradient(batch="same")
            w.step((yield from w.all_mean(gradient)))


class Pausing(gossim.Algorithm):
    def worker(self, w):
        while True:
            gradient = yield from w.compute_gradient()
            yield w.wait(0.01 + w.index)
            w.step((yield from w.all_mean(gradient)))


class Repeating(gossim.Algorithm):
    def worker(self, w):
        while True:
            yield from w.local_steps(1)
            for _ in range(3):
                w.x = yield from w.gossip(w.x)


class Endless(gossim.Algorithm):
    def worker(self, w):
        yield from w.local_steps(STEPS)
        while True:
            w.x = yield from w.gossip(w.x)


def last_probe(algorithm, latency_s, **changes):
    network = {"latency_s": latency_s, "bandwidth_bytes_per_s": None}
    cluster = {"until": {"steps": STEPS}, "compute": {"time_s": 1}, "network": network}
    scenario = gossim.load(BASE | cluster | {"arms": [algorithm]}).override(changes)
    return gossim.run(scenario, quiet=True).probes.iloc[-1]


@pytest.mark.parametrize("name", IN_ROUNDS)
def test_the_result_does_not_depend_on_the_latency(name):
    free, slow = (last_probe(ALGORITHMS[name], latency_s) for latency_s in (0, 2.5))
    for column in ("gradient_steps", "train_loss", "consensus_distance"):
        assert slow[column] == pytest.approx(free[column], abs=1e-12)


@pytest.mark.parametrize("algorithm", [TwoGradients, Pausing, Repeating])
@pytest.mark.parametrize("latency_s", [0, 3])
def test_a_round_may_have_further_work(algorithm, latency_s):
    last = last_probe(algorithm, latency_s)
    assert last["gradient_steps"] == 4 * STEPS
    assert last["train_loss"] == pytest.approx(last_probe("allreduce", 0)["train_loss"])
    assert last["consensus_distance"] < 1e-12


@pytest.mark.parametrize("name", ALGORITHMS)
def test_every_algorithm_ends_soon_after_its_last_step(name):
    changes = {"compute": BASE["compute"]}
    cut = last_probe(ALGORITHMS[name], 0.05, **changes, until={"gradient_steps": 4 * STEPS})
    last = last_probe(ALGORITHMS[name], 0.05, **changes)
    assert last["gradient_steps"] == cut["gradient_steps"]
    assert cut["time_s"] <= last["time_s"] <= cut["time_s"] + 12 * 0.05  # two ring all-reduces


@pytest.mark.parametrize("cause", LOST)
def test_a_peer_that_cannot_answer_is_not_awaited(cause):
    assert last_probe(Repeating, 0.1, **LOST[cause], until={"steps": 1})["time_s"] < 1.4


def test_endless_communication_is_cut_off():
    assert last_probe(Endless, 0.001)["time_s"] < STEPS + 2


@pytest.mark.parametrize("name", ALGORITHMS)
def test_one_more_step_does_not_bring_in_a_whole_period(name):
    """On a shallow bowl, every step makes the same progress, so the fall of the loss counts the steps in the model."""
    section = ALGORITHMS[name] | {key: 6 for key in ("period", "local_steps") if key in REGISTRY[name].model_fields}
    changes = {"problem": {"model": {"name": "quadratic", "condition_number": 1}}, "optimizer": {"learning_rate": 1e-4}}
    start, exact, longer = (last_probe(section, 0.01, **changes, until={"steps": n})["train_loss"] for n in (1, 24, 25))
    assert abs(exact - longer) <= 0.2 * abs(start - exact) + 1e-12  # a period would add a quarter or a third


def test_dense_probes_do_not_cut_a_long_last_round_short(monkeypatch):
    monkeypatch.setattr("gossim.timing.nodes.last_round.MAX_INSTANTS", 0)
    sparse, dense = (
        last_probe({"name": "local_sgd", "period": STEPS}, 30, probe={"every_s": every_s, "thin_after": None})
        for every_s in (1000, 0.15)
    )
    assert dense.time_s == sparse.time_s
    assert dense.consensus_distance == pytest.approx(sparse.consensus_distance, abs=1e-12)


def test_a_last_round_is_finished_however_often_a_restart_repeats_it(monkeypatch):
    """Each of 30 crashes interrupts the all-reduce. The last repair ends at 60 s, before a step and an all-reduce."""
    monkeypatch.setattr("gossim.timing.nodes.last_round.MAX_INSTANTS", 0)
    crash = {"name": "crash", "workers": [1], "back_after_s": 0.5, "parameters": "kept"}
    scenario = {
        "workers": 2,
        "until": {"steps": 1},
        "problem": {"model": {"name": "quadratic", "dim": 2, "optimum": {"distribution": "norm"}}},
        "optimizer": {"learning_rate": 0.1},
        "compute": {"time_s": 1},
        "network": {"latency_s": 1},
        "faults": [crash | {"at_s": 1.5 + 2 * number} for number in range(30)],
        "restart": {"checkpoint_every_s": 1000, "load_s": 0},
        "probe": {"every_s": 0.1, "recovery": False},
        "arms": [{"name": "local_sgd", "period": 1}],
    }
    last = gossim.run(scenario, quiet=True, jobs=1).probes.iloc[-1]
    assert last.time_s == pytest.approx(60 + 1 + 2)
    assert last.consensus_distance == pytest.approx(0, abs=1e-6)


@pytest.mark.parametrize("seed", range(4))
def test_a_collective_without_a_barrier_does_not_wait_for_a_step_after_the_last(seed):
    """A member of such a collective begins to send before its partner has finished its steps."""
    collective = {"name": "ring", "events": True, "barrier": False}
    algorithm = {"name": "prague", "group_size": 2, "period": 2, "collective": collective}
    changes = {
        "seed": seed,
        "until.steps": 5,
        "until.time_s": 100,
        "compute.stragglers": [{"workers": [0], "factor": 2.3}],
    }
    last = last_probe(algorithm, 0.01, **changes)
    assert last["gradient_steps"] in range(20, 24)
    assert last["time_s"] < 5 * 2.3
