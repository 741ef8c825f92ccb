"""Permuting and relabelling an input changes no result, whether it is a file, a data frame or a graph.

Each test draws an input that is indexed by worker, writes it in a random order under random labels, and compares what
the workers compute with NumPy's result for the original.
"""

from __future__ import annotations

from itertools import count

import networkx as nx
import numpy as np
import pandas as pd
import pytest

import gossim
from gossim.testing import trajectory
from support.averaging import EXACT, IN_STEP, averaging
from support.scenarios import only_arm, scenario

WORKERS = 5

pytestmark = [
    pytest.mark.system,
    pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, 20))]),
]


@pytest.fixture
def random(seed):
    return np.random.default_rng(seed)


@pytest.fixture
def saved(tmp_path):
    """A function that writes a new file with `write(path)`, and returns its name."""
    numbers = count()

    def save(write, suffix=".csv"):
        path = str(tmp_path / f"{next(numbers)}{suffix}")
        write(path)
        return path

    return save


def shuffled(random):
    """Return an order of the workers that is not the identity."""
    order = random.permutation(WORKERS)
    return np.roll(order, 1) if (order == np.arange(WORKERS)).all() else order


def labellings(random):
    """Yield the label of each worker, and an order in which to list the workers.

    Integers may be listed in any order. With names, the order of listing is the numbering.
    """
    yield np.arange(WORKERS), shuffled(random)
    yield np.sort(random.choice(200, WORKERS, replace=False)), shuffled(random)
    yield random.permutation(["oslo", "rome", "lima", "kyiv", "baku"]), np.arange(WORKERS)


def doubly_stochastic(random):
    """Draw a connected matrix that is not symmetric and has a positive diagonal."""
    shares = random.dirichlet(np.ones(4))
    orders = [np.arange(WORKERS), np.roll(np.arange(WORKERS), 1), shuffled(random), shuffled(random)]
    return sum(share * np.eye(WORKERS)[order] for share, order in zip(shares, orders, strict=True))


def states(values, rounds=1, **sections):
    """Return the workers' values before the first round of x ← Wx, and after each round."""
    sections = {**IN_STEP, **averaging(values), "workers": WORKERS, "until": {"time_s": rounds}, **sections}
    arm = only_arm(**sections, algorithm={"name": "dpsgd"})
    return [rows.numpy() for rows in trajectory(arm)[2]]


def test_a_mixing_matrix(random, saved):
    matrix = doubly_stochastic(random)
    x = random.normal(size=(WORKERS, 1))
    for labels, rows in labellings(random):
        frame = pd.DataFrame(matrix, labels, labels).iloc[rows, shuffled(random)]
        graph = nx.DiGraph()
        graph.add_nodes_from(labels[rows].tolist())
        graph.add_weighted_edges_from((j, i, w) for (i, j), w in frame.stack().items() if w)
        for topology in (
            frame,
            {"name": "mixing_matrix", "file": saved(frame.to_csv)},
            {"name": "edge_list", "edges": graph, "weighted": True},
        ):
            np.testing.assert_allclose(states(x, topology=topology)[1], matrix @ x, **EXACT)


def test_a_sequence_of_mixing_matrices(random, saved):
    first = doubly_stochastic(random)
    second = doubly_stochastic(random)
    x = random.normal(size=(WORKERS, 1))
    for labels, rows in labellings(random):
        columns = shuffled(random)
        frames = [
            pd.DataFrame(first, labels, labels).iloc[rows, columns],
            pd.DataFrame(second, labels, labels).iloc[shuffled(random), columns],
        ]
        files = [saved(frame.to_csv) for frame in frames]
        for source in ({"matrix": frames}, {"file": files}, {"file": saved(pd.concat(frames).to_csv)}):
            after = states(x, rounds=2, topology={"name": "mixing_matrix", **source})[2]
            np.testing.assert_allclose(after, second @ first @ x, **EXACT)


def test_an_edge_list(random, saved):
    # A tree in which each worker is first listed after those with lower numbers.
    links = [(int(random.integers(worker)), worker, random.uniform(0.05, 0.2)) for worker in range(1, WORKERS)]
    matrix = np.zeros((WORKERS, WORKERS))
    for i, j, weight in links:
        matrix[i, j] = matrix[j, i] = weight
    matrix += np.diag(1 - matrix.sum(axis=1))
    x = random.normal(size=(WORKERS, 1))
    numbered, spaced, named = labellings(random)
    for labels, order in (numbered, spaced, named):
        listed = links if labels is named[0] else [links[at] for at in random.permutation(len(links))]
        rows = [(labels[i].item(), labels[j].item(), weight) for i, j, weight in listed]
        graph = nx.Graph()
        graph.add_nodes_from(labels[order].tolist())
        graph.add_weighted_edges_from(rows)
        sources = [
            {"edges": graph},
            {"file": saved(lambda path, graph=graph: nx.write_graphml(graph, path), ".graphml")},
            {"file": saved(lambda path, graph=graph: nx.write_gml(graph, path), ".gml")},
        ]
        if labels is not spaced[0]:  # a table must number its workers from 0
            frame = pd.DataFrame(rows, columns=["source", "target", "weight"]).iloc[:, random.permutation(3)]
            sources += [{"edges": frame}, {"file": saved(frame.to_csv)}]
        for source in sources:
            after = states(x, topology={"name": "edge_list", "weighted": True, **source})[1]
            np.testing.assert_allclose(after, matrix @ x, **EXACT)


def test_values(random, saved):
    x = random.normal(size=(WORKERS, 1))
    for labels, rows in labellings(random):
        series = pd.Series(x[:, 0], labels, name="value").iloc[rows]
        frame = series.rename_axis("worker").reset_index().iloc[:, random.permutation(2)]
        files = [saved(series.to_csv), saved(frame.to_csv), saved(lambda path, f=frame: f.to_csv(path, index=False))]
        for values in (series, frame, *({"file": file} for file in files), {"file": files[1], "column": "value"}):
            np.testing.assert_array_equal(states(values)[0], x)


def test_matrices_of_latency_and_bandwidth(random, saved):
    latency = random.uniform(0.01, 0.1, size=(WORKERS, WORKERS))
    bandwidth = random.uniform(1e3, 1e4, size=(WORKERS, WORKERS))

    def timeline(latency_file, bandwidth_file):
        network = {
            "latency_s": {"matrix": latency_file, "unit": "s"},
            "bandwidth_bytes_per_s": {"matrix": bandwidth_file, "unit": "B/s"},
            "sharing": "fair",
            "message_bytes": 100,
        }
        described = scenario(
            workers=WORKERS, problem=None, network=network, algorithm={"name": "dpsgd"}, until={"gradient_steps": 15}
        )
        return gossim.run(described, quiet=True).timeline

    plain = [saved(lambda path, matrix=matrix: np.savetxt(path, matrix)) for matrix in (latency, bandwidth)]
    expected = timeline(*plain)
    assert not timeline(plain[0], saved(lambda path: np.savetxt(path, bandwidth.T))).equals(expected)
    for labels, _ in labellings(random):
        # The rows of the latency matrix number the workers, and all else is matched to them.
        latencies = pd.DataFrame(latency, labels, labels).iloc[:, shuffled(random)]
        bandwidths = pd.DataFrame(bandwidth, labels, labels).iloc[shuffled(random), shuffled(random)]
        assert timeline(saved(latencies.to_csv), saved(bandwidths.to_csv)).equals(expected)
