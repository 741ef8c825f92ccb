"""A run that cannot end fails, and a run that merely waits does not."""

from __future__ import annotations

import pytest

import gossim
from support.drawn_parts import Stalling

BASE = {
    "workers": 3,
    "until": {"time_s": 10},
    "problem": {"model": {"name": "quadratic", "dim": 4}},
    "optimizer": {"learning_rate": 0.05},
    "compute": {"time_s": 0.1},
    "network": {"latency_s": 0},
    "probe": {"every_s": 1000, "recovery": False},
    "prices": {"worker_per_hour": 1200},
    "watts": 1200,
}


def run(algorithm, **sections):
    return gossim.run(BASE | {"arms": {"arm": {"algorithm": algorithm}}} | sections, quiet=True, jobs=1, figures=False)


@pytest.mark.parametrize("every_s", [1, 1000])
@pytest.mark.parametrize("until", [{"time_s": 10}, {"cost": 10}, {"energy_kwh": 0.01}, {"steps": 10}], ids=str)
def test_a_deadlock_fails_whatever_the_probes_and_limits_are(until, every_s):
    with pytest.raises(gossim.RunError, match=r"at 0\.3 s every worker is waiting"):
        run(Stalling(rounds=2), until=until, probe={"every_s": every_s})


class CountsRarely(gossim.Algorithm):
    every: int
    steps: float = float("inf")

    def worker(self, w):
        while True:
            for _ in range(self.every):
                gradient = yield from w.compute_gradient(counts=False)
            if w.steps < self.steps:
                w.step(gradient)
                w.count_step()


def test_a_run_fails_if_its_gradients_stop_counting():
    with pytest.raises(gossim.RunError, match="none of the last 4,000 gradients has counted.*set until.time_s"):
        run(CountsRarely(every=1, steps=3), workers=2, until={"steps": 5})


def test_a_step_may_use_very_many_gradients():
    assert run(CountsRarely(every=2500), workers=1, until={"steps": 2}).probes["gradient_steps"].iloc[-1] == 2


@pytest.mark.parametrize("timeout_s", [None, 0.5])
def test_nobody_waits_for_a_finished_worker_to_catch_up(timeout_s):
    class LeavesEarly(gossim.Algorithm):
        def worker(self, w):
            w.follow()
            while w.index or w.round < 3:
                yield from w.local_steps(1)
                w.tell(w.x)
                w.receive()
                w.round += 1
                yield from w.let_catch_up(w.neighbours(), 2, timeout_s=timeout_s)

    assert run(LeavesEarly()).probes["gradient_steps"].iloc[-1] == 3 + 2 * 100


def test_a_message_that_never_left_is_neither_sent_nor_lost():
    cut = {"from_s": 0, "until_s": 100, "groups": [[0], [1]]}
    network = {"bandwidth_bytes_per_s": 1e6, "resend": True, "partitions": [cut]}
    crash = {"name": "crash", "workers": [0], "at_s": 0.55}
    results = run({"name": "gosgd_push", "push_probability": 1}, workers=2, network=network, faults=[crash])
    assert results.probes["messages_sent"].iloc[-1] == 0
    assert results.manifest["runs"][0]["messages_lost"] == 0
    assert results.probes["alpha_lost"].iloc[-1] == pytest.approx(0.5)
