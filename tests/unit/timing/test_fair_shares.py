"""Max-min fair rates that are updated only where they change agree with rates computed for all flows."""

from __future__ import annotations

import numpy as np
import pytest

from gossim.timing.network.max_min import LinkEnd, new_rates, passages, settle
from support.max_min import max_min_rates


class Flow:
    """A flow that notes its rate."""

    def __init__(self, number: int):
        self.number = number
        self.rate = 0.0
        self.ends: list[LinkEnd[Flow]] = []


def add_flow(flow, ends):
    for end, others in passages(ends, ends):
        end.flows[flow] = others


def settled(ends):
    """Give flows their new rates; return the numbers of those that have one."""
    found = set()
    for flow, rate in new_rates(settle(ends)):
        flow.rate = rate
        found.add(flow.number)
    return found


@pytest.mark.parametrize("equal", [False, True])
def test_rates_match_progressive_filling_after_any_arrivals_and_departures(equal: bool) -> None:
    """Flows over one to five ends, which may all have one capacity, so that many levels are equal."""
    random = np.random.default_rng(4)
    for _ in range(12):
        links = int(random.integers(1, 12))
        ends = [LinkEnd[Flow](1.0 if equal else float(random.uniform(0.1, 9))) for _ in range(links)]
        present: dict[int, Flow] = {}
        for number in range(60):
            if random.random() < 0.4 and present:
                gone = present.pop(int(random.choice(list(present))))
                for end in gone.ends:
                    del end.flows[gone]
                settled(gone.ends)
            elif random.random() < 0.1:
                changed = ends[int(random.integers(links))]
                changed.capacity = float(random.uniform(0.1, 9))
                settled([changed])
            else:
                flow = present[number] = Flow(number)
                flow.ends = [ends[k] for k in random.permutation(links)[: int(random.integers(1, 6))]]
                add_flow(flow, flow.ends)
                settled(flow.ends)
            paths = {n: [("up", ends.index(end)) for end in flow.ends] for n, flow in present.items()}
            capacity = {("up", place): end.capacity for place, end in enumerate(ends)}
            expected = max_min_rates(paths, capacity.__getitem__)
            assert {n: flow.rate for n, flow in present.items()} == pytest.approx(expected, rel=1e-11)


def test_an_update_yields_only_flows_whose_rates_change() -> None:
    """100 pairs of flows, each pair at an end of its own; and one flow that a slower end limits."""
    ends, slow = [LinkEnd[Flow](10.0) for _ in range(100)], LinkEnd[Flow](1.0)
    flows = [Flow(number) for number in range(201)]
    for flow in flows[:200]:
        flow.ends = [ends[flow.number // 2]]
    flows[200].ends = [ends[7], slow]
    for flow in flows:
        add_flow(flow, flow.ends)
    assert settled([*ends, slow]) == set(range(201))
    assert (flows[0].rate, flows[14].rate, flows[200].rate) == (5.0, 4.5, 1.0)
    del ends[7].flows[flows[15]]
    assert settled([ends[7]]) == {14}
    assert (flows[14].rate, flows[200].rate) == (9.0, 1.0)
