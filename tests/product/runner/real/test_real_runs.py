"""Runs on real processes: parameters match a replay, times match the sleeps, and failures stop them cleanly."""

from __future__ import annotations

import errno
import multiprocessing
import os
import signal
import socket
import sys
import threading
from contextlib import ExitStack
from unittest.mock import Mock, patch

import pytest

import gossim
from gossim import InputError, Results, RunError
from support.algorithms import ALGORITHMS, STREAMING, WITHOUT_READS
from support.commands import ROOT, gossim_command
from support.drawing import figure_of
from support.processes import ENVIRONMENT, ran, started
from support.scenarios import DIGITS, scenario

QUICK = {
    "problem": {"model": {"name": "quadratic", "dim": 66, "gradient_noise": 0.3}},
    "compute": {"time_s": {"distribution": "expon", "scale": 0.01}},
    "probe": {"every_s": 0.05},
}
MOMENTUM = {"learning_rate": 0.05, "momentum": 0.5}
CRASH = [{"name": "crash", "workers": [1], "at_s": 0.02, "back_after_s": 0.08, "parameters": "fetched"}]
TOP_K = {"name": "top_k", "fraction": 0.1}
FREE = {"latency_s": 0.0, "bandwidth_bytes_per_s": None}

CASES = {name: {"algorithm": own, "workers": 1 if name == "sgd" else 4} for name, own in WITHOUT_READS.items()} | {
    "fragments": {"algorithm": STREAMING},
    "backup": {"algorithm": {"name": "allreduce", "backup": 1, "compression": TOP_K, "error_feedback": 1.0}},
    "buckets": {"algorithm": {"name": "allreduce", "buckets": 2}, "optimizer": {"name": "adam", "learning_rate": 0.01}},
    "rejoin": {"algorithm": {"name": "allreduce", "timeout_s": 0.03}, "faults": CRASH, "optimizer": MOMENTUM},
    "restart": {
        "algorithm": {"name": "allreduce"},
        "faults": CRASH,
        "restart": {"checkpoint_every_s": 0.01, "load_s": 0.01},
    },
    "resent": {"faults": CRASH, "network": FREE | {"loss": 0.3, "resend": True, "resend_timeout_s": 0.01}},
    "large": {"network": FREE | {"message_bytes": 2 * 10**6}},
    "dropout": {"problem": {"model": {"name": "mlp", "hidden": [8], "dropout": 0.5}, "data": DIGITS, "batch_size": 4}},
}
WITH_PLACES = ("sparta", "shatter")
"""Their real messages say which numbers they hold."""


@pytest.mark.system
@pytest.mark.sample("allreduce", "adpsgd", "downpour", "fragments", "backup", "rejoin", "resent", "large")
@pytest.mark.parametrize("case", CASES)
def test_real_parameters_match_the_replay(case):
    settings = scenario(**QUICK | CASES[case], until={"gradient_steps": 48})
    threads = threading.active_count()
    results = gossim.run(settings, real=True, verify=True)
    assert threading.active_count() <= threads
    (entry,) = results.manifest["runs"]
    assert entry["verified"]["snapshots"] == len(results.probes) * settings.arms["arm"].processes
    assert entry["verified"]["sum_error"] < 1e-14
    assert results.probes["gradient_steps"].iloc[-1] >= 48
    assert case == "rejoin" or ("sent beyond" in str(entry)) == (case in WITH_PLACES)  # no vector travelled uncounted
    assert not multiprocessing.active_children()
    if case in ("allreduce", "local_sgd", "diloco", "buckets"):  # no clock changes their numbers
        assert results.probes["train_loss"].iloc[-1] == pytest.approx(
            gossim.run(settings).probes["train_loss"].iloc[-1], rel=1e-12
        )


class FreeRide(gossim.Algorithm):
    """Averages with messages that claim to have no bytes. It ends by itself, so that no clock changes its numbers."""

    def worker(self, w):
        for _ in range(4):
            yield from w.local_steps(1)
            w.x = yield from w.gossip(w.x, size_bytes=0)


@pytest.mark.system
def test_a_receiver_can_read_the_vector_of_a_message_without_bytes(caplog):
    arms = {"arm": {"algorithm": FreeRide()}}
    settings = scenario(**QUICK, workers=2, arms=arms, until={"steps": 5})
    real = gossim.run(settings, real=True, verify=True)
    simulated = gossim.run(settings)
    assert real.probes["gradient_steps"].iloc[-1] == 8
    assert real.probes["train_loss"].iloc[-1] == pytest.approx(simulated.probes["train_loss"].iloc[-1], rel=1e-12)
    assert "sent beyond" in str(real.manifest["runs"])
    assert "before the communication of that round" in caplog.text


@pytest.mark.system
def test_a_simulation_replays_the_times_of_a_real_run(tmp_path):
    arms = {name: {"algorithm": ALGORITHMS[name]} for name in ("gosgd_push", "allreduce")}
    compute = {"time_s": 0.02, "stragglers": [{"workers": [1], "factor": 3}]}
    settings = scenario(**QUICK | {"compute": compute}, workers=2, arms=arms, until={"gradient_steps": 20})
    real = gossim.run(settings, tmp_path / "real", real=True)
    gradients = real.times.query("activity == 'gradient'")
    assert (gradients["duration_s"] >= gradients["worker"].map({0: 0.02, 1: 0.06}) - 1e-9).all()
    assert figure_of(real, "timeline").axes[-1].get_xlabel() == "real time [s]"
    simulated = gossim.run(settings, tmp_path / "simulated", times_of=tmp_path / "real")
    own = gradients.query("arm == 'allreduce'")
    slowest_s = own.groupby(own.groupby("worker").cumcount())["duration_s"].max()[:10].sum()
    sums_s = real.times.query("activity == 'allreduce'")["duration_s"][:10].sum()
    assert simulated.summary().at["allreduce", "time_s"] == pytest.approx(slowest_s + sums_s, abs=1e-9)
    flights = simulated.timeline.query("activity == 'message' and worker == 0")
    first_s = real.times.query("activity == 'message' and worker == 0")["duration_s"].iloc[0]
    assert (flights["end_s"] - flights["start_s"]).iloc[0] == pytest.approx(first_s, abs=1e-9)
    off = (slowest_s + sums_s) / real.summary().at["allreduce", "time_s"] - 1
    said = gossim_command("plot", "real", "--compare", "simulated", "--format", "svg", cwd=tmp_path).stdout
    assert f"allreduce: the simulation is off by {off:+z.1%} in time, +0.0% in steps, +0.0% in messages" in said
    for other, options, rule in (
        (scenario(), {"times_of": tmp_path / "real"}, "has no arm 'arm'"),
        (settings.override({"workers": 3}), {"times_of": tmp_path / "real"}, "no gradient of worker 2"),
        (settings, {"times_of": tmp_path / "simulated"}, "is a simulation"),
        (settings, {"out": tmp_path / "real"}, "executor was real"),
        (settings, {"out": tmp_path / "real", "real": True, "verify": True}, "ran without --verify"),
    ):
        with pytest.raises(InputError, match=rule):
            gossim.run(other, **options)


@pytest.mark.system
def test_gradients_that_are_under_way_at_the_limit_are_no_deadlock():
    settings = scenario(**QUICK | {"compute": {"time_s": 0.4}}, workers=2, until={"time_s": 0.6})
    assert gossim.run(settings, real=True).probes["time_s"].iloc[-1] == 0.6


def signalling(number, whom=lambda: multiprocessing.active_children()[0].pid):
    """A progress that sends one signal when some probes are there."""
    left = [number]
    return Mock(advance=lambda time_s, steps: time_s > 0.4 and left and os.kill(whom(), left.pop()))


@pytest.mark.system
@pytest.mark.parametrize(
    ("number", "why"),
    [(signal.SIGKILL, "has ended"), pytest.param(signal.SIGSTOP, "has not answered", marks=pytest.mark.slow)],
)
def test_gossip_continues_without_a_lost_worker(number, why):
    settings = scenario(**QUICK, workers=3, until={"time_s": 1.5 if number == signal.SIGKILL else 23})
    results = gossim.run(settings, real=True, verify=True, progress=signalling(number))
    assert why in results.manifest["runs"][0]["warnings"][0]
    assert (results.activities["down_s"] > 0).sum() == 1
    assert results.probes["time_s"].iloc[-1] == settings.until.time_s
    assert results.probes["alpha_lost"].iloc[-1] > 0
    assert not multiprocessing.active_children()


@pytest.mark.system
@pytest.mark.parametrize(
    ("name", "rule"), [("allreduce", "cannot continue without it"), ("adpsgd", "must have a timeout_s")]
)
def test_other_algorithms_fail_with_partial_results_if_a_worker_is_lost(name, rule, tmp_path):
    settings = scenario(**QUICK, workers=2, until={"time_s": 60}, algorithm=ALGORITHMS[name])
    with pytest.raises(RunError, match=f"the process of worker . has ended, and {name} {rule}"):
        gossim.run(settings, tmp_path, real=True, progress=signalling(signal.SIGKILL))
    assert len(Results.open(tmp_path).probes) > 1
    assert not multiprocessing.active_children()


@pytest.mark.system
def test_ctrl_c_and_a_full_disk_leave_no_process(tmp_path):
    settings = scenario(**QUICK, workers=2, until={"time_s": 60})
    with pytest.raises(KeyboardInterrupt):
        gossim.run(settings, tmp_path, real=True, progress=Mock(advance=Mock(side_effect=[0, 0, KeyboardInterrupt])))
    assert len(Results.open(tmp_path).probes) > 1
    full = OSError(errno.ENOSPC, "No space left")
    with (
        patch("gossim.runner.real.journal.Journal.keep", lambda journal, *_: setattr(journal, "error", full)),
        pytest.raises(RunError, match="cannot be written: No space left"),
    ):
        gossim.run(settings, tmp_path, real=True)
    assert not multiprocessing.active_children()


@pytest.mark.slow
def test_ranks_by_hand_and_under_torchrun(tmp_path):
    (tmp_path / "s.yaml").write_text(scenario(**QUICK, workers=2, repeats=2).to_yaml())
    words = ["-m", "gossim", "run", "s.yaml", "--real", "--verify", "--force"]
    with socket.create_server(("127.0.0.1", 0)) as free:
        shared = {
            **ENVIRONMENT,
            "WORLD_SIZE": "3",
            "MASTER_ADDR": "127.0.0.1",
            "MASTER_PORT": str(free.getsockname()[1]),
        }
    with ExitStack() as ends:
        ranks = [
            ends.enter_context(started([sys.executable, *words], tmp_path, shared | {"RANK": rank})) for rank in "012"
        ]
        assert "verified: " in ranks[0].communicate(timeout=300)[0]
        assert [rank.wait(60) for rank in ranks] == [0, 0, 0]
    torchrun = [
        sys.executable,
        "-m",
        "torch.distributed.run",
        "--master-port",
        shared["MASTER_PORT"],
        "--nproc-per-node",
    ]
    assert "verified: " in ran([*torchrun, "3", *words], tmp_path).stdout
    assert "needs 3 processes: 2 workers and a controller; 2 were" in ran([*torchrun, "2", *words], tmp_path).stderr


@pytest.mark.parametrize(
    ("sections", "options", "rule"),
    [
        ({}, {"verify": True}, "needs --real"),
        ({}, {"real": True, "jobs": 2}, "neither --jobs"),
        ({}, {"real": True, "verify": True, "gradients": False}, "has no gradients"),
        ({"workers": 5000}, {"real": True}, "5001 processes"),
        ({"compute": {"time_s": "measured"}}, {}, "needs --real with gradients, or --times-of"),
        (
            {"compute": {"time_s": "measured", "stragglers": [{"workers": [0], "factor": 2}]}},
            {},
            "uses only measured times",
        ),
    ],
)
def test_unsupported_real_runs_are_rejected(sections, options, rule):
    with pytest.raises(InputError, match=rule):
        gossim.run(scenario(**sections), **options)


@pytest.mark.parametrize("options", [{"verify": True}, {"real": True, "jobs": 2}], ids=str)
def test_options_are_rejected_before_the_controls_are_tuned(options, tmp_path):
    with pytest.raises(InputError, match="--real"):
        gossim.run(scenario(), tmp_path / "out", controls=True, **options)
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize("system", ["Darwin", "Windows"])
def test_platforms_without_the_tcp_transport_get_a_one_line_error(system, tmp_path):
    with patch("gossim.runner.real.wire.platform", system=lambda: system):
        done = gossim_command("run", ROOT / "scenarios" / "straggler.yaml", "--real", cwd=tmp_path)
    assert (done.returncode, done.stderr.count("\n")) == (2, 1), done.stderr
    assert "--real: needs Linux" in done.stderr
    assert not list(tmp_path.iterdir())
