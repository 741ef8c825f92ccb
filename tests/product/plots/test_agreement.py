"""The measures of disagreement equal NumPy's, change nothing else, and reach their figures."""

from __future__ import annotations

import math
import re
from pathlib import Path
from typing import Any

import networkx as nx
import numpy as np
import pandas as pd
import pytest
from scipy.spatial.distance import pdist

import gossim
from gossim import Results, ScenarioError
from gossim.testing import trajectory
from support.commands import gossim_command
from support.scenarios import scenario

EVERYTHING = {"every_s": 1, "pairwise": True, "modes": True}
VALUES = np.random.default_rng(0).normal(3, 1, (8, 3))


def averaging(algorithm: Any = None, **sections: Any) -> dict[str, Any]:
    return {
        "workers": 8,
        "problem": {"model": {"name": "average", "values": VALUES.tolist()}},
        "topology": "ring",
        "until": {"time_s": 20},
        "compute": {"time_s": 1},
        "network": {"latency_s": 0, "bandwidth_bytes_per_s": None},
        "probe": EVERYTHING,
        "dtype": "float64",
        "arms": {"arm": {"algorithm": algorithm or {"name": "dpsgd"}}},
        **sections,
    }


def test_the_measures_equal_those_of_the_parameters() -> None:
    """Push gossip moves the unweighted mean, and a worker fails."""
    crash = {"name": "crash", "workers": [2], "at_s": 4.5}
    described = gossim.load(averaging({"name": "gosgd_push", "push_probability": 0.7}, faults=[crash]))
    results = gossim.run(described)
    _, stats, probed = trajectory(described.arms["arm"])
    assert stats[-1].participants == [0, 1, 3, 4, 5, 6, 7]
    for probe, rows, row in zip(stats, probed, results.probes.itertuples(), strict=True):
        x = rows.numpy()[probe.participants]
        assert row.consensus_variance == pytest.approx(x.var(axis=0).sum(), rel=1e-9)
        assert row.mean_error == pytest.approx(((x - VALUES.mean(axis=0)) ** 2).sum(axis=1).mean(), rel=1e-9)
        pairs = results.pairwise[results.pairwise.time_s == row.time_s]
        assert pairs.distance.to_numpy() == pytest.approx(pdist(x), rel=1e-9, abs=1e-14)
        assert pairs.distance.to_numpy() == pytest.approx(
            np.linalg.norm(rows.numpy()[pairs.worker] - rows.numpy()[pairs.other], axis=1), abs=1e-12
        )
    assert results.modes.groupby("time_s").variance.sum().to_numpy() == pytest.approx(results.probes.consensus_variance)
    assert results.probes.mean_error.iloc[-1] != pytest.approx(results.probes.consensus_variance.iloc[-1])


def test_the_modes_of_a_ring_are_its_fourier_components() -> None:
    results = gossim.run(averaging())
    power = (np.abs(np.fft.rfft(VALUES - VALUES.mean(axis=0), axis=0)) ** 2).sum(axis=1) / 64 * [1, 2, 2, 2, 1]
    eigenvalues = 1 / 3 + 2 / 3 * np.cos(2 * np.pi * np.arange(5) / 8)
    for time_s, modes in results.modes.groupby("time_s"):
        assert modes.multiplicity.tolist() == [1, 2, 2, 2, 1]
        assert modes.eigenvalue.to_numpy() == pytest.approx(eigenvalues)
        assert modes.variance.to_numpy() == pytest.approx(power * eigenvalues ** (2 * time_s), rel=1e-6, abs=1e-24)
    assert results.manifest["runs"][0]["spectral_factor"] == pytest.approx(eigenvalues[1])


def test_optional_measures_change_no_other_number() -> None:
    plain = gossim.run(scenario(topology="ring"))
    more = gossim.run(scenario(topology="ring", probe={**EVERYTHING, "every_s": 0.25, "running_average": True}))
    pd.testing.assert_frame_equal(more.probes[plain.probes.columns], plain.probes, check_exact=True)
    pd.testing.assert_frame_equal(more.workers, plain.workers, check_exact=True)
    assert plain.pairwise.empty
    assert plain.modes.empty
    assert plain.probes.mean_error.isna().all()


@pytest.mark.parametrize(
    ("sections", "message"),
    [
        ({"topology": "one_peer_exponential"}, "needs one fixed mixing matrix"),
        ({"topology": {"name": "star", "mixing": "uniform"}}, "needs a symmetric mixing matrix"),
        ({"topology": (np.eye(4) + np.roll(np.eye(4), 1, 0)) / 2}, "needs a symmetric matrix, but row 0, column 1"),
        ({"workers": 257}, "at most 256 workers"),
        ({"workers": 2000, "probe": {"every_s": 1, "modes": True}}, "at most 1,024 workers"),
    ],
)
def test_measures_that_do_not_apply_are_rejected(sections: dict[str, Any], message: str) -> None:
    with pytest.raises(ScenarioError, match=message):
        scenario(**{"probe": EVERYTHING, "algorithm": {"name": "sgd"}, **sections})


DIRECTED = nx.DiGraph([*nx.cycle_graph(8, nx.DiGraph).edges, (0, 4), (5, 2), (3, 1)])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("algorithm", "topology"),
    [
        ({"name": "dpsgd", "local_steps": 2}, "chain"),
        ({"name": "dpsgd", "order": "adapt_then_combine"}, {"name": "ring", "mixing": 0.52}),
        ({"name": "sgp"}, DIRECTED),
        ({"name": "sgp"}, "star"),
    ],
)
def test_the_measured_rate_approaches_the_prediction(algorithm: dict[str, Any], topology: Any) -> None:
    results = gossim.run(averaging(algorithm, topology=topology, probe={"every_s": 1}, until={"time_s": 100}))
    measured, predicted = (
        float(re.search(r"\d\.\d{4}", line.get_label())[0]) for line in _labelled(results.plot()["contraction"])
    )
    assert measured == pytest.approx(predicted, abs=0.01)


def _labelled(figure: Any) -> list[Any]:
    return [line for line in figure.axes[0].get_lines() if "arm: " in line.get_label()]


@pytest.mark.slow
@pytest.mark.draws
def test_the_figures_show_the_tables_without_opening_the_matrix(tmp_path: Path) -> None:
    graph = nx.barbell_graph(4, 0)
    matrix = np.eye(8) - nx.laplacian_matrix(graph).toarray() / 5
    np.savetxt(tmp_path / "w.csv", matrix, delimiter=",")
    gossim.run(averaging(topology={"name": "mixing_matrix", "file": str(tmp_path / "w.csv")}), out=tmp_path / "run")
    (tmp_path / "w.csv").unlink()
    names = ["worker_distances", "pairwise_distances", "eigenmodes", "contraction", "mean_error"]
    assert {f"{name}.png" for name in names} <= {path.name for path in (tmp_path / "run" / "figures").iterdir()}
    figures = Results.open(tmp_path / "run").plot()
    x = [np.linalg.matrix_power(matrix, round) @ VALUES for round in range(21)]
    distances = np.linalg.norm(x - VALUES.mean(axis=0), axis=2).T
    assert np.asarray(figures["worker_distances"].axes[0].collections[0].get_array()) == pytest.approx(distances)
    last = np.asarray(figures["pairwise_distances"].axes[2].collections[0].get_array())
    assert last[np.triu_indices(8, 1)] == pytest.approx(pdist(x[-1]), abs=1e-12)
    second = np.linalg.eigvalsh(matrix)[-2]
    assert f"λ = {second:.3f}" in [text.get_text() for text in figures["eigenmodes"].axes[0].get_legend().get_texts()]
    assert math.isclose(_labelled(figures["contraction"])[1].get_ydata()[0], second, abs_tol=1e-9)
    printed = gossim_command("plot", tmp_path / "run", "--style", "paper", "--format", "pdf").stdout
    assert all(f"{name}.pdf" in printed for name in names)


@pytest.mark.slow
def test_an_arm_that_agrees_exactly_leaves_the_axis_logarithmic() -> None:
    exact = {"algorithm": {"name": "local_sgd", "period": 5}}
    results = gossim.run(
        averaging(arms={"arm": {"algorithm": {"name": "dpsgd"}}, "exact": exact}, probe={"every_s": 1})
    )
    axes = results.plot()["consensus_distance"].axes[0]
    assert axes.get_yscale() == "log"
    (line,) = (line for line in axes.get_lines() if line.get_label().endswith("exact: reaches 0 at 5 steps"))
    assert list(line.get_xdata()) == [0, 1, 2, 3, 4]


def test_a_row_of_the_heat_map_has_the_largest_distance_of_its_workers() -> None:
    values = np.random.default_rng(0).normal(size=300)
    problem = {"model": {"name": "average", "values": values.tolist()}}
    settings = {"workers": 300, "topology": "ring", "until": {"steps": 3}, "problem": problem, "arms": ["dpsgd"]}
    axes = gossim.run(settings, quiet=True).plot("worker_distances").axes[0]

    assert axes.get_ylabel() == "worker, largest of 2"
    at_the_start = np.asarray(axes.collections[0].get_array())[:, 0]
    assert at_the_start == pytest.approx(np.abs(values - values.mean()).reshape(150, 2).max(axis=1))
