"""What `gossim.advise` compares and claims, against arithmetic by hand."""

from __future__ import annotations

import json
from pathlib import Path

import numpy as np
import pytest

import gossim
from support.advice import keep_candidates, keep_synchronous_candidates
from support.browser import CHROMIUM, measured

FAST = {"latency": 0, "bandwidth": "100Gbit/s", "model_size": "1kB"}
DIGITS = {"model": "logistic", "data": "digits"}


@pytest.fixture
def advise(folder, monkeypatch):
    """Return `gossim.advise` with short runs, and without the report's own charts."""
    monkeypatch.setattr("gossim.report.page.charts", lambda _: [])
    monkeypatch.setattr("gossim.report.page.animation", lambda _: None)
    for name, value in {"PILOT_ROUNDS": 60, "EVEN_PROBES": 8, "FACTORS": (0.5, 1), "PILOT_FACTORS": (3, 10)}.items():
        monkeypatch.setattr(f"gossim.decide.advice.training.{name}", value)
    return lambda *files, **options: gossim.advise(*files, **{"jobs": 1, "quiet": True, "out": "advice"} | options)


def write_log(*seconds):
    Path("steps.csv").write_text("rank,seconds\n" + "".join(f"{n},{time}\n" for n, time in enumerate(seconds)))
    return "steps.csv"


@pytest.mark.system
def test_a_slow_first_machine_is_dropped_or_gets_a_smaller_batch(advise, monkeypatch):
    keep_candidates(monkeypatch, "without_slowest", "alone", "balanced", "backup", "dpsgd", "gosgd_push")
    advice = advise(write_log(5, 1, 1), **FAST, price=3600)
    frame, fastest_s = advice.frame(), 3 / (2 + 1 / 5)
    expected = {"ddp": 5, "allreduce": 5, "without_slowest": 1.5, "alone": 3, "balanced": fastest_s, "dpsgd": 5}
    assert frame["time_s"][[*expected]].to_dict() == pytest.approx(expected, rel=0.01)
    assert frame["cost"]["without_slowest"] == pytest.approx(2 * 1.5, rel=0.001)
    assert (advice.reference, advice.choice, advice.winner) == ("balanced", "balanced", None)
    assert frame["break_even"]["gosgd_push"] == pytest.approx(1, rel=0.02)
    assert "nothing is gained" in str(advice)
    assert "fewer than" not in str(advice)
    assert "Balanced batches keep" in advice.caveats[-1]
    assert any("not tuned" in assumption for assumption in advice.method)
    assert "cheapest synchronous method is DDP without worker 0" in str(advice)  # one machine costs the same
    assert {*advice.caveats, *advice.method} == {*advice.assumed}


@pytest.mark.slow
def test_the_baseline_overlaps_and_16_bits_are_offered_to_all_or_none(advise):
    """An all-reduce takes 0.12 s, of which the backward pass hides 0.08 s. With 16 bits, it hides nearly all."""
    cluster = {"step_time": "120ms", "workers": 4, "latency": 0, "bandwidth": "10Gbit/s", "model_size": "100MB"}
    advice = advise(**cluster)
    frame = advice.frame()
    assert frame["time_s"]["allreduce"] == pytest.approx(0.24)
    assert 0.16 < frame["time_s"]["ddp_buckets"] < 0.165 < frame["time_s"]["ddp"] < 0.16 + 0.08 * 25 * 2**20 / 1e8
    assert frame["time_s"]["accumulate_4"] == pytest.approx((3 * 0.12 + frame["time_s"]["ddp_buckets"]) / 4)
    assert frame["time_s"]["diloco"] == pytest.approx(0.12 + 0.12 / 16, rel=0.002)
    halved = {"allreduce": 0.18, "local_4": 0.12 + 0.06 / 4}
    assert frame["time_16_bit_s"][[*halved]].to_dict() == pytest.approx(halved, rel=0.002)
    assert frame["time_16_bit_s"].notna().all()
    assert "Try 16-bit messages first" in advice.lead()[-1]
    assert "time_16_bit_s" not in advise(**cluster, message_bits=16, out="already").frame()


@pytest.mark.slow
def test_timing_alone_does_not_rank_gossip_and_names_staleness_and_egress(advise):
    advice = advise(step_time="2s", places="us=2,europe=3", model_size="1.4GB", price="20EUR")
    frame, text = advice.frame(), str(advice)
    assert frame["time_s"]["gosgd_push"] == pytest.approx(2, rel=0.001) == frame["time_s"].min()
    assert advice.winner is None
    assert advice.choice != "gosgd_push"
    assert {label.split()[0]: cells[0] for label, cells in advice.tables()[0].rows}["gosgd_push"] == "–"
    assert frame["label"]["one_region"] == "DDP on workers 2 to 4 alone"
    assert "If your library uses a ring" in text
    collective_s = 2 * 2 / 3 * 1.4e9 / 8.5e8
    assert 5 / 3 * collective_s < frame["time_s"]["one_region"] < 5 / 3 * (2 + collective_s)
    assert frame["staleness_s"]["gosgd_push"] > 0.5 * 1.4e9 / (0.21e9 / 8)  # three in five messages cross the ocean
    for words in ("names no winner", "s old", "in flight", "train your model", "between_regions_per_gb"):
        assert words in text


@pytest.mark.slow
def test_a_region_is_found_in_a_matrix_and_a_change_applies_to_it(advise):
    Path("rates.csv").write_text("MB/s,a,b,c,d\na,0,1,1,1\nb,1,0,100,100\nc,1,100,0,100\nd,1,100,100,0\n")
    options = {"latency": 0, "bandwidth": "rates.csv", "model_size": "30MB", "message_bits": 16}
    frame = advise(step_time="1ms", workers=4, **options, what_if={"bandwidth*": 2}).frame()
    assert frame["label"]["one_region"] == "DDP on workers 1 to 3 alone"
    assert frame["time_s"]["one_region"] == pytest.approx(4 / 3 * 0.4, rel=0.01)
    assert frame["time_what_if_s"]["one_region"] == pytest.approx(4 / 3 * 0.2, rel=0.01)


@pytest.mark.system
def test_a_change_that_replaces_the_choice_says_so(advise, monkeypatch):
    keep_candidates(monkeypatch, "alone")
    options = {"latency": 0, "bandwidth": "1Mbit/s", "model_size": "100MB", "what_if": {"bandwidth": "25Gbit/s"}}
    text = " ".join(str(advise(step_time="0.1s", workers=4, **options)).split())
    assert "This changes the choice from worker 0 alone to DDP." in text


@pytest.mark.slow
def test_a_small_ring_is_as_slow_as_its_slowest_worker(advise):
    frame = advise(write_log(*[0.1] * 23, 1), **FAST).frame()
    assert frame["time_s"]["dpsgd"] == pytest.approx(1, rel=0.01)


@pytest.mark.slow
def test_a_stand_in_pays_for_the_final_average_and_names_no_winner(advise, monkeypatch):
    keep_candidates(monkeypatch, "alone", "gosgd_push")
    advice = advise(step_time="1s", workers=2, latency=0, bandwidth="1MB/s", model_size="50MB", **DIGITS, seeds=3)
    frame = advice.frame()
    assert advice.winner is None
    assert frame["time_stand_in_s"]["gosgd_push"] > 50
    assert frame["time_stand_in_s"].idxmin() == "alone"
    assert {cells[0] for _, cells in advice.tables()[0].rows} == {"–"}
    assert "cannot tell the algorithms apart" in str(advice)
    assert "times as fast as all-reduce" not in str(advice)


@pytest.mark.slow
def test_the_own_model_has_a_winner_only_if_the_seeds_resolve_it(advise, monkeypatch):
    """One of two machines is 20 times slower, so the other is faster alone, in every seed."""
    keep_candidates(monkeypatch, "alone", "balanced", "gosgd_push")
    options = {"latency": 0, "bandwidth": "1GB/s", **DIGITS, "optimizer": "{name: adam, learning_rate: 0.01}"}
    advice = advise(write_log(20, 1), **options, seeds=5)
    assert advice.winner in ("alone", "balanced")
    assert advice.results.scenario.optimizer.name == "adam"
    assert "the baseline" in advice.lead()[-3]
    few = advise(write_log(20, 1), **options, seeds=3, out="few")
    assert (few.winner, few.choice) == (None, "ddp")
    assert "not significant; a significance test needs at least --seeds" in str(few)


@pytest.mark.slow
@pytest.mark.skipif(not CHROMIUM, reason="needs Chromium")
def test_the_page_fits_a_phone_and_plots_the_step_times(advise, folder):
    advise(
        step_time="1s", workers=2, latency=0, bandwidth="1MB/s", model_size="2MB", price=1, what_if={"step_time*": 2}
    )
    page = Path("advice/report.html").read_text()
    assert "<figcaption>Time per step</figcaption>" in page
    assert "<span>all-reduce without overlap</span><b>3 s</b>" in page
    assert measured(folder / "advice", ["report.html"], [390], folder / "browser")[0]["scrolls"] <= 0


def drawn_cluster(number):
    """Return a cluster with some kind of straggler. In number 0, an eighth of 16 gradients are slow."""
    rng = np.random.default_rng(number)
    workers = int(rng.choice([2, 3, 5, 8, 16, 24])) if number else 16
    factor = float(rng.choice([1.3, 2, 5, 20])) if number else 5
    slow = rng.choice(workers, max(1, workers // 4), replace=False).tolist()
    stragglers = [
        [{"name": "random_slowdown", "probability": 0.125, "factor": factor}],
        [{"workers": slow, "factor": factor}],
        [{"fraction": 0.3, "factor": factor}],
        [{"workers": slow, "factor": factor}, {"name": "random_slowdown", "probability": 0.3, "factor": 3}],
        [],
    ][number % 5]
    spread = float(rng.choice([0.01, 0.25] if stragglers else [0.5, 1])) if number else 0.01
    size_bytes = int(rng.choice([1e6, 3e7, 1e8])) if number else 10**6
    return {
        "workers": workers,
        "compute": {"time_s": {"distribution": "lognorm", "s": spread, "scale": 0.1}, "stragglers": stragglers},
        "network": {"latency_s": 1e-4, "bandwidth_bytes_per_s": 1.25e9, "sharing": "fair", "message_bytes": size_bytes},
    }


@pytest.mark.system
@pytest.mark.sample("0")
@pytest.mark.parametrize("number", range(20))
def test_no_synchronous_control_is_clearly_faster_than_the_reference(advise, number, monkeypatch):
    """Both run on the same step times, which the advice has not seen. It keeps its baseline unless 5% is gained."""
    keep_synchronous_candidates(monkeypatch)
    cluster = drawn_cluster(number)
    Path("cluster.yaml").write_text(json.dumps(cluster))
    advice = advise("cluster.yaml", seeds=3)
    reference = advice.results.scenario.written()["arms"][advice.reference]
    reference = {key: value for key, value in reference.items() if key not in ("until", "probe")}
    sections = {"seed": 100, "until": {"time_s": 300 if number else 30}, "probe": {"every_s": 300}, "unused": "warn"}
    scenario = cluster | sections | {"problem": "none", "arms": {"reference": reference}}
    speeds = gossim.run(scenario, controls=True, gradients=False, quiet=True).summary()["steps_per_s"]
    assert speeds.filter(like="sync_").max() < 1.05**2 * speeds["reference"]


def ddp_step_s(sent_share):
    """Four workers send 52 MB over 2.5 Gbit/s. The buckets are those of the 32-bit gradients, whatever is sent."""
    total_bytes = 52e6
    done_bytes = 0
    free_s = 0.0
    for size_bytes in (2**20, 25 * 2**20, total_bytes - 26 * 2**20):
        done_bytes += size_bytes
        ready_s = 0.3 * (0.33 + 0.67 * done_bytes / total_bytes)
        free_s = max(free_s, ready_s) + 2 * (3 / 4) * size_bytes * sent_share * 8 / 2.5e9
    return free_s


@pytest.mark.system
def test_the_16_bit_hook_keeps_the_buckets_of_ddp(advise, monkeypatch):
    keep_candidates(monkeypatch, "dpsgd")
    advice = advise(step_time="0.3s", workers=4, latency=0, bandwidth="2.5Gbit/s", model_size="52MB")
    row = advice.frame().loc["ddp"]
    assert row["time_s"] == pytest.approx(ddp_step_s(1), rel=0.02)
    assert row["time_16_bit_s"] == pytest.approx(ddp_step_s(0.5), rel=0.02)
