"""The timeline has the weight of each message."""

from __future__ import annotations

import math

from support.engine import probes_of
from support.scenarios import only_arm, world_of


def test_the_first_message_of_each_worker_carries_half_of_its_weight() -> None:
    """Four workers with α = 1/4 each: until the first messages arrive, α_m halves each time it sends."""
    slow = {"latency_s": 0.55, "bandwidth_bytes_per_s": None}
    push = {"name": "gosgd_push", "push_probability": 1.0}
    arm = only_arm(algorithm=push, network=slow, compute={"time_s": 0.1}, until={"time_s": 1.0})
    world = world_of(arm, timeline_limit=1000)
    list(world.event_loop(1000, 10**9))
    for worker in range(arm.workers):
        own = [each for each in world.timeline.intervals if (each.worker, each.activity) == (worker, "message")]
        early = [each.alpha for each in own if each.start_s < 0.45]
        assert early == [1 / 8, 1 / 16, 1 / 32, 1 / 64]


def test_the_weights_in_flight_at_a_probe_are_those_of_the_timeline() -> None:
    arm = only_arm()
    world = world_of(arm, timeline_limit=10_000)
    probes = probes_of(world)
    messages = [each for each in world.timeline.intervals if each.activity == "message"]
    assert len(messages) > 5
    for stats in probes[1:-1]:
        flying = [m.alpha or math.nan for m in messages if m.start_s <= stats.time_s < m.end_s]
        assert sum(flying) <= stats.alpha_in_flight + 1e-12


def test_messages_of_algorithms_without_weights_have_no_alpha() -> None:
    world = world_of(only_arm(algorithm={"name": "adpsgd"}), timeline_limit=10_000)
    list(world.event_loop(1000, 10**9))
    assert {each.alpha for each in world.timeline.intervals} == {None}
