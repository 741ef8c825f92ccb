"""The controls of a scenario, without running them."""

import gossim
from gossim.analysis.controls.arms import ControlRules


def controls_of(data):
    """Return the arms that `--controls` would add, and its notes."""
    return ControlRules(gossim.load(data)).controls()
