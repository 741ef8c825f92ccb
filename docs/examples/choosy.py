"""Choosing peers by their loss.

Each worker scores its neighbours' models on its own data, and averages with the best. `w.tell` and `w.mix` are the
two halves of `w.gossip`, and give each neighbour's vector. Every loss takes simulated time.
"""

import gossim


class BestNeighbour(gossim.Algorithm):
    """Average with the neighbour whose model has the lowest loss on the local data."""

    def worker(self, w):
        while True:
            w.step((yield from w.compute_gradient()))
            w.tell(w.x)
            received = yield from w.mix(timeout_s=0)  # skips failed neighbours and lost messages
            w.round += 1
            if models := [message.vectors[0] for _, message in received]:
                losses = yield from w.read([w.loss(model) for model in models])
                w.x = (w.x + models[losses.index(min(losses))]) / 2
