"""What a failure may cost: three properties of every algorithm that tolerates it, with short and long rounds."""

import numpy as np
import pytest

import gossim
from support.algorithms import ALGORITHMS, REGISTRY
from support.periodic import Periodic

pytestmark = pytest.mark.system

LONG = 20
CLUSTER = {
    "workers": 8,
    "problem": {"model": {"name": "quadratic", "dim": 4}},
    "optimizer": {"learning_rate": 0.01},
    "compute": {"time_s": 1},
    "network": {"latency_s": 0.001, "bandwidth_bytes_per_s": None},
    "heartbeat_timeout_s": 0.5,
    "probe": {"every_s": 100},
    "device": "cpu",
}


class InGroup(gossim.Algorithm):
    """Local SGD that tells its group nothing until it averages."""

    period: int = 3

    def worker(self, w):
        group = yield from w.group()
        while True:
            for _ in range(self.period):
                w.step((yield from w.compute_gradient()))
            w.x = yield from w.all_mean(w.x, group=group)


class Gossiping(gossim.Algorithm):
    period: int = 3

    def worker(self, w):
        while True:
            yield from w.local_steps(self.period)
            w.x = yield from w.gossip(w.x)


def with_long_rounds(name):
    fields = REGISTRY[name].model_fields
    key = next((key for key in ("local_steps", "period", "period_s") if key in fields), None)
    return {f"{name}-long": ALGORITHMS[name] | {key: LONG}} if key else {}


TOLERANT = [name for name in ALGORITHMS if not REGISTRY[name].all_up]
CASES = {name: ALGORITHMS[name] for name in TOLERANT}
for _name in TOLERANT:
    CASES |= with_long_rounds(_name)
CASES |= {kind.__name__: kind(period=LONG) for kind in (InGroup, Gossiping, Periodic)}
CASES |= {
    "fedavg": {"name": "local_sgd", "period": LONG, "clients_per_round": 8},
    "buckets": {"name": "local_sgd", "period": LONG, "buckets": 2},
    "delayed": {"name": "local_sgd", "period": LONG, "delayed_average": True},
    "streaming": ALGORITHMS["diloco"] | {"period": 2 * LONG, "fragments": 2, "overlap_steps": 2},
    "local-timeout": {"name": "local_sgd", "period": LONG, "timeout_s": 30},
    "gossip-timeout": {"name": "dpsgd", "local_steps": LONG, "timeout_s": 30},
}
SAMPLE = ("allreduce", "diloco-long", "dpsgd", "sgp-long", "moshpit", "InGroup", "Gossiping", "local-timeout")


def scenario(case, **sections):
    """Return the scenario of a case, with a timeout only if the algorithm needs one despite the detector."""
    try:
        return gossim.load(CLUSTER | sections | {"arms": {"arm": {"algorithm": CASES[case]}}})
    except gossim.InputError as error:
        assert "timeout_s" in str(error)
        return gossim.load(CLUSTER | sections | {"arms": {"arm": {"algorithm": CASES[case] | {"timeout_s": 3}}}})


def timed(loaded):
    return gossim.run(loaded, gradients=loaded.arms["arm"].algorithm.reads_values(), quiet=True)


def crash(at_s, back_after_s=None, workers=(5,)):
    back = {"back_after_s": back_after_s, "parameters": "fetched"} if back_after_s else {}
    return {"name": "crash", "workers": list(workers), "at_s": at_s, **back}


def kind_of(case):
    algorithm = CASES[case]
    return REGISTRY[algorithm["name"]] if isinstance(algorithm, dict) else type(algorithm)


@pytest.mark.sample("dpsgd", "gosgd_pull", "osgp", "delayed", "easgd")
@pytest.mark.parametrize(
    "case", [case for case in CASES if not kind_of(case).one_start and case not in ("sgd", "fedavg")]
)
def test_the_start_of_an_absent_worker_does_not_affect_the_others(case):
    values = []
    for start in (0, 1000):
        starts = [[value] * 4 for value in (1, 2, 3, 4, 5, start, 7, 8)]
        problem = {"model": {"name": "average", "dim": 4, "values": starts}}
        loaded = scenario(case, problem=problem, optimizer=None, faults=[crash(0)], until={"time_s": 50})
        values.append(np.delete(gossim.run(loaded, quiet=True).values(), 5, axis=1))
    np.testing.assert_array_equal(*values)


WAIT_FOR_A_RETURN = ("gossip_pga", "prague", "slowmo")
"""The table of tolerances names these exceptions."""


@pytest.mark.sample(*SAMPLE)
@pytest.mark.parametrize("case", [case for case in CASES if case.split("-")[0] not in WAIT_FOR_A_RETURN])
def test_a_return_delays_no_open_round(case):
    """The others wait no longer than if the worker stays away, in the round of its return and in the next."""

    def waits_s(back_after_s):
        faults = [crash(0, back_after_s), crash(0, back_after_s and back_after_s + 2, [2])]
        activities = timed(scenario(case, faults=faults, until={"time_s": 100})).activities
        return activities.set_index("worker")["waiting_s"].drop([2, 5])

    # Each of the two finishes the step that is under way, so it may begin its next round up to one step late.
    allowed_s = 2 * CLUSTER["compute"]["time_s"]
    without = waits_s(None)
    for back_after_s in (13.3, 53.3):
        assert (waits_s(back_after_s) - without).max() < allowed_s


@pytest.mark.parametrize("case", ["local_sgd-long", "diloco-long", "InGroup", "Periodic", "dpsgd-long"])
def test_the_open_round_itself_ends_on_time(case):
    def waits_s(back_after_s):
        loaded = scenario(case, faults=[crash(0, back_after_s)], until={"time_s": 2 * LONG + 5})
        return timed(loaded).activities.set_index("worker")["waiting_s"].drop(5)

    assert (waits_s(LONG + 13.3) - waits_s(None)).max() < 10 * CLUSTER["network"]["latency_s"]


OUTAGES = {
    "crashes": {"faults": [crash(10.5, 33), crash(20.2, 0.2, [0]), crash(25.7, 41, [1, 2])]},
    "partition": {
        "network": CLUSTER["network"]
        | {"partitions": [{"from_s": 10.5, "until_s": 67.3, "groups": [[0, 1, 2], [3, 4, 5, 6, 7]]}]},
        "faults": [crash(1000)],
    },
}


@pytest.mark.sample(*SAMPLE)
@pytest.mark.parametrize("case", CASES)
def test_the_throughput_recovers(case):
    def late_steps(loaded):
        steps = timed(loaded).probes.set_index("time_s")["gradient_steps"]
        return steps[400] - steps[200]

    expected = late_steps(scenario(case, until={"time_s": 400}, faults=[crash(1000)]))
    for name, sections in OUTAGES.items():
        if (case, name) == ("ssp", "partition"):  # it rejects a network that loses messages
            continue
        found = late_steps(scenario(case, until={"time_s": 400}, **sections))
        assert found == pytest.approx(expected, rel=0.03), name
