"""An optimizer that consists of one optimizer for each part of the parameter vector."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from ..base.errors import InputError
from ..base.formatting import join_truncated
from ..program import Apply, Combine, NoProgram, Program
from ..program.piecewise import UNCHANGED, Piece, Piecewise, WeightedSum
from .base import Optimizer, OptimizerSettings, SimulatedClock, common_factor
from .groups import Shapes, group_numbers


class Layout(NamedTuple):
    """A division of the parameter vector into segments, each of which belongs to one part.

    Attributes:
        sizes: The number of elements in each segment.
        owners: The index of each segment's part.
        parts: The number of each part's group, and the shape of its segments if they are matrices. Elementwise
            optimizers need no shape, so their adjacent tensors form one segment.
    """

    sizes: tuple[int, ...]
    owners: tuple[int, ...]
    parts: tuple[tuple[int, tuple[int, ...]], ...]


def layout_of(settings: OptimizerSettings, shapes: Shapes, path: str = "optimizer") -> Layout:
    """Divide a model's tensors among the groups of the optimizer whose key in the scenario is `path`.

    Raises:
        InputError: If a group is empty, or an optimizer for matrices gets another tensor.
    """
    by_group = settings.by_group()
    numbers = group_numbers(settings.groups, shapes, path)
    sizes: list[int] = []
    owners: list[int] = []
    parts: dict[tuple[int, tuple[int, ...]], int] = {}
    for shape, number in zip(shapes.values(), numbers, strict=True):
        if not math.prod(shape):
            continue
        is_matrix = by_group[number].only_matrices
        if is_matrix and len(shape) != 2:
            members = {name: shapes[name] for name, group in zip(shapes, numbers, strict=True) if group == number}
            raise _not_matrices(settings, number, members, path)
        owner = parts.setdefault((number, shape if is_matrix else ()), len(parts))
        if is_matrix or owners[-1:] != [owner]:
            sizes.append(0)
            owners.append(owner)
        sizes[-1] += math.prod(shape)
    return Layout(tuple(sizes), tuple(owners), tuple(parts))


def _not_matrices(settings: OptimizerSettings, number: int, members: Shapes, path: str) -> InputError:
    others = {name: shape for name, shape in members.items() if len(shape) != 2}
    rule = (
        f"{settings.by_group()[number].name}: supports only matrices, as in PyTorch, but gets "
        f"{join_truncated(list(others))}"
    )
    if number < len(settings.groups):
        return InputError(f"{path}.groups.{number} = {rule}; add `ndim: 2` to the group")
    group = f"{{ndim: {sorted({*map(len, others.values())})}, optimizer: {{name: adamw, learning_rate: 0.001}}}}"
    return InputError(f"{path}.name = {rule}; give them another optimizer, as in `groups: [{group}]`")


class _Writes(NoProgram):
    """Collects the operations of one part's step, by the row that they write."""

    def __init__(self) -> None:
        super().__init__()
        self.by_row: dict[int, Combine | Apply] = {}

    def combine(self, out: int, terms: Sequence[tuple[float, int]]) -> None:
        self.by_row[out] = Combine(out, tuple(terms))

    def apply(self, out: int, function: tuple[Any, ...], rows: Sequence[int]) -> None:
        self.by_row[out] = Apply(out, function, tuple(rows))


class GroupedOptimizer(Optimizer):
    """Steps each part of the parameter vector with an optimizer of its own.

    All parts keep their state in the same rows, each in its own segments. Their operations on one row become a single
    `Piecewise` operation, so a step reads and writes no more memory than without groups. This relies on every
    optimizer writing each row at most once per step: first its scratch rows, then its state, and then the parameters.
    """

    def __init__(
        self,
        settings: OptimizerSettings,
        program: Program,
        parameters: int,
        clock: SimulatedClock,
        layout: Layout,
        classes: Callable[[OptimizerSettings], type[Optimizer]],
    ):
        super().__init__(settings, program, parameters, clock)
        self.layout = layout
        self.writes = _Writes()
        by_group = settings.by_group()
        self.parts = [classes(by_group[n])(by_group[n], self.writes, parameters, clock) for n, _ in layout.parts]
        self.scratch = [program.rows.allocate() for _ in range(max(len(part.scratch) for part in self.parts))]
        for row in self.scratch:  # parts without a scratch row copy their segments of it
            program.combine(row, [])
        for part, (_, shape) in zip(self.parts, layout.parts, strict=True):
            part.state = self.state[: len(part.state)]
            part.scratch = self.scratch[: len(part.scratch)]
            part.shape = shape

    def _step(self, gradient: int, scale: float, at: float) -> None:
        steps = []
        for part in self.parts:
            self.writes.by_row = {}
            part.steps = self.steps
            part.reset_at_step = self.reset_at_step
            part._step(gradient, scale, at)
            steps.append(self.writes.by_row)
            if part.settings.schedule is self.settings.schedule:
                self.last_factor = part.last_factor
                self.highest_factor = part.highest_factor
        for row in (*self.scratch, *self.state):
            self._write_state(row, [step.get(row) for step in steps])
        # Never compared like the state, because whether the rates are equal may differ between lanes.
        self._write_pieces(self.parameters, [step[self.parameters] for step in steps])

    def take_mean_factor(self) -> float:
        return common_factor([part.take_mean_factor() for part in self.parts])

    def _write_state(self, row: int, ops: Sequence[Combine | Apply | None]) -> None:
        first = ops[0]
        if any(op != first for op in ops):
            self._write_pieces(row, ops)
        elif isinstance(first, Combine):
            self.program.combine(row, first.terms)
        elif first is not None:
            self.program.apply(row, first.function, first.rows)

    def _write_pieces(self, out: int, ops: Sequence[Combine | Apply | None]) -> None:
        positions = {out: 0}
        pieces = []
        for op in ops:
            if op is None:
                pieces.append(UNCHANGED)
                continue
            if isinstance(op, Combine):
                coefficients, rows = zip(*op.terms, strict=True)
                op = Apply(out, WeightedSum(coefficients), rows)
            pieces.append(Piece(op.function, tuple([positions.setdefault(row, len(positions)) for row in op.rows])))
        self.program.apply(out, Piecewise(self.layout.sizes, self.layout.owners, tuple(pieces)), list(positions))
