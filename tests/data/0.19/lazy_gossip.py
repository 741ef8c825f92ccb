import gossim


class Lazy(gossim.Algorithm):
    laziness: float = 0.5

    def worker(self, w):
        while True:
            w.step((yield from w.compute_gradient()))
            w.x = self.laziness * w.x + (1 - self.laziness) * (yield from w.gossip(w.x))
