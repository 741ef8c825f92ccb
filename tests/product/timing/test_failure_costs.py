"""A failure costs what it would in a real system, and the run says where it does not."""

import pytest

import gossim
from support.controls import controls_of
from support.periodic import Periodic
from support.shown import drawn_text, screen

pytestmark = pytest.mark.system

LINKS = {"latency_s": 0.001, "bandwidth_bytes_per_s": None}
CLUSTER = {
    "workers": 8,
    "until": {"time_s": 60},
    "problem": {"model": {"name": "quadratic", "spectrum": [1], "optimum": [[index] for index in range(8)]}},
    "optimizer": {"learning_rate": 0.03},
    "compute": {"time_s": 1},
    "network": LINKS,
    "probe": {"every_s": 5},
    "device": "cpu",
}


def run(algorithm, gradients=True, **sections):
    return gossim.run(CLUSTER | sections | {"arms": {"arm": {"algorithm": algorithm}}}, gradients=gradients, quiet=True)


def crash(workers, at_s, back_after_s=None):
    back = {"back_after_s": back_after_s, "parameters": "fetched"} if back_after_s else {}
    return {"name": "crash", "workers": workers, "at_s": at_s, **back}


def split(*groups):
    return LINKS | {"partitions": [{"from_s": 10, "until_s": 30, "groups": list(groups)}]}


def test_rare_averages_take_more_steps_under_churn_than_all_reduce():
    churn = [{"name": "churn", "mean_up_s": 200, "mean_down_s": 10, "parameters": "fetched"}]
    sections = {"faults": churn, "heartbeat_timeout_s": 5, "until": {"time_s": 500}}
    diloco = run({"name": "diloco", "period": 100, "outer": {"learning_rate": 0.7}}, False, **sections)
    allreduce = run("allreduce", False, **sections)
    assert diloco.summary()["gradient_steps"].item() > allreduce.summary()["gradient_steps"].item()


@pytest.mark.parametrize("algorithm", [{"name": "local_sgd", "period": 5}, Periodic(period=5), "dpsgd"])
def test_a_late_worker_follows_a_schedule_in_steps_as_one_in_seconds(algorithm):
    def loss(**length):
        optimizer = {"learning_rate": 0.3, "schedule": {"name": "cosine", **length}}
        sections = {"faults": [crash([-1], 0, 35)], "heartbeat_timeout_s": 1, "until": {"time_s": 200}}
        return run(algorithm, optimizer=optimizer, **sections).summary()["test_loss"].item()

    assert loss(over_steps=200) == pytest.approx(loss(over_s=200), abs=0.02)


FEDAVG = {"name": "local_sgd", "period": 2, "clients_per_round": 8}


@pytest.mark.parametrize(
    "algorithm",
    [
        FEDAVG,
        {"name": "fedasync", "local_steps": 2, "timeout_s": 2},
        {"name": "allreduce", "collective": "parameter_server", "timeout_s": 2},
    ],
)
@pytest.mark.parametrize(
    ("other", "with_server"),
    [([0, 1, 2], [3, 4, 5, 6, 7]), ([1, 2, 3, 4], [7, 6, 5, 0])],
)
def test_an_unlisted_server_is_in_the_largest_group(algorithm, other, with_server):
    unlisted = run(algorithm, network=split(other, with_server))
    listed = run(algorithm, network=split(other, [*with_server, 8]))
    assert unlisted.probes.equals(listed.probes)
    assert "no group" not in " ".join([screen(unlisted), *unlisted.scenario.warnings])


def test_a_partition_of_some_workers_spares_the_server():
    spared = run(FEDAVG, network=split([0], [1]))
    assert "the server was in no group" in screen(spared)
    assert spared.probes["gradient_steps"].equals(run(FEDAVG).probes["gradient_steps"])


def test_a_stalled_all_reduce_is_not_drawn_as_sending():
    results = run("allreduce", network=split([0, 1, 2, 3], [4, 5, 6, 7]))
    assert "in all-reduce" in drawn_text(results.plot("time_shares"))
    assert "sending_s" in results.activities
    assert screen(results).index("during") < screen(results).index("loss")


@pytest.mark.parametrize(
    ("algorithm", "fault", "is_split"),
    [
        ("dpsgd", crash([0, 4], 10), True),
        ("dpsgd", crash([0, 1], 10), False),
        ("dpsgd", crash([0, 4], 10, 10), False),
        ("allreduce", crash([0, 4], 10), False),
    ],
)
def test_failures_that_split_a_ring_are_diagnosed(algorithm, fault, is_split):
    results = run(algorithm, topology="ring", faults=[fault], heartbeat_timeout_s=2)
    assert ("disconnected" in set(results.diagnosis()["kind"])) == is_split


@pytest.mark.parametrize(("second_s", "overlaps"), [(20, True), (40, False)])
def test_the_screen_says_if_disturbances_overlap(second_s, overlaps):
    results = run("dpsgd", faults=[crash([0], 10, 20), crash([1], second_s, 5)], heartbeat_timeout_s=2)
    assert ("later disturbances that overlap" in screen(results)) == overlaps


def test_each_varied_detector_equals_a_run_of_its_own():
    faults = [crash([1], 10)]
    alone = [run("dpsgd", faults=faults, heartbeat_timeout_s=delay_s) for delay_s in (1, 20)]
    data = CLUSTER | {"faults": faults, "arms": ["dpsgd"]}
    varied = gossim.run(data, vary={"heartbeat_timeout_s": [1, 20]}, quiet=True)
    assert list(varied.summary()["gradient_steps"]) == [each.summary()["gradient_steps"].item() for each in alone]

    with pytest.raises(gossim.InputError, match="timeout_s"):
        gossim.run(data, vary={"heartbeat_timeout_s": [1, None]}, quiet=True)


def test_averaging_by_the_clock_mixes_no_variables(caplog):
    compute = {"time_s": 1, "stragglers": [{"workers": [3], "factor": 5}]}
    algorithm = {"name": "timed_local_sgd", "period_s": 1}
    run(algorithm, compute=compute, faults=[crash([3], 1, 20)], heartbeat_timeout_s=10)
    assert "variables" not in caplog.text


def test_moshpit_recovers_from_a_partition_with_a_timeout_alone():
    def late_steps(network):
        algorithm = {"name": "moshpit", "group_size": 2, "timeout_s": 1}
        probes = run(algorithm, False, network=network, until={"time_s": 200}).probes
        return probes.set_index("time_s")["gradient_steps"].diff(20)[200]

    assert late_steps(split([0, 1, 2], [3, 4, 5, 6, 7])) == pytest.approx(late_steps(LINKS), rel=0.02)


@pytest.mark.parametrize(
    ("until", "is_left_out"), [({"time_s": 60}, True), ({"steps": 60}, True), ({"steps": 5}, False)]
)
def test_a_control_whose_workers_all_crash_is_left_out(until, is_left_out):
    compute = {"time_s": 1, "stragglers": [{"workers": [7], "factor": 5}]}
    sections = {"compute": compute, "faults": [crash(list(range(7)), 10)], "heartbeat_timeout_s": 2}
    sections |= {"problem": {"model": {"name": "quadratic", "dim": 2}}, "until": until, "arms": ["dpsgd"]}
    arms, notes = controls_of(CLUSTER | sections)
    assert ("sync_without_slow" not in arms) == is_left_out
    assert ("the control sync_without_slow is left out: all its workers crash permanently" in notes) == is_left_out


class Unguarded(gossim.Algorithm):
    def worker(self, w):
        while True:
            w.step((yield from w.compute_gradient()))
            w.send(w.random_peer(), w.x)


def test_a_send_to_no_peer_names_the_detector_and_the_guard():
    with pytest.raises(gossim.RunError, match=r"heartbeat_timeout_s.*is not None"):
        run(Unguarded(), topology="ring", faults=[crash([0, 2], 5)], heartbeat_timeout_s=1)
