"""Access to the distributions of `scipy.stats`, with fast paths for common ones that avoid the slow scipy import."""

from __future__ import annotations

import math
import sys
from collections.abc import Callable, Mapping
from functools import cache
from statistics import NormalDist
from typing import Any

import numpy as np

from ..base.errors import InputError


@cache
def continuous_distributions() -> dict[str, Any]:
    """Return the continuous distributions of `scipy.stats`, by name."""
    import scipy.stats

    return {name: value for name, value in vars(scipy.stats).items() if isinstance(value, scipy.stats.rv_continuous)}


def is_frozen(value: Any) -> bool:
    """Return whether a value is a frozen distribution, such as `scipy.stats.expon(scale=2)`."""
    stats = sys.modules.get("scipy.stats")
    return stats is not None and isinstance(value, stats.distributions.rv_frozen)


def section_of_frozen(frozen: Any) -> dict[str, Any]:
    """Return the section that describes a frozen distribution. Raises InputError if it has no name in SciPy."""
    family = frozen.dist
    named = continuous_distributions().get(family.name)
    if named is None or type(family) is not type(named):
        raise InputError("a frozen distribution must be one of the named continuous distributions of scipy.stats")
    names = [*(family.shapes or "").replace(",", " ").split(), "loc", "scale"]
    parameters = dict(zip(names, frozen.args, strict=False)) | frozen.kwds
    return {"distribution": family.name} | {name: np.asarray(value).tolist() for name, value in parameters.items()}


SIMPLE_SHAPES: dict[str, tuple[str, ...]] = {
    "beta": ("a", "b"),
    "expon": (),
    "fisk": ("c",),
    "gamma": ("a",),
    "halfnorm": (),
    "invgamma": ("a",),
    "invgauss": ("mu",),
    "lognorm": ("s",),
    "lomax": ("c",),
    "pareto": ("b",),
    "rayleigh": (),
    "uniform": (),
    "weibull_min": ("c",),
}
"""The shape parameters, in scipy's order, of distributions with non-negative support whose only constraint is that
these parameters are positive.
"""

_NORMAL = NormalDist()

SIMPLE_QUANTILES: dict[str, Callable[..., float]] = {
    "expon": lambda p: -math.log1p(-p),
    "fisk": lambda p, c: (p / (1 - p)) ** (1 / c),
    "halfnorm": lambda p: _NORMAL.inv_cdf((1 + p) / 2),
    "lognorm": lambda p, s: math.exp(s * _NORMAL.inv_cdf(p)),
    "lomax": lambda p, c: (1 - p) ** (-1 / c) - 1,
    "pareto": lambda p, b: (1 - p) ** (-1 / b),
    "rayleigh": lambda p: math.sqrt(-2 * math.log1p(-p)),
    "uniform": lambda p: p,
    "weibull_min": lambda p, c: (-math.log1p(-p)) ** (1 / c),
}
"""Quantile functions for scale 1, so that estimates do not need to import scipy."""

SIMPLE_DRAWS: dict[str, Callable[..., np.ndarray]] = {
    "expon": lambda generator, count: generator.standard_exponential(count),
    "gamma": lambda generator, count, a: generator.standard_gamma(a, count),
    "halfnorm": lambda generator, count: np.abs(generator.standard_normal(count)),
    "lognorm": lambda generator, count, s: np.exp(s * generator.standard_normal(count)),
    "uniform": lambda generator, count: generator.uniform(0.0, 1.0, count),
}
"""Samplers for scale 1 that return exactly the same values as scipy, without importing it."""

LARGE = 1e100
"""With parameters of this size or larger, the support bounds may overflow, so scipy must validate them."""


def known_valid(name: str, given: Mapping[str, float]) -> bool:
    """Return True if the parameters are known to be valid without importing scipy, which takes half a second."""
    shapes = SIMPLE_SHAPES.get(name)
    if shapes is None or not set(shapes) <= set(given) <= {*shapes, "loc", "scale"}:
        return False
    positive = [*(given[shape] for shape in shapes), given.get("scale", 1.0)]
    return all(0 < value < LARGE for value in positive) and 0 <= given.get("loc", 0.0) < LARGE
