"""The learning rates with which the search of an arm begins."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

import numpy as np

from ...base.errors import InputError
from ...base.formatting import round_significant
from ...scenario.controls.names import (
    SYNCHRONOUS,
)
from ...scenario.overrides import LEARNING_RATE, plain_copy
from ...scenario.scenario import Scenario

RATE_FACTORS = (0.5, 0.7, 1.0, 1.4, 2.0)
"""The first grid of learning rates, relative to an arm's own. It is twice as high for the synchronous controls."""


def rate_grids(scenario: Scenario, names: Iterable[str], over: Mapping[str, Any]) -> dict[str, list[float]]:
    """Return the first grid of learning rates for each of these arms, by dotted key.

    It is the shared grid of `over` if that has several numbers, and otherwise lies around the arm's rate. An arm that
    has a grid in `over` keeps it, and an arm without an optimizer gets none.

    Raises:
        InputError: If a learning rate is not positive, or if no arm has one.
    """
    if not any(arm.optimizer for arm in scenario.arms.values()):
        raise InputError("no arm has a learning rate; name the key to tune, as in `--over topology=ring,torus`")

    shared = plain_copy(over.get(LEARNING_RATE))
    is_usable = (
        isinstance(shared, list | tuple) and len(shared) > 1 and all(isinstance(rate, int | float) for rate in shared)
    )
    grids = {}
    for name in names:
        key = f"arms.{name}.{LEARNING_RATE}"
        optimizer = scenario.arms[name].optimizer
        if optimizer is None:
            continue

        rate = float(np.mean(optimizer.learning_rate)) * (1 + (name in SYNCHRONOUS))
        if not (rate or is_usable):
            raise InputError(f"{key}: must be above 0, because the rates to try are multiples of it")
        grids[key] = over.get(
            key, shared if is_usable else [round_significant(rate * factor, 2) for factor in RATE_FACTORS]
        )
    return grids
