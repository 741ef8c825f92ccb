"""The hyperparameters of two candidates for slow links: low-rank compression, and DiLoCo with overlap."""

from __future__ import annotations

import math

from ...algorithms._low_rank import Factorization
from ...base.errors import InputError
from ...base.formatting import readable_bytes
from ...scenario.arm import Arm
from ...scenario.controls import synchronous
from ...scenario.derived import message_bytes, parameter_bytes
from ...scenario.overrides import ScenarioDict
from ...timing.state.recipe import Recipe

RANKS = (32, 16, 8, 4, 2, 1)
"""The ranks of PowerSGD, from the most accurate to the smallest."""

MIN_COMPRESSION = 2
"""The factor by which a rank must shrink the whole message. A tensor that would shrink less is not compressed."""

COMPRESSED_SHARE = 0.25
"""The rank is the highest with which sending takes at most this fraction of the time of a gradient."""

MAX_BUILT_BYTES = 10**9
"""A larger model is not built only to read its shapes."""

FRAGMENTS = 4
"""The fragments of DiLoCo with overlap."""

MIX = 0.5
"""The weight of a worker's own parameters when a fragment arrives, as in arXiv:2501.18512."""


def powersgd_rank(cluster: Arm, averaging_s: float, step_s: float) -> int:
    """Choose the rank of PowerSGD for the cluster's model.

    Args:
        cluster: The cluster and the training problem.
        averaging_s: The time of an uncompressed all-reduce.
        step_s: The time of a gradient.

    Raises:
        InputError: If the shapes of the sent model are unknown, or no rank compresses it.
    """
    size_bytes = message_bytes(cluster)
    held_bytes = parameter_bytes(cluster) if cluster.problem else 0
    numbers = 8 * held_bytes // cluster.number_bits
    if size_bytes not in (2 * numbers, 4 * numbers, 8 * numbers):
        raise InputError("it needs the shapes of your model's tensors, which a size or a stand-in does not give.")
    if held_bytes > MAX_BUILT_BYTES:
        raise InputError(f"a model above {readable_bytes(MAX_BUILT_BYTES)} is not built to read its shapes.")

    shapes = Recipe(cluster, None, 0).shapes().values()
    shares = {}
    for rank in RANKS:
        sent_bytes = sum(Factorization.of(shapes, rank, MIN_COMPRESSION).sizes_bytes(size_bytes))
        if MIN_COMPRESSION * sent_bytes <= size_bytes:
            shares[rank] = sent_bytes / size_bytes
    if not shares:
        raise InputError("no rank would halve the messages of this model.")

    fast_enough = [rank for rank, share in shares.items() if share * averaging_s <= COMPRESSED_SHARE * step_s]
    return max(fast_enough, default=min(shares))


def overlap_steps(cluster: Arm, allreduce: ScenarioDict, step_s: float, period: int) -> int:
    """Return the steps that hide the average of one fragment, or as many as the `period` of DiLoCo allows."""
    assert cluster.network is not None
    fragment_bytes = math.ceil(message_bytes(cluster) / FRAGMENTS)
    network = cluster.network.model_copy(update={"message_bytes": fragment_bytes})
    with_fragment = cluster.model_copy(update={"network": network})
    speed = synchronous.allreduce_steps_per_s(with_fragment, allreduce, 2 * cluster.workers)
    waiting_s = cluster.workers / speed - step_s
    return min(max(1, math.ceil(waiting_s / step_s)), period // FRAGMENTS - 1)
