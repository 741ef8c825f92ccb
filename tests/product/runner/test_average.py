"""`gossim.average`: its forms of input, and its numbers against powers of W and against `gossim.run`."""

from __future__ import annotations

import subprocess
import sys

import networkx as nx
import numpy as np
import pandas as pd
import pytest
import scipy.sparse
import torch

import gossim
from gossim.algorithms import ALGORITHMS
from support.averaging import ring
from support.speed import LONGEST_S

X0 = np.array([3.0, -1.0, 4.0, 1.0, 5.0, 9.0])
RING = nx.cycle_graph(6)
LINKS = nx.to_numpy_array(RING)
CHURN = {"name": "churn", "mean_up_s": 9, "mean_down_s": 1, "parameters": "kept"}


class Gossip(gossim.Algorithm):
    """Move towards Wx, without taking steps."""

    share: float = 1.0

    def worker(self, w):
        while True:
            w.x = (1 - self.share) * w.x + self.share * (yield from w.gossip(w.x))


class Stepping(gossim.Algorithm):
    """Take a step, and then average. `clamp` needs a tensor."""

    with_torch: bool = False

    def worker(self, w):
        while True:
            yield from w.compute_gradient()
            w.x = yield from w.gossip(w.x)
            if self.with_torch:
                w.x = w.x.map(lambda x: torch.clamp(x, max=100))


def powers(matrix, x0, rounds):
    return np.array([np.linalg.matrix_power(matrix, t) @ np.reshape(x0, (len(x0), -1)) for t in range(rounds + 1)])


@pytest.mark.parametrize(
    "graph",
    [
        "ring",
        {"name": "ring"},
        RING,
        LINKS,
        LINKS.astype(bool),
        LINKS.astype(int).tolist(),
        LINKS + np.eye(6),
        scipy.sparse.csr_array(LINKS),
        nx.to_pandas_adjacency(RING),
        ring(6),
        ring(6).tolist(),
    ],
)
def test_every_form_of_a_ring_gives_the_powers_of_its_matrix(graph, caplog):
    np.testing.assert_allclose(gossim.average(X0, graph, 4).values(), powers(ring(6), X0, 4), rtol=1e-14)
    assert not caplog.text


@pytest.mark.parametrize("x0", [range(6), tuple(X0), list(np.eye(6)), np.eye(6)[:, :2], pd.Series(X0), torch.arange(6)])
def test_every_form_of_the_values(x0):
    np.testing.assert_allclose(gossim.average(x0, rounds=2).values(), powers(ring(6), np.asarray(x0), 2), rtol=1e-14)


@pytest.mark.parametrize(
    ("algorithm", "share"),
    [
        (ALGORITHMS["dpsgd"], 1),
        (ALGORITHMS["dpsgd"](), 1),
        ({"name": "sgp"}, 1),
        (Gossip, 1),
        (Gossip(share=0.5), 0.5),
        ({"name": Gossip, "share": 0.5}, 0.5),
        (Stepping, 1),
        (Stepping(with_torch=True), 1),
    ],
)
def test_every_form_of_an_algorithm_takes_one_round_per_probe(algorithm, share):
    results = gossim.average(X0, rounds=3, algorithm=algorithm)
    expected = powers((1 - share) * np.eye(6) + share * ring(6), X0, 3)
    np.testing.assert_allclose(results.values(), expected, rtol=1e-14)
    np.testing.assert_allclose(gossim.run(results.scenario, executor="batched").values(), expected, rtol=1e-14)


@pytest.mark.parametrize(
    "options",
    [
        {"probe": {"pairwise": True, "modes": True, "layers": True}},
        {"algorithm": "gosgd_push", "network": {"loss": 0.2}, "seed": 3},
        {"algorithm": "adpsgd", "compute": {"time_s": {"distribution": "expon"}}},
        {"byzantine": {"name": "stuck", "workers": [0]}, "network": {"noise": 0.1}},
        {
            "faults": [{"name": "churn", "mean_up_s": 3, "mean_down_s": 1, "parameters": "kept"}],
            "algorithm": "gosgd_push",
        },
    ],
)
def test_all_tables_are_those_of_run(options):
    results = gossim.average(np.random.default_rng(0).normal(size=(6, 3)), rounds=8, **options)
    again = gossim.run(results.scenario, executor="batched")
    assert (results.manifest["executor"], again.manifest["executor"]) == ("numpy", "batched")
    np.testing.assert_allclose(results.values(), again.values(), rtol=0, atol=1e-12)
    for table in ("probes", "workers", "timeline", "exchanges", "pairwise", "modes", "layers"):
        pd.testing.assert_frame_equal(getattr(results, table), getattr(again, table), rtol=1e-12, atol=1e-12)


@pytest.mark.parametrize("algorithm", ["dpsgd", {"name": "adpsgd"}, "gosgd_pull", ALGORITHMS["dpsgd"]()])
@pytest.mark.parametrize("sections", [{"network": {"loss": 0.2}}, {"faults": [CHURN]}])
def test_an_algorithm_that_needs_a_timeout_gets_one_round(algorithm, sections, caplog):
    results = gossim.average(X0, algorithm=algorithm, **sections)
    (arm,) = results.scenario.arms.values()
    assert arm.algorithm.timeout_s == 1
    assert "needs a timeout_s" in caplog.text
    assert results.values()[-1].std() < X0.std() / 2


@pytest.mark.parametrize(("algorithm", "timeout_s"), [({"name": "dpsgd", "timeout_s": 3}, 3), ("local_sgd", None)])
def test_a_timeout_that_is_stated_or_not_needed_is_unchanged(algorithm, timeout_s):
    (arm,) = gossim.average(X0, rounds=2, algorithm=algorithm, faults=[CHURN]).scenario.arms.values()
    assert arm.algorithm.timeout_s == timeout_s


@pytest.mark.parametrize("container", [list, tuple])
@pytest.mark.parametrize("form", [np.array, np.ndarray.tolist, pd.DataFrame, scipy.sparse.csr_array])
def test_a_sequence_of_matrices_is_used_in_turn(container, form):
    first = np.kron(np.eye(3), np.full((2, 2), 0.5))
    second = np.roll(first, (1, 1), axis=(0, 1))
    expected = [X0, first @ X0, second @ first @ X0, first @ second @ first @ X0]
    for graph in ([form(first), form(second)], [form(first), second]):
        np.testing.assert_allclose(gossim.average(X0, container(graph), 3).values()[:, :, 0], expected)


def test_a_matrix_with_two_readings_gets_a_warning(caplog):
    cycle = nx.cycle_graph(6, nx.DiGraph)
    by_matrix = gossim.average(X0, nx.to_numpy_array(cycle), rounds=3)
    assert "could also be a mixing matrix" in caplog.text
    assert "i sends to j" in caplog.text
    assert np.array_equal(by_matrix.values(), gossim.average(X0, cycle, rounds=3, algorithm="sgp").values())


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"x0": 3}, "x0 = 3: must be a list"),
        ({"x0": []}, "must be a list"),
        ({"x0": [1, float("nan")]}, "finite number"),
        ({"x0": np.ones((6, 2, 2))}, "has the shape"),
        ({"rounds": 2.5}, "rounds = 2.5: must be an integer"),
        ({"graph": "rign"}, "did you mean 'ring'"),
        ({"graph": nx.path_graph(7)}, "has 7 nodes, but x0 has values for 6"),
        ({"graph": ring(5)}, "has 5 rows, but there are 6 workers"),
        ({"graph": [ring(6), ring(5)]}, r"graph\[1\]: must be a mixing matrix of 6 × 6 numbers"),
        ({"graph": [ring(6), [[1, 0], [1]]]}, r"graph\[1\]: must be a mixing matrix"),
        ({"graph": [RING, ring(6)]}, r"graph\[0\]: must be a mixing matrix"),
        ({"graph": 2 * LINKS}, "neither a mixing matrix"),
        ({"graph": np.eye(6)}, "not connected"),
        ({"algorithm": "dpsg"}, "did you mean 'dpsgd'"),
        ({"algorithm": "allreduce"}, "cannot average values"),
        ({"topology": "star"}, "is set by the argument `graph`"),
        ({"sead": 1}, "did you mean 'seed'"),
    ],
)
def test_bad_input_is_named(arguments, message):
    with pytest.raises(gossim.InputError, match=message):
        gossim.average(**{"x0": X0, **arguments})


WITHOUT_TORCH = """
import sys, gossim, networkx
results = gossim.average([0, 10, 20, 30], networkx.path_graph(4), rounds=10)
results.values(), results.summary(), repr(results)
print(*(results.plot() if sys.argv[1:] else ()))
assert "torch" not in sys.modules
"""


@pytest.mark.system
def test_torch_is_not_imported():
    subprocess.run([sys.executable, "-c", WITHOUT_TORCH], timeout=LONGEST_S, check=True)


@pytest.mark.slow
def test_the_figures_need_no_torch_and_start_with_the_values():
    command = [sys.executable, "-c", WITHOUT_TORCH, "draw"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=LONGEST_S, check=False)
    assert done.returncode == 0, done.stderr
    assert done.stdout.split() == [
        "values", "consensus_distance", "mean_error", "worker_distances", "contraction", "overview",
    ]  # fmt: skip


@pytest.mark.slow
@pytest.mark.draws
def test_the_figures_of_time_are_drawn_if_workers_differ():
    slow = {"stragglers": [{"workers": [0], "factor": 2}]}
    assert {"timeline", "time_shares"} <= set(gossim.average(X0, rounds=8, compute=slow).plot())
    assert {"timeline", "time_shares"} & set(gossim.average(X0, "ring", 8, "gosgd_push", compute=slow).plot()) == {
        "timeline"
    }


@pytest.mark.slow
@pytest.mark.draws
def test_weights_are_drawn_only_if_they_differ():
    assert "alpha" in gossim.average(X0, rounds=3, algorithm="gosgd_push").plot()
    assert "alpha" not in gossim.average(X0, rounds=3, algorithm="sgp").plot()


class AveragesFirst(gossim.Algorithm):
    def worker(self, w):
        while True:
            w.x = yield from w.gossip(w.x)
            yield from w.compute_gradient()


@pytest.mark.parametrize(
    "algorithm",
    ["adpsgd", {"name": "easgd", "period": 1, "moving_rate": 0.2}, AveragesFirst],
    ids=["pairs", "server", "own"],
)
def test_the_first_probe_shows_the_start(algorithm):
    x0 = np.arange(8) * 10.0
    values = gossim.average(x0, "complete", 2, algorithm).values()[:, :, 0]
    assert (values[0] == x0).all()
    assert values[1].var() < 0.8 * x0.var()


@pytest.mark.parametrize(
    ("network", "label"),
    [({"loss": 0.0}, "rounds"), ({"message_overhead_s": 2.5}, "time [s]"), ({"after_idle_s": 2.5}, "time [s]")],
)
def test_seconds_count_as_rounds_only_if_messages_take_no_time(network, label):
    assert gossim.average(X0, rounds=8, network=network).time_label.endswith(label)
