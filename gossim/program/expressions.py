"""The functions that the vectors of an algorithm add to a program. `gossim.numeric.expressions` computes them.

A scalar is stored in the first element of a row whose other elements are zero.
"""

from __future__ import annotations

import zlib
from collections.abc import Callable
from dataclasses import dataclass
from enum import IntEnum, auto
from typing import Any, NamedTuple


class Code(IntEnum):
    """An instruction of an `Expression`."""

    # Push the next input row, the scalar in the next input row, or the next number.
    VECTOR = auto()
    SCALAR = auto()
    NUMBER = auto()
    # Elementwise, with two operands.
    ADD = auto()
    SUBTRACT = auto()
    MULTIPLY = auto()
    DIVIDE = auto()
    POWER = auto()
    MAXIMUM = auto()
    MINIMUM = auto()
    # Elementwise, with one operand.
    SQRT = auto()
    ABS = auto()
    SIGN = auto()
    # Reduce a vector to a scalar.
    NORM = auto()
    SUM = auto()
    MEAN = auto()
    MAX = auto()
    MIN = auto()


class Expression(NamedTuple):
    """An arithmetic expression in postfix notation. Its `code` consumes the input rows and the `numbers` in order."""

    code: tuple[Code, ...]
    numbers: tuple[float, ...]


class Request(NamedTuple):
    """An expression of rows whose value the timing plane needs: an array if `is_vector`, otherwise a float."""

    expression: Expression
    rows: tuple[int, ...]
    is_vector: bool


@dataclass(frozen=True, eq=False)
class Callback:
    """A user's function.

    Attributes:
        function: The function, with the values that it captured when it was passed.
        location: The file and line at which it was passed.
        check: Raises ValueError if a captured tensor has been modified since, or if the function has kept state.
    """

    function: Callable[..., Any]
    location: str
    check: Callable[[], None]

    def __hash__(self) -> int:
        """Return a number that is the same in every process, and after the lines of a file have moved."""
        return zlib.crc32(getattr(self.function, "__name__", "").encode())


class MapFunction(NamedTuple):
    """A user's function of one worker's tensors.

    Attributes:
        callback: The function.
        scalars: For each input row, whether it holds a scalar.
        shapes: If not empty, the function is called once per tensor of the model, with arguments of these shapes.
        reduces: Whether it returns a scalar.
        key: The seed of the global random generators during the call.
    """

    callback: Callback
    scalars: tuple[bool, ...]
    shapes: tuple[tuple[int, ...], ...]
    reduces: bool
    key: int


class Selection(NamedTuple):
    """Some of the samples of a worker.

    Attributes:
        minibatches: The numbers of the worker's minibatches to use. If empty, `indices` applies.
        indices: Positions among the worker's local samples. If this is empty too, all local samples are used.
        number: Identifies the random draws of layers such as dropout, if no minibatch is used.
    """

    minibatches: tuple[int, ...] = ()
    indices: tuple[int, ...] = ()
    number: int = 0


class GradientFunction(NamedTuple):
    """The gradient of a worker's mean loss on the selected samples. `Grad` is faster for a minibatch."""

    worker: int
    selection: Selection


class LossFunction(NamedTuple):
    """The mean loss of a worker on the selected samples, as a scalar."""

    worker: int
    selection: Selection
