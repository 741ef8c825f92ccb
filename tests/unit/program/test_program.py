"""The rows of a program: who holds them, and when they may be read."""

from __future__ import annotations

from typing import Any

import pytest

from gossim.program import LocalSteps, Program, RowError, Rows, expanded
from support.programs import Bend


def test_planned_steps_are_one_operation_that_expands_in_order() -> None:
    program = Program()
    row = program.copy(0)
    program.local_steps(row, worker=3, first=7, steps=2, keep=0.9, rate=0.1)
    *_, planned = program.take()
    assert planned == LocalSteps(row, 3, 7, 2, 0.9, 0.1)
    ops: list[Any] = list(expanded([planned]))
    gradient, step, again, _ = ops
    assert (gradient.at, gradient.worker, gradient.step, again.step) == (row, 3, 7, 8)
    assert step.terms == ((0.9, row), (-0.1, gradient.out))


def test_a_freed_row_cannot_be_used() -> None:
    program = Program()
    row = program.rows.allocate()
    for read in (lambda: program.combine(0, [(1.0, row)]), lambda: program.apply(0, Bend(1.0), [0, row])):
        with pytest.raises(RowError, match="row 1 was read before it was written"):
            read()
    program.combine(row, [(1.0, 0)])
    program.rows.release(row)
    for use in (
        lambda: program.combine(0, [(1.0, row)]),
        lambda: program.apply(0, Bend(1.0), [0, row]),
        lambda: program.apply(row, Bend(1.0), [0, 0]),
        lambda: program.grad(0, row, worker=0, step=0),
        lambda: program.probe([row], None),
        lambda: program.combine(row, []),
        lambda: program.rows.release(row),
    ):
        with pytest.raises(RowError, match="row 1 was used after it was freed"):
            use()


def test_a_row_is_freed_when_its_last_reference_is_released() -> None:
    rows = Rows()
    first = rows.allocate()
    rows.hold(first, 2)
    rows.release(first)
    rows.release(first)
    assert rows.allocate() != first
    rows.release(first)
    assert rows.allocate() != first, "within a window a freed row is not used again"
    rows.begin_window()
    assert rows.allocate() == first
