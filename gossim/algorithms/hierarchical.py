from __future__ import annotations

from typing import Literal

from gossim.algorithms import Algorithm, AnyCollective, NoCompression, Process, Quantization, RingCollective, Worker
from gossim.schema import Count, Period, Probability, Timeout


class Hierarchical(Algorithm):
    """All-reduce within groups and gossip between groups, for clusters with fast links inside each group.

        algorithm: {name: hierarchical, group_size: 4, push_probability: 0.05}

    Use it for machines with several GPUs, or for several sites. The workers that share fast links must have consecutive
    indices.

    A group has g = `group_size` consecutive workers (0 to g − 1, g to 2g − 1, …). After each step, the members of a
    group average their parameters x, using their mixing weights α as the weights. Each member's α then becomes the
    unweighted mean of the members' α. Next, with probability p = `push_probability`, each worker halves its α and sends
    (x, α) to a random worker in another group. The receiver merges the message as in `gosgd_push`.

    With H local steps per round, the first H − 1 steps involve no averaging.

    Invariant: the mixing weights α sum to 1, and communication preserves Σ α_m x_m. Both sums include messages in
    flight. With `compression`, Σ α_m x_m is preserved only in expectation. An all-reduce without a barrier
    (`collective.barrier: false`) breaks the invariant temporarily. During such an all-reduce, the members already have
    their new α, but still have their old x.
    Cost per step: one collective within the group, and on average p parameter vectors to other groups.
    Evidence: own design. This combination is gossim's own.
    Source: no known publication; it combines `local_sgd` and `gosgd_push`.

    Attributes:
        group_size: The number g of consecutive workers in each group. The last group may be smaller.
        push_probability: The probability p that a worker sends to a random worker of another group after a round.
        compression: The compression of the messages between groups: `none` or `quantize`. Averages within a group are
            not compressed.
    """

    family = "groups"
    waits_for = "its group"
    sends_parameters = True
    weighted = True

    name: Literal["hierarchical"] = "hierarchical"
    group_size: Count
    push_probability: Probability
    local_steps: Period = 1
    collective: AnyCollective = RingCollective()
    compression: Quantization = NoCompression()
    timeout_s: Timeout | None = None

    def worker(self, w: Worker) -> Process:
        first = w.index - w.index % self.group_size
        members = range(first, min(first + self.group_size, w.workers))
        group = yield from w.group(self.collective, members=members, timeout_s=self.timeout_s, weighted=True)
        while True:
            for message in w.receive():
                w.merge(message)
            yield from w.local_steps(self.local_steps, group=group)
            w.x = yield from w.all_mean(w.x, group=group)
            if len(members) < w.workers and w.rng.random() < self.push_probability:
                drawn = int(w.rng.random() * (w.workers - len(members)))
                peer = drawn if drawn < first else drawn + len(members)
                w.alpha /= 2
                w.send(peer, w.compress(w.x, self.compression), alpha=w.alpha)
