"""Local SGD with a growing period, written with rows.

`WithCollective` adds the fields `collective` and `timeout_s`, and their checks. Call `group.enter` before the work of
a round starts. `group.arrive` releases the row, so pass a copy of `w.row`. Every worker must release the mean, as
`w.take` does. To average gradients instead, contribute the gradient and call `w.step(mean)`. Workers that miss a
round's `timeout_s` are in `round_.late`, and are not part of the mean.
"""

from gossim.algorithms import WithCollective
from gossim.schema import Count, Index


class GrowingPeriod(WithCollective):
    """Local SGD that takes `period` + r · `growth` local steps in round r."""

    period: Count
    growth: Index = 1

    def unfit(self, settings):
        if self.compresses:
            return "does not support compression"
        return super().unfit(settings)

    def worker(self, w):
        group = w.allreduce(self.collective, timeout_s=self.timeout_s)
        while True:
            round_ = group.enter(w)
            yield from w.local_steps(self.period + round_.number * self.growth)
            mean = yield group.arrive(round_, w, w.draft(w.row))
            w.take(mean)
