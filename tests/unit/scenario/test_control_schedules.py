"""A control with fewer workers has a schedule that lasts as long as its run."""

from fractions import Fraction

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


@pytest.mark.parametrize(
    ("until", "speed"),
    [
        ({"gradient_steps": 400}, 0.25),
        ({"epochs": 2}, 0.25),
        ({"steps": 100}, 1),
        ({"steps": 100, "gradient_steps": 10**6}, 1),
        ({"time_s": 10, "gradient_steps": 401}, 0.25),
        ({"time_s": 10, "gradient_steps": 400}, 0.25),
    ],
)
def test_one_worker_decays_at_the_end_of_its_steps(until, speed, pretend):
    pretend.limits(steps_to_choose_controls=8)
    scenario, _ = with_controls(gossim.load(SCENARIO | {"until": until}))
    assert scenario.arms["one_worker"].optimizer.schedule_speed == speed
    assert scenario.arms["sync_best"].optimizer.schedule_speed == 1


def test_the_speed_leaves_the_epochs_of_a_mixed_schedule_alone():
    """At half the speed, the warm-up lasts 8 steps. The milestone stays at 2 epochs of 10 steps."""
    schedule = {"name": "warmup", "over_steps": 4, "then": {"name": "milestones", "at_epochs": [2], "factor": 0.5}}
    section = {"learning_rate": 0.1, "schedule": schedule, "schedule_speed": 0.5}
    optimizer = gossim.load(SCENARIO | {"until": {"steps": 30}, "optimizer": section}).optimizer.in_steps(Fraction(10))
    assert [optimizer.factor_at(step, 0) for step in (4, 7, 8, 19, 20)] == [0.5, 0.75, 1, 1, 0.5]
