"""Compression of messages by sparsification or quantization.

The docstrings define the compressed form Q(v) of a vector v with d coordinates, and its encoding.
"""

from __future__ import annotations

import math
from typing import Annotated, Any, Literal, NamedTuple

from ..rng import Purpose, key
from ..schema.bounds import Bounds
from ..schema.chosen import ChosenBy
from ..schema.fields import AS_INTEGER, Count, Frozen, SomeProbability
from ..sim.nodes.node import Node
from ..sim.nodes.worker import Worker


class TopKFunction(NamedTuple):
    """Keep the ⌈fraction · d⌉ coordinates with the largest magnitude, and set the rest to zero."""

    fraction: float


class RandomKFunction(NamedTuple):
    """Keep ⌈fraction · d⌉ random coordinates, and set the rest to zero.

    `seed` and `number` determine the coordinates. If `function` is given, it is applied to the kept values.
    """

    fraction: float
    seed: int
    number: int
    function: Any = None

    def sent_bytes(self, node: Node) -> int:
        """Return the transmitted size of the kept coordinates, in bytes."""
        number_bits = node.context.settings.number_bits
        return RandomK(fraction=self.fraction).size_bytes(node.context.message_bytes, number_bits)


class SignFunction(NamedTuple):
    """(‖v‖₁/d) · sign(v)."""


class QuantizeFunction(NamedTuple):
    """Round each chunk of `chunk` coordinates stochastically: ±m/s · ⌊s|v|/m + u⌋.

    m is the largest magnitude in the chunk, s = 2^(bits − 1) − 1, and u is uniform on [0, 1), drawn from `seed` and
    `number`.
    """

    bits: int
    chunk: int
    seed: int
    number: int


class FragmentFunction(NamedTuple):
    """Keep fragment `number` of `parts`, and set the rest to zero. An optional `function` is applied to it."""

    number: int
    parts: int
    function: Any = None

    def bounds(self, numbers: int) -> tuple[int, int]:
        """Return the start and end index of the fragment in a vector with `numbers` coordinates."""
        return numbers * self.number // self.parts, numbers * (self.number + 1) // self.parts

    def sent_bytes(self, node: Node) -> int:
        """Return the transmitted size of the fragment, in bytes. All fragments add up to the size of the vector."""
        size_bytes = node.context.message_bytes
        number_bits = node.context.settings.number_bits
        numbers = size_bytes * 8 // number_bits
        begin, end = self.bounds(numbers)
        rest = size_bytes - numbers * number_bits // 8 if self.number == self.parts - 1 else 0
        return (end - begin) * number_bits // 8 + rest


SentPart = FragmentFunction | RandomKFunction
"""A selection of the coordinates to send, which is the same for all workers."""


def kept_count(fraction: float, numbers: int) -> int:
    """Return ⌈fraction · numbers⌉."""
    # Rounding puts a product such as 0.07 · 100 just above an integer. It must not be rounded up to the next.
    return math.ceil(fraction * numbers * (1 - 1e-12))


def next_draw_key(w: Worker) -> tuple[int, int]:
    """Return the seed and the counter for this worker's next random compression."""
    w.compressions += 1
    return key(w.context.seed, Purpose.COMPRESSION, w.index), w.compressions


class Compression(Frozen):
    """Base class for methods that reduce the transmitted size of a vector."""

    name: str

    def bits_of(self, numbers: int, number_bits: int) -> int:
        """Return the size of Q(v) in bits, for a vector of `numbers` coordinates with `number_bits` bits each."""
        raise NotImplementedError

    def size_bytes(self, whole_bytes: int, number_bits: int) -> int:
        """Return the size of Q(v) in bytes. It never exceeds `whole_bytes`, the size of v."""
        numbers = -(-8 * whole_bytes // number_bits)
        return min(whole_bytes, -(-self.bits_of(numbers, number_bits) // 8))

    def sent_bytes(self, w: Worker, part: SentPart | None = None) -> int:
        """Return the bytes of Q(v) for a parameter vector of worker `w`, or for a part of one."""
        whole_bytes = w.context.message_bytes if part is None else part.sent_bytes(w)
        return self.size_bytes(whole_bytes, w.context.settings.number_bits)

    def compress(self, w: Worker, row: int, part: SentPart | None = None) -> None:
        """Replace a row by Q(row). With `part`, only that part is compressed, and the rest becomes zero."""
        function = self.function(w)
        if function is not None:
            w.apply(row, function if part is None else part._replace(function=function), (row,))

    def function(self, w: Worker) -> Any:
        """Return the function that the numeric plane applies, or None if Q is the identity."""
        raise NotImplementedError


class NoCompression(Compression):
    """Q(v) = v."""

    name: Literal["none"] = "none"

    def bits_of(self, numbers: int, number_bits: int) -> int:
        return numbers * number_bits

    def function(self, w: Worker) -> Any:
        return None


class TopK(Compression):
    """Keep the `fraction` of the coordinates with the largest magnitude, and set the rest to 0.

    Each value is sent with its index, which takes the same number of bits.
    """

    name: Literal["top_k"] = "top_k"
    fraction: SomeProbability

    def bits_of(self, numbers: int, number_bits: int) -> int:
        return 2 * number_bits * kept_count(self.fraction, numbers)

    def function(self, w: Worker) -> Any:
        return TopKFunction(self.fraction)


class RandomK(Compression):
    """Keep a random `fraction` of the coordinates, redrawn for every message, and set the rest to 0.

    Only the values are sent, because the receiver knows the seed from which the indices are drawn.
    """

    name: Literal["random_k"] = "random_k"
    fraction: SomeProbability

    def bits_of(self, numbers: int, number_bits: int) -> int:
        return number_bits * kept_count(self.fraction, numbers)

    def function(self, w: Worker) -> Any:
        return RandomKFunction(self.fraction, *next_draw_key(w))


class Sign(Compression):
    """Send only signs: (‖v‖₁/d) · sign(v).

    The message has one bit per coordinate, and the mean magnitude.
    """

    name: Literal["sign"] = "sign"

    def bits_of(self, numbers: int, number_bits: int) -> int:
        return numbers + number_bits

    def function(self, w: Worker) -> Any:
        return SignFunction()


class Quantize(Compression):
    """Quantize each coordinate to `bits` bits with unbiased stochastic rounding.

    Coordinates are quantized in chunks of `chunk`. If m is the largest magnitude in a chunk and s = 2^(bits − 1) − 1,
    the results are multiples of m/s. Each chunk is sent with its m.
    """

    name: Literal["quantize"] = "quantize"
    bits: Annotated[int, Bounds("an integer from 2 to 16", ge=2, le=16), AS_INTEGER]
    chunk: Count = 512

    def bits_of(self, numbers: int, number_bits: int) -> int:
        return self.bits * numbers + number_bits * -(-numbers // self.chunk)

    def function(self, w: Worker) -> Any:
        return QuantizeFunction(self.bits, self.chunk, *next_draw_key(w))


COMPRESSIONS: dict[str, type[Compression]] = {
    "none": NoCompression,
    "top_k": TopK,
    "random_k": RandomK,
    "sign": Sign,
    "quantize": Quantize,
}
"""Every compression by the name that scenarios use."""

AnyCompression = Annotated[Compression, ChosenBy("name", COMPRESSIONS, alone=True)]
