"""DiLoCo in fragments has the times computed by hand, and survives faults."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
import torch

import gossim
from gossim import InputError, ScenarioError
from gossim.testing import check_executors, trajectory
from support.algorithms import STREAMING
from support.ledger import ledger
from support.scenarios import only_arm, scenario, world_of

NETWORK = {"latency_s": 0.0, "bandwidth_bytes_per_s": 960.0, "sharing": "fair", "message_bytes": 384}
"""A ring among 4 takes 2 · 3/4 · 384 bytes (48 numbers) at 960 a second, 0.6 s."""
OUTER = {"outer": {"learning_rate": 1.0}}


def run(steps, **algorithm):
    """Workers that take 1 s for a step, with a period of 4."""
    arm = only_arm(
        algorithm={"name": "diloco", "period": 4, **OUTER, **algorithm},
        compute={"time_s": 1.0},
        until={"gradient_steps": 4 * steps},
        network=NETWORK,
        probe={"every_s": 1e6},
        problem="none",
        optimizer=None,
    )
    world = world_of(arm, message_bytes=384, with_gradients=False, timeline_limit=10**4)
    list(world.event_loop(10**6, 10**9))
    return world


@pytest.mark.parametrize("barrier", [True, False])
@pytest.mark.parametrize(
    ("fragments", "late", "seconds"),
    [
        (1, 0, 0.6),
        (2, 0, 2 * 0.3),
        (4, 0, 4 * 0.15),
        (1, 1, 0.0),  # 0.6 s, hidden behind a step of 1 s
        (2, 1, 0.0),
    ],
)
def test_only_communication_that_is_not_overlapped_takes_time(
    fragments: int, late: int, seconds: float, barrier: bool
) -> None:
    ring = {"name": "ring", "events": True, "barrier": barrier}
    world = run(9, fragments=fragments, overlap_steps=late, collective=ring)
    assert world.clock.now_s == pytest.approx(9 + 2 * seconds)
    assert world.network.bytes_sent == 2 * fragments * 2 * 3 * 384 // fragments


@pytest.mark.parametrize("fragments", [1, 2, 4])
def test_message_size_is_divided_by_the_number_of_fragments(fragments: int) -> None:
    """The bytes of the first average, which begins after H/P steps, are a P-th of the vector's, and so is its time."""
    assert run(4 // fragments + 1, fragments=fragments).network.bytes_sent == 2 * 3 * 384 // fragments
    intervals = run(9, fragments=fragments).timeline.intervals
    times = {round(i.end_s - i.start_s, 9) for i in intervals if i.activity == "sending"}
    assert times == {0.6 / fragments}


def test_overlapped_communication_is_on_the_timeline() -> None:
    """Averages of 0.3 s begin at 2 and 4 s."""
    intervals = [i for i in run(5, fragments=2, overlap_steps=1).timeline.intervals if i.worker == 1]
    messages = [(i.start_s, i.end_s, i.size_bytes) for i in intervals if i.activity == "message"]
    assert messages == [(2.0, pytest.approx(2.3), 192), (4.0, pytest.approx(4.3), 192)]
    assert {i.activity for i in intervals} == {"message", "computing"}


def test_workers_wait_for_communication_longer_than_the_overlap() -> None:
    """1.2 s, of which a step hides 1 s."""
    slow = {**NETWORK, "bandwidth_bytes_per_s": 480.0}
    arm = only_arm(
        algorithm={"name": "diloco", "period": 4, "overlap_steps": 1, **OUTER},
        compute={"time_s": 1.0}, until={"gradient_steps": 4 * 6}, network=slow, problem="none", optimizer=None,
    )  # fmt: skip
    world = world_of(arm, message_bytes=384, with_gradients=False, timeline_limit=10**4)
    list(world.event_loop(10**6, 10**9))
    own = [(i.activity, i.start_s, i.end_s) for i in world.timeline.intervals if i.worker == 0]
    assert ("message", 4.0, 5.0) in own
    assert ("sending", 5.0, pytest.approx(5.2)) in own


@pytest.mark.sample("fetched")
@pytest.mark.parametrize("parameters", ["kept", "reset", "fetched"])
def test_executors_agree_where_workers_of_streaming_diloco_fail(parameters: str) -> None:
    """The executors agree, the clock alone is that of the full run, and who comes back is in step with the others."""
    arm = only_arm(
        algorithm={**STREAMING, "timeout_s": 0.3},
        faults=[{"name": "churn", "mean_up_s": 1.0, "mean_down_s": 0.3, "parameters": parameters}],
        until={"gradient_steps": 120},
    )
    check_executors(arm)
    assert ledger(arm, 0, True, 50) == ledger(arm, 0, False, 50)


def test_all_fragments_reach_consensus_after_a_crash() -> None:
    """A worker that begins again at x⁰, when the others are at an odd fragment, is led back to the others' θ."""
    crash = {"name": "crash", "workers": [1], "at_s": 1.03, "back_after_s": 0.5, "parameters": "reset"}
    arm = only_arm(
        algorithm={"name": "diloco", "period": 2, "fragments": 2, "timeout_s": 1.0,
                   "outer": {"learning_rate": 0.7, "momentum": 0.5}},
        compute={"time_s": 0.1}, faults=[crash], until={"time_s": 16.0},
        optimizer={"learning_rate": 0.02},
        problem={"model": {"name": "quadratic", "dim": 5, "condition_number": 5.0}},
    )  # fmt: skip
    rows = trajectory(arm)[2][-1]
    torch.testing.assert_close(rows, rows[:1].expand_as(rows), rtol=0, atol=1e-6)


def test_the_outer_schedule_continues_when_a_worker_recovers() -> None:
    """The outer rate is 0 after the rounds of 0.2 and 0.4 s. Worker 1 is down for a moment in the fourth round."""
    outer = {"learning_rate": 1.0, "schedule": {"name": "step", "over_steps": 2, "factor": 0.0}}
    arm = only_arm(
        algorithm={"name": "diloco", "period": 2, "timeout_s": 1.0, "outer": outer},
        compute={"time_s": 0.1},
        network={"latency_s": 0.0, "bandwidth_bytes_per_s": None},
        until={"time_s": 0.83},
        probe={"every_s": 0.2},
        faults=[{"name": "crash", "workers": [1], "at_s": 0.61, "back_after_s": 0.01, "parameters": "kept"}],
    )
    _, _, (_, first, second, third, _, last) = trajectory(arm)
    assert not torch.equal(first, second)
    assert torch.equal(second, third)
    assert torch.equal(last, third)


@pytest.mark.parametrize(
    ("setting", "rule"),
    [
        ({"fragments": 3}, "fragments = 3: must divide the period, 4"),
        ({"overlap_steps": 4}, "overlap_steps = 4: must be below period/fragments, 4"),
        ({"fragments": 2, "overlap_steps": 2}, "overlap_steps = 2: must be below period/fragments, 2"),
        ({"fragments": 2, "buckets": 2}, "buckets = 2: cannot be combined with fragments"),
        ({"mix": 1.0}, "mix = 1.0"),
    ],
)
def test_incompatible_fragments_are_rejected(setting: dict[str, Any], rule: str) -> None:
    with pytest.raises(ScenarioError, match=rule):
        scenario(algorithm={"name": "diloco", "period": 4, **OUTER, **setting})


@pytest.mark.parametrize(
    ("algorithm", "rule"),
    [
        (
            {"name": "diloco", "period": 6, "fragments": 6, **OUTER},
            "fragments = 6: more than the 5 numbers of a vector",
        ),
        ({"name": "decoupled_diloco", "period": 6, "fragments": 6, "quorum": 1}, "fragments = 6: more than the 5 num"),
        ({"name": "allreduce", "buckets": 41}, "buckets = 41: would split 40 bytes into 41 buckets; the limit is 40"),
    ],
)
def test_vectors_too_short_for_their_parts_are_rejected_before_the_run(
    algorithm: dict[str, Any], rule: str, tmp_path: Path
) -> None:
    with pytest.raises(InputError, match=rule):
        gossim.run(scenario(algorithm=algorithm), out=tmp_path / "run")
    assert not (tmp_path / "run").exists()


def test_an_average_overlaps_steps_only_until_the_worker_waits_for_it():
    """Through a server it takes 3.2 s, of which the one step of 1 s hides the first."""
    world = run(6, overlap_steps=1, collective="parameter_server")
    own = [each for each in world.timeline.intervals if each.worker == 0 and each.activity == "message"]
    assert [(each.start_s, each.end_s) for each in own] == [(4.0, 5.0)]
