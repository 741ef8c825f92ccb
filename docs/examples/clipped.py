"""Gradient clipping with a function of rows.

The function of `w.apply` is called once for many workers. Register it in `FUNCTIONS` under a `NamedTuple` with its
parameters. It receives a list of such tuples, and a tensor `(count, dim)` for each input row, which it must not
modify. `columns` converts the tuples to one tensor `(count, 1)` per parameter.
"""

from typing import NamedTuple

from gossim import Algorithm
from gossim.execute.functions import FUNCTIONS, columns
from gossim.schema import Positive


class Clip(NamedTuple):
    """Scale v down to the norm `norm` if it exceeds it."""

    norm: float


def clip(clips, v):
    (norms,) = columns(clips, v)  # (count, 1)
    return v * (norms / v.norm(dim=1, keepdim=True)).clamp(max=1)


FUNCTIONS[Clip] = clip


class Clipped(Algorithm):
    """Every worker trains alone, with gradients clipped to a given norm."""

    norm: Positive

    def worker(self, w):
        while True:
            gradient = w.gradient()
            yield w.compute()
            w.apply(gradient, Clip(self.norm), [gradient])
            w.step(gradient)
