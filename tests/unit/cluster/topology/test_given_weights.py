"""Matrices and graphs that users give are read as written, and are used exactly or rejected."""

from __future__ import annotations

import math
import tracemalloc
from pathlib import Path
from typing import Any

import networkx as nx
import numpy as np
import pandas as pd
import pytest
import scipy.io
import scipy.sparse
import torch

import gossim
from gossim import InputError, Results, Scenario, ScenarioError
from gossim.testing import trajectory
from support.algorithms import ALGORITHMS
from support.files import read_yaml
from support.registry import TOPOLOGIES
from support.scenarios import only_arm, scenario
from support.stored import kept_in_earlier

ROTATING = np.array([[0.5, 0.3, 0.2, 0], [0, 0.5, 0.3, 0.2], [0.2, 0, 0.5, 0.3], [0.3, 0.2, 0, 0.5]])
NEGATIVE = np.array([[0.6, 0.5, -0.1, 0], [0.5, 0.1, 0.4, 0], [-0.1, 0.4, 0.4, 0.3], [0, 0, 0.3, 0.7]])
LISTENING = np.array([[0.5, 0.5, 0, 0], [0.25, 0.5, 0.25, 0], [0, 0.25, 0.5, 0.25], [0, 0, 0.5, 0.5]])
CHAIN = np.array([[0.9, 0.1, 0, 0], [0.1, 0.7, 0.2, 0], [0, 0.2, 0.5, 0.3], [0, 0, 0.3, 0.7]])
DPSGD = {"name": "dpsgd"}


def given(matrix: Any, **more: Any) -> dict[str, Any]:
    return {"name": "mixing_matrix", "matrix": matrix, **more}


def averaging(topology: Any, workers: int = 4, algorithm: Any = DPSGD, rounds: int = 6) -> dict[str, Any]:
    """Return a scenario with one round of averaging per second."""
    return {
        "workers": workers,
        "problem": {"model": {"name": "average", "dim": 2, "values": {"distribution": "norm"}}},
        "topology": topology,
        "until": {"time_s": rounds},
        "compute": {"time_s": 1},
        "network": {"latency_s": 0, "bandwidth_bytes_per_s": None},
        "probe": {"every_s": 1},
        "dtype": "float64",
        "arms": {"arm": {"algorithm": algorithm}},
    }


def iterates(*args: Any, **more: Any) -> list[np.ndarray]:
    return [rows.numpy() for rows in trajectory(gossim.load(averaging(*args, **more)).arms["arm"])[2]]


def matrix_of(topology: Any, workers: int = 4, round: int = 0) -> np.ndarray:
    arm = only_arm(topology=topology, workers=workers, algorithm={"name": "sgd"})
    return arm.topology.build(workers, 0).mixing(round).toarray()


def drawn(random: np.random.Generator, workers: int) -> np.ndarray:
    """Draw an asymmetric, connected matrix with weights of both signs, whose rows and columns sum to 1."""
    shift = np.roll(np.eye(workers), 1, axis=1)
    weights = random.uniform(-0.15, 0.3, 3)
    others = sum(weight * np.eye(workers)[random.permutation(workers)] for weight in weights)
    return (0.65 - weights.sum()) * np.eye(workers) + 0.35 * shift + others


@pytest.mark.sample("7-1", "5-3")
@pytest.mark.parametrize(("workers", "count"), [(2, 1), (7, 1), (40, 1), (5, 3), (33, 2), (3, 70)])
def test_averaging_equals_matrix_products(workers: int, count: int) -> None:
    random = np.random.default_rng(workers)
    matrices = [drawn(random, workers) for _ in range(count)]
    x, *later = iterates(given(matrices if count > 1 else matrices[0]), workers, rounds=count + 5)
    assert len(later) == count + 5
    if count == 1:
        assert later[-1] == pytest.approx(np.linalg.matrix_power(matrices[0], 6) @ x, abs=1e-12)
    for round, rows in enumerate(later):
        x = matrices[round % count] @ x
        assert rows == pytest.approx(x, abs=1e-12)


def test_a_matrix_that_moves_the_mean_runs_on_request() -> None:
    x, *later = iterates(given(LISTENING, must_average=False))
    assert later[-1] == pytest.approx(np.linalg.matrix_power(LISTENING, 6) @ x, abs=1e-12)


def test_push_sum_splits_by_the_columns() -> None:
    x, *later = iterates(LISTENING.T, algorithm={"name": "sgp"})
    power = np.linalg.matrix_power(LISTENING.T, 6)
    assert later[-1] == pytest.approx(power @ x / power.sum(axis=1, keepdims=True), abs=1e-12)


@pytest.mark.sample("gosgd_push", "osgp", "swift")
@pytest.mark.parametrize("name", sorted(ALGORITHMS))
def test_no_algorithm_ignores_given_weights(name: str) -> None:
    """An algorithm is rejected, or is said not to use a topology, or depends on the weights and on nothing else."""
    algorithm = {"name": name, **ALGORITHMS[name]}

    def last(topology: Any) -> np.ndarray:
        return trajectory(only_arm(topology=topology, algorithm=algorithm))[2][-1].numpy()

    try:
        warnings = scenario(topology=CHAIN, algorithm=algorithm).warnings
    except ScenarioError as error:
        assert "would ignore the given weights (row 0, column 1 is 0.1)" in str(error)
        assert np.array_equal(last(given(CHAIN, weighted=False)), last("chain"))
        return
    if any("does not use it" in warning or "do not use it" in warning for warning in warnings):
        return
    rule = {"name": "chain", "mixing": "push_sum" if "sgp" in name else "metropolis_hastings"}
    assert last(matrix_of(rule)) == pytest.approx(last(rule), abs=1e-12)
    assert np.abs(last(CHAIN) - last(rule)).max() > 1e-4


@pytest.mark.parametrize(
    ("topology", "algorithm", "message"),
    [
        (LISTENING.T, "dpsgd", "rows that sum to 1 (row stochastic), but row 0 sums to 0.75; if the matrix has a row"),
        (LISTENING, "dpsgd", "(doubly stochastic), but column 0 sums to 0.75"),
        (LISTENING, "sgp", "(column stochastic), but column 0 sums to 0.75"),
        (NEGATIVE, "sgp", "not negative, but row 0, column 2 is -0.1"),
        (NEGATIVE, "hop", "not negative, but row 0, column 2 is -0.1"),
        (np.roll(np.eye(4), 1, 0), "osgp", "positive diagonal, but row 0 has 0 there"),
        (ROTATING, "extra", "symmetric matrix, but row 0, column 1 is 0.3, and row 1, column 0 is 0"),
        (given([CHAIN, 2 * CHAIN]), "dpsgd", "row 0 sums to 2 (in matrix 1 of the sequence)"),
        (given([CHAIN, CHAIN]), "d2", "changes from round to round"),
        (np.kron(np.eye(2), np.full((2, 2), 0.5)), "dpsgd", "row 2 never receives anything from worker 0"),
        (np.eye(3), "dpsgd", "the matrix has 3 rows, but there are 4 workers"),
        (given([[1, 0], [1]]), "dpsgd", "row 1 has 1 weights, but there are 2 rows"),
        (given([[1, "x"], [0, 1]]), "dpsgd", "row 0, column 1: 'x': must be a number"),
        (given([[True]]), "dpsgd", "must be a list of lists of numbers"),
        (given("w.csv"), "dpsgd", "give the name of a file as `file`"),
        (given("packed:AAAA"), "dpsgd", "is damaged"),
        ("mixing_matrix", "dpsgd", "exactly one of file and matrix"),
        ({"name": "ring", "mixing": 0.3}, "adpsgd", "write `mixing: metropolis_hastings`"),
        ({"name": "ring", "mixing": "max_degree"}, "sgp", "positive diagonal, but row 0 has 0 there"),
        ({"name": "ring", "mixing": -1}, "dpsgd", "topology.mixing = -1: must be"),
        ({"name": "edge_list", "edges": [[0, 1]], "weighted": True}, "dpsgd", "links 0 and 1, but has no weight"),
        (
            {"name": "edge_list", "edges": [[0, 1, 0.1], [1, 0, 0.2], [1, 2, 0.1], [2, 3, 0.1]], "weighted": True},
            "dpsgd",
            "link 1: gives the link of 1 and 0 the weight 0.2, but it already has 0.1; for a weight in each direction",
        ),
    ],
)
def test_unusable_weights_are_rejected(topology: Any, algorithm: str, message: str) -> None:
    with pytest.raises(ScenarioError) as caught:
        scenario(topology=topology, algorithm={"name": algorithm})
    assert message in str(caught.value)


def test_warnings_give_the_direction_and_what_will_go_wrong(tmp_path: Path) -> None:
    def warnings(topology: Any) -> str:
        return " ".join(scenario(topology=topology, algorithm=DPSGD).warnings)

    for name, matrix in (("w.csv", ROTATING), ("chain.csv", CHAIN)):
        np.savetxt(tmp_path / name, matrix, delimiter=",")
    direction = "rows are receivers, columns senders: worker 0 gives the weight 0.3 to what 1 sends"
    assert direction in warnings({"name": "mixing_matrix", "file": str(tmp_path / "w.csv")})
    assert not warnings({"name": "mixing_matrix", "file": str(tmp_path / "chain.csv")})
    assert "|λ₂| = 1.4, so x ← Wx moves the workers apart" in warnings({"name": "ring", "mixing": 0.6})
    assert "does not bring the workers together" in warnings({"name": "ring", "mixing": "local_degree"})
    assert "row 0 sums to 0.999999; the diagonal takes" in warnings(matrix_of("ring").round(6))
    assert "its weights are not used" in warnings(nx.from_numpy_array(CHAIN - np.diag(np.diag(CHAIN))))


NAMES = list("abcd")
WRITERS: dict[str, Any] = {
    "plain.txt": np.savetxt,
    "printed.txt": lambda path, w: path.write_text(str(w)),
    "pandas.csv": lambda path, w: pd.DataFrame(w).to_csv(path),
    "header.csv": lambda path, w: pd.DataFrame(w).to_csv(path, index=False),
    "index.csv": lambda path, w: pd.DataFrame(w).to_csv(path, header=False),
    "reordered.csv": lambda path, w: pd.DataFrame(w, NAMES, NAMES)[list("cadb")].to_csv(path, sep=";", decimal=","),
    "fractions.csv": lambda path, w: path.write_text("\n".join(",".join(f"{x * 10:g}/10" for x in row) for row in w)),
    "w.npy": np.save,
    "w.npz": np.savez,
    "sparse.npz": lambda path, w: scipy.sparse.save_npz(path, scipy.sparse.csr_array(w)),
    "w.mtx": lambda path, w: scipy.io.mmwrite(path, scipy.sparse.coo_array(w)),
}


@pytest.mark.parametrize("name", WRITERS)
def test_matrix_files_are_read_as_written(tmp_path: Path, name: str) -> None:
    for matrix in (ROTATING, NEGATIVE, np.roll(np.eye(4), 1, 1)):
        file = tmp_path / f"{matrix[0, 0]}-{name}"
        WRITERS[name](file, matrix)
        assert np.array_equal(matrix_of({"name": "mixing_matrix", "file": str(file)}), matrix)


def test_sequences_are_read_from_files(tmp_path: Path) -> None:
    np.savetxt(tmp_path / "both.txt", np.vstack([CHAIN, ROTATING]))
    np.save(tmp_path / "both.npy", [CHAIN, ROTATING])
    np.save(tmp_path / "chain.npy", CHAIN)
    for file in (str(tmp_path / "both.txt"), str(tmp_path / "both.npy")):
        assert np.array_equal(matrix_of({"name": "mixing_matrix", "file": file}, round=3), ROTATING)
        three = {"name": "mixing_matrix", "file": [str(tmp_path / "chain.npy"), file]}
        assert np.array_equal(matrix_of(three, round=5), ROTATING)


@pytest.mark.parametrize(
    ("name", "content", "message"),
    [
        ("w.csv", "0.5,0.5\n0.5,x\n", "line 2, column 2: 'x': must be a number"),
        ("w.csv", "0.5,0.5\n1,\n", "line 2, column 2: '': must be a number"),
        ("w.csv", "0.5,0.5\n0.5,1/0\n", "'1/0': must be a number"),
        ("w.csv", "0.5,0.5,0\n0.5,0.5,0\n", "has 2 rows of 3 numbers"),
        ("w.csv", "weights\n", "has no numbers"),
        ("w.npy", "0.5,0.5\n", "is not a file of numbers"),
        ("w.mtx", "0.5,0.5\n", "is not a file of numbers"),
        ("g.graphml", "<graphml", "is not valid GraphML"),
        ("g.gml", "graph [ node [", "is not valid GML"),
        ("g.edges", "5\n0 1\n1 2\n2 3\n", "begins with the number of workers, 5, but links workers 0 to 3"),
    ],
)
def test_bad_files_are_rejected(tmp_path: Path, name: str, content: str, message: str) -> None:
    (tmp_path / name).write_text(content)
    with pytest.raises(ScenarioError) as caught:
        scenario(topology={"name": "mixing_matrix" if name[0] == "w" else "edge_list", "file": str(tmp_path / name)})
    assert message in str(caught.value)


GRAPH_WRITERS = {
    "g.graphml": nx.write_graphml,
    "g.gml": nx.write_gml,
    "dictionaries.txt": nx.write_edgelist,
    "columns.txt": nx.write_weighted_edgelist,
    "pandas.csv": lambda graph, path: nx.to_pandas_edgelist(graph).assign(kind="cable").to_csv(path),
}


@pytest.mark.parametrize("name", GRAPH_WRITERS)
def test_weighted_graph_files_are_read_as_written(tmp_path: Path, name: str) -> None:
    for matrix, kind in ((NEGATIVE, nx.Graph), (ROTATING, nx.DiGraph)):
        graph = nx.from_numpy_array((matrix - np.diag(np.diag(matrix))).T, create_using=kind)
        file = tmp_path / f"{kind.__name__}-{name}"
        GRAPH_WRITERS[name](graph, file)
        stated = {} if name.startswith("g.") else {"directed": graph.is_directed()}
        topology = {"name": "edge_list", "file": str(file), **stated}
        assert matrix_of({**topology, "weighted": True}) == pytest.approx(matrix, abs=1e-15)
        assert matrix_of({"name": "edge_list", "edges": graph, "weighted": True}) == pytest.approx(matrix, abs=1e-15)
        assert np.array_equal(matrix_of(topology), matrix_of(graph))
        assert np.array_equal(matrix_of(graph) != 0, matrix != 0)


def test_nodes_are_numbered_by_value_or_else_in_order(tmp_path: Path) -> None:
    (tmp_path / "chain.edges").write_text("4\n0 1\n1 0\n1 2\n2 1\n2 3\n3 2\n")
    nx.write_graphml(nx.Graph([(10, 2), (1, 2), (10, 11)]), tmp_path / "numbers.graphml")
    files = [{"name": "edge_list", "file": str(file)} for file in tmp_path.iterdir()]
    for topology in (*files, nx.path_graph(["z", "b", "y", "a"]), nx.Graph([(3, 2), (1, 0), (1, 2)])):
        assert np.array_equal(matrix_of(topology), matrix_of("chain"))


def test_objects_from_python_become_plain_values() -> None:
    large = drawn(np.random.default_rng(0), 300)
    for matrix in (ROTATING, large):
        forms = [matrix, scipy.sparse.csr_matrix(matrix), torch.tensor(matrix), pd.DataFrame(matrix), matrix.tolist()]
        first, *others = (scenario(topology=form, workers=len(matrix), algorithm=DPSGD) for form in forms)
        assert all(other == first for other in others)
        again = Scenario.parse(read_yaml(first.to_yaml()))
        assert again == first
        assert np.array_equal(again.topology.build(len(matrix), 0).mixing().toarray(), matrix)
    assert first.override({"topology.matrix": large.T}) == scenario(topology=large.T, workers=300, algorithm=DPSGD)
    with pytest.raises(InputError, match=r"too many to store in the scenario; save it with numpy\.save"):
        scenario(topology=np.random.default_rng(0).random((400, 400)))
    with pytest.raises(InputError, match="row 0, column 0 is nan"):
        scenario(topology=np.full((4, 4), np.nan))


@pytest.mark.slow
def test_a_run_from_python_objects_is_stored_and_found_again(tmp_path: Path) -> None:
    data = averaging(nx.random_regular_graph(4, 400, seed=0), 400, rounds=2)
    data["arms"]["matrix"] = {"algorithm": DPSGD, "topology": drawn(np.random.default_rng(0), 400)}
    first = gossim.run(data, out=tmp_path / "run")
    assert Results.open(tmp_path / "run").scenario == first.scenario
    assert gossim.run(data, out=tmp_path / "run").probes.equals(first.probes)
    with kept_in_earlier(tmp_path / "run", "topology"):
        gossim.run({**data, "topology": nx.random_regular_graph(4, 400, seed=1)}, out=tmp_path / "run")
    swept = gossim.sweep(averaging("ring"), {"topology": [CHAIN, nx.star_graph(3)]}, out=tmp_path / "sweep")
    assert swept.table.consensus_distance.nunique() == 2


@pytest.mark.slow
def test_ten_thousand_workers_need_no_dense_matrix(tmp_path: Path) -> None:
    workers, graph = 10_000, nx.random_regular_graph(4, 10_000, seed=0)
    matrix = (nx.to_scipy_sparse_array(graph, range(workers)) + scipy.sparse.eye_array(workers)) / 5
    scipy.io.mmwrite(tmp_path / "w.mtx", matrix)
    for topology in (graph, matrix, {"name": "mixing_matrix", "file": str(tmp_path / "w.mtx")}):
        tracemalloc.start()
        stored = Scenario.parse(read_yaml(gossim.load(averaging(topology, workers, rounds=2)).to_yaml()))
        assert not stored.warnings
        assert abs(stored.topology.build(workers, 0).mixing() - matrix).max() < 1e-15
        peak = tracemalloc.get_traced_memory()[1]
        tracemalloc.stop()
        assert peak < workers**2 / 2  # half a byte for each entry
    x, *later = iterates(matrix, workers, rounds=2)
    assert np.abs(later[-1] - matrix @ (matrix @ x)).max() < 1e-12


@pytest.mark.parametrize(
    ("mixing", "factor"), [("local_degree", 0.7743), ("max_degree", 0.7793), ("best_constant", 0.7119)]
)
def test_rules_have_the_published_factors(mixing: str, factor: float) -> None:
    """Source: cvxr/CVX, examples/graph_laplacian, small_example."""
    edges = [[int(end) for end in link] for link in "01 12 23 04 17 13 45 46 26 37 56 67 16".split()]  # noqa: SIM905
    matrix = matrix_of({"name": "edge_list", "edges": edges, "mixing": mixing}, 8)
    assert np.linalg.norm(matrix - 1 / 8, 2) == pytest.approx(factor, abs=5e-5)


def test_a_number_weights_all_links() -> None:
    laplacian = nx.laplacian_matrix(nx.star_graph(3)).toarray()
    assert matrix_of({"name": "star", "mixing": "1/5"}) == pytest.approx(np.eye(4) - laplacian / 5)


def test_each_worker_of_a_k_out_graph_draws_its_links() -> None:
    directed = {"name": "k_out", "degree": 6, "directed": True}
    arm = only_arm(topology=directed, workers=30, algorithm={"name": "adpsgd"})
    graph = arm.topology.build(30, 0).graph()
    assert {degree for _, degree in graph.out_degree} == {6}
    assert not nx.number_of_selfloops(graph)
    both = TOPOLOGIES["k_out"].model_validate({"degree": 6}).build(30, 0).graph()
    assert nx.utils.graphs_equal(both, graph.to_undirected())


def test_equi_topologies_follow_their_definitions() -> None:
    def basis(shift: int) -> np.ndarray:
        return (np.eye(7) + 6 * np.roll(np.eye(7), shift, axis=1)) / 7

    mean = (2 * basis(1) + basis(3)) / 3
    static = {"name": "equi_static", "shifts": [1, 3, 1]}
    assert matrix_of(static, 7) == pytest.approx(mean)
    assert matrix_of({**static, "directed": False}, 7) == pytest.approx((mean + mean.T) / 2)
    assert matrix_of({"name": "equi_dyn", "shifts": [3]}, 7) == pytest.approx((np.eye(7) + basis(3)) / 2)
    for directed in (True, False):
        topology = TOPOLOGIES["equi_dyn"].model_validate({"shifts": [1, 3], "directed": directed}).build(7, 0)
        squares = {(w.T @ w).toarray().round(12).tobytes() for w in map(topology.mixing, range(100))}
        assert len(squares) == (2 if directed else 14)  # all cases, which are equally likely
        expected = np.mean([np.frombuffer(square) for square in squares], axis=0).reshape(7, 7)
        assert topology.spectral_gap() == pytest.approx(1 - math.sqrt(np.linalg.norm(expected - 1 / 7, 2)))
