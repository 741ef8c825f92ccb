"""The goodput is the time of the steps that are kept, and every arm has one if any has."""

from __future__ import annotations

import pytest
import yaml

import gossim
from support.commands import command

FAILURES = [{"name": "failures", "mean_time_to_failure_s": 1e12, "repair_s": 1}]
BASE = {
    "workers": 4,
    "problem": {"model": {"name": "quadratic", "dim": 2}},
    "optimizer": {"learning_rate": 0.01},
    "probe": {"every_s": 1000, "recovery": False},
    "until": {"time_s": 60},
    "compute": {"time_s": 1},
    "network": {"latency_s": 0},
}


def goodput(algorithm, **sections):
    data = BASE | {"metric": "goodput", "arms": {"arm": {"algorithm": algorithm}}} | sections
    return gossim.run(data, quiet=True, jobs=1, figures=False).probes["goodput"].iloc[-1]


@pytest.mark.parametrize("clients", [{}, {"clients_per_round": 4}])
def test_the_steps_of_a_late_worker_do_not_count(clients):
    """A round takes 5 s of steps and a timeout of 1 s. The slow worker ends a step of 3 s as the round closes."""
    compute = {"time_s": 1, "stragglers": [{"workers": [3], "factor": 3}]}
    algorithm = {"name": "local_sgd", "period": 5, "timeout_s": 1} | clients
    assert goodput(algorithm, compute=compute, until={"time_s": 600}) == pytest.approx(3 / 4 * 5 / 6, abs=0.003)


@pytest.mark.parametrize(
    ("returning", "steps"),
    [({}, 10), ({"parameters": "kept"}, 59), ({"parameters": "reset"}, 56), ({"parameters": "fetched"}, 56)],
)
def test_a_crash_erases_the_steps_since_the_last_message(returning, steps):
    """Worker 0 has sent after 10 steps, and crashes during its 14th."""

    class Reports(gossim.Algorithm):
        def worker(self, w):
            while True:
                yield from w.local_steps(10)
                w.send((w.index + 1) % w.workers, w.x)
                w.receive()

    crash = {"name": "crash", "workers": [0], "at_s": 13.5} | (returning and returning | {"back_after_s": 0.5})
    assert goodput(Reports(), faults=[crash]) == pytest.approx((3 * 60 + steps) / 240)


def test_losses_belong_to_their_step():
    class LineSearch(gossim.Algorithm):
        def worker(self, w):
            while True:
                gradient = yield from w.compute_gradient()
                for rate in (0.01, 0.1, 1):
                    yield from w.loss(w.x - rate * gradient, batch="same")
                w.step(gradient)

    sections = {"problem": {"model": "logistic", "data": "digits"}, "optimizer": {"learning_rate": 0.1}}
    assert goodput(LineSearch(), until={"time_s": 12}, **sections) == pytest.approx(1, abs=0.02)


def test_lost_messages_do_not_lower_it():
    assert goodput({"name": "gosgd_push", "push_probability": 1}, network=BASE["network"] | {"loss": 0.9}) == 1


def test_a_calm_arm_has_one_beside_a_failing_arm_also_after_resuming(tmp_path):
    calm = BASE | {"arms": {"calm": "allreduce"}, "heartbeat_timeout_s": 1}
    assert "goodput" not in gossim.run(calm, tmp_path / "run", figures=False).probes

    both = calm | {"arms": calm["arms"] | {"failing": {"algorithm": "allreduce", "faults": FAILURES}}}
    for results in (gossim.run(both, tmp_path / "run", figures=False), gossim.Results.open(tmp_path / "run")):
        assert results.probes.groupby("arm")["goodput"].last().tolist() == [1, 1]


@pytest.mark.system
@pytest.mark.parametrize("jobs", [1, 2])
def test_all_points_of_a_sweep_have_one(jobs, tmp_path):
    data = BASE | {"arms": ["allreduce"], "heartbeat_timeout_s": 1}
    results = gossim.sweep(data, {"faults": [[], FAILURES]}, tmp_path, jobs=jobs)
    assert results.table["goodput"].tolist() == [1, 1]


@pytest.mark.system
@pytest.mark.parametrize(("name", "more"), [("run", {}), ("sweep", {"sweep": {"workers": [2, 3]}})])
def test_the_flag_asks_for_it(name, more, tmp_path):
    path = tmp_path / "calm.yaml"
    path.write_text(yaml.safe_dump(BASE | {"arms": ["allreduce", "dpsgd"]} | more), encoding="utf-8")
    status, output = command(name, path, "--metric", "goodput", "--out", tmp_path / "out")
    assert status == 0, output
    assert "goodput" in output
