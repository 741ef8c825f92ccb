"""Keep the mixing weights α from underflowing when weight is lost."""

from __future__ import annotations

import math
import traceback
from collections.abc import Sequence
from typing import Any, Protocol

from ...base.errors import AlgorithmError, located_error
from ..state.context import Context

TINY_WEIGHT = 2.0**-600
"""A weight below this triggers a check of whether all weights are close to underflow."""


class Weighted(Protocol):
    """A worker or a message, which holds a mixing weight."""

    alpha: Any


def enlarge_weights(context: Context, workers: Sequence[Weighted]) -> None:
    """Rescale all mixing weights if so much weight was lost that they could underflow.

    Only the ratios of the weights matter. The factor is a power of two, so they are preserved exactly.
    """
    if context.steps.taken < context.weights_due:
        return
    network = context.network
    holders: list[Weighted] = [*workers, *(message for message in network.in_flight if message.alpha is not None)]
    context.weights_due = context.steps.taken + len(holders)  # so that checking costs no more than the steps
    total = sum(float(holder.alpha) for holder in holders)
    if isinstance(holders[0].alpha, float) and 0 < total < 2.0**-100:
        factor = 2.0 ** -math.frexp(total)[1]
        network.unit /= factor
        if network.weights:
            network.weights.rescale(factor)
        for holder in holders:
            holder.alpha *= factor


def explain_missing_weight(error: BaseException) -> None:
    """Raise AlgorithmError if code that uses α has computed with None. This only words the message of a failure."""
    *_, (frame, _line) = traceback.walk_tb(error.__traceback__)
    if isinstance(error, TypeError) and "NoneType" in str(error) and "alpha" in frame.f_code.co_names:
        hint = "`w.alpha` is None unless the algorithm's class sets `weighted = True`"
        raise AlgorithmError(f"{located_error(error)}; {hint}") from error
