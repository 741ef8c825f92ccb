"""Decide whether a collective is timed by its formula, or by simulating its messages."""

from __future__ import annotations

import math

from ...base.files.trust import current_trust
from ...base.limits import REPLAYED_MESSAGES
from ...cluster.collectives.base import Collective, Link, MessageCollective
from ...cluster.compute.compute_time import first_step_times
from ..settings import Settings
from ..settings.work_limit import work_limits

MIN_ROUNDS = 100
"""A run counts as having at least this many rounds, which also bounds the memory for the messages of one round."""

TIMED_STEPS = 16


def suited_to(settings: Settings, collective: Collective) -> Collective:
    """Return the collective with simulated messages, if it can have them and its formula would ignore the network."""
    network = settings.network
    if network is None or not network.needs_messages or not isinstance(collective, MessageCollective):
        return collective
    if collective.events:
        return collective
    if not network.has_jitter_or_loss and has_too_many_messages(settings, collective):
        return collective
    return collective.model_copy(update={"events": True})


def has_too_many_messages(settings: Settings, collective: Collective) -> bool:
    """Return whether the all-reduces of a run would exceed `REPLAYED_MESSAGES`."""
    if not current_trust().files:  # nothing runs, and the step times may be in a file
        return False

    rounds = min(work_limits(settings).values(), default=math.inf) / settings.workers
    if steps_s := first_step_times(settings.gradient_s(0, 0), TIMED_STEPS):
        rounds = min(rounds, settings.end_s * len(steps_s) / sum(steps_s))

    rounds /= settings.steps_per_round
    per_round = collective.cost(settings.workers, 1, Link(0.0, 0.0, 0.0)).messages
    return max(rounds, MIN_ROUNDS) * per_round > REPLAYED_MESSAGES.maximum
