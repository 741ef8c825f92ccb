"""Additive noise on the links."""

from __future__ import annotations

from typing import NamedTuple

from ...base.rng import Purpose, key
from ...program import Program
from .message import Message


class NoiseFunction(NamedTuple):
    """v + `scale` · z, where z is the standard normal vector with this `number` in the stream `key`."""

    scale: float
    key: int
    number: int


class LinkNoise:
    """Adds independent normal noise to the vectors of messages. Each directed link has its own random stream.

    Args:
        program: Receives the operations.
        scale: The standard deviation in each coordinate.
        seed: The seed of the run.
    """

    def __init__(self, program: Program, scale: float, seed: int):
        self.program = program
        self.scale = scale
        self.seed = seed
        self._next: dict[tuple[int, int], NoiseFunction] = {}

    def __call__(self, message: Message) -> None:
        """Add noise to the rows of a message, which are its own copies. A message to oneself uses no link."""
        if message.sender == message.receiver:
            return
        link = (message.sender, message.receiver)
        noise = self._next.get(link) or NoiseFunction(self.scale, key(self.seed, Purpose.LINK_NOISE, *link), 0)
        for row in message.rows:
            self.program.apply(row, noise, (row,))
            noise = NoiseFunction(self.scale, noise.key, noise.number + 1)
        self._next[link] = noise
