"""The steps that optimizers take, in a run or along given gradients."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import torch
from pydantic import TypeAdapter

from gossim.numeric.reference import Reference
from gossim.optimizers import AnyOptimizer, optimizer_for
from gossim.program import Apply, Combine, Program
from support.engine import windows_of
from support.optimizers import OPTIMIZERS


def rates_of(world):
    """Run a world without momentum, and return the learning rate of each step by the row that it moves."""
    rates: dict[int, list[float]] = {node.row: [] for node in (*world.workers, *world.servers)}
    for window in world.event_loop(10**6, 10**9):
        for op in window:
            if isinstance(op, Combine) and op.out in rates and len(op.terms) == 2:
                rates[op.out].append(-op.terms[1][0])
    return rates


class Given:
    """A problem whose gradients are given, whatever x is; the reference executor on it, and a clock to set."""

    def __init__(self) -> None:
        self.gradients = torch.randn(8, 6, dtype=torch.float64, generator=torch.Generator().manual_seed(5))
        self.program = Program()
        self.clock = SimpleNamespace(now_s=0.0)
        problem: Any = self
        self.reference = Reference(problem, lambda rows, stats: None)

    def initial(self) -> torch.Tensor:
        return torch.ones(6, dtype=torch.float64)

    def gradient(self, x: torch.Tensor, worker: int, step: int) -> torch.Tensor:
        return self.gradients[step]

    def optimizer(self, name, **more):
        """Uses a separate row, which belongs to no worker."""
        described = optimizer_settings({**OPTIMIZERS[name], **more})
        return optimizer_for(described, self.program, self.program.copy(0), self.clock)

    def after(self, optimizer, steps):
        """The parameters after steps along those gradients, 0.1 s apart."""
        row = self.program.rows.allocate()
        for step in steps:
            self.clock.now_s = 0.1 * step
            self.program.grad(row, optimizer.parameters, 0, step)
            optimizer.step(row)
        self.program.rows.release(row)
        self.reference.run(self.program.take())
        return self.reference.rows[optimizer.parameters]


def optimizer_settings(written):
    return TypeAdapter(AnyOptimizer).validate_python(written)


def reads_and_writes(world):
    """Run the timing plane of a world, and yield the rows that each operation reads, and the row that it writes."""
    for window in windows_of(world, 50):
        for op in window:
            if isinstance(op, Combine | Apply):
                yield op.rows if isinstance(op, Apply) else [row for _, row in op.terms], op.out
