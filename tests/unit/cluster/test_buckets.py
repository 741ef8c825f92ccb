"""How a gradient is cut into buckets, and when each is ready."""

from __future__ import annotations

import pytest

from gossim import InputError
from gossim.cluster.buckets import Overlap


def test_buckets_are_cut_as_they_say() -> None:
    assert Overlap(3, 0.6).parts(10) == [(3, pytest.approx(0.58)), (3, pytest.approx(0.76)), (4, pytest.approx(1.0))]
    assert Overlap(4.0, 1.0).parts(10) == [(4, pytest.approx(0.4)), (4, pytest.approx(0.8)), (2, pytest.approx(1.0))]
    assert [part.size_bytes for part in Overlap(25e6, 0.67).parts(102_000_000)] == [25_000_000] * 4 + [2_000_000]
    with pytest.raises(InputError, match="algorithm.buckets = 11: 11 buckets of 10 bytes are more than 10"):
        Overlap(11, 0.5).parts(10)
