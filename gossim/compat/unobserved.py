"""What gossim 0.5 and earlier assumed about a task, which they stored without a record of what had happened."""

from __future__ import annotations

from ..algorithms._base import averages_every_gradient
from ..scenario.arm import Arm
from ..sim.inspection.code import methods_used


def was_model_held(arm: Arm) -> bool:
    """Return whether these releases charged no final average, so that their runs keep the reported times."""
    return averages_every_gradient(arm.algorithm, arm) or "output" in methods_used(type(arm.algorithm))
