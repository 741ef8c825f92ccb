"""The weight of each gradient in the final model: x^T = c x^0 − Σ_τ Σ_m η^τ a_m^τ ∇L^m(x_m^τ)."""

from __future__ import annotations

import math
import sys
from dataclasses import replace
from functools import partial, partialmethod
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import pytest
import torch
import yaml

import gossim
from gossim import InputError, Scenario
from gossim.analysis.weights.gradient_weights import gradient_weights, unroll
from gossim.analysis.weights.tape import NoWeights, Tape
from support.algorithms import ALGORITHMS, READING, STREAMING, UNRELIABLE, reliable_enough
from support.cases import in_turn
from support.commands import ROOT, command, gossim_command
from support.drawing import figures_of_weights, only
from support.engine import by_the_reference, gradients_of, rows_following
from support.optimizers import OPTIMIZERS
from support.problems import PROBLEMS
from support.processes import ran
from support.registry import DERIVED
from support.scenarios import BASE, DIGITS, only_arm, scenario, world_of
from support.shown import printed_weights

pytestmark = pytest.mark.system

LINEAR = sorted(set(ALGORITHMS) - {"choco", "decoupled_diloco", "demo", "sparta", *READING})
IN_HALVES = ["relay_sgd", "shatter"]
WHOLE = [name for name in LINEAR if name not in IN_HALVES]
LOGISTIC = {"problem": PROBLEMS["logistic"]}
"""Whose x^0 is not zero, so that its coefficient counts."""


def rebuilt_and_final(arm, seed=0):
    """c x^0 − Σ η a g with the gradients that the reference computes, the final model, and c."""
    gradients: dict[tuple[int, int], torch.Tensor] = {}
    problem = gradients_of(arm, seed)
    known = problem.gradient

    def recorded(x: torch.Tensor, worker: int, step: int) -> torch.Tensor:
        gradients[worker, step] = known(x, worker, step)
        return gradients[worker, step]

    problem.gradient = recorded
    _, stats, rows = by_the_reference(arm, seed=seed, problem=problem, stepwise=True)
    final = rows[-1][-1] if stats[-1].served else rows[-1][stats[-1].participants].mean(dim=0)
    found = gradient_weights("arm", arm, seed)
    keys = list(found.gradients[["worker", "step"]].itertuples(index=False, name=None))
    assert set(keys) == set(gradients)
    moved = sum(eta_a * gradients[key] for eta_a, key in zip(found.gradients["eta_a"], keys, strict=True))
    return found.initial * problem.initial() - moved, final, found.initial


@pytest.mark.sample("acid-sgd", "eager_sgd-nesterov", "fedbuff-nesterov", "gossip_pga-sgd", "rennala-nesterov")
@pytest.mark.parametrize(
    ("name", "optimizer"),
    [
        *in_turn(WHOLE, ["sgd", "nesterov"]),
        ("gosgd_push", "sgd with decay"),
        ("gosgd_push", "momentum"),
    ],
)
def test_the_final_model_is_rebuilt_from_its_gradients(name: str, optimizer: str) -> None:
    arm = only_arm(algorithm=ALGORITHMS[name], optimizer=OPTIMIZERS[optimizer], **LOGISTIC)
    rebuilt, final, initial = rebuilt_and_final(arm)
    torch.testing.assert_close(rebuilt, final, rtol=0, atol=1e-10)
    if "weight_decay" in OPTIMIZERS[optimizer]:
        assert 0.5 < initial < 0.9999
    else:
        assert initial == pytest.approx(1, abs=1e-12)


@pytest.mark.sample("allreduce", "diloco", "hop")
@pytest.mark.parametrize("name", WHOLE)
def test_weights_are_right_if_workers_fail_and_messages_are_lost(name: str) -> None:
    """Of those that take part at the end, as everywhere."""
    faults = [
        {"name": "crash", "workers": [1], "at_s": 0.45, "back_after_s": 0.3, "parameters": "reset"},
        {"name": "crash", "workers": [2], "at_s": 0.6, "back_after_s": 0.2, "parameters": "fetched"},
        {"name": "crash", "workers": [3], "at_s": 1.9, "back_after_s": 9.0, "parameters": "kept"},
    ]
    cluster = {
        "workers": 4,
        "until": {"time_s": 2.0},
        "faults": faults,
        "network": {"latency_s": 0.01, "bandwidth_bytes_per_s": None, "loss": 0.1, "resend_timeout_s": 0.05},
    }
    arm = only_arm(algorithm=UNRELIABLE[name], **reliable_enough(name, cluster), **LOGISTIC)
    rebuilt, final, _ = rebuilt_and_final(arm)
    torch.testing.assert_close(rebuilt, final, rtol=0, atol=1e-10)


@pytest.mark.parametrize(
    "algorithm", [STREAMING, {**ALGORITHMS["decoupled_diloco"], "average": "mean"}, *map(ALGORITHMS.get, IN_HALVES)]
)
def test_each_fragment_has_separate_weights(algorithm: dict[str, Any], monkeypatch: pytest.MonkeyPatch) -> None:
    """Each rebuilds its part of the final model, and the tables have their mean."""
    arm, means = only_arm(algorithm=algorithm, **LOGISTIC), []
    together = gradient_weights("arm", arm, 0).gradients["eta_a"]
    for number in range(2):
        monkeypatch.setattr(Tape, "coefficients", partialmethod(Tape.walk_back, fragment=number))
        rebuilt, final, _ = rebuilt_and_final(arm)
        part = slice(len(final) * number // 2, len(final) * (number + 1) // 2)
        torch.testing.assert_close(rebuilt[part], final[part], rtol=0, atol=1e-10)
        means.append(gradient_weights("arm", arm, 0).gradients["eta_a"])
    assert (means[0] - means[1]).abs().max() > (0.001 if algorithm["name"] in IN_HALVES else 0.01)
    np.testing.assert_allclose(together, (means[0] + means[1]) / 2, rtol=0, atol=1e-12)


@pytest.mark.parametrize("workers", [1, 3, 8])
def test_synchronous_workers_each_have_weight_one_over_m(workers: int) -> None:
    found = gradient_weights("arm", only_arm(algorithm=ALGORITHMS["allreduce"], workers=workers), 0)
    used = found.gradients[found.gradients["used_s"].notna()]
    np.testing.assert_allclose(used["a"], 1 / workers, rtol=1e-12)
    np.testing.assert_allclose(used["eta_a"], BASE["optimizer"]["learning_rate"] / workers, rtol=1e-12)
    complete = found.sums[found.sums["workers"] == workers]
    np.testing.assert_allclose(complete["a_sum"], 1, rtol=1e-12)
    assert len(complete) == math.ceil(40 / workers)


@pytest.mark.parametrize("name", ["dpsgd", "local_sgd", "moshpit", "gossip_pga", "sgp", "gradient_tracking"])
def test_averages_that_keep_the_mean_keep_the_sum_of_weights(name: str) -> None:
    sums = gradient_weights("arm", only_arm(algorithm=ALGORITHMS[name]), 0).sums
    np.testing.assert_allclose(sums.loc[sums["workers"] == 4, "a_sum"][:-1], 1, rtol=1e-9)


def test_gossip_gives_workers_different_weights() -> None:
    arm = only_arm(algorithm=ALGORITHMS["gosgd_push"], until={"gradient_steps": 400})
    found = gradient_weights("arm", arm, 0)
    a = found.gradients["a"]
    assert (a >= 0).all()
    assert a.max() > 0.4
    assert a[:300].std() > 0.05


@pytest.mark.sample("0.1-push")
@pytest.mark.parametrize("form", ["push", "pull"])
@pytest.mark.parametrize("decay", [0.0, 0.1])
def test_gosgd_moves_the_weighted_mean_by_each_step_times_its_weight(form, decay):
    """Σ α_m x_m, in flight included, moves by −η α_m (g_m + λ x_m) when worker m steps, and else not at all."""
    algorithm = ALGORITHMS[f"gosgd_{form}"]
    eta = 0.3
    optimizer = {"learning_rate": eta, "weight_decay": decay}
    arm = only_arm(algorithm=algorithm, optimizer=optimizer, until={"gradient_steps": 100}, **LOGISTIC)
    world, moves = world_of(arm, stepwise=True), []
    rows, next_event = rows_following(world, arm)

    def step(worker, plain, gradient):
        """What comes before it in the same event has moved nothing but α: x and g are those of the rows."""
        assert not world.program.ops
        moves.append(-eta * worker.alpha * (rows[gradient] + decay * rows[worker.row]))
        plain(gradient)

    for worker in world.workers:
        worker._step_with_row = partial(step, worker, worker._step_with_row)

    def weighted_sum() -> torch.Tensor:
        held = [(worker.alpha, worker.row) for worker in world.workers]
        flying = [(message.alpha, message.row) for message in world.network.in_flight]
        return torch.stack([alpha * rows[row] for alpha, row in held + flying]).sum(dim=0)

    steps, before = 0, weighted_sum()
    while not world.finished:
        moves.clear()
        next_event()
        after = weighted_sum()
        expected = torch.stack([torch.zeros_like(before), *moves]).sum(dim=0)
        torch.testing.assert_close(after - before, expected, rtol=0, atol=1e-12)
        steps, before = steps + len(moves), after
    assert steps >= 100


def test_momentum_accumulates_the_weight_of_a_gradient() -> None:
    """1 + μ + μ² + …, as far as the run goes."""
    arm = only_arm(algorithm=ALGORITHMS["sgd"], workers=1, optimizer={"learning_rate": 0.1, "momentum": 0.5})
    a = gradient_weights("arm", arm, 0).gradients["a"]
    np.testing.assert_allclose(a[:40], [2 * (1 - 0.5 ** (40 - step)) for step in range(40)], rtol=1e-12)
    assert a[40] == 0  # begun and not finished


@pytest.mark.parametrize(
    "schedule",
    [
        {"name": "cosine", "over_steps": 30, "final_factor": 0.1},
        {"name": "step", "over_s": 0.4},
        {"name": "warmup", "over_s": 0.6},
        {"name": "warmup", "over_steps": 5, "start_factor": 0.2},
    ],
)
def test_the_schedule_is_in_eta_and_not_in_a(schedule: dict[str, Any]) -> None:
    found = gradient_weights(
        "arm", only_arm(algorithm={"name": "sgd"}, optimizer={"learning_rate": 0.1, "schedule": schedule}), 0
    )
    used = found.gradients[found.gradients["used_s"].notna()]
    assert used["eta_a"].nunique() > 2
    np.testing.assert_allclose(used["a"], 1 / 4, rtol=1e-12)


def test_gradients_are_used_when_their_time_has_passed() -> None:
    arm = only_arm(algorithm={"name": "sgd"}, compute={"time_s": 0.1})
    gradients = gradient_weights("arm", arm, 0).gradients
    np.testing.assert_allclose(gradients["time_s"], 0.1 * gradients["step"], atol=1e-12)
    used = gradients.dropna()
    assert len(used) == 40
    assert len(gradients) == 44
    np.testing.assert_allclose(used["used_s"] - used["time_s"], 0.1)


FREE: dict[str, Any] = {"latency_s": 0.05, "bandwidth_bytes_per_s": None}
AT_ONCE = {"compute": {"time_s": 0.1}, "network": FREE, "until": {"time_s": 3.0}}


@pytest.mark.parametrize("name", ["allreduce", "gradient_tracking", "ssp"])
@pytest.mark.parametrize(
    "schedule",
    [
        {"name": "step", "over_s": 0.5, "factor": 0.1},
        {"name": "cosine", "over_s": 3.0, "final_factor": 0.1},
        {"name": "warmup", "over_s": 2.0, "start_factor": 0.3},
    ],
)
def test_each_gradient_has_the_rate_of_the_step_that_uses_it(name: str, schedule: dict[str, Any]) -> None:
    """A mean, a message or an estimate reads a gradient earlier than parameters move by it."""
    algorithms = {**ALGORITHMS, "ssp": {"name": "ssp", "staleness": 0, "gradient_scale": 0.25}}
    optimizer = {"learning_rate": 0.3, "schedule": schedule}
    found = gradient_weights("arm", only_arm(algorithm=algorithms[name], optimizer=optimizer, **AT_ONCE), 0)
    complete = found.sums[found.sums["workers"] == 4]
    assert len(complete) > 5
    np.testing.assert_allclose(complete["a_sum"], 1, rtol=1e-9)


@pytest.mark.parametrize("momentum", [0.0, 0.5])
def test_a_mean_of_gradients_is_used_when_its_collective_is_over(momentum: float) -> None:
    optimizer = {"learning_rate": 0.3, "momentum": momentum}
    found = gradient_weights("arm", only_arm(algorithm=ALGORITHMS["allreduce"], optimizer=optimizer, **AT_ONCE), 0)
    used = found.gradients[found.gradients["used_s"].notna()]
    np.testing.assert_allclose(used["used_s"] - used["time_s"], 0.1 + 2 * 3 * FREE["latency_s"])
    assert found.sums["workers"].tolist() == [4] * 7 + [0]  # the last collective is cut off at 3 s, after 0.1 s
    assert found.sums["a_sum"].iloc[-1] == 0


@pytest.mark.sample(
    "acid-{}-0.0",
    "async_local_sgd-{}-0.3",
    "downpour-{}-0.3",
    "fedasync-{}-0.0",
    "gossip_pga-{}-0.0",
    "hop-{}-0.0",
    "relay_sgd-{}-0.3",
    "scaffold-{}-0.3",
    "slowmo-{}-0.3",
    "swift-{}-0.0",
)
@pytest.mark.parametrize("loss", [0.0, 0.3])
@pytest.mark.parametrize(("name", "more"), [*((name, {}) for name in LINEAR), ("allreduce", {"backup": 1})], ids=str)
def test_as_many_gradients_are_used_as_steps_are_taken(name: str, more: dict[str, Any], loss: float) -> None:
    """Lost on the way, brought too late, or not yet arrived: none of these is used."""
    network = {"latency_s": 0.07, "bandwidth_bytes_per_s": None, "loss": loss, "resend_timeout_s": 0.05}
    cluster = reliable_enough(name, {"workers": 4, "until": {"time_s": 3.0}, "network": network})
    algorithm = {**UNRELIABLE[name], **more}
    optimizer = {"learning_rate": 0.1, "momentum": 0.5}
    unrolled = unroll(only_arm(algorithm=algorithm, optimizer=optimizer, **cluster), 0)
    used = ~np.isnan(np.asarray(unrolled.used_s))
    counted = np.bincount(np.asarray(unrolled.worker)[used], minlength=4)
    assert counted.tolist() == [worker.steps for worker in unrolled.stats.workers]
    assert not np.asarray(unrolled.coefficient)[~used].any()
    if (name == "downpour" and loss) or more:
        assert (~used).sum() > 4


def test_a_gradient_with_rate_zero_has_no_weight() -> None:
    optimizer = {"learning_rate": 0.1, "schedule": {"name": "warmup", "over_steps": 5}}
    found = gradient_weights("arm", only_arm(algorithm=ALGORITHMS["allreduce"], optimizer=optimizer), 0)
    assert found.sums["a_sum"].isna().tolist() == [True] + [False] * (len(found.sums) - 1)
    assert (found.gradients["eta_a"][:4] == 0).all()
    # One of two has that rate: the sum of the others alone would be no sum.
    optimizer = {"learning_rate": 0.1, "schedule": {"name": "step", "over_s": 0.35, "factor": 0.0}}
    compute = {"time_s": 0.1, "stragglers": [{"workers": [1], "factor": 2}]}
    arm = only_arm(algorithm={"name": "sgd"}, optimizer=optimizer, compute=compute, workers=2, until={"time_s": 0.65})
    sums = gradient_weights("arm", arm, 0).sums
    assert sums["workers"].tolist() == [2, 2, 2, 1, 1, 1, 0]
    np.testing.assert_allclose(sums["a_sum"], [1, math.nan, math.nan, math.nan, math.nan, math.nan, 0])


def test_runs_without_gradient_weights_are_rejected_with_the_reason() -> None:
    for sections in ({"algorithm": ALGORITHMS["choco"]}, {"optimizer": OPTIMIZERS["adamw"]}):
        with pytest.raises(NoWeights, match=r"arm 'arm', seed 0: its program has an operation that is not linear"):
            gradient_weights("arm", only_arm(**sections), 0)
    with pytest.raises(NoWeights, match="too long to store: after .* gradients, at .* more than 100 operations"):
        gradient_weights("arm", only_arm(), 0, limit=100)
    network = {"latency_s": 0.1, "bandwidth_bytes_per_s": None, "message_bytes": 10}
    clock = only_arm(problem="none", network=network)
    with pytest.raises(NoWeights, match="it has no `problem` section, so there are no gradients"):
        unroll(clock, 0)


@pytest.fixture(scope="module")
def run(tmp_path_factory: pytest.TempPathFactory) -> Path:
    out = tmp_path_factory.mktemp("runs") / "small"
    arms = {
        "push": {"algorithm": ALGORITHMS["gosgd_push"]},
        "together": {"algorithm": ALGORITHMS["allreduce"]},
        "tracking": {"algorithm": ALGORITHMS["gradient_tracking"]},
        "squeezed": {"algorithm": ALGORITHMS["choco"]},
    }
    problem = {"model": {"name": "logistic"}, "data": DIGITS, "batch_size": 5}
    data = {**BASE, "title": "A small run", "problem": problem, "repeats": 2, "until": {"time_s": 2.0}, "arms": arms}
    (out.parent / "small.yaml").write_text(yaml.safe_dump(data))
    gossim.run(Scenario.parse(data), out=out)
    return out


def test_a_run_directory_gives_the_weights_of_its_run(run: Path) -> None:
    results = gossim.Results.open(run)
    for arm, seed in (("push", None), ("push", 1), ("together", 0)):
        gradients, sums, _ = results.weights(arm, seed)
        for name, frame in (("gradient_weights", gradients), ("gradient_weight_sums", sums)):
            assert [str(kind) for kind in frame.dtypes] == [column.dtype for column in DERIVED[name]]
            assert (frame["arm"] == arm).all()
            assert (frame["seed"] == (seed or 0)).all()
        steps = results.workers.query("arm == @arm and seed == @seed" if seed else "arm == @arm and seed == 0")
        begun = gradients.groupby("worker")["step"].count()
        assert ((begun - steps.groupby("worker")["steps"].max()).isin([0, 1])).all()
        assert not gradients.duplicated(["worker", "step"]).any()
        np.testing.assert_allclose(sums["a_sum"].sum(), gradients["a"].sum())
    assert not results.weights("push", 0).gradients.equals(results.weights("push", 1).gradients)


def test_unknown_arm_or_seed_is_rejected(run: Path) -> None:
    results = gossim.Results.open(run)
    with pytest.raises(InputError, match="arm 'pusch': no arm has that name; did you mean 'push'"):
        results.weights("pusch")
    with pytest.raises(InputError, match="seed 2: must be from 0 to 1"):
        results.weights("push", 2)
    other = gossim.Results.open(run)
    other.probes.loc[:, "bytes_sent"] += 1
    with pytest.raises(InputError, match="does not reproduce the run.*An input file or the version"):
        other.weights("push")


def test_weights_of_another_run_are_rejected(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Over other links steps and bytes may be the same; α, and who waits for whom, are not."""
    monkeypatch.chdir(tmp_path)
    links = tmp_path / "links.csv"
    links.write_text("0,1\n1,2\n2,3\n3,0\n")
    overlapping = {"name": "dpsgd", "order": "combine_then_adapt"}
    arms = {"push": {"algorithm": ALGORITHMS["gosgd_push"]}, "dpsgd": {"algorithm": overlapping}}
    topology = {"name": "edge_list", "file": "links.csv"}
    network = {"latency_s": 0.01, "bandwidth_bytes_per_s": None}
    results = gossim.run(scenario(arms=arms, topology=topology, network=network, until={"time_s": 3.0}), out="run")
    assert len(results.weights("push").gradients) > 50
    links.write_text("0,1\n1,3\n3,2\n2,0\n")
    for name, differs in (("push", "'alpha_in_flight' of probes"), ("dpsgd", "'busy_s', 'waiting_s' of workers")):
        rejected = gossim_command("weights", "run", "--arm", name, cwd=tmp_path)
        assert rejected.returncode == 2
        errors = " ".join(rejected.stderr.split())
        assert f"arm '{name}', seed 0: the replay does not reproduce the run. It differs in" in errors
        assert differs in errors, errors


@pytest.mark.sample("probes-messages_sent", "exchanges-staleness_s")
@pytest.mark.parametrize(
    ("which", "column"),
    [
        ("probes", "messages_sent"),
        ("workers", "steps"),
        ("workers", "alpha"),
        ("workers", "busy_s"),
        ("exchanges", "receiver"),
        ("exchanges", "merged"),
        ("exchanges", "staleness_s"),
        ("activities", "waiting_s"),
    ],
)
def test_replay_mismatch_is_reported_with_the_column(run: Path, which: str, column: str) -> None:
    results = gossim.Results.open(run)
    getattr(results, which).loc[:, column] += 1
    with pytest.raises(InputError, match=f"does not reproduce the run.*'{column}' of {which}"):
        results.weights("push")


def test_runs_of_earlier_versions_have_weights(run: Path) -> None:
    results = gossim.Results.open(run)
    earlier = replace(results, exchanges=results.exchanges.iloc[:0], activities=results.activities.iloc[:0])
    pd.testing.assert_frame_equal(earlier.weights("push").gradients, results.weights("push").gradients)


@pytest.mark.parametrize(
    ("status", "wanted"),
    [
        ("diverged", "its run diverged"),
        ("failed", "its run failed"),
        ("interrupted", "its run was interrupted"),
        (None, "it has not been run"),
    ],
)
def test_an_unfinished_run_has_no_weights(run: Path, status: str | None, wanted: str) -> None:
    results = gossim.Results.open(run)
    runs = results.manifest["runs"]
    (entry,) = [each for each in runs if (each["arm"], each["seed"]) == ("push", 1)]
    entry["status"] = status
    if status is None:
        runs.remove(entry)
    with pytest.raises(NoWeights, match=rf"arm 'push', seed 1: {wanted}, so it has no final model"):
        results.weights("push", 1)
    assert not results.weights("push", 0).gradients.empty


def test_a_run_that_diverged_is_left_out(tmp_path: Path) -> None:
    arms = {
        "wild": {"algorithm": ALGORITHMS["sgd"], "optimizer": {"learning_rate": 1e6}},
        "tame": {"algorithm": ALGORITHMS["sgd"]},
    }
    with pytest.raises(gossim.RunError, match="arm 'wild', seed 0"):
        gossim.run(scenario(arms=arms, until={"time_s": 20.0}), out=tmp_path / "run")
    done = gossim_command("weights", tmp_path / "run")
    assert done.returncode == 0, done.stderr
    assert "left out: arm 'wild', seed 0: its run diverged" in done.stderr
    assert "wild" not in done.stdout
    rejected = gossim_command("weights", tmp_path / "run", "--arm", "wild")
    assert rejected.returncode == 2
    assert "its run diverged" in rejected.stderr


def test_gossim_weights_prints_sums_and_writes_tables(run: Path) -> None:
    done = gossim_command("weights", run, "--out", run.parent / "w.csv")
    assert done.returncode == 0, done.stderr
    assert "Traceback" not in done.stderr
    assert "left out: arm 'squeezed', seed 0: its program has an operation that is not linear" in done.stderr
    gradients, sums = pd.read_csv(run.parent / "w.csv"), pd.read_csv(run.parent / "w_sums.csv")
    assert list(gradients["arm"].unique()) == ["push", "together", "tracking"]
    assert list(sums.columns) == [column.name for column in DERIVED["gradient_weight_sums"]]
    for name in ("gradient_weight_sums", "gradient_weights"):
        for suffix in ("png", "svg"):
            assert (run / "figures" / f"{name}.{suffix}").stat().st_size > 5000
    rejected = gossim_command("weights", run, "--arm", "squeezed")
    assert rejected.returncode == 2
    assert "is not linear" in rejected.stderr
    with only():
        assert command("weights", run, "--arm", "push", "--seed", 1, "--out", run.parent / "w.parquet")[0] == 0
    expected = gossim.Results.open(run).weights("push", 1).gradients
    pd.testing.assert_frame_equal(pd.read_parquet(run.parent / "w.parquet"), expected)
    for options, message in (
        (["--seed", 7], "seed 7: must be from 0 to 1"),
        (["--out", "w.txt"], "must end in .csv or .parquet"),
        (["--arm", "push", "--out", run / "absent" / "w.csv"], "absent/w.csv: cannot be written: No such file"),
    ):
        status, stderr = command("weights", run, *options)
        assert (status, message in stderr) == (2, True), stderr


def test_a_step_whose_gradients_were_all_lost_is_shown() -> None:
    """As the 0 that they add up to, in the figure and in the table; late and lost ones are none that nobody came to."""
    network = {"latency_s": 0.05, "bandwidth_bytes_per_s": None, "loss": 0.4}
    arms = {"lossy": {"algorithm": UNRELIABLE["downpour"], "workers": 2, "network": network}}
    arms["backup"] = {"algorithm": {"name": "allreduce", "backup": 1}}
    results = gossim.run(scenario(arms=arms, until={"time_s": 8.0}))
    found = {name: results.weights(name) for name in arms}
    sums = found["lossy"].sums
    lost = sums.loc[sums["workers"] == 0, "step"]
    assert lost.min() < sums["step"].max() - 5
    (axes,) = figures_of_weights(results, found)["gradient_weight_sums"].axes
    (line,) = [line for line in axes.lines if line.get_label() == "lossy"]
    x: Any = line.get_xdata()
    y: Any = line.get_ydata()
    assert x.tolist() == list(range(len(x)))
    assert y[lost.min()] == 0
    assert y[-1] > 0  # beyond the last that was used there is nothing to see
    cells = printed_weights(found)
    assert [column[1] for column in cells[-3:]] == ["1", "1", "1"]
    assert cells[-2][0] == "0"


def test_gradient_weights_import_no_torch(run: Path) -> None:
    code = f"import sys, gossim; gossim.Results.open({str(run)!r}).weights('push'); sys.exit('torch' in sys.modules)"
    assert ran([sys.executable, "-c", code]).returncode == 0


@pytest.mark.parametrize("table", sorted(DERIVED))
def test_every_column_of_gradient_weights_is_explained(table: str) -> None:
    page = (ROOT / "docs" / "reference" / "api" / "columns.md").read_text(encoding="utf-8")
    for column in DERIVED[table]:
        assert f"`{column.name}`" in page
        assert column.meaning


def test_a_scenario_without_weights_is_reported() -> None:
    results = gossim.run(scenario(optimizer=OPTIMIZERS["adam"]))
    with pytest.raises(NoWeights, match="Adam, compression"):
        results.weights("arm")


SCALED = """
import gossim
import scaling

class Scaled(gossim.Algorithm):
    def worker(self, w):
        while True:
            g = yield from w.compute_gradient()
            w.step(1.0 * scaling.scaled(g))
"""


@pytest.mark.parametrize("edited", ["scaled.py", "scaling.py"])
def test_weights_warn_of_code_that_was_edited_after_the_run(edited, tmp_path, monkeypatch, caplog):
    (tmp_path / "scaled.py").write_text(SCALED)
    (tmp_path / "scaling.py").write_text("def scaled(g):\n    return 1.0 * g\n")
    monkeypatch.syspath_prepend(tmp_path)
    gossim.run(BASE | {"arms": {"arm": "scaled:Scaled"}}, tmp_path / "run", figures=False, jobs=1).weights("arm")
    assert "changed" not in caplog.text

    file = tmp_path / edited
    file.write_text(file.read_text().replace("1.0", "0.25"))
    gossim.Results.open(tmp_path / "run", imports=True).weights("arm")
    del sys.modules["scaled"], sys.modules["scaling"]
    assert f"{edited} changed" in caplog.text
