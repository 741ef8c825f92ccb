"""Private gradients.

Each sample's gradient is clipped, and normal noise is added to their sum. All `lot` samples count as one step. Set
`problem.batch_size` to `lot`, so that a step takes one compute time. gossim does not compute a privacy budget.
"""

import torch

import gossim
from gossim.schema import Count, NonNegative, Positive


class Private(gossim.Algorithm):
    """Step along (Σ clipped gradients + noise)/`lot`, and average with the neighbours."""

    lot: Count
    clip: Positive
    noise_multiplier: NonNegative

    def worker(self, w):
        while True:
            total = self.noise_multiplier * self.clip * w.zeros().map(torch.randn_like)
            for _ in range(self.lot):
                sample = int(w.rng.random() * w.samples)
                g = yield from w.compute_gradient(batch=[sample], counts=False)
                total += g * (self.clip / g.norm()).clamp(max=1)
            w.step(total / self.lot)
            w.count_step()
            w.x = yield from w.gossip(w.x)
