import gossim

SCALE = 0.5


class Scaled(gossim.Algorithm):
    def worker(self, w):
        while True:
            w.step(SCALE * (yield from w.compute_gradient()))
            w.x = yield from w.gossip(w.x)
