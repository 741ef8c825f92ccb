"""A user's own algorithm with rounds."""

import gossim


class Periodic(gossim.Algorithm):
    """Local SGD, as a user would write it."""

    period: int = 10

    def worker(self, w):
        while True:
            for _ in range(self.period):
                w.step((yield from w.compute_gradient()))
            w.x = yield from w.all_mean(w.x)
