"""Common distributions are checked and drawn without scipy, and agree with scipy's."""

from __future__ import annotations

import math
from unittest.mock import patch

import numpy as np
import pytest
import scipy.stats
from hypothesis import given, settings
from hypothesis import strategies as st

from gossim.cluster import durations as delays
from gossim.cluster.durations import ScipyDistribution
from gossim.cluster.scipy_distributions import (
    LARGE,
    SIMPLE_QUANTILES,
    SIMPLE_SHAPES,
    continuous_distributions,
    known_valid,
)


@pytest.mark.parametrize("name", SIMPLE_SHAPES)
def test_shape_parameters_match_scipy(name: str) -> None:
    assert ", ".join(SIMPLE_SHAPES[name]) == (getattr(scipy.stats, name).shapes or "")


VALUES = st.one_of(
    st.floats(-1, 3),
    st.floats(0, LARGE),
    st.floats(allow_nan=False, allow_infinity=False),
    st.sampled_from([0.0, -0.0, 1.0, 5e-324, 1e-300, math.nextafter(LARGE, 0), LARGE, 1e308]),
)


@pytest.mark.sample("invgauss", "uniform")
@pytest.mark.parametrize("name", SIMPLE_SHAPES)
@settings(max_examples=40)
@given(data=st.data())
def test_parameters_known_to_be_valid_are_valid_in_scipy(name: str, data: st.DataObject) -> None:
    keys = st.sampled_from([*SIMPLE_SHAPES[name], "loc", "scale"])
    parameters = data.draw(st.dictionaries(keys, VALUES)) | {
        shape: data.draw(VALUES) for shape in SIMPLE_SHAPES[name] if data.draw(st.integers(0, 9))
    }
    described = {"distribution": name, **parameters}
    told = refusal_of(described)
    with patch.object(delays, "known_valid", return_value=False):
        by_scipy = refusal_of(described)
    assert str(told) == str(by_scipy)
    assert not (known_valid(name, parameters) and by_scipy)


@pytest.mark.parametrize("name", SIMPLE_SHAPES)
def test_plain_parameters_need_no_scipy(name: str) -> None:
    shapes = dict.fromkeys(SIMPLE_SHAPES[name], 0.25)
    with patch.object(delays, "continuous_distributions", side_effect=AssertionError):
        assert not refusal_of({"distribution": name, **shapes})
        assert not refusal_of({"distribution": name, **shapes, "loc": 0, "scale": 0.1})


@pytest.mark.parametrize("name", SIMPLE_SHAPES)
@pytest.mark.parametrize("more", [{}, {"loc": 0.3, "scale": 0.07}])
def test_samples_are_bit_identical_to_scipy(name: str, more: dict[str, float]) -> None:
    parameters = {**dict.fromkeys(SIMPLE_SHAPES[name], 1.7), **more}
    mine, theirs = np.random.default_rng(3), np.random.default_rng(3)
    distribution = ScipyDistribution.model_validate({"distribution": name, **parameters})
    for count in (32, 128):
        drawn = getattr(scipy.stats, name).rvs(**parameters, size=count, random_state=theirs)
        np.testing.assert_array_equal(distribution.draw(mine, count), drawn)


@pytest.mark.parametrize("name", SIMPLE_QUANTILES)
def test_fast_quantiles_match_scipy(name: str) -> None:
    given = dict.fromkeys(SIMPLE_SHAPES[name], 1.7) | {"scale": 0.3, "loc": 0.1}
    distribution = ScipyDistribution.model_validate({"distribution": name, **given})
    for share in (0.01, 0.5, 0.99):
        assert distribution.quantile(share) == pytest.approx(getattr(scipy.stats, name).ppf(share, **given), rel=1e-9)


def test_every_continuous_distribution_is_accepted_or_rejected_with_a_reason() -> None:
    """The whole of scipy's registry: what is on the non-negative numbers without shapes is a delay."""
    for name, distribution in continuous_distributions().items():
        shapes = {shape.strip(): 0.5 for shape in (distribution.shapes or "").split(",") if shape.strip()}
        try:
            ScipyDistribution.model_validate({"distribution": name, **shapes})
        except ValueError as error:
            assert any(reason in str(error) for reason in ("has values down to", "scipy rejects")), name
        else:
            assert distribution.support(**shapes)[0] >= 0


def refusal_of(described):
    try:
        ScipyDistribution.model_validate(described)
    except ValueError as error:
        return str(error)
    return None
