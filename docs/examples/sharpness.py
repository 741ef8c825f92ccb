"""Sharpness-aware steps.

The second gradient uses the same minibatch, at a point uphill from x. The norm is only a coefficient, so nothing is
read. A step takes two compute times, and is counted after the second.
"""

import gossim
from gossim.schema import NonNegative


class SharpnessAware(gossim.Algorithm):
    """Step along the gradient at x + `radius` g/‖g‖, and average with the neighbours."""

    radius: NonNegative

    def worker(self, w):
        while True:
            g = yield from w.compute_gradient(counts=False)
            uphill = w.x + self.radius * g / (g.norm() + 1e-12)
            w.step((yield from w.compute_gradient(at=uphill, batch="same")))
            w.count_step()
            w.x = yield from w.gossip(w.x)
