"""The controls of a scenario, without running them."""

import gossim
from gossim.scenario.controls.arms import ControlRules
from gossim.scenario.controls.synchronous import stops_by_default as stops_by_default


def controls_of(data):
    """Return the arms that `--controls` would add, and its notes."""
    return ControlRules(gossim.load(data)).controls()
