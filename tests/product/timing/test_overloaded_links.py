"""The diagnosis `overloaded_link` agrees with a longer run.

A link is overloaded if the delay of messages keeps growing. Where that is not evident, a comment has the
worst delay in its first seed, in seconds: at the end of the run, and in a run that is eight times as long.
"""

import pytest

import gossim
from support.interrupted import NEVER, Stopped

PUSH = {"name": "gosgd_push", "push_probability": 0.5}  # 5 messages per second, so 2 MB fill a link of 10 MB/s
PULL = {"name": "gosgd_pull", "pull_probability": 0.5, "timeout_s": 0.2}
OSGP = {"name": "osgp", "overlap": 6, "outstanding": "many"}
ONE_SLOW = [1e8] * 255 + [3.3e6]  # which is given 1.5 times its capacity
FIFO = {"sharing": "fifo"}
REGIONS = {"regions": [[0, 1, 2, 3], [4, 5, 6, 7], [8, 9, 10, 11]], "within": 1e9, "between": 1e9, "uplink": 1.3e7}
CRASH = [{"name": "crash", "workers": [2], "at_s": 9, "back_after_s": 6, "parameters": "kept"}]
SPLIT = [{"from_s": 13, "until_s": 17, "groups": [[0, 1, 2, 3], [4, 5, 6, 7]]}]
BURSTS = {"time_s": 0.1, "stragglers": [{"name": "bursty", "mean_between_s": 5, "mean_length_s": 1, "factor": 4}]}


def scenario(arm, size, bandwidth=1e7, workers=8, time_s=20, network=None, **sections):
    links = {"latency_s": 0.002, "message_bytes": size, "bandwidth_bytes_per_s": bandwidth} | (network or {})
    cluster = {"workers": workers, "repeats": 3, "until": {"time_s": time_s}, "compute": {"time_s": 0.1}}
    return cluster | {"problem": "none", "network": links, "arms": [arm]} | sections


OVERLOADED = {
    "impatient_clients": scenario({"name": "downpour", "timeout_s": 0.3}, 1e6, workers=12),  # 13.5, 107
    "hub": scenario(PULL, 1e6, workers=10, network=FIFO, topology="star"),  # 11.6, 89
    "resent": scenario(PUSH, 1.8e6, network={"loss": 0.4, "resend": True}),  # 17.5, 153
    "shared_uplink": scenario("swift", 1e6, REGIONS, 12, topology="ring", faults=CRASH),  # 7, 56
    "many_receivers": scenario(PUSH, 1e6, {"up": ONE_SLOW, "down": 1e8}, 256),
    "many_senders": scenario(PUSH, 1e6, {"up": 1e8, "down": ONE_SLOW}, 256),
}
HEALTHY = {
    "busy_server": scenario({"name": "fedbuff", "local_steps": 2, "buffer": 8}, 1e6, workers=64),  # 6.4, 6.4
    "bursts": scenario("swift", 4.9e5, network=FIFO, topology="ring", compute=BURSTS),  # 0.1, 0.1
    "partition": scenario(PUSH, 1.4e6, network={"partitions": SPLIT, "resend": True}),  # 7.5, 2.3
    "busy_among_many": scenario(PUSH, 5.3e5, {"up": ONE_SLOW, "down": ONE_SLOW}, 256),  # 80% of the capacity
    "window": scenario(OSGP, 4e6, time_s=6, topology="ring"),  # 5, 5.5
    "crash": scenario(PUSH, 1.7e6, workers=6, network={"resend": True}, faults=CRASH),  # 4.6, 4.9
}
QUICK = ("resent", "shared_uplink", "partition")


@pytest.mark.parametrize(
    "name", [name if name in QUICK else pytest.param(name, marks=pytest.mark.slow) for name in OVERLOADED | HEALTHY]
)
def test_a_link_is_overloaded_if_its_delay_keeps_growing(name):
    results = gossim.run((OVERLOADED | HEALTHY)[name], quiet=True, jobs=1)
    assert ("overloaded_link" in set(results.diagnosis()["kind"])) == (name in OVERLOADED)


def test_a_resumed_run_has_the_same_backlog(tmp_path):
    averaging = OVERLOADED["resent"] | {"problem": "average", "repeats": 1}
    options = {"quiet": True, "jobs": 1, "figures": False}
    (whole,) = gossim.run(averaging, **options).manifest["runs"]

    with pytest.raises(KeyboardInterrupt):
        gossim.run(averaging, tmp_path, checkpoint_every_s=0, progress=Stopped(0, 16), **options)
    progress = Stopped(NEVER)
    (resumed,) = gossim.run(averaging, tmp_path, progress=progress, **options).manifest["runs"]

    ((checkpoint_s, _, _),) = progress.resumed_after
    assert 0 < checkpoint_s < 20
    assert whole["backlog"]
    assert resumed["backlog"] == whole["backlog"]
