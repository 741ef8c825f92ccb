"""Adam with gossiped moments.

The workers average Adam's moments along with the parameters, so each message has three vectors. Use the optimizer
`sgd`, whose learning rate is then Adam's.
"""

import itertools
from typing import ClassVar

import gossim
from gossim.schema import Fraction01


class GossipAdam(gossim.Algorithm):
    """Take an Adam step, and average x, m and v with the neighbours."""

    uses_weights: ClassVar[str] = "convex"  # a negative weight could make v negative
    beta1: Fraction01 = 0.9
    beta2: Fraction01 = 0.999

    def worker(self, w):
        m = v = w.zeros()
        for t in itertools.count(1):
            g = yield from w.compute_gradient()
            m = self.beta1 * m + (1 - self.beta1) * g
            v = self.beta2 * v + (1 - self.beta2) * g**2
            w.step(m / (1 - self.beta1**t) / ((v / (1 - self.beta2**t)).sqrt() + 1e-8))
            w.x, m, v = yield from w.gossip(w.x, m, v)
