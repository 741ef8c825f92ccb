"""All-reduces cost what hand arithmetic gives, also in rounds that do not wait for all workers."""

from __future__ import annotations

import math
from pathlib import Path
from typing import Any

import pytest
import torch
from pydantic import TypeAdapter

from gossim import ScenarioError, theory
from gossim.cluster.collectives.base import MessageCollective
from gossim.cluster.collectives.standard import AnyCollective, Link
from gossim.testing import trajectory
from support.engine import by_the_reference, gradients_of, link_warnings
from support.registry import COLLECTIVES
from support.scenarios import only_arm, world_of

LINK = Link(0.01, 1e-6, 2e-7)
MEASURED = Path(__file__).with_name("measured_allreduce.csv")
"""One kilobyte takes 0.5 s, as slow as no formula here."""
SPECS: dict[str, Any] = {name: name for name in COLLECTIVES} | {
    "hierarchical": {"name": "hierarchical", "group_size": 3},
    "measured": {"name": "measured", "file": str(MEASURED)},
}


def cost(collective, workers, size_bytes=1000, link=LINK):
    return TypeAdapter(AnyCollective).validate_python(collective).cost(workers, size_bytes, link)


@pytest.mark.parametrize(
    ("collective", "workers", "latencies", "sent", "added", "messages", "size_bytes"),
    [
        # In units of a, nb and ng; messages and multiples of n over all workers.
        ("ring", 8, 14, 14 / 8, 7 / 8, 112, 14),
        ("ring", 2, 2, 1, 1 / 2, 4, 2),
        ("ring_events", 8, 14, 14 / 8, 7 / 8, 112, 14),
        ("tree", 8, 6, 6, 3, 14, 14),
        ("tree", 5, 6, 6, 3, 8, 8),
        ("recursive_doubling", 8, 3, 3, 3, 24, 24),
        ("recursive_doubling", 6, 2 + 2, 2 + 2, 2 + 1, 8 + 4, 8 + 4),
        ("rabenseifner", 8, 6, 14 / 8, 7 / 8, 48, 14),
        ("rabenseifner", 6, 4 + 2, 6 / 4 + 2, 3 / 4 + 1, 16 + 4, 6 + 4),
        ("one_hop", 8, 1, 7, 7, 56, 56),
        ("parameter_server", 8, 2, 16, 8, 16, 16),
        # Of 1,000 bytes, b = 1e-6 s and a = 0.01 s: the notices weigh more than the bytes.
        ("gloo", 2, 4, 1, 1 / 2, 8, 2),
        ({"name": "hierarchical", "group_size": 4}, 8, 6 + 2 + 2, 6 / 4 + 1 + 2, 3 / 4 + 1 / 2, 48 + 4 + 6, 12 + 2 + 6),
    ],
)  # fmt: skip
def test_collective_costs_match_hand_calculation(
    collective: Any, workers: int, latencies: float, sent: float, added: float, messages: int, size_bytes: int
) -> None:
    expected = latencies * 0.01 + 1000 * (sent * 1e-6 + added * 2e-7)
    assert cost(collective, workers) == (pytest.approx(expected, rel=1e-12), messages, size_bytes * 1000)


@pytest.mark.parametrize("name", sorted(SPECS))
def test_a_collective_of_one_worker_costs_nothing(name: str) -> None:
    assert cost(SPECS[name], 1) == (0.0, 0, 0)


@pytest.mark.sample(
    "direct-2", "direct-8", "direct-14", "gloo-2", "gloo-8", "gloo-14", "hierarchical-2", "hierarchical-8",
    "hierarchical-15", "measured-3", "measured-9", "measured-15", "nccl-3", "nccl-15", "parameter_server-10",
    "rabenseifner-4", "rabenseifner-16", "recursive_doubling-10", "ring-5", "ring-17", "ring_events-12", "tree-6",
    "tree-19"
)  # fmt: skip
@pytest.mark.parametrize("workers", range(2, 20))
@pytest.mark.parametrize("name", sorted(SPECS))
def test_collective_cost_respects_lower_bound(name: str, workers: int) -> None:
    """Each worker must send and receive nearly the whole vector; lg p latencies must pass one after the other."""
    seconds, messages, size_bytes = cost(SPECS[name], workers)
    latencies = {"direct": 2, "one_hop": 1}.get(name, math.log2(workers))  # these send to all at once
    if name != "parameter_server":
        assert seconds >= 0.01 * latencies + 1000 * 1e-6 * (workers - 1) / workers
    assert size_bytes >= 2 * (workers - 1) * 1000
    assert messages >= workers


@pytest.mark.sample("direct", "hierarchical", "parameter_server", "tree")
@pytest.mark.parametrize("name", sorted(SPECS))
def test_the_collective_affects_only_the_round_duration(name: str) -> None:
    arm = only_arm(
        algorithm={"name": "allreduce", "collective": SPECS[name], "reduction_s_per_byte": 1e-6},
        workers=6,
        compute={"time_s": 0.1},
        until={"gradient_steps": 60},
        probe={"every_s": 1e6},
    )
    world, stats, rows = trajectory(arm)
    link = Link(0.01, 1e-5, 1e-6)
    expected = cost(SPECS[name], 6, 40, link)
    assert world.clock.now_s == pytest.approx(10 * (0.1 + expected.seconds), rel=1e-9)
    assert stats[-1].bytes_sent == 10 * expected.size_bytes
    assert stats[-1].messages_sent == 10 * expected.messages
    ring = arm.model_copy(update={"algorithm": only_arm(algorithm={"name": "allreduce"}).algorithm})
    assert torch.equal(rows[-1], trajectory(ring)[2][-1])


@pytest.mark.slow
@pytest.mark.parametrize("seed", [0, *(seed for seed in (1, 2))])
@pytest.mark.parametrize("backup", [0, 1, 3])
def test_a_round_with_backup_lasts_as_long_as_the_last_gradient_needed(backup: int, seed: int) -> None:
    """The (M − k)-th order statistic of shifted exponentials, for those that are late start again with the others."""
    workers, rounds = 8, 3000
    arm = only_arm(
        algorithm={"name": "allreduce", "backup": backup},
        workers=workers,
        # Not memoryless: workers that finished what they had begun, instead of beginning again, would be found out.
        compute={"time_s": {"distribution": "shifted_exponential", "shift_s": 0.3, "rate_per_s": 5.0}},
        network={"latency_s": 0.0, "bandwidth_bytes_per_s": None},
        until={"gradient_steps": rounds * (workers - backup)},
        probe={"every_s": 1e6},
    )
    world = world_of(arm, seed)
    for _ in world.event_loop(10_000, 10**9):
        pass
    needed = workers - backup
    expected = 0.3 + theory.expected_order_statistic_exponential(0.2, workers, needed)
    deviation = 0.2 * math.sqrt(sum(1 / k**2 for k in range(backup + 1, workers + 1)))
    assert world.clock.now_s / rounds == pytest.approx(expected, abs=5 * deviation / math.sqrt(rounds))
    assert world.gradient_steps == rounds * needed


def test_backup_applies_the_mean_of_on_time_gradients_to_all_workers() -> None:
    """With one worker that is always late, the rest are all that counts; and everyone is at the same x."""
    arm = only_arm(
        algorithm={"name": "allreduce", "backup": 1},
        workers=3,
        compute={"time_s": 0.1, "stragglers": [{"workers": [1], "factor": 50}]},
        until={"gradient_steps": 20},
    )
    _, stats, rows = trajectory(arm)
    problem = gradients_of(arm, workers=3)
    x = problem.initial()
    for step in range(10):
        x = x - 0.05 * (problem.gradient(x, 0, step) + problem.gradient(x, 2, step)) / 2
    for row in rows[-1]:
        torch.testing.assert_close(row, x, rtol=1e-12, atol=1e-14)
    assert [worker.steps for worker in stats[-1].workers] == [10, 0, 10]
    torch.testing.assert_close(by_the_reference(arm)[2][-1], rows[-1], rtol=1e-12, atol=1e-14)


def test_one_slow_link_slows_the_whole_ring_to_its_pace() -> None:
    """2(M − 1) chunks must pass it one after the other, whatever the sharing; the other links are a hundred times as
    fast. Under the formula, too, the slowest link sets the pace."""
    workers, chunk_s = 4, 40 / 4 / 50.0
    for sharing in ("none", "fifo", "fair"):
        for collective in ("ring_events", "ring"):
            arm = only_arm(
                algorithm={"name": "allreduce", "collective": collective},
                compute={"time_s": 0.1},
                network={
                    "latency_s": 0.0,
                    "bandwidth_bytes_per_s": {"up": [5e3, 50.0, 5e3, 5e3], "down": None},
                    "sharing": sharing,
                },
                until={"gradient_steps": 5 * workers},
            )
            world, _, _ = trajectory(arm)
            round_s = world.clock.now_s / 5 - 0.1
            assert round_s == pytest.approx(2 * (workers - 1) * chunk_s, rel=0.03), (sharing, collective)


def uneven(nodes: int, measured: Path) -> dict[str, dict[str, Any]]:
    """Networks whose links differ. One has the measurements of a file."""
    regions = {"regions": [list(range(0, nodes, 2)), list(range(1, nodes, 2))], "within_s": 1e-5, "between_s": 0.02}
    return {
        "latency by region": {"latency_s": regions, "bandwidth_bytes_per_s": 1e5},
        "latencies of each link": {
            "latency_s": {"distribution": "expon", "scale": 0.01}, "bandwidth_bytes_per_s": None,
        },
        "a slow worker": {
            "latency_s": 0.001, "bandwidth_bytes_per_s": {"up": [1e5, 1e4, *[1e5] * (nodes - 2)], "down": 1e5},
        },
        "measurements": {
            "latency_s": {"replay": str(measured), "column": "latency_s", "worker": "rank"},
            "bandwidth_bytes_per_s": {"replay": str(measured), "column": "Bps", "unit": "B/s", "worker": "rank"},
        },
        "measured latency, bandwidth by region": {
            "latency_s": {"replay": str(measured), "column": "latency_s", "worker": "rank"},
            "bandwidth_bytes_per_s": {"regions": regions["regions"], "within": 1e5, "between": 1e4, "uplink": 2e4},
        },
        "slow to send": {"latency_s": 0.0, "bandwidth_bytes_per_s": {"up": 1e4, "down": 1e5}},
    }  # fmt: skip


@pytest.mark.sample(
    "tree-measurements",
    "recursive_doubling-measured latency, bandwidth by region",
    "rabenseifner-latency by region",
    "direct-a slow worker",
    "one_hop-latencies of each link",
)
@pytest.mark.parametrize("differs", uneven(5, Path("")))
@pytest.mark.parametrize("name", [name for name, kind in COLLECTIVES.items() if issubclass(kind, MessageCollective)])
def test_where_links_differ_a_formula_takes_the_time_of_its_messages(name: str, differs: str, tmp_path: Path) -> None:
    """Among five workers, and the sixth node if there is a server."""
    nodes, ends = 6 if name == "parameter_server" else 5, []
    (tmp_path / "wan.csv").write_text(
        "time_s,latency_s,Bps,rank\n" + "".join(f"0,0.0{m + 1},1e{5 - m % 2},{m}\n" for m in range(nodes))
    )
    network = uneven(nodes, tmp_path / "wan.csv")[differs]
    for events in (False, True):
        collective = {"name": name, "events": events, **({"group_size": 2} if name == "hierarchical" else {})}
        arm = only_arm(
            workers=5, algorithm={"name": "allreduce", "collective": collective, "reduction_s_per_byte": 1e-6},
            compute={"time_s": 0.1}, network={**network, "sharing": "fair"}, until={"gradient_steps": 15},
        )  # fmt: skip
        world = world_of(arm, message_bytes=4000)
        list(world.event_loop(100, 10**9))
        ends.append(world.clock.now_s)
        assert link_warnings(world) == []
    assert ends[0] > 0.3
    assert ends[0] == pytest.approx(ends[1], rel=1e-9)


def test_measured_times_need_no_bandwidth() -> None:
    """The links could not carry a ring's bytes in that time, but what was measured did not use them."""
    arm = only_arm(
        workers=4, algorithm={"name": "allreduce", "collective": {"name": "measured", "file": str(MEASURED)}},
        compute={"time_s": 0.001}, until={"gradient_steps": 40},
        network={"latency_s": 0.0, "bandwidth_bytes_per_s": 10.0, "sharing": "fair"},
    )  # fmt: skip
    world = world_of(arm, message_bytes=1000)
    list(world.event_loop(100, 10**9))
    assert link_warnings(world) == []


@pytest.mark.slow
def test_a_ring_retransmits_lost_messages() -> None:
    """Each chunk is sent 1/(1 − p) times on average; the bytes say so, and every round is finished."""
    arm = only_arm(
        algorithm={"name": "allreduce", "collective": "ring_events"},
        network={
            "latency_s": 0.001,
            "bandwidth_bytes_per_s": 1e5,
            "sharing": "none",
            "loss": 0.2,
            "resend_timeout_s": 0.01,
        },
        until={"gradient_steps": 4000},
        probe={"every_s": 1e6},
    )
    world, stats, _ = trajectory(arm)
    least = 1000 * 2 * 3 * 4  # rounds, steps of the ring, workers
    assert stats[-1].messages_sent / least == pytest.approx(1.25, abs=5 * math.sqrt(0.2 / 0.8**2 / least))
    assert world.network.messages_lost == 0


def test_more_backup_than_workers_is_rejected() -> None:
    with pytest.raises(ScenarioError, match="backup = 4: must be below the number of workers, 4"):
        only_arm(algorithm={"name": "allreduce", "backup": 4})
    with pytest.raises(ScenarioError, match="collective = rnig: unknown name; did you mean 'ring'"):
        only_arm(algorithm={"name": "allreduce", "collective": "rnig"})
    with pytest.raises(ScenarioError, match=r"collective.group_size: is required"):
        only_arm(algorithm={"name": "allreduce", "collective": "hierarchical"})


def test_one_group_is_a_ring() -> None:
    assert cost({"name": "hierarchical", "group_size": 9}, 8) == cost("ring", 8)


@pytest.mark.parametrize("workers", [2, 3, 5, 6, 8])
@pytest.mark.parametrize("name", [name for name, kind in COLLECTIVES.items() if issubclass(kind, MessageCollective)])
def test_members_send_all_bytes_that_are_counted(name: str, workers: int) -> None:
    made = TypeAdapter(AnyCollective).validate_python(
        {"name": name, **({"group_size": 2} if name == "hierarchical" else {})}
    )
    loads = made.loads(workers, 800)
    assert len(loads) == workers
    total = made.cost(workers, 800, Link(0.0, 0.0, 0.0)).size_bytes
    served = 2 if name == "parameter_server" else 1  # half of them is sent by the server
    assert sum(load.up for load in loads) == pytest.approx(total / served)
    assert sum(load.down for load in loads) == pytest.approx(total / served)
