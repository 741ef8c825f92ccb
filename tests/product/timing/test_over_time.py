"""Bandwidth and latency that change with time have the effects computed by hand."""

from __future__ import annotations

from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossim
from gossim import ScenarioError
from gossim.testing import check_executors
from support.algorithms import ALGORITHMS, WITHOUT_READS
from support.cases import in_turn
from support.ledger import ledger
from support.max_min import max_min_rates
from support.runs import untrusted
from support.scenarios import only_arm, scenario, world_of
from support.transfers import arrivals, staggered

SHARINGS = ["none", "fifo", "fair"]


def measured(folder: Path, content: str, column: str = "bytes_per_s", **more: Any) -> dict[str, Any]:
    path = folder / f"{len(list(folder.iterdir()))}.csv"
    path.write_text(content)
    return {"replay": str(path), "column": column, **more}


def network(bandwidth: Any, sharing: str = "fair", latency_s: Any = 0.0, **more: Any) -> dict[str, Any]:
    return {"latency_s": latency_s, "bandwidth_bytes_per_s": bandwidth, "sharing": sharing, **more}


@pytest.mark.parametrize("sharing", SHARINGS)
def test_a_transfer_that_spans_changes_carries_its_bytes_piecewise(sharing: str, tmp_path: Path) -> None:
    """100 bytes a second until 2 s, 10 until 5 s, then 50."""
    rates = measured(tmp_path, "time_s,bytes_per_s\n0,100\n2,10\n5,50\n")
    # 100 bytes by 2 s, 30 by 5 s, and the other 120 in 2.4 s.
    # Under `fifo` a receiver's end sees them half a second later: 50 by 2 s, 30 by 5 s, and 170 in 3.4 s.
    later = 8.4 if sharing == "fifo" else 7.9
    assert arrivals(network(rates, sharing, 0.5), [(0, 1, 250.0, 1.0)]) == pytest.approx([later])
    assert arrivals(network(rates, sharing), [(0, 1, 250.0, 1.0), (2, 3, 20.0, 2.0)]) == pytest.approx([7.4, 4.0])
    # Half of it is payload: 50 by 2 s, 15 by 5 s, 25 a second from then on.
    assert arrivals(network(rates, sharing, efficiency=0.5), [(0, 1, 90.0, 1.0)]) == pytest.approx([6.0])
    # It begins again every 6 s: 30 bytes by 5 s, 50 by 6 s, the other 150 in 1.5 s.
    again = rates | {"repeat_every_s": 6.0}
    assert arrivals(network(again, sharing), [(0, 1, 230.0, 2.0)]) == pytest.approx([7.5])


def test_messages_share_a_link_whose_bandwidth_changes(tmp_path: Path) -> None:
    """Worker 0 sends 100 bytes to each of two others, at 100 a second until 1 s, and 20 from then on."""
    rates = measured(tmp_path, "time_s,bytes_per_s\n0,100\n1,20\n")
    flows = [(0, 1, 100.0, 0.0), (0, 2, 100.0, 0.0)]
    assert arrivals(network(rates, "none"), flows) == pytest.approx([1.0, 1.0])
    assert arrivals(network(rates, "fifo"), staggered(flows)) == pytest.approx([1.0, 6.0])
    assert arrivals(network(rates, "fair"), flows) == pytest.approx([6.0, 6.0])  # 50 each by 1 s, 10 a second after
    # The other way round: what two send to one, which receives 100, and 20 from 1 s on.
    down = {"up": None, "down": rates}
    flows = [(1, 0, 100.0, 0.0), (2, 0, 100.0, 0.0)]
    assert arrivals(network(down, "fifo"), staggered(flows)) == pytest.approx([1.0, 6.0])
    assert arrivals(network(down, "fair"), flows) == pytest.approx([6.0, 6.0])


@pytest.mark.parametrize("sharing", SHARINGS)
def test_each_worker_uses_its_rows_of_the_file(sharing: str, tmp_path: Path) -> None:
    """Worker 0 is at 10 bytes a second from 1 s to 3 s, and worker 2 from 3 s on: what both pass takes the smaller."""
    rows = "time_s,who,bytes_per_s\n0,0,100\n0,1,100\n0,2,100\n1,0,10\n3,0,100\n3,2,10\n"
    rates = measured(tmp_path, rows, worker="who")
    flows = [(0, 1, 220.0, 0.0), (1, 2, 310.0, 0.0)]
    assert arrivals(network(rates, sharing), flows) == pytest.approx([4.0, 4.0])
    assert arrivals(network(rates, sharing), [(0, 2, 130.0, 0.0)]) == pytest.approx([4.0])


@pytest.mark.parametrize("sharing", SHARINGS)
def test_latency_is_that_of_the_instant_of_sending(sharing: str, tmp_path: Path) -> None:
    latency = measured(tmp_path, "time_s,ms\n0,500\n2,100\n", "ms", unit="ms", repeat_every_s=4.0)
    flows = [(0, 1, 10.0, 1.0), (2, 3, 10.0, 2.0), (2, 3, 0.0, 5.0)]
    assert arrivals(network(10.0, sharing, latency), flows) == pytest.approx([2.5, 3.1, 5.5])
    own = measured(tmp_path, "time_s,worker,latency_s\n0,0,1\n0,1,2\n", "latency_s", worker="worker")
    assert arrivals(network(10.0, sharing, own), [(0, 1, 10.0, 0.0), (1, 0, 10.0, 0.0)]) == pytest.approx([2.0, 3.0])


def test_a_message_on_a_connection_does_not_overtake_when_latency_falls(tmp_path: Path) -> None:
    latency = measured(tmp_path, "time_s,latency_s\n0,5\n1,0.5\n", "latency_s")
    assert arrivals(network(10.0, "fair", latency), [(0, 1, 10.0, 0.0), (0, 1, 10.0, 1.0)]) == pytest.approx([6.0, 6.0])


def test_fair_rates_agree_with_a_fluid_simulation(tmp_path: Path) -> None:
    """Random transfers over random rates, each change at a whole second, against a simulation in small steps."""
    random = np.random.default_rng(3)
    rates = random.integers(2, 20, (8, 4)).astype(float)
    rows = "".join(f"{second},{worker},{rates[second, worker]}\n" for second in range(8) for worker in range(4))
    section = measured(tmp_path, "time_s,worker,bytes_per_s\n" + rows, worker="worker")
    pairs = random.permutation([(s, r) for s in range(4) for r in range(4) if s != r])[:9]
    flows = [(int(s), int(r), float(random.integers(5, 40)), float(random.integers(0, 4))) for s, r in pairs]
    assert arrivals(network(section), flows) == pytest.approx(_fluid(rates, flows), rel=1e-9)


def _rate(rates: np.ndarray, end: tuple[str, int]) -> float:
    return float(rates[end[1]])


def _fluid(rates: np.ndarray, flows: list[tuple[int, int, float, float]]) -> list[float]:
    """Return when flows end, from a simulation that computes all shares again at every whole second, start and end."""

    now, left, ended = 0.0, {n: size for n, (*_, size, _) in enumerate(flows)}, [0.0] * len(flows)
    while left:
        second = min(int(now + 1e-9), 7)
        here = [n for n in left if flows[n][3] <= now + 1e-9]
        paths = {n: [("up", flows[n][0]), ("down", flows[n][1])] for n in here}
        speed = max_min_rates(paths, partial(_rate, rates[second]))
        until = min([float(int(now + 1e-9) + 1), *(now + left[n] / speed[n] for n in here)])
        for n in here:
            left[n] -= speed[n] * (until - now)
            if left[n] < 1e-9:
                ended[n] = until
                del left[n]
        now = until
    return ended


def rounds(section: dict[str, Any], collective: Any, until_s: float, workers: int = 2, **more: Any) -> int:
    """How many rounds, whose gradients take a second, are over by then."""
    arm = only_arm(
        algorithm={"name": "allreduce", "collective": collective}, workers=workers,
        compute={"time_s": 1.0}, until={"time_s": until_s}, network=section | {"message_bytes": 100}, problem="none",
        **more,
    )  # fmt: skip
    world = world_of(arm, message_bytes=100)
    list(world.event_loop(100, 100))
    return world.workers[0].taken


@pytest.mark.parametrize("collective", ["ring", "ring_events", {"name": "ring", "events": True}])
def test_a_collective_carries_its_bytes_piecewise(collective: Any, tmp_path: Path) -> None:
    """Two workers send 100 bytes each, in two halves, from 1 s on: 50 by 2 s, and the others, at 10 a second, by 7."""
    rates = measured(tmp_path, "time_s,bytes_per_s\n0,50\n2,10\n")
    assert [rounds(network(rates), collective, until_s) for until_s in (6.99, 7.01)] == [0, 1]


@pytest.mark.parametrize("collective", ["ring", "ring_events"])
def test_state_transfer_to_recovering_workers_uses_the_current_bandwidth(collective: str, tmp_path: Path) -> None:
    """100 bytes at 1000 a second, and at 1 from 2 to 5 s. Workers 1 and 2 are down from 1.5 to 1.9 s.

    In the ring of three, each sends 133 bytes: about 3 by 5 s, and the rest by 5.13 s. The parameters follow to one
    worker after the other, in 0.1 s each: not in 100 s, as at the time when the round closes.
    """
    rates = measured(tmp_path, "time_s,bytes_per_s\n0,1000\n2,1\n5,1000\n")
    faults = [{"name": "crash", "workers": [1, 2], "at_s": 1.5, "back_after_s": 0.4, "parameters": "kept"}]
    assert [rounds(network(rates), collective, until_s, workers=3, faults=faults) for until_s in (5.32, 5.34)] == [1, 2]


def test_a_formula_progresses_piecewise_when_the_network_changes(tmp_path: Path) -> None:
    """A ring of two: 2 latencies and 100 bytes at 100 a second. From 1 s on 2 · 0.5 + 1 = 2 s, of which half is done at
    2 s; then it would take 2 · 1.5 + 1 = 4 s, and half of it takes 2."""
    latency = measured(tmp_path, "time_s,latency_s\n0,0.5\n2,1.5\n", "latency_s")
    assert [rounds(network(100.0, latency_s=latency), "ring", until_s) for until_s in (3.99, 4.01)] == [0, 1]


def changing(folder: Path) -> dict[str, Any]:
    rates = measured(folder, "time_s,bytes_per_s\n0,2e4\n0.3,5e3\n0.5,4e4\n", repeat_every_s=0.7)
    latency = measured(folder, "time_s,latency_s\n0,0.01\n0.4,0.03\n", "latency_s", repeat_every_s=0.9)
    return {"latency_s": latency, "bandwidth_bytes_per_s": rates}


@pytest.mark.sample("acid-none", "d2-fair", "decoupled_diloco-fifo", "diloco-fair", "rennala-fifo")
@pytest.mark.parametrize(("name", "sharing"), in_turn(sorted(WITHOUT_READS), SHARINGS))
def test_timing_only_and_full_simulations_record_the_same(name: str, sharing: str, tmp_path: Path) -> None:
    section = changing(tmp_path) | {"sharing": sharing}
    arm = only_arm(algorithm=WITHOUT_READS[name], network=section, until={"time_s": 2.0})
    assert ledger(arm, 0, True, 50) == ledger(arm, 0, False, 10**9)


@pytest.mark.parametrize("name", ["allreduce", "gosgd_pull", "gosgd_push"])
def test_both_executors_agree_if_bandwidth_changes(name: str, tmp_path: Path) -> None:
    section = changing(tmp_path) | {"sharing": "fair"}
    check_executors(only_arm(algorithm=ALGORITHMS[name], network=section, until={"time_s": 2.0}))


def test_timing_only_matches_the_full_run(tmp_path: Path) -> None:
    described = scenario(network=changing(tmp_path) | {"sharing": "fair"}, until={"time_s": 3.0})
    full, alone = (gossim.run(described, gradients=gradients) for gradients in (True, False))
    columns = ["time_s", "gradient_steps", "bytes_sent", "bytes_carried", "messages_sent", "alpha_in_flight"]
    assert full.probes[columns].equals(alone.probes[columns])
    assert full.exchanges.equals(alone.exchanges)
    assert full.activities.equals(alone.activities)


def test_a_file_with_one_row_is_equivalent_to_a_constant(tmp_path: Path) -> None:
    one = measured(tmp_path, "time_s,bytes_per_s\n0,700\n")
    flows = [(s, r, 100.0 + 7 * s, 0.1 * r) for s in range(4) for r in range(4) if s != r]
    for sharing in SHARINGS:
        assert arrivals(network(one, sharing), flows) == pytest.approx(
            arrivals(network(700.0, sharing), flows), abs=1e-11
        )


@pytest.mark.parametrize(
    ("content", "more", "message"),
    [
        ("time_s,bytes_per_s\n1,5\n", {}, "line 2: time_s = 1: the first row must be at 0"),
        ("time_s,bytes_per_s\n0,5\n0,6\n", {}, "line 3: time_s = 0: must exceed the previous time; if each"),
        ("time_s,bytes_per_s\n0,0\n", {}, "line 2: bytes_per_s = '0': must be a number > 0"),
        ("time_s,ms\n0,5\n", {"column": "ms"}, "states a unit other than bytes per second: ms"),
        ("time_s,ms\n0,5\n", {"column": "ms", "unit": "ms"}, "is not a known unit"),
        ("t,bytes_per_s\n0,5\n", {}, "state it with `time_unit: s`"),
        ("time_s,w,bytes_per_s\n0,0,5\n0,1,5\n0,2,5\n", {"worker": "w"}, "has no rows of worker 3"),
        ("time_s,w,bytes_per_s\n0,0,5\n0,1,5\n0,2,5\n0,3,5\n0,4,5\n", {"worker": "w"}, "line 6: w = 4, and no arm"),
        ("time_s,bytes_per_s\n0,5\n9,6\n", {"repeat_every_s": 9.0}, "must be above the last time_s, 9"),
        ("time_s,bytes_per_s\n0,5\n", {"repeat": 9.0}, "unknown key; did you mean"),
    ],
)  # fmt: skip
def test_unusable_files_are_rejected(content: str, more: dict[str, Any], message: str, tmp_path: Path) -> None:
    section = measured(tmp_path, content) | more
    for bandwidth in (section, {"up": section, "down": None}):
        with pytest.raises(ScenarioError, match=r"network\.bandwidth_bytes_per_s") as caught:
            scenario(network=network(bandwidth))
        assert message in str(caught.value)


def test_opening_a_run_directory_does_not_read_the_file(tmp_path: Path) -> None:
    section = measured(tmp_path, "time_s,bytes_per_s\n0,5\n")
    Path(section["replay"]).unlink()
    with untrusted():
        assert only_arm(network=network(section)).workers == 4


def test_the_first_row_of_a_worker_that_no_arm_has_is_named(tmp_path: Path) -> None:
    rows = "".join(f"{rank},0,100\n" for rank in range(4))
    rates = measured(tmp_path, f"rank,time_s,bytes_per_s\n{rows}", worker="rank")
    with pytest.raises(ScenarioError, match="line 4: rank = 2, and no arm has that worker"):
        scenario(workers=2, network=network(rates))
