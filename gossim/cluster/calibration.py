"""Fit the `network` section to measured times of messages and all-reduces.

The cost model has five parameters: the latency a, the per-message overhead o, the transfer time per byte b, the extra
delay i on an idle connection, and the reduction time per byte g. A request of n bytes takes a + nb. A message with
model parameters takes a + o + nb, plus i if the connection was idle. The time of an all-reduce is given by the
collective's formula, evaluated with the latency a + o and with b and g.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

import numpy as np

from ..base.errors import InputError
from ..base.formatting import round_significant
from ..readers.network.message_times import MeasuredCase
from .collectives.standard import Collective, Link, RingCollective

ROUNDING = 1e-9
"""A fitted parameter is set to 0 if it explains less than this fraction of the measured times (rounding error)."""


class Fit(NamedTuple):
    """The fitted parameters. Those that the measurements do not determine are None.

    Attributes:
        latency_s: The latency a.
        overhead_s: The per-message overhead o.
        s_per_byte: The transfer time per byte, b.
        after_idle_s: The extra delay i on an idle connection.
        reduction_s_per_byte: The reduction time per byte, g.
    """

    latency_s: float
    overhead_s: float | None
    s_per_byte: float
    after_idle_s: float | None
    reduction_s_per_byte: float | None = None


def fit(times: dict[MeasuredCase, float], collective: Collective | None = None, file: str = "the file") -> Fit:
    """Fit the cost model by non-negative least squares on the relative errors.

    Without `request` measurements, a and o cannot be separated, so the latency includes the overhead. Likewise, b
    includes g unless there are both point-to-point and all-reduce measurements.

    Raises:
        InputError: If there are fewer than two message or all-reduce sizes, so that the bandwidth is undetermined.
    """
    collective = collective or RingCollective()
    cases = list(times)
    present = {case.operation for case in cases}
    sizes = {case.size_bytes for case in cases if case.operation in ("point_to_point", "allreduce")}
    if len(sizes) < 2:
        raise InputError(
            f"{file}: a fit needs at least two sizes of point_to_point or allreduce, but found {len(sizes)}"
        )
    measured = np.array([times[case] for case in cases])
    both = {"point_to_point", "allreduce"} <= present
    free = [True, "request" in present, True, "after_idle" in present, both]
    largest = max(cases, key=lambda case: case.size_bytes)
    shortest_s = measured.min()
    per_byte = times[largest] / largest.size_bytes
    scale = np.array([shortest_s, shortest_s, per_byte, shortest_s, per_byte])

    def ratios(scaled: np.ndarray) -> np.ndarray:
        numbers = np.zeros(len(free))
        numbers[free] = scaled * scale[free]
        return predicted_times(Fit(*numbers.tolist()), cases, collective) / measured

    starts = [np.array([a, a, b, 1.0, b / 10])[free] for a in (1.0, 0.1, 0.01, 0.001) for b in (1.0, 0.3, 0.03)]
    best = min(
        (candidate for start in starts for candidate in _fits_from(start, ratios)),
        key=lambda candidate: np.sum((ratios(candidate) - 1) ** 2),
    )
    best[best < ROUNDING] = 0
    fitted = iter((best * scale[free]).tolist())
    return Fit(*(next(fitted) if known else None for known in free))  # type: ignore[arg-type]


def _fits_from(start: np.ndarray, ratios: Callable[[np.ndarray], np.ndarray]) -> list[np.ndarray]:
    """Return two candidate non-negative parameter vectors near `start` that bring the `ratios` closest to 1.

    The gloo and NCCL formulas are only piecewise linear, so a nonlinear search first locates the right piece. The first
    candidate is the exact solution on that piece, in which a parameter can be exactly 0. The second is the result of
    the search.
    """
    from scipy.optimize import least_squares, nnls

    near = least_squares(lambda numbers: ratios(numbers) - 1, start, bounds=(0, np.inf), gtol=1e-12).x
    slopes = np.stack([ratios(near + step) - ratios(near) for step in 1e-6 * np.eye(len(near))], axis=1) / 1e-6
    return [nnls(slopes, 1 - ratios(near) + slopes @ near)[0], near]


def through_largest(fitted: Fit, times: dict[MeasuredCase, float], collective: Collective) -> Fit:
    """Adjust the time per byte so that the fit reproduces the largest measurement.

    NCCL changes its protocol with the size, so no line fits all sizes, and models are as large as the largest.
    """
    largest = max(times, key=lambda case: (case.size_bytes, case.workers))
    fixed_s, whole_s = (
        predicted_times(one, [largest], collective)[0] for one in (fitted._replace(s_per_byte=0), fitted)
    )
    if min(times[largest], whole_s) <= 2 * fixed_s:  # it says little about the bandwidth
        return fitted
    return fitted._replace(s_per_byte=float(fitted.s_per_byte * (times[largest] - fixed_s) / (whole_s - fixed_s)))


def predicted_times(fitted: Fit, cases: Sequence[MeasuredCase], collective: Collective) -> np.ndarray:
    """Return the predicted times of these cases in seconds, of shape `(cases,)`."""
    round_s = fitted.latency_s + (fitted.overhead_s or 0.0)
    link = Link(round_s, fitted.s_per_byte, fitted.reduction_s_per_byte or 0.0)
    idle_s = fitted.after_idle_s or 0.0
    seconds = {
        "request": lambda case: fitted.latency_s + case.size_bytes * fitted.s_per_byte,
        "point_to_point": lambda case: round_s + case.size_bytes * fitted.s_per_byte,
        "after_idle": lambda case: round_s + case.size_bytes * fitted.s_per_byte + idle_s,
        "allreduce": lambda case: collective.cost(case.workers, case.size_bytes, link).seconds,
    }
    return np.array([seconds[case.operation](case) for case in cases])


def network_section(fitted: Fit, nominal_bytes_per_s: float | None = None) -> dict[str, object]:
    """Return the `network` section for a fit. It includes `efficiency` if `nominal_bytes_per_s` is given.

    Raises:
        InputError: If the times do not grow with the size, or the measured rate exceeds the link's nominal rate.
    """
    if not fitted.s_per_byte:
        raise InputError("the times do not grow with the size: no bandwidth can be fitted; measure larger messages")
    rate = 1 / fitted.s_per_byte
    if nominal_bytes_per_s is not None and rate > nominal_bytes_per_s:
        raise InputError(
            f"the measured rate, {rate:.4g} bytes/s, exceeds the link's nominal {nominal_bytes_per_s:.4g} bytes/s"
        )

    section: dict[str, object] = {"latency_s": _round_to_four_digits(fitted.latency_s)}
    section["bandwidth_bytes_per_s"] = _round_to_four_digits(
        rate if nominal_bytes_per_s is None else nominal_bytes_per_s
    )

    if nominal_bytes_per_s is not None:
        section["efficiency"] = _round_to_four_digits(rate / nominal_bytes_per_s)
    if fitted.overhead_s is not None:
        section["message_overhead_s"] = _round_to_four_digits(fitted.overhead_s)
    if fitted.after_idle_s is not None:
        section["after_idle_s"] = _round_to_four_digits(fitted.after_idle_s)
    return {**section, "sharing": "fair"}


def _round_to_four_digits(value: float) -> float:
    return round_significant(value, 4)
