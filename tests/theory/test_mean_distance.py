"""The mean consensus distance from the samples, against an exact integration over every event."""

import numpy as np
import pytest

import gossim
from gossim.algorithms import ALGORITHMS as REGISTRY
from gossim.analysis import per_seed
from gossim.testing import events
from support.algorithms import ALGORITHMS, UNRELIABLE
from support.in_numpy import NeedsTorch, numpy_events

END_S = 75
SEEDS = 5
MODEL = {"name": "quadratic", "dim": 4, "gradient_noise": 0.01, "optimum": 5}
UNEQUAL_OPTIMA = {"model": MODEL | {"optimum": {"distribution": "norm"}}}
INSTANT = {"latency_s": 0, "bandwidth_bytes_per_s": None}
SPLIT = {"from_s": 3, "until_s": 31.37, "groups": [[0, 1], [2, 3]]}
CRASH = {"name": "crash", "workers": [2], "at_s": 0.3, "back_after_s": 41.13, "parameters": "kept"}

SHARED = {
    "workers": 4,
    "repeats": SEEDS,
    "until": {"time_s": END_S},
    "problem": UNEQUAL_OPTIMA,
    "optimizer": {"learning_rate": 0.02},
    "compute": {"time_s": 0.1},
    "network": INSTANT,
    "dtype": "float64",
    "probe": {"recovery": False},
}
CONDITIONS = {
    "starts": {"problem": {"model": MODEL, "start": {"distribution": "norm", "scale": 5}}},
    "latency": {"network": INSTANT | {"latency_s": 0.03}},
    "straggler": {"compute": {"time_s": 0.1, "stragglers": [{"workers": [0], "factor": 3}]}},
    "random": {"compute": {"time_s": {"distribution": "expon", "scale": 0.1}}},
    "return": {"problem": {"model": MODEL}, "faults": [CRASH]},
    "partition": {"network": INSTANT | {"partitions": [SPLIT]}},
}


DIVERGING = ("sgp", "osgp")
"""These divide by weights that lost messages drain, so they diverge if a worker is down or cut off."""

RECURRING_PEAKS = [("slowmo", "return")]
"""The manual exempts these. After the return, SlowMo's workers differ in only one step of each round."""


def scenario_of(name, condition):
    """Return the scenario, or None if the algorithm rejects the condition, or diverges under it."""
    is_unreliable = condition in ("return", "partition")
    if is_unreliable and name in DIVERGING:
        return None

    sections = SHARED | CONDITIONS[condition]
    algorithms = UNRELIABLE if is_unreliable else ALGORITHMS
    if condition == "partition" and REGISTRY[name].all_messages:
        sections["network"] = sections["network"] | {"resend": True}
    try:
        return gossim.Scenario.parse(sections | {"arms": {name: {"algorithm": algorithms[name]}}})
    except gossim.ScenarioError:
        return None


def exact_mean(arm, seed):
    try:
        return integrate(numpy_events(arm, seed)) / END_S
    except NeedsTorch:
        return integrate(events(arm, seed)) / END_S


def integrate(states):
    """Integrate the distance, which is constant between two events."""
    area = 0.0
    for world, rows in states:
        length_s = min(world.clock.peek() / 1e12, END_S) - world.clock.now_s
        if length_s > 0:
            present = [worker for worker in world.workers if worker.takes_part and not worker.sits_out]
            x = np.array([np.asarray(rows[worker.row]) for worker in present or world.workers])
            area += length_s * np.linalg.norm(x - x.mean(axis=0), axis=1).mean()
    return area


def sampled_means(scenario):
    return per_seed(gossim.run(scenario, quiet=True, jobs=1))["mean_consensus_distance"].to_numpy()


@pytest.mark.system
@pytest.mark.sample("starts-dpsgd", "return-gosgd_push")
@pytest.mark.parametrize("name", ALGORITHMS)
@pytest.mark.parametrize("condition", CONDITIONS)
def test_the_mean_is_within_a_tenth_of_the_integral(condition, name):
    scenario = scenario_of(name, condition)
    if scenario is None:
        pytest.skip(f"{name} does not run under this condition")
    if (name, condition) in RECURRING_PEAKS:
        pytest.skip("its distance consists of brief peaks that recur in every round")

    exact = [exact_mean(scenario.arms[name], seed) for seed in range(SEEDS)]
    assert np.median(sampled_means(scenario)) == pytest.approx(np.median(exact), rel=0.1, abs=1e-12)
