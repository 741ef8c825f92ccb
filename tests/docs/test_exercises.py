"""Runs the commands of docs/guides/teaching.md, and checks the answers against them and against NumPy."""

from __future__ import annotations

import math
import re
import shlex
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import gossim
from support.averaging import ring
from support.commands import ROOT, gossim_command

pytestmark = pytest.mark.system

PAGE = (ROOT / "docs" / "guides" / "teaching.md").read_text(encoding="utf-8")


def exercise(title: str, folder: Path) -> tuple[list[gossim.Results], str]:
    """Return the results of the commands of an exercise, and its answers in one line."""
    for name, content in re.findall(r"```yaml\n# (\S+)\n(.*?)```", PAGE, re.DOTALL):
        (folder / name).write_text(content, encoding="utf-8")
    found = re.search(rf"## {title}\n.*?```sh\n(.*?)```(.*?)</details>", PAGE, re.DOTALL)
    assert found
    results = []
    for number, line in enumerate(found[1].replace("\\\n", " ").splitlines()):
        done = gossim_command(*shlex.split(line)[1:], "--out", str(number), "--jobs", "1", cwd=folder)
        assert done.returncode == 0, done.stderr
        results.append(gossim.Results.open(folder / str(number)))
    return results, " ".join(found[2].split())


def errors(matrix: np.ndarray, measured: slice = slice(None)) -> np.ndarray:
    start = np.linspace(0, 70, len(matrix))
    values = np.array([np.linalg.matrix_power(matrix, rounds) @ start for rounds in range(121)])
    return ((values[:, measured] - start[measured].mean()) ** 2).mean(axis=1)


def test_the_period_of_local_sgd(tmp_path: Path) -> None:
    (results,), answers = exercise("The period of local SGD", tmp_path)
    summary = results.summary()
    means = summary["mean_consensus_distance"]
    assert f"rises from {means.iloc[0]:.3f} to {means.iloc[-1]:.3f}." in answers
    assert list(summary["consensus_distance"] == 0) == list(1000 % summary["arms.local.algorithm.period"] == 0)
    assert all(f"stays near {loss:.2f}," in answers for loss in summary["test_loss"])


@pytest.mark.slow
def test_weight_in_flight(tmp_path: Path) -> None:
    results, answers = exercise("Weight in flight", tmp_path)
    rare, frequent, faster = (run.summary()["test_loss"].item() for run in results)
    assert f"from {rare:.3f} to {frequent:.3f}." in answers
    assert f"{results[1].summary()['mean_alpha_in_flight'].item():.0%} of the weight" in answers
    assert f"the loss is {faster:.3f}." in answers


@pytest.mark.slow
def test_epochs_or_seconds(tmp_path: Path) -> None:
    results, answers = exercise("Epochs or seconds", tmp_path)
    curves = [run.probes.groupby(["arm", "time_s"])["test_loss"].median() for run in results]
    slow, equal, backup = (each["allreduce"].loc[each["gossip"].index[-1] :].iloc[0] for each in curves)
    allreduce = curves[0]["allreduce"]
    gossip = curves[0]["gossip"]
    assert f"loss {allreduce.iloc[-1]:.2f}, and gossip {gossip.iloc[-1]:.2f}." in answers
    assert f"needs {allreduce.index[-1]:.1f} s. When gossip ends after {gossip.index[-1]:.1f} s" in answers
    assert f"still at {slow:.2f}." in answers
    assert f"at {equal:.2f} when gossip ends at {curves[1]['gossip'].iloc[-1]:.2f}." in answers
    assert f"With a backup worker, it is at {backup:.2f} " in answers


def test_the_spectral_gap(tmp_path: Path) -> None:
    results, answers = exercise("The spectral gap", tmp_path)
    laplacian = 3 * (np.eye(8) - ring(8))
    best = 2 / np.linalg.eigvalsh(laplacian)[[1, -1]].sum()
    matrices = [ring(8), ring(16), np.eye(8) - best * laplacian, np.eye(8) - laplacian / 2]
    for run, matrix in zip(results, matrices, strict=True):
        np.testing.assert_allclose(run.probes["mean_error"], errors(matrix), rtol=1e-6, atol=1e-12)
    rounds = [run.summary()["time_to_target_s"].item() for run in results]
    second, of_16 = (np.linalg.eigvalsh(matrix)[-2] for matrix in matrices[:2])
    first = errors(ring(8))[0]
    assert f"starts at {first:.0f}." in PAGE
    assert f"|λ₂| = {second:.4f}." in answers
    assert f"so {math.ceil(math.log(0.01 / first, second**2))} rounds suffice. The run needs {rounds[0]:g} " in answers
    assert f"They need {rounds[1]:g} rounds" in answers
    assert f"from {1 - second:.3f} to {1 - of_16:.3f}" in answers
    assert f"w = {best:.3f}, which needs {rounds[2]:g} rounds" in answers
    assert f"the error stays at {errors(matrices[3])[-1]:g}." in answers


@pytest.mark.slow
def test_push_sum_under_message_loss(tmp_path: Path) -> None:
    (lossy, resent), answers = exercise("Push-sum under message loss", tmp_path)
    medians = lossy.probes.groupby("time_s").median(numeric_only=True)
    assert lossy.probes.query("time_s == 120")["consensus_variance"].mean() < 1e-20
    assert f"{medians['alpha_sum'][20]:.0%} of the weight is left after 20 s" in answers
    assert f"ends at {medians['mean_error'][120]:.2f}. Only {lossy.summary()['reached'].item():g} of 10" in answers
    assert f"the error is {medians['mean_error'][40]:.2f} after 40 s" in answers
    np.testing.assert_allclose(resent.probes["alpha_sum"], 1, atol=1e-12)
    assert resent.summary()["mean_error"].item() < 1e-20
    assert f"all seeds reach the target, after a median of {resent.standings()['median'].item():.0f} s" in answers


def test_a_partition(tmp_path: Path) -> None:
    (results,), answers = exercise("A partition", tmp_path)
    effects = results.disturbances.groupby("arm").median(numeric_only=True)
    before, during = effects.loc["allreduce", ["steps_per_s_before", "steps_per_s_during"]]
    assert f"from {before:.0f} steps per second to {during:g}." in answers

    medians = results.probes.groupby(["arm", "time_s"]).median(numeric_only=True)
    distance = medians.loc["pull", "consensus_distance"]
    assert f"grows from {distance[20]:.2f} to {distance[40]:.2f}." in answers
    assert distance[42] < distance[20]

    total = medians["alpha_sum"]
    assert total["pull", 60] == pytest.approx(1)
    assert f"Σα falls to {total['push', 60]:.0e}." in answers
    assert total["push_detecting", 21.5] == pytest.approx(total["push_detecting", 60])
    assert f"at Σα = {total['push_detecting', 60]:.2f}." in answers


def test_a_stuck_worker(tmp_path: Path) -> None:
    (mean, on_ring, complete), answers = exercise("A stuck worker", tmp_path)
    pinned = np.vstack([np.eye(8)[0], ring(8)[1:]])
    np.testing.assert_allclose(mean.probes["mean_error"], errors(pinned, slice(1, None)), rtol=1e-9)
    last = mean.probes.iloc[-1]
    assert f"The error is {last['mean_error']:.0f} after 120 rounds" in answers
    assert f"The consensus distance is then {last['consensus_distance']:.2g}," in answers
    stays = np.array([10, 20, 30, 40, 50, 60, 60])
    distance = np.abs(stays - stays.mean()).mean()
    np.testing.assert_allclose(on_ring.probes["consensus_distance"][1:], distance)
    assert f"stays at {distance:.1f}." in answers
    median = np.median([*range(10, 80, 10), 1000])
    np.testing.assert_allclose(complete.probes["mean_error"][1:], (median - 40) ** 2)
    assert f"which is {median:g}, and the error is {(median - 40) ** 2:g}." in answers


@pytest.mark.slow
@pytest.mark.draws
def test_the_time_to_converge(tmp_path: Path) -> None:
    (tmp_path / "course.yaml").write_text(PAGE.split("```yaml\n")[1].split("```")[0], encoding="utf-8")
    commands, _, answers = PAGE.split("## The time to converge")[1].split("```sh\n")[1].partition("```")
    answers = " ".join(answers.split())
    for line in commands.splitlines():
        _, verb, *arguments = shlex.split(line)
        done = gossim_command(verb, *arguments, "--out", verb, "--jobs", "1", cwd=tmp_path)
        assert done.returncode == 0, done.stderr
        assert (tmp_path / verb / "figures" / "trends.png").is_file()

    rings = gossim.Results.open(tmp_path / "run").summary()
    bounds = [math.log(0.01 / errors(ring(M))[0], np.linalg.eigvalsh(ring(M))[-2] ** 2) for M in rings["workers"]]
    assert "predicts {}, {}, {} and {} rounds".format(*map(math.ceil, bounds)) in answers
    assert "need {:g}, {:g}, {:g} and {:g} rounds".format(*rings["time_to_target_s"]) in answers

    table = pd.read_parquet(tmp_path / "sweep" / "sweep.parquet")
    for _, times_s in table.groupby(["arm", "workers"])["time_to_target_s"].median().unstack().iterrows():
        assert f"from {times_s[9]:,g} s to {times_s[25]:,g} s" in answers
