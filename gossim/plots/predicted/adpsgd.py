"""The predicted consensus distance of `adpsgd`: pairwise averaging on a static graph."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

import numpy as np

from ... import theory
from ...cluster.topology import Complete
from ...scenario.arm import Arm
from .base import Formula, expected_steps, violated_async_assumptions
from .graphs import contact, over_seeds

MAX_WORKERS = 32
"""The maximum number of workers on a non-complete graph. The moments of all pairs have M⁴ coefficients."""


class ADPSGDFormula(Formula):
    """The formula for AD-PSGD. It assumes that steps occur at independent random times and messages take no time."""

    def why_inapplicable(self, arm: Arm) -> str | None:
        if isinstance(arm.topology, Complete):
            return None
        if not arm.topology.is_static:
            return f"the topology '{arm.topology.name}' changes from round to round"
        return f"more than {MAX_WORKERS} workers in a graph that is not complete" if arm.workers > MAX_WORKERS else None

    def squared(self, arm: Arm, time_s: np.ndarray, seeds: Sequence[int]) -> np.ndarray:
        steps = expected_steps(arm, time_s)
        if isinstance(arm.topology, Complete):
            return theory.pairwise_consensus_after(arm.workers, 1.0, 1.0, steps)
        return over_seeds(arm, seeds, contact, partial(theory.contact_consensus_after, step_variance=1.0, steps=steps))

    def assumed(self, arm: Arm) -> list[str]:
        return violated_async_assumptions(arm)
