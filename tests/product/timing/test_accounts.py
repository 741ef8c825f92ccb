"""Bytes count when their transfer ends, and the goodput is the time of the steps that were kept.

A step takes one second, so that each expected value can be counted by hand.
"""

from __future__ import annotations

import pytest

import gossim
from gossim.algorithms import AnyCompression

CLUSTER = {"workers": 4, "problem": "none", "compute": {"time_s": 1}, "probe": {"every_s": 1}}
OVERLAPPING = {"name": "dpsgd", "order": "combine_then_adapt"}
RING_ROUND = 4 * 2 * 100


def run(arm, network, **sections):
    network = {"latency_s": 0, "message_bytes": 100} | network
    return gossim.run(CLUSTER | sections | {"network": network, "arms": [arm]}, quiet=True)


def crash(worker, at_s):
    return {"faults": [{"name": "crash", "workers": [worker], "at_s": at_s}], "heartbeat_timeout_s": 0.1}


@pytest.mark.parametrize("sharing", ["none", "fifo", "fair"])
@pytest.mark.parametrize("bandwidth", [None, 500])
def test_each_probe_counts_the_rounds_that_are_over(sharing, bandwidth, caplog):
    network = {"bandwidth_bytes_per_s": bandwidth, "sharing": sharing}
    probes = run(OVERLAPPING, network, topology="ring", until={"steps": 3}).probes
    assert probes["bytes_sent"].tolist() == [rounds * RING_ROUND for rounds in range(4)]
    assert probes["messages_sent"].tolist() == [0, 8, 16, 24]
    assert "can carry" not in caplog.text


def test_a_run_that_ends_during_its_first_transfer_is_too_short_and_not_silent():
    results = run("dpsgd", {"bandwidth_bytes_per_s": 1}, topology="ring", until={"time_s": 20})
    screen = " ".join(str(results).split())
    assert results.probes["bytes_sent"].max() == 0
    assert "too short" in screen
    assert "never communicate" not in screen


@pytest.mark.parametrize(("sharing", "left"), [("none", 60), ("fifo", 30), ("fair", 30)])
def test_a_crash_counts_the_bytes_that_had_left(sharing, left):
    """Worker 0 sends two messages from time 0 on. No other transfer ends before 10 s."""
    network = {"bandwidth_bytes_per_s": 10, "sharing": sharing}
    probes = run(OVERLAPPING, network, topology="ring", until={"time_s": 5}, **crash(0, 3)).probes
    assert probes["bytes_sent"].tolist() == [0, 0, 0, left, left, left]


@pytest.mark.parametrize("sharing", ["none", "fair"])
@pytest.mark.parametrize("events", [False, True], ids=["formula", "messages"])
def test_an_aborted_allreduce_counts_the_share_of_its_time(events, sharing):
    """The ring sends 600 B in the 15 s from 1 s on. Its repeat has not finished a message by 5 s."""
    arm = {"name": "allreduce", "collective": {"name": "ring", "events": events}}
    network = {"bandwidth_bytes_per_s": 10, "sharing": sharing}
    sent = run(arm, network, until={"time_s": 5}, **crash(3, 4)).probes["bytes_sent"]
    assert sent.iloc[-1] == pytest.approx(600 * 3 / 15, abs=4)
    assert sent.dtype.kind == "i"


def test_an_aborted_allreduce_releases_its_reservations():
    regions = {"regions": [[0, 1], [2, 3]], "within": 1e6, "between": 1e6, "uplink": 5}
    arm = {"name": "allreduce", "collective": {"name": "direct", "events": True}}

    def first_average_s(crash_s):
        network = {"bandwidth_bytes_per_s": regions, "sharing": "fifo"}
        probes = run(arm, network, until={"time_s": 200}, **crash(3, crash_s)).probes
        return probes.loc[probes["gradient_steps"] > 4, "time_s"].iloc[0]

    assert first_average_s(1.1) <= first_average_s(0.9) + 1


def test_a_reliable_transfer_sends_nothing_while_its_link_is_cut():
    def probes(partitions):
        network = {"bandwidth_bytes_per_s": 1e4, "resend": True, "partitions": partitions}
        arm = {"name": "gosgd_push", "push_probability": 1}
        return run(arm, network, workers=2, until={"time_s": 30.5}).probes["bytes_sent"]

    calm = probes([])
    cut = probes([{"from_s": 5.5, "until_s": 20.5, "groups": [[0], [1]]}])
    assert cut.loc[6:20].tolist() == [calm[6]] * 15
    assert cut.iloc[-1] == calm.iloc[-1]


@pytest.mark.parametrize(
    "sections",
    [
        {"heartbeat_timeout_s": 0.1},
        {"heartbeat_timeout_s": 0.1, "regroup_s": 10},
        {"restart": {"checkpoint_every_s": 20, "save_s": 1, "load_s": 3}},
    ],
    ids=["plain", "regrouping", "restarts"],
)
def test_the_goodput_is_the_time_of_the_steps_that_were_kept(sections):
    faults = [{"name": "failures", "mean_time_to_failure_s": 200, "repair_s": 2}]
    failing = {"until": {"time_s": 500}, "faults": faults}
    results = run("allreduce", {"bandwidth_bytes_per_s": 1000}, **failing, **sections)
    undone = sum(steps for _, steps in results.manifest["runs"][0].get("undone_steps", []))
    last = results.probes.iloc[-1]
    assert (undone > 0) == ("restart" in sections)
    assert last["goodput"] == pytest.approx((last["gradient_steps"] - undone) / (4 * 500))


PARTITIONED = {
    "workers": 2,
    "problem": "none",
    "compute": {"time_s": 1},
    "network": {
        "latency_s": 0,
        "bandwidth_bytes_per_s": 1e12,
        "message_bytes": 1000,
        "resend": True,
        "partitions": [{"from_s": 400, "until_s": 600, "groups": [[0], [1]]}],
    },
}


@pytest.mark.system
def test_advice_simulates_a_late_partition(tmp_path):
    advice = gossim.advise(PARTITIONED | {"until": {"time_s": 800}}, seeds=3, out=tmp_path / "advice", quiet=True)
    assert advice.frame().loc["allreduce", "time_s"] == pytest.approx(800 / 600, rel=0.01)


def test_advice_on_scheduled_changes_needs_a_length():
    with pytest.raises(gossim.InputError, match=r"until\.time_s"):
        gossim.advise(PARTITIONED, quiet=True)


def test_the_screen_defines_the_goodput_unless_a_stored_run_means_another():
    faults = [{"name": "failures", "mean_time_to_failure_s": 200, "repair_s": 2}]
    new, stored = (run("allreduce", {"bandwidth_bytes_per_s": 1000}, until={"time_s": 9}, faults=faults) for _ in "ab")
    del stored.manifest["runs"][0]["observed"]["timed_steps"]
    assert "The goodput is" in str(new)
    assert "The goodput is" not in str(stored)


class Listening(gossim.Algorithm):
    def worker(self, w):
        while True:
            gradient = w.compute_gradient(wait=False)
            yield w.news() | w.wait(0.25)
            w.step((yield from gradient))


def test_a_worker_that_listens_while_it_computes_does_not_wait():
    activities = run(Listening, {"bandwidth_bytes_per_s": None}, until={"time_s": 3}).activities
    assert activities["computing_s"].tolist() == [3] * 4


class UnequalSizes(gossim.Algorithm):
    own: AnyCompression  # that of worker 1
    others: AnyCompression

    def worker(self, w):
        compression = self.own if w.index == 1 else self.others
        while True:
            yield from w.local_steps(1)
            w.x = yield from w.all_mean(w.compress(w.x, compression))


def test_an_average_of_unequal_sizes_takes_the_time_of_the_largest():
    network = {"bandwidth_bytes_per_s": 100, "message_bytes": 400}
    large, small = ({"name": "top_k", "fraction": fraction} for fraction in (0.2, 0.1))
    mixed = run(UnequalSizes(own=large, others=small), network, until={"steps": 2})
    equal = run(UnequalSizes(own=large, others=large), network, until={"steps": 2})
    assert mixed.probes["time_s"].iloc[-1] == equal.probes["time_s"].iloc[-1] > 2
