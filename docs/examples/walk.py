"""Random-walk SGD.

One model travels through the graph, and only the worker that holds it computes. The other workers have stale copies,
so `w.output` makes the probes score the travelling model. The walk visits workers in proportion to their degree, so
on an irregular graph it weights their data unequally.
"""

import gossim


class RandomWalk(gossim.Algorithm):
    """Take a step with the model, and pass it to a random neighbour."""

    def unfit(self, settings):
        return "loses its only model if a worker fails" if settings.faults else None

    def worker(self, w):
        if w.index == 0:
            w.send(0, w.x)
        while True:
            yield w.news()
            (message,) = w.receive()
            w.x = message.vectors[0]
            w.step((yield from w.compute_gradient()))
            w.output = w.x
            peer = w.random_peer()
            w.send(w.index if peer is None else peer, w.x, reliable=True)
