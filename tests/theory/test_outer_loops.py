"""Under drawn outages, `diloco` and `slowmo` equal the loops of `support/outer_loops.py`."""

from __future__ import annotations

import numpy as np
import pytest

from support.drawn_scenarios import pick
from support.outer_loops import DiLoCoLoop, SlowMoLoop, run_with_events

SPECTRUM = np.geomspace(1, 10, 6)
RATE = 0.01
WARMUP_AND_DROP = {
    "name": "warmup",
    "over_s": 6,
    "start_factor": 0.2,
    "then": {"name": "milestones", "at_s": [14], "factor": 0.1},
}

DILOCO = {"name": "diloco", "period": 6, "outer": {"learning_rate": 0.7, "momentum": 0.9, "nesterov": True}}
SLOWMO = {"name": "slowmo", "period": 3, "slow_rate": 0.7, "slow_momentum": 0.8}
DILOCOS = (
    DILOCO | {"fragments": 1, "mix": 0},
    DILOCO | {"fragments": 3, "mix": 0},
    DILOCO | {"fragments": 2, "overlap_steps": 1, "mix": 0.4},
)
SLOWMOS = SLOWMO | {"base": "local_sgd"}, SLOWMO | {"base": "dpsgd", "timeout_s": 3}


def scheduled_rate(time_s):
    if time_s < 6:
        return RATE * (0.2 + 0.8 * time_s / 6)
    return RATE if time_s < 14 else 0.1 * RATE


def drawn_outages(random, workers):
    """Return outages of single workers, which may overlap, and sometimes one of all workers."""
    common_s = random.uniform(2, 20)
    has_common_outage = random.random() < 0.3
    faults = []
    for worker in range(workers):
        crash = {"name": "crash", "workers": [worker], "parameters": pick(random, ("kept", "reset", "fetched"))}
        if worker == 0 or random.random() < 0.5:
            back_after_s = pick(random, (0.01, 1, 4, 10)) * random.uniform(0.5, 1)
            faults.append(crash | {"at_s": random.uniform(0, 16), "back_after_s": back_after_s})
        if has_common_outage:
            faults.append(crash | {"at_s": common_s, "back_after_s": random.uniform(0, 1)})
    return faults


def require_equal_to_loop(algorithm, steps_s, faults, latency_s, has_schedule=False):
    optima = np.random.default_rng(0).normal(3, 1, (len(steps_s), len(SPECTRUM)))
    stragglers = [{"workers": [worker], "factor": step_s / 0.4} for worker, step_s in enumerate(steps_s)]
    scenario = {
        "workers": len(steps_s),
        "until": {"time_s": 30},
        "problem": {"model": {"name": "quadratic", "spectrum": SPECTRUM.tolist(), "optimum": optima.tolist()}},
        "optimizer": {"learning_rate": RATE, "schedule": WARMUP_AND_DROP if has_schedule else "constant"},
        "compute": {"time_s": 0.4, "stragglers": stragglers},
        "network": {"latency_s": latency_s},
        "faults": faults,
        "heartbeat_timeout_s": 0.2,
        "probe": {"every_s": 2.0071, "recovery": False},
        "dtype": "float64",
        "arms": [algorithm],
    }
    results, events = run_with_events(scenario, steps_s)

    loop = DiLoCoLoop if algorithm["name"] == "diloco" else SlowMoLoop
    rate_at = scheduled_rate if has_schedule else lambda _: RATE
    expected = loop(algorithm, SPECTRUM, optima, rate_at).values(events)
    np.testing.assert_allclose(results.values(), expected, rtol=0, atol=1e-9)


def require_equal_under_drawn_outages(algorithms, seed):
    """The step times are unequal, so that no two events happen at the same instant."""
    random = np.random.default_rng(seed)
    steps_s = random.uniform(0.4, 0.6, pick(random, (2, 3, 4))).tolist()
    faults = drawn_outages(random, len(steps_s))
    algorithm = algorithms[seed % len(algorithms)] | pick(random, ({}, {}, {"timeout_s": 0.35}))
    latency_s = pick(random, (0.003, 0.13))
    require_equal_to_loop(algorithm, steps_s, faults, latency_s, has_schedule=random.random() < 0.5)


@pytest.mark.sample("0", "1", "2", "7", "11")
@pytest.mark.parametrize("seed", range(200))
def test_diloco_equals_its_loop(seed):
    require_equal_under_drawn_outages(DILOCOS, seed)


@pytest.mark.sample("0", "1", "4", "7")
@pytest.mark.parametrize("seed", range(200))
def test_slowmo_equals_its_loop(seed):
    require_equal_under_drawn_outages(SLOWMOS, seed)


@pytest.mark.parametrize("algorithm", [DILOCOS[0], SLOWMOS[0]], ids=["diloco", "slowmo"])
def test_a_stale_worker_gets_the_state_of_a_last_contributor_that_fails(algorithm):
    """Worker 1 returns too late for the mean that begins at 9.6 s, and worker 0 fails during it."""
    faults = [
        {"name": "crash", "workers": [1], "at_s": 0.1, "back_after_s": 9.37, "parameters": "kept"},
        {"name": "crash", "workers": [0], "at_s": 9.7, "back_after_s": 3, "parameters": "kept"},
    ]
    require_equal_to_loop(algorithm, [0.4, 0.47], faults, latency_s=0.13)
