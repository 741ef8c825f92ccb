"""The mean of the rows that the members of an all-reduce have brought."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence

from ...program import Program
from ..state.context import Context
from ..state.protocols import Member

Decode = Callable[[Program, int, Sequence[tuple[float, int]]], None]
"""Changes the row of a mean. It also gets the share and the row of each member, and may overwrite these rows."""


def share_weights(workers: Iterable[Member]) -> None:
    """Give each of these workers the mean of their α."""
    # In the order of the workers, as below.
    sharing = sorted(workers, key=lambda worker: worker.index)
    total = sum(worker.alpha for worker in sharing)
    for worker in sharing:
        worker.alpha = total / len(sharing)


def mean_row(context: Context, brought: Mapping[Member, int], weighted: bool, decode: Decode | None = None) -> int:
    """Return a new row with the mean of these rows, which are given back.

    Args:
        context: The context of the cluster.
        brought: The row of each member.
        weighted: Whether to weight by α.
        decode: Changes the mean.
    """
    # In the order of the workers, not of arrival, so that rounding does not depend on who was late.
    arrived = sorted(brought, key=lambda worker: worker.index)
    program = context.program
    mean = program.rows.allocate()
    weights = [worker.alpha if weighted else worker.counts_for for worker in arrived]
    total = sum(weights)
    # If all weights are 0 in comparison with others, they count the same.
    shares = [float(weight / total) if total else 1 / len(arrived) for weight in weights]
    terms = [(share, brought[w]) for share, w in zip(shares, arrived, strict=True)]
    program.combine(mean, terms)
    if decode is not None:
        decode(program, mean, terms)
    for worker in arrived:
        worker.give_back(brought[worker])
    return mean
