"""The summary that the timing plane hands to the tables."""

from __future__ import annotations

import json

from support.scenarios import only_arm, world_of


def test_a_summary_is_plain_data_that_does_not_change_with_the_simulation() -> None:
    arm = only_arm(
        workers=3,
        until={"time_s": 10.0},
        compute={"time_s": 1.0},
        network={"latency_s": 0.1, "bandwidth_bytes_per_s": 1e6, "sharing": "fair"},
        algorithm={"name": "gosgd_push", "push_probability": 1.0},
    )
    world = world_of(arm)
    while world.clock.now_s < 5:
        world.clock.step()
    halfway = world.summary()
    serialized = json.dumps(halfway)  # fails for anything but numbers, strings and containers
    for _ in world.event_loop(1000, 10**9):
        pass
    final = world.summary()
    assert json.dumps(halfway) == serialized
    assert (final.duration_s, final.workers, final.gradient_steps) == (10.0, 3, 30)
    assert final.activity_s["computing"] == [10.0] * 3
    assert 0 < halfway.messages_sent < final.messages_sent == sum(pair.messages for pair in final.pairs)
    assert sum(pair.sent_bytes for pair in final.pairs) == world.network.bytes_sent


def test_a_downlink_has_the_same_bytes_among_too_many_pairs(pretend) -> None:
    lossy = {"latency_s": 0.1, "bandwidth_bytes_per_s": 1e6, "sharing": "fair", "loss": 0.4, "resend": True}
    arm = only_arm(workers=4, until={"time_s": 10.0}, compute={"time_s": 1.0}, network=lossy, algorithm="gosgd_push")

    def summary():
        world = world_of(arm)
        for _ in world.event_loop(1000, 10**9):
            pass
        return world.summary()

    apart = summary()
    pretend.pairs_are_counted_up_to(3)
    folded = summary()

    assert all(pair.receiver is None for pair in folded.pairs)
    assert sum(pair.sent_bytes for pair in apart.pairs) > sum(pair.carried_bytes for pair in apart.pairs)
    assert folded.downlinks.sent_bytes == apart.downlinks.sent_bytes
