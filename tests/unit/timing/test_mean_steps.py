"""The position in a schedule is continuous when workers crash or return."""

from types import SimpleNamespace

from gossim.timing.settings import Until
from gossim.timing.state.mean_steps import MeanSteps


def test_each_step_is_shared_among_the_workers_that_were_up():
    steps = MeanSteps(SimpleNamespace(workers=4, until=Until(time_s=100)))
    steps.add_workers(-2, total=40)
    assert steps.of(40) == 10
    assert steps.of(50) == 15

    steps.add_workers(1, total=50)
    assert steps.of(56) == 17
