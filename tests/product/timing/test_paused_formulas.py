"""A partition pauses the formula of an all-reduce for as long as it cuts one of its links."""

from __future__ import annotations

import pytest

import gossim
from support.commands import ROOT

MEASURED = {"name": "measured", "file": str(ROOT / "tests" / "unit" / "cluster" / "measured_allreduce.csv")}
COLLECTIVES = {name: name for name in ("ring", "tree", "gloo", "nccl")} | {"measured": MEASURED}
NETWORK = {"latency_s": 0.02, "bandwidth_bytes_per_s": 1e6, "message_bytes": 2000}


def last(collective, *spans_s, **sections):
    """Return the last probe of three steps of 1 s, with a partition in each of these spans of time."""
    partitions = [{"groups": [[0, 1], [2, 3]], "from_s": from_s, "until_s": until_s} for from_s, until_s in spans_s]
    scenario = {
        "workers": 4,
        "until": {"steps": 3},
        "problem": {"model": {"name": "quadratic", "gradient_noise": 1}},
        "optimizer": {"learning_rate": 0.05},
        "compute": {"time_s": 1},
        "network": NETWORK | {"partitions": partitions},
        "probe": {"every_s": 100, "recovery": False},
        "arms": [{"name": "allreduce", "collective": collective}],
    }
    return gossim.run(scenario | sections, quiet=True, jobs=1, figures=False).probes.iloc[-1]


@pytest.mark.parametrize("name", COLLECTIVES)
def test_a_run_is_delayed_by_the_time_for_which_its_collectives_are_cut(name):
    calm = last(COLLECTIVES[name])
    collective_s = calm.time_s / 3 - 1
    in_first_s = 1 + collective_s / 2
    in_last_s = calm.time_s - collective_s / 2
    delays_s = {
        ((0.2, 0.8), (100, 200)): 0,
        ((0.5, 6),): 5,
        ((in_first_s, in_first_s + 3), (in_first_s + 2, in_first_s + 5)): 5,
        ((in_last_s, in_last_s + 5),): 5,
    }
    for spans_s, delay_s in delays_s.items():
        cut = last(COLLECTIVES[name], *spans_s)
        assert cut.time_s == pytest.approx(calm.time_s + delay_s), spans_s
        assert (cut.bytes_sent, cut.train_loss) == (calm.bytes_sent, calm.train_loss), spans_s


def test_a_job_that_restarts_during_a_partition_waits_for_its_end():
    crash = {"name": "crash", "workers": [1], "at_s": 2, "back_after_s": 0.5, "parameters": "reset"}
    calm = last("gloo")
    cut = last("gloo", (0.5, 6), faults=[crash], restart={"checkpoint_every_s": 100, "load_s": 0.1})
    assert cut.time_s == pytest.approx(calm.time_s + 5)
    assert cut.train_loss == calm.train_loss


@pytest.mark.parametrize("groups", [[[0, 1, 2, 3], [4]], [[0], [1, 2, 3]], [[0, 4], [1]]])
def test_a_partition_can_name_the_server_of_a_collective(groups):
    network = NETWORK | {"partitions": [{"groups": groups, "from_s": 0.5, "until_s": 6}]}
    cut = last("parameter_server", network=network)
    assert cut.time_s == pytest.approx(last("parameter_server").time_s + 5)
