"""Gradients that are pure noise."""

from __future__ import annotations

from typing import ClassVar, Literal

from ._formula import Formula


class Noise(Formula):
    """Pure noise: there is no loss function, and every gradient is a standard normal vector of size `dim`.

    The batch size has no effect. The parameters start at 0. With learning rate η and gradient z, each step is x ← x −
    ηz, as in the consensus experiment of arXiv:1804.01852.
    """

    measures: ClassVar[tuple[str, ...]] = ()
    name: Literal["noise"] = "noise"
