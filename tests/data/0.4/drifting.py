"""The algorithm of the stored runs. A run stores a hash of this file and resumes only if it is unchanged."""

import gossim


class Drifting(gossim.Algorithm):
    """Send to the neighbours after moving by more than `threshold`. The model of worker 0 is the output."""

    threshold: float

    def worker(self, w):
        sent = w.x
        w.print("starts at", w.x)
        while True:
            g = yield from w.compute_gradient()
            w.x = w.x - w.learning_rate * g
            for message in w.receive():
                w.x = (w.x + message.vectors[0]) / 2
            if w.index == 0:
                w.output = w.x
            drift = (w.x - sent).norm()
            w.log("drift", drift)
            if (yield from w.read(drift)) > self.threshold:
                sent = w.x
                for peer in w.neighbours():
                    w.send(peer, sent)
