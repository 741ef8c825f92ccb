"""By default, a schedule follows the run, also for slow workers, after a crash and in a custom algorithm."""

from __future__ import annotations

import pytest

import gossim

LINEAR = {"learning_rate": 0.1, "schedule": {"name": "linear", "over_steps": 40}}
CLUSTER = {"workers": 4, "problem": {"model": {"name": "quadratic", "dim": 2}}, "optimizer": LINEAR}
SLOW = {"compute": {"time_s": 1, "stragglers": [{"workers": [3], "factor": 5}]}, "until": {"steps": 40}}


class Alone(gossim.Algorithm):
    def worker(self, w):
        while True:
            w.log("rate", w.learning_rate)
            yield from w.local_steps(1)


def last_rates(scenario):
    logs = gossim.run(CLUSTER | scenario | {"arms": {"alone": Alone()}}, quiet=True).logs
    return logs.groupby("worker")["value"].last()


def test_a_slow_worker_decays_with_the_run():
    assert last_rates(SLOW).max() < 0.01
    assert last_rates(SLOW | {"optimizer": LINEAR | {"progress": "own"}})[3] > 0.07


@pytest.mark.parametrize("unreached", [{}, {"steps": 10**6}])
def test_a_crash_does_not_delay_the_decay_of_a_timed_run(unreached):
    crash = {"name": "crash", "workers": [2, 3], "at_s": 0.5}
    rates = last_rates({"compute": {"time_s": 1}, "until": {"time_s": 30.5} | unreached, "faults": [crash]})
    assert rates[0] == pytest.approx(0.1 * (1 - 30 / 40), abs=0.1 / 40)


def test_a_crash_does_not_delay_the_decay_of_a_server():
    """The survivors see the same objective, so only a rate that has reached 0 keeps the noise from moving the model."""
    scenario = CLUSTER | {
        "problem": {"model": {"name": "quadratic", "dim": 2, "gradient_noise": 1}},
        "compute": {"time_s": 1},
        "until": {"time_s": 60},
        "faults": [{"name": "crash", "workers": [2, 3], "at_s": 0.5}],
        "arms": {"server": {"algorithm": {"name": "downpour", "timeout_s": 1}}},
    }
    losses = gossim.run(scenario, quiet=True).probes.set_index("time_s")["train_loss"]
    assert losses[45:].nunique() == 1
    assert losses[30:35].nunique() > 1
