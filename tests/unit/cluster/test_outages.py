"""When workers are down: by churn, by crashes, or as a file says."""

from __future__ import annotations

import math
from pathlib import Path

import pytest

import gossim
from gossim import ScenarioError, theory
from gossim.cluster.faults import Availability, Churn, Crash, Outage, outages_of
from support.scenarios import scenario


@pytest.mark.parametrize("seed", [0, 1, 2])
def test_churn_is_down_for_its_stationary_share(seed: int) -> None:
    distribution, end_s = Churn(mean_up_s=3.0, mean_down_s=1.0, parameters="kept"), 60_000.0
    down_s = 0.0
    for outage in distribution.outages(seed, 0, 0):
        if outage.down_s > end_s:
            break
        down_s += min(outage.up_s, end_s) - outage.down_s
    error = theory.slow_share_deviation(3.0, 1.0, end_s)
    assert down_s / end_s == pytest.approx(theory.down_share(3.0, 1.0), abs=5 * error)


def test_overlapping_outages_are_merged() -> None:
    faults = [
        Crash(workers=(0,), at_s=1.0, back_after_s=2.0, parameters="kept"),
        Crash(workers=(0,), at_s=2.0, back_after_s=3.0, parameters="reset"),
        Crash(workers=(0, 1), at_s=9.0, back_after_s=1.0, parameters="kept"),
        Crash(workers=(0,), at_s=10.0),
    ]
    merged = [Outage(1.0, 5.0, "reset"), Outage(9.0, math.inf, "kept", gone_s=10.0)]
    assert list(outages_of(faults, 0, 0, 2)) == merged
    assert list(outages_of(faults, 0, 1, 2)) == [Outage(9.0, 10.0, "kept")]


def test_outages_are_read_from_a_file_in_order(tmp_path: Path) -> None:
    path = tmp_path / "outages.csv"
    path.write_text("worker,down_s,up_s\n1,5,6\n1,2,3.5\n7,0,\n")
    fault = Availability(file=str(path), parameters="kept")
    assert list(outages_of([fault], 0, 1, 8)) == [Outage(2.0, 3.5, "kept"), Outage(5.0, 6.0, "kept")]
    assert list(outages_of([fault], 0, 7, 8)) == [Outage(0.0, math.inf, "kept")]
    assert not list(outages_of([fault], 0, 0, 8))
    for content, message in [
        ("worker,down_s\n1,5\n", "has no column 'up_s'"),
        ("worker,down_s,up_s\n1,5,4\n", r"line 2: up_s = '4': must be above down_s, '5'"),
        ("worker,down_s,up_s\n1,-5,4\n", r"line 2: down_s = '-5': must be a number of seconds >= 0"),
        ("worker,down_s,up_s\none,5,6\n", r"line 2: worker = 'one': must be an integer"),
        (
            "worker,down_s,up_s\n1,7,8\n0,5,\n1,5,\n",
            r"line 2: down_s = 7: worker 1 is permanently down from 5 s \(line 4",
        ),
        ("worker,down_s,up_s\n1,5,8\n1,5,\n", r"line 2: down_s = 5: worker 1 is permanently down from 5 s \(line 3"),
    ]:
        other = tmp_path / f"{abs(hash(content))}.csv"
        other.write_text(content)
        with pytest.raises(ScenarioError, match=message):
            scenario(faults=[{"name": "availability", "file": str(other), "parameters": "kept"}])


def test_an_arm_with_fewer_workers_keeps_the_faults_that_concern_it() -> None:
    parsed = gossim.Scenario.parse(
        {
            **scenario().to_data(),
            "faults": [{"name": "crash", "workers": [0, 3], "at_s": 1}],
            "arms": {"two": {"algorithm": {"name": "sgd"}, "workers": 2}},
        }
    )
    assert parsed.arms["two"].faults == (Crash(workers=(0,), at_s=1.0),)
    assert gossim.Scenario.parse(parsed.to_data()) == parsed
