"""Which workers the advice leaves out of synchronous SGD."""

from __future__ import annotations

import numpy as np
import pytest

from gossim.decide.advice.candidates import settings_of, steps_per_s
from gossim.decide.advice.fastest_machine import fastest_drawn_factor, fastest_drawn_machine
from gossim.decide.advice.selection import WITHOUT_SLOWEST, CandidateSelector

pytestmark = pytest.mark.system


@pytest.mark.parametrize(
    ("factor", "workers", "step_s"),
    [(1.1, 5, 0.11), pytest.param(4, 3, 0.1, marks=pytest.mark.slow)],  # 5 / 1.1 > 3 > 5 / 4
)
def test_drawn_stragglers_are_left_out_with_a_slow_machine_only_if_that_is_faster(tmp_path, factor, workers, step_s):
    stragglers = [{"workers": [3], "factor": 10}, {"fraction": 0.4, "factor": factor}]
    sections = {
        "workers": 6,
        "problem": "none",
        "compute": {"time_s": 0.1, "stragglers": stragglers},
        "network": {"latency_s": 0, "bandwidth_bytes_per_s": 1e12, "sharing": "fair", "message_bytes": 3},
    }
    arm = CandidateSelector(sections).candidates(sections, tmp_path, trains=False)[WITHOUT_SLOWEST].arm
    assert arm["workers"] == workers
    assert steps_per_s(sections, {"arm": arm})["arm"] == pytest.approx(workers / step_s, rel=1e-6)


@pytest.mark.parametrize(("slow", "candidates"), [([], 16), ([{"workers": [0, 1], "factor": 50}], 14)])
def test_one_machine_has_the_median_speed_of_the_fastest_drawn_one(tmp_path, slow, candidates):
    drawn = {"name": "heterogeneous", "factor": {"distribution": "uniform", "loc": 1, "scale": 3}}
    sections = {
        "workers": 16,
        "problem": "none",
        "compute": {"time_s": 0.1, "stragglers": [*slow, drawn]},
        "network": {"latency_s": 0, "bandwidth_bytes_per_s": 1e9, "sharing": "fair", "message_bytes": 16},
    }
    cluster = settings_of(sections)
    factor = fastest_drawn_factor(cluster)
    fastest = np.random.default_rng(0).uniform(1, 4, (10_000, candidates)).min(axis=1)
    assert np.mean(fastest < factor) == pytest.approx(0.5, abs=5 * 0.5 / np.sqrt(10_000))
    alone = settings_of(sections, fastest_drawn_machine(cluster, [2], tmp_path))
    assert [alone.gradient_s(seed, 0)(0.0) for seed in range(3)] == pytest.approx([0.1 * factor] * 3)


def slow_links(problem="none", **network):
    """Return four workers whose ring all-reduce of 4 MB takes 6 s, or six gradients."""
    links = {"latency_s": 0, "bandwidth_bytes_per_s": 1e6, "sharing": "fair"}
    return {"workers": 4, "problem": problem, "compute": {"time_s": 1.0}, "network": links | network}


@pytest.mark.slow
def test_overlap_hides_the_averages_of_diloco_and_a_size_gives_no_rank():
    sections = slow_links(message_bytes=4_000_000)
    selector = CandidateSelector(sections)
    arms = {name: selector.algorithms[name].arm for name in ("diloco", "diloco_overlap")}
    period = arms["diloco"]["algorithm"]["period"]
    assert arms["diloco_overlap"]["algorithm"]["overlap_steps"] == 2  # a quarter of the model takes 1.5 s
    step_s = 4 / steps_per_s(sections, arms, 20 * period + 1)
    assert step_s.to_dict() == pytest.approx({"diloco": 1 + 6 / period, "diloco_overlap": 1}, rel=0.001)
    assert "powersgd" not in selector.algorithms
    assert any("needs the shapes" in note for note in selector.notes)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("optimizer", "copies"), [({}, 3), ({"momentum": 0.9}, 0), ({"name": "adam"}, 0)], ids=["sgd", "momentum", "adam"]
)
def test_powersgd_has_the_highest_rank_that_fits_and_plain_sgd_gets_momentum(tmp_path, optimizer, copies):
    problem = {"model": {"name": "mlp", "hidden": [128]}, "data": {"name": "digits"}, "batch_size": 8}
    sections = slow_links(problem, bandwidth_bytes_per_s=40_000) | {"optimizer": {"learning_rate": 0.1} | optimizer}
    candidates = CandidateSelector(sections).candidates(sections, tmp_path, trains=True)
    arm = candidates["powersgd"].arm
    assert arm["algorithm"]["compression"]["rank"] == 4  # rank 8 would take 0.44 s
    numbers = 4 * (128 + 64) + 4 * (10 + 128) + 128 + 10
    assert 4 / steps_per_s(sections, {"arm": arm})["arm"] == pytest.approx(1 + 1.5 * 4 * numbers / 40_000, rel=0.001)
    assert sum(candidate.is_copy for candidate in candidates.values()) == copies


@pytest.mark.slow
def test_both_ddp_and_diloco_overlap_if_workers_can_fail():
    failures = {"name": "failures", "mean_time_to_failure_s": 1000, "repair_s": 10}
    algorithms = CandidateSelector(slow_links(message_bytes=4_000_000) | {"faults": [failures]}).algorithms
    ddp = algorithms["ddp"].arm["algorithm"]
    diloco = algorithms["diloco_overlap"].arm["algorithm"]
    assert ddp["buckets"]
    assert diloco["overlap_steps"]
    assert 0 < ddp["timeout_s"] < diloco["timeout_s"]


@pytest.mark.slow
def test_under_erratic_delays_the_collective_is_chosen_from_many_draws(monkeypatch):
    jitter = {"distribution": "lognorm", "s": 2, "scale": 0.01}
    network = {"latency_s": 0.001, "bandwidth_bytes_per_s": 1e7, "sharing": "fair", "message_bytes": 100_000}
    sections = {"workers": 8, "problem": "none", "compute": {"time_s": 0.1}, "network": network | {"jitter_s": jitter}}
    arms = {"many": CandidateSelector(sections).algorithms["ddp"].arm}
    monkeypatch.setattr("gossim.scenario.controls.synchronous.draws_for", lambda cluster: 1)
    arms["one"] = CandidateSelector(sections).algorithms["ddp"].arm
    speeds = steps_per_s(sections | {"seed": 100}, arms, 300)
    assert speeds["many"] > 1.1 * speeds["one"]


def test_a_log_that_ends_early_gives_the_time_of_a_whole_step(tmp_path):
    log = tmp_path / "steps.csv"
    log.write_text("worker,time_s\n" + "0,0.1\n1,0.1\n" * 6)
    sections = {
        "workers": 2,
        "problem": "none",
        "compute": {"time_s": {"replay": str(log), "at_end": "stop"}},
        "network": {"latency_s": 0.01, "bandwidth_bytes_per_s": None, "message_bytes": 8},
    }
    assert CandidateSelector(sections).round_s == pytest.approx(0.1 + 2 * 0.01)
