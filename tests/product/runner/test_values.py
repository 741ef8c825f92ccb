"""`Results.values` has every worker's parameters at every probe, wherever the run was computed and stored."""

from __future__ import annotations

import shutil
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import pytest

import gossim
from gossim import InputError, Results, Scenario
from gossim.testing import trajectory
from support.algorithms import ALGORITHMS
from support.drawing import figure_of
from support.interrupted import NEVER, Stopped, table_bytes
from support.runs import is_on_the_disk, merge
from support.scenarios import DIGITS, scenario
from support.stored import unpacked

pytestmark = pytest.mark.system

START = np.array([[0.0, 1.0], [4.0, 0.0], [8.0, -3.0], [-2.0, 0.0]])


def averaging(**sections: Any) -> Scenario:
    """Return ten rounds of x ← Wx on a ring of four, with a probe after each."""
    return scenario(
        **{
            "problem": {"model": {"name": "average", "values": START.tolist()}},
            "optimizer": None,
            "algorithm": {"name": "dpsgd"},
            "topology": {"name": "ring"},
            "compute": {"time_s": 1},
            "network": {"latency_s": 0, "bandwidth_bytes_per_s": None},
            "until": {"time_s": 10},
            "probe": {"every_s": 1},
        }
        | sections
    )


def quadratic(dim: int, **sections: Any) -> Scenario:
    return scenario(problem={"model": {"name": "quadratic", "dim": dim, "gradient_noise": 0.3}}, **sections)


def probed(described: Scenario, arm: str = "arm", seed: int = 0) -> np.ndarray:
    settings = described.arms[arm]
    return np.array([rows[: settings.workers].numpy() for rows in trajectory(settings, seed=seed)[2]])


@pytest.mark.parametrize("dtype", ["float32", "float64"])
def test_plain_averaging_gives_the_powers_of_the_mixing_matrix(tmp_path: Path, dtype: str) -> None:
    values = gossim.run(averaging(dtype=dtype), out=tmp_path).values()
    mixing = sum(np.roll(np.eye(4), shift, axis=0) for shift in (-1, 0, 1)) / 3
    expected = [np.linalg.matrix_power(mixing, rounds) @ START for rounds in range(11)]
    assert values.dtype == dtype
    np.testing.assert_allclose(values, expected, rtol=0, atol=100 * np.finfo(dtype).eps)
    assert Results.open(tmp_path).values().tobytes() == values.tobytes()


def test_tasks_that_share_a_buffer_keep_their_own_values() -> None:
    arms = {
        f"rate {rate}": {"algorithm": ALGORITHMS["downpour"], "optimizer": {"learning_rate": rate}}
        for rate in (0.01, 0.05)
    }
    described = scenario(arms=arms, repeats=2, until={"gradient_steps": 80})
    results = gossim.run(described)
    for arm in arms:
        np.testing.assert_array_equal(results.values(arm, 1), probed(described, arm, 1))
    for arguments, message in [
        ((), "arm: is required, because the run has the arms rate 0.01, rate 0.05"),
        (("rate 0.01",), "seed: is required, because the run has the seeds 0 to 1"),
        (("rat 0.01", 0), "did you mean 'rate 0.01'"),
        (("rate 0.01", 2), "seed = 2: the run has the seeds 0 to 1"),
        (("rate 0.01", "0"), "seed = '0'"),
    ]:
        with pytest.raises(InputError, match=message):
            results.values(*arguments)


def test_a_worker_that_is_down_shows_what_it_holds_and_is_not_drawn() -> None:
    crash = {"name": "crash", "workers": [2], "at_s": 2.5}
    results = gossim.run(averaging(faults=[crash], algorithm={"name": "adpsgd", "timeout_s": 0.5}))
    values = results.values()
    assert (values[3:, 2] == values[3, 2]).all()
    lines = {line.get_label(): line.get_ydata() for line in figure_of(results, "values").axes[0].get_lines()}
    np.testing.assert_array_equal(lines["worker 1"], values[:, 1, 0])
    assert np.ma.getmaskarray(lines["worker 2"]).tolist() == [False] * 3 + [True] * 8
    np.testing.assert_allclose(lines["mean"][3:], values[3:, [0, 1, 3], 0].mean(axis=1))
    assert lines["initial mean"][0] == START[:, 0].mean()


def test_the_default_depends_on_the_size_and_recording_changes_nothing(tmp_path: Path) -> None:
    assert gossim.run(quadratic(1000)).values().shape[1:] == (4, 1000)
    for name, values in (("default", None), ("asked", True)):
        gossim.run(quadratic(30_000, probe={"every_s": 0.1, "values": values}), out=tmp_path / name)
    with pytest.raises(InputError, match=r"were not recorded; run it with probe\.values: true"):
        Results.open(tmp_path / "default").values()
    assert Results.open(tmp_path / "asked").values().shape[1:] == (4, 30_000)
    asked = table_bytes(tmp_path / "asked")
    del asked["parameters"]
    assert asked == table_bytes(tmp_path / "default")


def test_a_sweep_shares_the_default_size_among_its_points_and_trials_record_nothing(tmp_path: Path) -> None:
    rates = {"optimizer.learning_rate": [0.01, 0.02]}
    described = quadratic(8000, probe={"every_s": 0.1})  # about 2.8 MB
    swept = gossim.sweep(described, rates, tmp_path / "sweep", jobs=1)
    tuned = gossim.tune(described, rates, tmp_path / "tune", seeds=1, prune=False, jobs=1, quiet=True)
    assert tuned.results.values().shape[1:] == (4, 8000)
    assert list(tmp_path.rglob("parameters.parquet")) == [tmp_path / "tune" / "parameters.parquet"]
    with pytest.raises(InputError, match=f"OUT/points/{swept.sweep.points[0].name}"):
        swept.values()
    with pytest.raises(InputError, match="holds a sweep, whose runs are the folders in points/"):
        Results.open(tmp_path / "sweep")


def test_a_run_without_values_says_why() -> None:
    with pytest.raises(InputError, match=r"probe\.values: true"):
        gossim.run(averaging(probe={"every_s": 1, "values": False})).values()
    with pytest.raises(InputError, match="a timing-only run has no values"):
        gossim.run(averaging(), gradients=False).values()
    earlier = Results.open(unpacked("0.3") / "averaging")
    assert earlier.logs.empty
    with pytest.raises(InputError, match=r"probe\.values: true"):
        earlier.values(next(iter(earlier.scenario.arms)), earlier.scenario.seed)


def test_too_many_values_are_rejected_before_anything_is_written(tmp_path: Path) -> None:
    waiting = {"latency_s": 100, "bandwidth_bytes_per_s": None}  # most probes are taken between steps
    described = quadratic(10_000, probe={"every_s": 0.1, "values": True}, network=waiting, algorithm={"name": "dpsgd"})
    with pytest.raises(InputError, match=r"probe\.values = true: would record about 3\.2 GB, but the limit"):
        gossim.run(described, out=tmp_path / "run")
    assert not (tmp_path / "run").exists()


def test_values_and_measures_survive_an_interruption_and_pieces(tmp_path: Path, pretend: Any) -> None:
    pretend.limits(steps_to_share=NEVER, rows_of_a_piece=64)
    pretend.checkpoints_after(gradients=20)
    probe = {"every_s": 0.1, "measures": ["support.measures:noisy"]}
    described = scenario(probe=probe, until={"gradient_steps": 100})
    whole = gossim.run(described, out=tmp_path / "whole")
    with pytest.raises(KeyboardInterrupt):
        gossim.run(described, out=tmp_path / "cut", progress=Stopped(0, 2.0), checkpoint_every_s=0.0)
    assert list((tmp_path / "cut" / "unfinished").glob("*rows*"))
    resumed = gossim.run(described, out=tmp_path / "cut")
    assert table_bytes(tmp_path / "cut") == table_bytes(tmp_path / "whole")
    assert is_on_the_disk(resumed, "parameters")
    np.testing.assert_array_equal(resumed.values(), whole.values())
    np.testing.assert_array_equal(resumed.values(), probed(described))


@pytest.mark.slow
def test_a_damaged_table_is_reported(tmp_path: Path) -> None:
    gossim.run(averaging(), out=tmp_path)
    rows = pd.read_parquet(tmp_path / "parameters.parquet")
    rows.assign(x=[b"123", *rows["x"][1:]]).to_parquet(tmp_path / "parameters.parquet")
    with pytest.raises(InputError, match=r"parameters\.parquet is damaged"):
        Results.open(tmp_path).values()


@pytest.mark.slow
def test_the_points_of_a_merged_sweep_have_their_values(tmp_path: Path) -> None:
    for part in (1, 2):
        gossim.sweep(scenario(), {"workers": [2, 3]}, tmp_path / str(part), part=(part, 2), jobs=1)
    merged = merge([tmp_path / "1", tmp_path / "2"], tmp_path / "all")
    shutil.rmtree(tmp_path / "1")
    for point in merged.sweep.points:
        values = Results.open(tmp_path / "all" / "points" / point.name).values()
        np.testing.assert_array_equal(values, probed(point.scenario))


@pytest.mark.slow
@pytest.mark.parametrize("executor", ["batched", "reference"])
def test_the_values_of_a_network_give_its_consensus_distance(executor: str) -> None:
    problem = {"model": {"name": "mlp", "hidden": [32]}, "data": DIGITS, "batch_size": 8}
    results = gossim.run(scenario(problem=problem, probe={"every_s": 0.25, "values": True}), executor=executor)
    values = results.values()
    distances = np.linalg.norm(values - values.mean(axis=1, keepdims=True), axis=2)
    np.testing.assert_allclose(distances.mean(axis=1), results.probes["consensus_distance"], atol=1e-12)
