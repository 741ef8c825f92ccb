"""One measured series describes a cluster, and all arms meet the whole of it."""

import random
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import gossim
from support.controls import controls_of
from support.interrupted import NEVER, Stopped

WORKERS = 4
ROWS = 20
SENT_S = np.arange(2 * ROWS) / 2
SERIES = {"replay": "pings.csv", "column": "delay_ms"}
CLUSTERED = SERIES | {"start": "random", "round_trip": True}


@pytest.fixture(autouse=True)
def pings(folder):
    """Row n lasts half a second and has n + 1 ms, so a delay shows where in the series a worker is."""
    write("pings.csv", [(1.7e9 + row / 2, row + 1) for row in range(ROWS)])


def write(name, rows, header="time_s,delay_ms"):
    Path(name).write_text("\n".join([header, *(",".join(map(str, row)) for row in rows)]))


def scenario(latency, arms, links=None, **sections):
    return {
        "workers": WORKERS,
        "until": {"time_s": ROWS + 1},
        "problem": {"model": {"name": "quadratic", "dim": 3, "gradient_noise": 0.1}},
        "optimizer": {"learning_rate": 0.05},
        "compute": {"time_s": 0.5},
        "network": {"latency_s": latency, "bandwidth_bytes_per_s": None, **(links or {})},
        "probe": {"every_s": 1},
        "device": "cpu",
        "arms": arms,
    } | sections


class Pinging(gossim.Algorithm):
    """Sends a message to the next worker twice a second."""

    def worker(self, w):
        for _ in SENT_S:
            w.send((w.index + 1) % WORKERS, w.x)
            w.step((yield from w.compute_gradient()))
        yield from w.compute_gradient()


def messages_of(data):
    timeline = gossim.run(data, gradients=False, quiet=True).timeline
    messages = timeline[timeline["activity"] == "message"]
    return messages.assign(ms=(1000 * (messages["end_s"] - messages["start_s"])).round(4))


def delays_ms(latency, **sections):
    """Return the delays of `Pinging`, with a row for each sender."""
    messages = messages_of(scenario(latency, [Pinging], **sections))
    return messages.pivot(index="worker", columns="start_s", values="ms").to_numpy()


def test_each_worker_walks_through_the_repeating_series_from_its_own_start():
    found = delays_ms(SERIES | {"start": "random"})
    first_rows = found[:, :1] - 1
    np.testing.assert_array_equal(found, (first_rows + np.arange(len(SENT_S))) % ROWS + 1)
    assert len(np.unique(first_rows)) > 1
    assert not np.array_equal(found, delays_ms(SERIES | {"start": "random"}, seed=1))


def test_a_message_takes_half_of_both_round_trips():
    own = delays_ms(SERIES | {"start": "random"})
    np.testing.assert_array_equal(delays_ms(CLUSTERED), (own + np.roll(own, -1, axis=0)) / 2)


def test_workers_with_their_own_rows_share_one_start():
    rows = [(row / 2, rank, 100 * rank + row + 1) for rank in range(WORKERS) for row in range(ROWS)]
    write("pings.csv", rows, "time_s,rank,delay_ms")
    found = delays_ms(SERIES | {"start": "random", "worker": "rank"})
    assert (np.diff(found, axis=0) == 100).all()


def test_a_server_is_at_the_common_point():
    write("pings.csv", [(0, rank, 10 * (rank + 1)) for rank in range(WORKERS)], "time_s,rank,delay_ms")
    messages = messages_of(scenario(CLUSTERED | {"worker": "rank"}, ["downpour"], until={"time_s": 0.9}))
    by_sender = messages.groupby("worker")["ms"].agg(sorted).to_dict()
    assert by_sender == {0: [5], 1: [10], 2: [15], 3: [20], WORKERS: [5, 10, 15, 20]}


def test_a_latency_and_a_bandwidth_from_one_file_stay_aligned():
    write("pings.csv", [(1000 * row, row + 1, 1000 / (row + 1)) for row in range(ROWS)], "time_s,delay_ms,bytes_per_s")
    latency = SERIES | {"start": "random"}
    rates = {"up": latency | {"column": "bytes_per_s"}, "down": None}
    links = {"bandwidth_bytes_per_s": rates, "sharing": "fair", "message_bytes": 1}
    np.testing.assert_allclose(delays_ms(latency, links=links)[:, 0], 2 * delays_ms(latency)[:, 0])


def test_a_series_that_begins_late_names_the_key():
    with pytest.raises(gossim.InputError, match="start: random"):
        gossim.load(scenario(SERIES, ["dpsgd"]))


@pytest.mark.system
def test_a_sweep_and_a_resumed_run_equal_a_plain_run(pretend):
    data = scenario(CLUSTERED, ["allreduce", "dpsgd", "downpour"], repeats=2)
    plain = gossim.run(data, quiet=True)

    table = gossim.sweep(data, over={"network.latency_s.round_trip": [True, False]}, quiet=True, jobs=1).table
    losses = table[table["network.latency_s.round_trip"].astype(str).str.lower() == "true"]["train_loss"]
    assert list(losses) == list(gossim.analysis.per_seed(plain)["train_loss"])

    pretend.checkpoints_after(8)
    options = {"checkpoint_every_s": 0, "figures": False, "quiet": True}
    with pytest.raises(KeyboardInterrupt):
        gossim.run(data, "out", progress=Stopped(0, 10), **options)
    progress = Stopped(NEVER)
    pd.testing.assert_frame_equal(gossim.run(data, "out", progress=progress, **options).probes, plain.probes)
    assert progress.resumed_after


def allreduce(collective):
    return {"arm": {"algorithm": {"name": "allreduce", "collective": collective}}}


@pytest.mark.parametrize("name", ["ring", "tree", "direct"])
def test_a_collective_pays_for_spikes(name):
    rng = random.Random(0)
    write("pings.csv", [(row / 5, 800 if rng.random() < 0.1 else 10) for row in range(100)])
    forms = name, {"name": name, "events": True}
    default, simulated = (gossim.run(scenario(CLUSTERED, allreduce(form)), quiet=True).probes for form in forms)
    pd.testing.assert_frame_equal(default, simulated)


@pytest.mark.parametrize(
    ("collective", "sections", "remedy"),
    [
        ("nccl", {}, "such as `ring`"),
        ("direct", {"links": {"bandwidth_bytes_per_s": 1e6, "sharing": "none"}}, "sharing: fair"),
        ("ring", {"workers": 2000}, "events: true"),
    ],
)
def test_a_collective_that_keeps_its_formula_warns(collective, sections, remedy):
    warnings = gossim.load(scenario(CLUSTERED, allreduce(collective), **sections)).warnings
    assert any("keeps its formula" in warning and remedy in warning for warning in warnings)


def test_a_long_run_with_rare_averages_simulates_its_messages():
    arms = {"local": {"algorithm": {"name": "local_sgd", "period": 500}}}
    warnings = gossim.load(scenario(CLUSTERED, arms, workers=64, until={"steps": 20_000})).warnings
    assert "simulated one by one" in " ".join(warnings)


def test_unshared_links_with_jitter_name_sharing_and_no_loss():
    links = {"bandwidth_bytes_per_s": 1e6, "sharing": "none", "jitter_s": {"distribution": "expon", "scale": 1e-6}}
    warnings = gossim.load(scenario(0.001, allreduce("direct"), links)).warnings
    (warning,) = (each for each in warnings if "one by one" in each)
    assert "sharing: fair" in warning
    assert "lost" not in warning


@pytest.mark.system
@pytest.mark.parametrize("until", [{"time_s": 60}, {"steps": 100}])
@pytest.mark.parametrize(("slow_from_s", "is_met"), [(2, True), (1000, False)])
def test_the_controls_suit_the_part_of_the_series_that_a_run_meets(until, slow_from_s, is_met):
    write("pings.csv", [(0, 1), (slow_from_s, 2000)])
    arms, _ = controls_of(scenario(SERIES, ["dpsgd"], until=until))
    assert ("local_delayed" in arms) == is_met
    assert ("sync_accumulate" in arms) == is_met
