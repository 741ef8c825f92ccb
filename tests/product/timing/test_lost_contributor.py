"""An all-reduce that loses a contributor is repeated by the others, and a change of its members costs `regroup_s`.

Five workers take 2 s per gradient. A ring of n needs 2(n − 1) latencies of 0.25 s: 2 s for five, and 1.5 s for four.
Worker 4 crashes at 2.5 s, in the first all-reduce.
"""

from __future__ import annotations

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

import gossim

pytestmark = pytest.mark.usefixtures("sparse_distances")

LATENCY = {"latency_s": 0.25, "bandwidth_bytes_per_s": None}
CLUSTER = {"workers": 5, "compute": {"time_s": 2}, "network": LATENCY, "until": {"time_s": 20}}
TIMING = CLUSTER | {"problem": "none", "network": LATENCY | {"message_bytes": 1000}}
CRASH = {"name": "crash", "workers": [4], "at_s": 2.5}
BACK = {"back_after_s": 4, "parameters": "kept"}
DETECTED = {"heartbeat_timeout_s": 3}
MESSAGES = {"collective": {"name": "ring", "events": True}}


def timed(algorithm, faults=(CRASH,), **sections):
    scenario = TIMING | {"faults": list(faults), "arms": {"arm": {"algorithm": algorithm}}}
    return gossim.run(scenario | sections, quiet=True, jobs=1)


def gradient_starts_s(results, worker=0):
    """Return the times at which a worker begins its second and third gradient."""
    rows = results.timeline.query("worker == @worker and activity == 'computing'")
    return sorted(rows["start_s"])[1:3]


SLOW = {"compute": {"time_s": 2, "stragglers": [{"workers": [3], "factor": 50}]}}
WAITS = {
    "detected": ({}, [CRASH], DETECTED, [7, 10.5]),
    "messages": (MESSAGES, [CRASH], DETECTED, [7, 10.5]),
    "buckets": ({"buckets": 1}, [CRASH], DETECTED, [7, 10.5]),
    "timeout": ({"timeout_s": 1}, [CRASH], {}, [5, 8.5]),
    "detected_before_the_timeout": ({"timeout_s": 9}, [CRASH], DETECTED, [7, 10.5]),
    "return": ({}, [CRASH | BACK], {}, [8.75, 12.75]),  # five again, and a latency for the state of worker 4
    "backup_notices_at_once": ({"backup": 1}, [CRASH], SLOW, [4]),  # the next round lacks two workers
    "late_worker_aborts_nothing": ({"backup": 1}, [CRASH | {"workers": [3]}], SLOW | DETECTED, [4, 7.5]),
    "second_crash_in_the_wait": ({"timeout_s": 1}, [CRASH, CRASH | {"workers": [3], "at_s": 3}], {}, [5, 8]),
    "regrouping": ({}, [CRASH], DETECTED | {"regroup_s": 0.75}, [7.75, 11.25]),
    "two_changes_regroup_once": ({}, [CRASH | {"workers": [3, 4], "at_s": 1}], DETECTED | {"regroup_s": 1}, [6, 9]),
    "server": ({"collective": "parameter_server"}, [CRASH | {"at_s": 2.25}], DETECTED | {"regroup_s": 1}, [2.5, 5.75]),
}


@pytest.mark.parametrize("name", WAITS)
def test_the_others_wait_and_repeat_the_collective(name):
    options, faults, sections, expected_s = WAITS[name]
    assert gradient_starts_s(timed({"name": "allreduce", **options}, faults, **sections)) == pytest.approx(expected_s)


@pytest.mark.parametrize("sharing", ["fair", "fifo"])
@pytest.mark.parametrize("options", [{}, MESSAGES], ids=["formula", "messages"])
def test_an_abort_frees_the_links_and_counts_the_bytes_that_had_left(options, sharing):
    """A ring of n sends 2(n − 1) vectors, and takes 2(n − 1)/n · 5 s. Its first chunks would leave until 3 s."""
    network = {"latency_s": 0, "bandwidth_bytes_per_s": 200, "message_bytes": 1000, "sharing": sharing}
    results = timed({"name": "allreduce", **options}, network=network, heartbeat_timeout_s=0.1, until={"time_s": 11})
    assert gradient_starts_s(results) == pytest.approx([2.6 + 7.5])
    assert results.probes["bytes_sent"].iloc[-1] == (8 * 0.5 / 8 + 6) * 1000  # it had run for 0.5 s of 8 s


def test_a_permanent_failure_that_nobody_notices_is_an_error():
    with pytest.raises(gossim.RunError, match="at 2.5 s workers 0.* wait for worker 4, permanently down"):
        timed({"name": "allreduce"})


@pytest.mark.parametrize("name", ["prague", "moshpit"])
def test_a_group_pays_for_a_failure_but_not_for_being_formed(name):
    algorithm = {"name": name, "group_size": 5, "period": 1, "timeout_s": 9}
    assert gradient_starts_s(timed(algorithm, regroup_s=1, **DETECTED))[0] == pytest.approx(8)
    assert gradient_starts_s(timed(algorithm, [CRASH | {"at_s": 19}], regroup_s=1)) == pytest.approx([4, 8])


class Twice(gossim.Algorithm):
    """Averages two vectors in one call of `w.all_mean`."""

    def worker(self, w):
        while True:
            yield from w.local_steps(1)
            half, other_half = yield from w.all_mean(w.x / 2, w.x / 2)
            w.x = half + other_half


AVERAGES = {"group": {"name": "local_sgd", "period": 1}, "all_mean": Twice()}


def last_values(algorithm, faults, **sections):
    problem = {"model": {"name": "average", "values": [1, 2, 4, 9, 1000]}}
    scenario = CLUSTER | DETECTED | {"problem": problem, "faults": faults, "arms": {"arm": {"algorithm": algorithm}}}
    return gossim.run(scenario | sections, quiet=True).values()[-1].ravel().tolist()


@pytest.mark.parametrize("until", [{"time_s": 8}, {"gradient_steps": 6}], ids=["time", "work"])
@pytest.mark.parametrize("name", AVERAGES)
def test_the_vector_of_the_dead_worker_stays_out(name, until):
    assert last_values(AVERAGES[name], [CRASH], until=until)[:4] == [4] * 4


def test_the_last_round_of_a_run_is_repeated_too():
    assert last_values(AVERAGES["group"], [CRASH], until={"steps": 1})[:4] == [4] * 4


def test_a_round_ends_with_the_vector_of_its_last_contributor():
    """Only worker 4 is in time. The others get its value when they finish their slow step."""
    compute = {"time_s": 2, "stragglers": [{"workers": [0, 1, 2, 3], "factor": 2}]}
    algorithm = AVERAGES["group"] | {"timeout_s": 0.25}
    assert last_values(algorithm, [CRASH], compute=compute, until={"time_s": 4.1})[:4] == [1000] * 4


@pytest.mark.parametrize("name", AVERAGES)
def test_a_failure_before_the_first_average_costs_a_regrouping(name):
    faults = [CRASH | {"at_s": 0.5}]
    first_s, _ = gradient_starts_s(timed(AVERAGES[name], faults, heartbeat_timeout_s=1, regroup_s=0.5))
    assert first_s == pytest.approx(2 + 0.5 + 1.5)


VARIANTS = {
    "plain": {},
    "messages": MESSAGES,
    "buckets": {"buckets": 3},
    "tree_of_buckets": {"buckets": 2, "collective": {"name": "tree", "events": True}},
    "backup": {"backup": 2},
    "timeout": {"timeout_s": 0.15},
    "clipping": {"aggregate": {"name": "clipping", "radius": 1}},
    "feedback": {"compression": {"name": "top_k", "fraction": 0.5}, "error_feedback": 1},
}


@settings(max_examples=16)
@given(st.sampled_from(list(VARIANTS)), st.sampled_from(["none", "fair", "fifo"]), st.integers(0, 99), st.booleans())
def test_the_members_stay_identical_under_heavy_churn(variant, sharing, seed, regroups):
    """An all-reduce takes about as long as a step, and a worker fails every four steps."""
    scenario = {
        "workers": 5,
        "seed": seed,
        "until": {"time_s": 6},
        "problem": {"model": {"name": "quadratic", "dim": 6, "gradient_noise": 0.3}},
        "optimizer": {"learning_rate": 0.05, "momentum": 0.5, "schedule": {"name": "cosine", "over_steps": 40}},
        "compute": {"time_s": {"distribution": "lognorm", "s": 0.3, "scale": 0.1}},
        "network": {"latency_s": 0.005, "bandwidth_bytes_per_s": 500, "sharing": sharing},
        "faults": [
            {"name": "churn", "workers": [1, 2, 3, 4], "mean_up_s": 2, "mean_down_s": 0.3, "parameters": "kept"}
        ],
        "heartbeat_timeout_s": 0.1,
        "regroup_s": 0.07 if regroups else 0,
        "probe": {"every_s": 0.1},
        "arms": [{"name": "allreduce", **VARIANTS[variant]}],
    }
    probes = gossim.run(scenario, quiet=True).probes
    assert np.all(probes["consensus_distance"] == 0)
    assert probes["train_loss"].iloc[-1] < probes["train_loss"].iloc[0] / 2


def warnings_of(algorithm="allreduce", **sections):
    scenario = gossim.load(TIMING | DETECTED | {"faults": [CRASH], "arms": [algorithm]} | sections)
    return "\n".join(scenario.warnings)


def test_the_default_is_named_where_an_all_reduce_meets_faults():
    assert "regroup_s" not in warnings_of("gosgd_push")
    assert "regroup_s" not in warnings_of(regroup_s=0)
    assert "regroup_s = 0 (an all-reduce forms a new group at once)" in warnings_of()


def test_regrouping_without_faults_has_no_effect():
    assert "regroup_s = 1.0: has no effect without faults" in warnings_of(faults=[], regroup_s=1)
