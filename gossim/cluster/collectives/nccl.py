"""NCCL's ring all-reduce, timed with the cost model that NCCL uses to select a protocol.

Source of all constants: `src/graph/tuning.cc` of NCCL 2.30.7 (commit 5067397).
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Literal, NamedTuple

from ...base.validation.fields import Count
from .base import Collective, CollectiveCost, Link, ring_cost


class Protocol(NamedTuple):
    """The cost parameters of an NCCL protocol.

    Attributes:
        base_s: The fixed start-up latency of a ring.
        inside_s: The latency of a step within a node, over NVLink.
        alone_s: The latency of a step between nodes, with one worker per node.
        between_s: The latency of a step between nodes, with several workers per node.
        latencies: The multiple of the network latency that is added to a step between nodes.
        overheads: The multiple of the CPU's network overhead that a step within a node takes at least.
        payload: The fraction of the bandwidth that is available for payload.
    """

    base_s: float
    inside_s: float
    alone_s: float
    between_s: float
    latencies: int
    overheads: int
    payload: float


LL = Protocol(6.6e-6, 0.6e-6, 5.0e-6, 2.7e-6, 1, 1, 0.5)
LL128 = Protocol(14.0e-6, 1.9e-6, 8.5e-6, 4.0e-6, 1, 1, 0.92)
SIMPLE = Protocol(8.4e-6, 3.4e-6, 14.0e-6, 14.0e-6, 2, 3, 1.0)


class Generation(NamedTuple):
    """The constants of a GPU generation.

    Attributes:
        plateau: The factor on the latency of the Simple protocol for large vectors.
        ll_bytes_per_s: The maximum rate of the LL protocol within a node.
        ll128_bytes_per_s: The maximum rate of the LL128 protocol per channel.
    """

    plateau: float
    ll_bytes_per_s: float
    ll128_bytes_per_s: float


GENERATIONS = {
    "volta": Generation(1.9, 39e9, 20e9),
    "ampere": Generation(1.4, 87.7e9, 20e9),
    "hopper": Generation(1.4, 141e9, 36.7e9),
    "blackwell": Generation(1.4, 282e9, 40e9),
}

OVERHEAD_S = {"intel": 1e-6, "amd": 2e-6}
LL_BYTES_PER_S = {"intel": (39e9, 20.4e9), "amd": (22.5e9, 19e9)}
"""The maximum rate of the LL protocol with two nodes, and with more than two."""

PLATEAU_BYTES = 64
"""The size per channel and worker from which the `plateau` factor applies."""


class Nccl(Collective):
    """The ring all-reduce of NCCL, for GPUs.

    NCCL has three protocols: LL, LL128 and Simple. It estimates the duration of each with the formula below. gossim
    uses the same formula, and takes the fastest protocol. Let k be the number of nodes. The workers within a node are
    connected by NVLink. The duration is the sum of three parts. The factor f and the constants `base`, `inside`,
    `between` and `payload` are defined below.

    - The latency is f · (base + 2(p−k) · inside + 2(k−1) · between).
    - The transfer takes 2((p−1)/p)nb / payload.
    - The summing takes ((p−1)/p)ng.

    | | LL | LL128 | Simple |
    |---|---|---|---|
    | base: the start-up time [µs] | 6.6 | 14 | 8.4 |
    | inside: one hop within a node [µs] | 0.6 | 1.9 | 3.4 |
    | lower limit on `inside` in a cluster of several nodes, with Intel CPUs [µs] | 1 | 1 | 3 |
    | between: one hop between nodes [µs] | 2.7 + a | 4.0 + a | 14 + 2a |
    | `between`, if each node has one worker [µs] | 5.0 + a | 8.5 + a | 14 + 2a |
    | payload: the usable fraction of the bandwidth | 0.5 | 0.92 | 1 |

    Here, a is the latency between nodes plus `message_overhead_s`. With AMD CPUs, the lower limit on `inside` is twice
    as high.

    The factor f is normally 1. It is larger if the Simple protocol sends a large vector across several nodes. Large
    means at least 64 · p · `channels` bytes. In that case, f is 1.9 on Volta GPUs, and 1.4 on later ones.

    Two protocols also have a maximum transfer rate, which depends on the GPU, the CPU and the number of nodes. For LL,
    this maximum is between 19 and 282 GB/s. For LL128, it is between 20 and 40 GB/s per channel.

    NCCL's tree algorithm, which NCCL uses for small vectors on many nodes, is not modelled.
    Source: `src/graph/tuning.cc` of NCCL 2.30.7 (commit 5067397).

    Attributes:
        workers_per_node: The number of workers (GPUs) in each node. Workers with consecutive indices share a node.
        gpu: The generation of the GPUs, which sets the factor f and the maximum rates of the protocols. Use `volta` for
            all GPUs before Ampere.
        cpu: The maker of the CPUs. With several nodes, it sets the lower limit on `inside` and the maximum rate of LL.
            For ARM processors, use `intel`.
        channels: The number of NCCL's parallel channels. More channels raise the maximum rate of LL128. They also raise
            the vector size above which f exceeds 1.
    """

    name: Literal["nccl"] = "nccl"
    workers_per_node: Count = 1
    gpu: Literal["volta", "ampere", "hopper", "blackwell"] = "ampere"
    cpu: Literal["intel", "amd"] = "intel"
    channels: Count = 16

    def multi_worker_cost(self, p: int, n: int, link: Link) -> CollectiveCost:
        seconds = min(self._protocol_time_s(protocol, p, n, link) for protocol in (LL, LL128, SIMPLE))
        return ring_cost(p, n, link)._replace(seconds=seconds)

    def latency_s(self, ring: Sequence[float]) -> float:
        """Return the mean latency between nodes. The latency within a node is included in `inside_s`."""
        nodes = [rank // self.workers_per_node for rank in range(len(ring))]
        between = [s for s, node, following in zip(ring, nodes, (*nodes[1:], 0), strict=True) if node != following]
        return sum(between) / len(between) if between else 0.0

    def _protocol_time_s(self, protocol: Protocol, p: int, n: int, link: Link) -> float:
        a, b, g = link
        nodes = -(-p // self.workers_per_node)
        between_s = (protocol.alone_s if nodes == p else protocol.between_s) + protocol.latencies * a
        inside_s = max(protocol.inside_s, protocol.overheads * OVERHEAD_S[self.cpu] if nodes > 1 else 0.0)
        latency_s = protocol.base_s + 2 * (p - nodes) * inside_s + 2 * (nodes - 1) * between_s
        gpu = GENERATIONS[self.gpu]
        s_per_byte = b / protocol.payload
        if protocol is LL:
            s_per_byte = max(s_per_byte, 1 / (LL_BYTES_PER_S[self.cpu][nodes > 2] if nodes > 1 else gpu.ll_bytes_per_s))
        elif protocol is LL128:
            s_per_byte = max(s_per_byte, 1 / (self.channels * gpu.ll128_bytes_per_s))
        elif nodes > 1 and n >= PLATEAU_BYTES * self.channels * p:
            latency_s *= gpu.plateau
        return latency_s + (p - 1) / p * n * (2 * s_per_byte + g)
