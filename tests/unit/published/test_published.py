"""The tasks of published results, the rule of agreement, and the times of `per_worker`."""

from __future__ import annotations

import math
from types import SimpleNamespace

import numpy as np
import pandas as pd
import pytest
import torch
from pydantic import ValidationError

from gossim.cluster.compute.compute_time import ComputeSettings
from gossim.published.comparison import Row, Value
from gossim.published.measures import factor, first_below, loss, resolved_variance, seconds
from gossim.published.tasks import random_quadratic, tridiagonal_quadratic

MEASURE = first_below("steps", loss, 1)


def test_a_random_quadratic_has_the_stated_curvature_heterogeneity_and_optimum():
    x = torch.zeros(4, dtype=torch.float64)
    losses = [lambda x, m=m: random_quadratic(x, m, 3, 5, False, 0.3, 2.0, (0.5, 2)) for m in range(3)]
    hessians = torch.stack([torch.autograd.functional.hessian(f, x) for f in losses])
    slopes = torch.stack([torch.autograd.functional.jacobian(f, x) for f in losses])
    optimum = -torch.linalg.solve(hessians.sum(0), slopes.sum(0))
    assert np.allclose(torch.linalg.eigvalsh(hessians / 2).sqrt(), [0.5, 1, 1.5, 2])
    assert float(optimum.norm()) == pytest.approx(2)
    assert float(((slopes + hessians @ optimum) / 2).square().sum(1).mean()) == pytest.approx(0.3)
    assert float(sum(f(optimum) for f in losses)) == pytest.approx(0, abs=1e-12)


def test_the_tridiagonal_quadratic_is_the_gap_of_its_definition():
    a, b = (2 * np.eye(5) - np.eye(5, k=1) - np.eye(5, k=-1)) / 4, -np.eye(5)[0] / 4
    x = np.random.default_rng(0).normal(size=5)
    value, least = (y @ a @ y / 2 - b @ y for y in (x + math.sqrt(5) * np.eye(5)[0], np.linalg.solve(a, b)))
    assert float(tridiagonal_quadratic(torch.tensor(x), False, 0.01)) == pytest.approx(value - least)


@pytest.mark.parametrize(
    ("printed", "keys", "samples", "verdict"),
    [
        ("0.80", {}, [0.804, 0.804], "agrees"),
        ("0.800", {}, [0.804, 0.804], "differs: unexplained"),
        ("100.0", {}, [102, 102, 104, 106, 106], "differs: unexplained"),  # 4 away, with a standard error of 0.89
        ("100.0", {"seeds": 2}, [102, 102, 104, 106, 106], "agrees"),  # that of the difference is 1.67
        ("100.0", {}, [103, 105], "agrees"),  # Student's margin for two seeds is 12.7 standard errors
        ("10.0", {}, [8, 8, 10, 12, 12], "too noisy to tell"),
        ("10.0", {"within": 3}, [8, 8, 10, 12, 12], "agrees"),
        ("1.0", {}, [8, 8, 10, 12, 12], "differs: unexplained"),
        ("10", {"within": 1, "cause": "other starts"}, [12], "differs: other starts"),
        ("10", {}, [12], "needs more seeds"),
        ("10", {}, [10, math.nan], "differs: unexplained"),
    ],
)
def test_the_verdict(printed, keys, samples, verdict):
    assert Row("a", MEASURE, samples, Value("a", MEASURE, printed, "paper", **keys)).cells()[-1] == verdict


def test_rounding_errors_give_no_factor():
    probes = pd.DataFrame({"time_s": [0, 1, 2, 3], "consensus_variance": [1, 1e-4, 1e-8, 1e-14]})
    arm = SimpleNamespace(precision_bits=32)
    assert factor("", resolved_variance, 0, 2, seconds).of(probes, arm) == pytest.approx(1e-4)
    assert math.isnan(factor("", resolved_variance, 0, 3, seconds).of(probes, arm))


def times_of(worker: int, time_s: object, **rule: object) -> np.ndarray:
    settings = ComputeSettings.model_validate({"time_s": time_s, "stragglers": [{"name": "per_worker", **rule}]})
    pace = settings.pace(0, worker, 9)
    return np.array([pace(0.0) for _ in range(20)])


def test_each_worker_scales_and_shifts_its_own_draws():
    drawn = {"distribution": "halfnorm"}
    times = times_of(8, drawn, factor={"power": 0.5}, extra_s={"power": 1, "scale": 2})
    assert np.allclose(times, 3 * times_of(8, drawn) + 18)
    assert [times_of(worker, 2, factor=[1, 3], extra_s=0.5)[0] for worker in range(3)] == [2.5, 6.5, 2.5]


@pytest.mark.parametrize("rule", [{"factor": []}, {"factor": [1, 0]}, {"extra_s": -1}, {"factor": {"scale": 2}}])
def test_bad_times_per_worker_are_rejected(rule):
    with pytest.raises(ValidationError):
        times_of(0, 1, **rule)
