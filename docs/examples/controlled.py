"""Consensus control.

After each step, the workers gossip until they agree well enough. They estimate their disagreement by how far a round
has moved them. All workers read the same mean, so they stop in the same round. The all-reduce of that one number
costs time and messages too.
"""

import gossim
from gossim.schema import Count, NonNegative


class ConsensusControl(gossim.Algorithm):
    """Gossip until the root mean square of ‖Σ_j W_ij x_j − x_i‖ is at most `distance`."""

    distance: NonNegative
    max_rounds: Count = 20

    def worker(self, w):
        while True:
            w.step((yield from w.compute_gradient()))
            for _ in range(self.max_rounds):
                before = w.x
                w.x = yield from w.gossip(before)
                moved = yield from w.all_mean((w.x - before).norm() ** 2)
                if (yield from w.read(moved.sqrt())) <= self.distance:
                    break
