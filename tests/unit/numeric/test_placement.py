"""Choices that leave all numbers as they are, but decide how much is sent, and how much memory is used."""

import pytest

from gossim.numeric import large_rows
from gossim.numeric.partitioning import Division
from gossim.problems.threads import threads_for_torch
from gossim.program import INITIAL_ROW, Combine, Grad
from support.engine import gradients_of
from support.scenarios import only_arm


@pytest.mark.parametrize(("terms", "reader", "rank"), [((1, 2, 3), 0, 1), ((1, 2), 0, 0), ((1, 2), 1, 1)])
def test_a_sum_runs_where_most_of_its_rows_are_and_else_where_it_is_needed(terms, reader, rank):
    """Process 0 holds the row 1, and process 1 holds the rows 2 and 3."""
    gradients = [Grad(1, INITIAL_ROW, 0, 0), Grad(2, INITIAL_ROW, 1, 0), Grad(3, INITIAL_ROW, 1, 1)]
    division = Division(workers=2, ranks=2)
    division.divide([*gradients, Combine(4, tuple((1.0, row) for row in terms)), Grad(5, 4, reader, 2)])
    assert division.owners[4] == rank


@pytest.mark.parametrize(("threads", "fitting", "expected"), [(1, 5, 1), (2, 5, 2), (2, 1, 1)])
def test_gradients_at_once_need_both_a_thread_and_memory(threads, fitting, expected, monkeypatch):
    monkeypatch.setattr(large_rows, "concurrent_gradients", lambda _: fitting)
    executor = large_rows.LargeRows(gradients_of(only_arm()), lambda *_: None)
    with threads_for_torch(threads):
        assert executor.gradients_at_once() == expected
