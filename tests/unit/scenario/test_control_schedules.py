"""A control with fewer workers has a schedule that lasts as long as its run."""

import pytest

import gossim
from gossim.scenario.controls.arms import with_controls

SCENARIO = {
    "workers": 4,
    "problem": {"model": "logistic", "data": "digits"},
    "optimizer": {"learning_rate": 0.1, "schedule": {"name": "cosine", "over_steps": 100}},
    "compute": {"time_s": 0.1},
    "arms": ["dpsgd"],
}


@pytest.mark.parametrize(("until", "steps"), [({"gradient_steps": 400}, 400), ({"steps": 100}, 100)])
def test_one_worker_decays_at_the_end_of_its_steps(until, steps):
    scenario, _ = with_controls(gossim.load(SCENARIO | {"until": until}))
    assert scenario.arms["one_worker"].optimizer.schedule.over_steps == steps
    assert scenario.arms["sync_best"].optimizer.schedule.over_steps == 100
