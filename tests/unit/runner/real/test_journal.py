"""The check of a real run must notice a wrong number, and vectors must travel unchanged."""

from contextlib import closing
from unittest.mock import Mock

import pytest
import torch
from hypothesis import given
from hypothesis import strategies as st

from gossim import RunError
from gossim.program import Combine, Probe
from gossim.runner.real.journal import Journal
from gossim.runner.real.plain import encoded, pack, raw_bytes, unpack
from gossim.timing.state.probe_stats import ProbeStats


def verified(total, snapshot):
    one = torch.ones(1, dtype=torch.float64)
    with closing(Journal(None, one)) as journal:
        journal.note("op", encoded(Combine(1, ((0.5, 0),))))
        journal.note("sum", 1, 0)
        journal.note("probe", encoded(Probe((1,), ProbeStats(*[0] * 9))), 1)
        journal.keep(1, raw_bytes(snapshot * one))
        assert journal.snapshot(0) is None
        journal.keep(0, raw_bytes(total * one))
        return journal.verify(Mock(problem=Mock(initial=lambda: one)))


def test_only_an_all_reduce_may_round_differently():
    assert verified(0.5 + 2**-21, 0.5 + 2**-21) == {"snapshots": 1, "sums": 1, "sum_error": 2**-21}
    with pytest.raises(RunError, match=r"node 0 differs from its replay by 1\.1e-16"):
        verified(0.5, 0.5 + 2**-53)
    with pytest.raises(RunError, match="all-reduce 1 differs from its replay by 2e-06"):
        verified(0.500002, 0.500002)


@given(st.lists(st.sampled_from([0.0, 0.0, 0.0, 0.1, -3.0]), max_size=30), st.integers(0, 120))
def test_packing_is_lossless_and_omits_zeros(numbers, size_bytes):
    vector = torch.tensor(numbers)
    layout, data = pack(vector, size_bytes)
    assert torch.equal(unpack(layout, data, vector), vector)
    assert len(data) <= max(size_bytes, 8 * vector.count_nonzero())
