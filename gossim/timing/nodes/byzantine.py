"""How a faulty worker replaces the vectors that it sends."""

from __future__ import annotations

import json
from collections.abc import Sequence

from ...base.rng import Purpose, key
from ...cluster.byzantine import Byzantine, Noisy, Scaled, SignFlipped, Stuck
from ...problems.starts import PointFunction
from ..network.noise import NoiseFunction
from ..state.context import Context


class Corruption:
    """Applies the `byzantine` rules of one worker to the rows that it sends. Its state survives a crash.

    Args:
        context: The context of the simulation.
        worker: The index of the worker.
        rules: The rules that select it.
        start: A row that currently holds the worker's start.
    """

    def __init__(self, context: Context, worker: int, rules: Sequence[Byzantine], start: int):
        self.program = context.program
        self.rules = rules
        is_random = any(isinstance(rule, Noisy) for rule in rules)  # a run that asks for no key is known to be exact
        self.key = key(context.seed, Purpose.BYZANTINE_NOISE, worker) if is_random else 0
        self.draws = 0
        self.repeated: dict[int, int] = {}  # for each position in a message, the row that a stuck worker sends there
        if getattr(context.algorithm, "sends_parameters", False) and any(isinstance(rule, Stuck) for rule in rules):
            self.repeated[0] = self.program.copy(start)

    def __call__(self, rows: Sequence[int]) -> None:
        """Overwrite the rows of one message, or of one contribution to an all-reduce."""
        for position, row in enumerate(rows):
            for rule in self.rules:
                self._corrupt(rule, row, position)

    def _corrupt(self, rule: Byzantine, row: int, position: int) -> None:
        match rule:
            case SignFlipped() | Scaled():
                self.program.combine(row, [(rule.factor, row)])
            case Noisy():
                self.program.apply(row, NoiseFunction(rule.scale, self.key, self.draws), (row,))
                self.draws += 1
            case Stuck(value=None):
                if position not in self.repeated:
                    self.repeated[position] = self.program.copy(row)
                self.program.combine(row, [(1.0, self.repeated[position])])
            case Stuck():
                self.program.apply(row, PointFunction(json.dumps(rule.value), 0, 1, 0), (row,))
