"""Outages have one description, whichever kind of fault states them."""

from __future__ import annotations

import json
import math
from pathlib import Path
from typing import Literal

import pytest

import gossim
from gossim.cluster.faults import FAULTS, Fault, Outage  # noqa: TID251 (a contributor adds a fault there)
from support.controls import controls_of

CLUSTER = {
    "workers": 6,
    "until": {"time_s": 12},
    "problem": {"model": {"name": "quadratic", "dim": 8, "gradient_noise": 0.3}, "start": 30},
    "optimizer": {"learning_rate": 0.01},
    "compute": {"time_s": 0.1},
    "network": {"latency_s": 0.005},
    "heartbeat_timeout_s": 10,
    "arms": [{"name": "gosgd_push", "push_probability": 0.5}],
}
CRASH = {"name": "crash", "workers": [3, 4], "at_s": 1.05, "back_after_s": 7.1, "parameters": "kept"}
ONE_BY_ONE = [CRASH | {"workers": [3]}, CRASH | {"workers": [4]}]


class Maintenance(Fault):
    """The same outage as `CRASH`, by a kind that gossim does not know."""

    name: Literal["maintenance"] = "maintenance"

    def schedule(self):
        yield Outage(1.05, 8.15, "kept"), [3, 4]


def from_file(*rows):
    Path("outages.csv").write_text("worker,down_s,up_s\n" + "".join(f"{row}\n" for row in rows))
    return {"name": "availability", "file": "outages.csv", "parameters": "kept"}


def disturbances(faults, out=None):
    return gossim.run(CLUSTER | {"faults": faults}, out, quiet=True).disturbances


def test_a_new_kind_of_fault_gets_controls_a_disturbance_and_a_recovery(monkeypatch):
    monkeypatch.setitem(FAULTS, "maintenance", Maintenance)
    new, known = (disturbances([fault]) for fault in ({"name": "maintenance"}, CRASH))
    assert new.equals(known)
    assert list(new["label"]) == ["workers 3, 4 are down"]
    assert 0 < new["recovery_time_s"].item() < 4

    controls = controls_of(CLUSTER | {"faults": [{"name": "maintenance"}]}).arms
    assert controls["sync_backup"]["algorithm"]["backup"] == 2


@pytest.mark.system
def test_many_outages_are_no_disturbances_but_still_get_backup_workers(folder):
    """Three of the six workers are down half of the time, and nobody notices it before they return."""

    def fault(count):
        return from_file(*(f"{3 + n % 3},{n // 3 * 1.6 + n % 3 / 10},{n // 3 * 1.6 + 0.8}" for n in range(count)))

    assert len(disturbances([fault(20)])) == 20
    assert disturbances([fault(21)]).empty
    for count in (20, 21):
        assert controls_of(CLUSTER | {"faults": [fault(count)]}).arms["sync_backup"]["algorithm"]["backup"] == 2


@pytest.mark.system
def test_a_stored_run_has_its_disturbances_without_the_file(folder):
    expected = disturbances([from_file("3,1.05,8.15", "4,1.05,8.15", "5,10,")], "out")
    assert list(expected["end_s"]) == [8.15, math.inf]
    Path("outages.csv").unlink()

    stored = gossim.Results.open("out")
    assert stored.disturbances.equals(expected)
    assert "workers 3, 4 were down" in str(stored)


def test_the_recoveries_of_0_20_keep_their_disturbances(folder):
    """That release listed each rule by itself, and no file."""
    disturbances([*ONE_BY_ONE, from_file("0,0.5,0.7")], "out")
    manifest = json.loads(Path("out/manifest.json").read_text())
    (entry,) = manifest["runs"]
    del entry["outages"]
    entry["recoveries"] = [0.25, "no steady time"]
    Path("out/manifest.json").write_text(json.dumps(manifest))

    table = gossim.Results.open("out").disturbances
    assert list(table["label"]) == ["worker 3 is down", "worker 4 is down"]
    assert list(table["recovery_time_s"]) == pytest.approx([0.25, math.nan], nan_ok=True)
