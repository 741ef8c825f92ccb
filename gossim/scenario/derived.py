"""What follows from an arm's settings: the size of messages and rows, of windows, and the number of steps."""

from __future__ import annotations

from ..errors import InputError
from .arm import Arm

WINDOW_GRADIENTS = 128
"""Gradients per worker by which the clock runs ahead of the arithmetic, unless this frees more than WINDOW_BYTES of
rows.
"""

WINDOW_BYTES = 2**28

LARGEST_MESSAGE = 2**40
"""The largest message in bytes, as for `network.message_bytes`, because tables count bytes in 64 bits."""

MANY_GRADIENTS, AT_LEAST = 2**20, 4
"""The most gradients of all workers together, because more take memory without making a run faster; and the fewest of
each worker.
"""


def window_size(workers: int, row_bytes: int) -> tuple[int, int]:
    """Return the number of gradients in a window, of all workers together, and the number of rows that it may free.

    See `Program.is_full`.
    """
    gradients = min(WINDOW_GRADIENTS * workers, max(MANY_GRADIENTS, AT_LEAST * workers))
    return gradients, max(1, WINDOW_BYTES // row_bytes)


def message_bytes(arm: Arm) -> int:
    """Return the size of one parameter vector on the network: as the scenario states, or that of the model.

    Raises InputError if neither is known without building the model, or if it is larger than the scenario could state.
    """
    if arm.network is not None and arm.network.message_bytes is not None:
        return arm.network.message_bytes
    if arm.problem is None:
        return 0  # only for a single worker; several need network.message_bytes
    size = parameter_bytes(arm)
    if size > LARGEST_MESSAGE:
        raise InputError(f"problem.model: its parameters take {size:,} bytes, and a message has at most 2**40")
    return size


def parameter_bytes(arm: Arm) -> int:
    """Return the size of one parameter vector in memory.

    Raises InputError if the model has to be built and this fails.
    """
    assert arm.problem is not None
    arm.problem.require_samples()
    dim = arm.problem.parameters()
    if dim is None:
        dim = arm.problem.built_parameters()
    return dim * arm.number_bits // 8


def steps_limit(settings: Arm) -> int | None:
    """Return the number of gradient steps of all workers that ends a run, or None if only time ends it."""
    return min(filter(None, (settings.until.gradient_steps, settings.gradients_in_epochs())), default=None)
