"""Named random streams: every random number comes from a generator identified by (seed, purpose, index…).

Streams with different names are independent (`numpy.random.SeedSequence` spawn keys), and drawing from one never
affects another. A worker's k-th gradient therefore takes the same time and uses the same minibatch under every
algorithm, so arms with the same seed are paired.
"""

from __future__ import annotations

import struct
import zlib
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from enum import StrEnum
from functools import cache, lru_cache, wraps
from typing import Any, TypeVar, cast

import numpy as np

FIRST_BLOCK = 32
LARGEST_BLOCK = 512
GROWTH = 4
"""Sizes of the blocks in which numbers are drawn.

The first block is small, because a hundred thousand workers may take only a few steps each. Each further block is
GROWTH times as large, up to LARGEST_BLOCK. Changing these constants would change the output of rejection samplers.
"""


class Purpose(StrEnum):
    """What a random stream is used for. The value is part of the stream's name."""

    # Changing a value changes the numbers of its streams.
    COMPUTE = "compute"
    NETWORK = "network"
    JITTER = "jitter"
    BANDWIDTH = "bandwidth"
    LOSS = "loss"
    LINK_NOISE = "link_noise"
    CLIENTS = "clients"
    FAULTS = "faults"
    FETCHES = "fetches"
    COMPRESSION = "compression"
    PEERS = "peers"
    START = "start"
    OPTIMUM = "optimum"
    OBJECTIVE = "objective"
    BYZANTINE = "byzantine"
    BYZANTINE_NOISE = "byzantine_noise"
    DATA = "data"
    PARTITION = "partition"
    INITIALISATION = "initialisation"
    STRAGGLERS = "stragglers"
    DROPOUT = "dropout"
    GRADIENT_NOISE = "gradient_noise"
    TOPOLOGY = "topology"
    TIES = "ties"
    DEPARTURES = "departures"
    DIVISION = "division"
    INITIATOR = "initiator"
    STATISTICS = "statistics"
    SHUFFLE = "shuffle"
    SCORED = "scored"
    MEASURES = "measures"
    TRANSFORMS = "transforms"
    PROJECTION = "projection"
    DRAWS = "draws"
    SERVER = "server"
    REPLAY_START = "replay_start"
    DISTANCE_SAMPLES = "distance_samples"
    DONORS = "donors"


Function = TypeVar("Function", bound=Callable[..., Any])

_opened: ContextVar[set[str] | None] = ContextVar("opened", default=None)


@contextmanager
def opened_streams() -> Iterator[set[str]]:
    """Collect the purposes of the streams that this thread opens in a `with` block."""
    purposes: set[str] = set()
    token = _opened.set(purposes)
    try:
        yield purposes
    finally:
        _opened.reset(token)


def cached_draws(maxsize: int) -> Callable[[Function], Function]:
    """Like `lru_cache`, for a function that draws. `opened_streams` also notices a call that the cache answers."""

    def decorate(function: Function) -> Function:
        cached = lru_cache(maxsize)(function)

        @wraps(function)
        def noted(*arguments: Any, **options: Any) -> Any:
            _note_stream(function.__name__)
            return cached(*arguments, **options)

        return cast(Function, noted)

    return decorate


def _note_stream(purpose: str) -> None:
    if (purposes := _opened.get()) is not None:
        purposes.add(purpose)


def _seed_sequence(seed: int, purpose: str, index: tuple[int, ...]) -> np.random.SeedSequence:
    _note_stream(purpose)
    # Use a checksum of the purpose instead of its position, so that adding a purpose leaves other streams unchanged.
    return np.random.SeedSequence(seed, spawn_key=(zlib.crc32(purpose.encode()), *index))


def stream(seed: int, purpose: Purpose, *index: int) -> np.random.Generator:
    """Return a new generator at the start of the stream named (seed, purpose, index…)."""
    return np.random.Generator(np.random.PCG64(_seed_sequence(seed, purpose, index)))


def shared_rng(seed: int, name: str, *numbers: int) -> np.random.Generator:
    """Return a new generator that gives the same numbers on every worker, as in `shared_rng(w.seed, "pairs", w.round)`.

    Args:
        seed: The seed of the run.
        name: What is drawn. Streams with different names are independent.
        *numbers: Non-negative integers that select a stream of this name, such as the round.
    """
    return np.random.Generator(np.random.PCG64(_seed_sequence(seed, name, numbers)))


def key(seed: int, purpose: Purpose, *index: int) -> int:
    """Return a signed 64-bit key for the named stream, for the counter-based draws of `problems.counter_random`."""
    return int(_seed_sequence(seed, purpose, index).generate_state(1, np.uint64).view(np.int64)[0])


Draw = Callable[["np.random.Generator", int], "np.ndarray"]
"""A function that draws a given number of values from a generator."""


class Blocks:
    """An endless sequence of float64 blocks, drawn from a named stream with any distribution.

    Between blocks, only the packed state of the generator is stored, which takes less than a tenth of the memory of the
    generator itself. Before the first block, only the stream's name is stored.
    """

    __slots__ = ("_size", "_start")

    def __init__(self, seed: int, purpose: Purpose, *index: int):
        self._start: tuple[Any, ...] | bytes = (seed, purpose, *index)
        self._size = FIRST_BLOCK

    def take(self, draw: Draw) -> np.ndarray:
        """Draw the next block."""
        start = self._start
        generator = _unpack_generator(start) if isinstance(start, bytes) else stream(*start)
        block = np.ascontiguousarray(draw(generator, self._size), dtype=np.float64)
        self._start = _pack_generator(generator)
        self._size = min(GROWTH * self._size, LARGEST_BLOCK)
        return block


@cache
def _placeholder_seed() -> Any:
    """Return a placeholder seed for a generator whose state is overwritten immediately."""
    from numpy.random.bit_generator import ISeedSequence

    class Unseeded(ISeedSequence):
        def generate_state(self, n_words: int, dtype: Any = np.uint32) -> np.ndarray:
            return np.zeros(n_words, dtype)

    return Unseeded()


WORD = 16
FLOAT = 8
"""The size in bytes of an integer in the generator's state, and of a drawn number."""


def _pack_generator(generator: np.random.Generator) -> bytes:
    """Pack a PCG64 generator into bytes: its state, its increment, and the buffered 32-bit half of a draw, if any."""
    full_state: Any = generator.bit_generator.state
    numbers: dict[str, int] = full_state["state"]
    state = numbers["state"].to_bytes(WORD, "little") + numbers["inc"].to_bytes(WORD, "little")
    return state + full_state["uinteger"].to_bytes(WORD, "little") if full_state["has_uint32"] else state


def _unpack_generator(state: bytes) -> np.random.Generator:
    number, increment, *left = (int.from_bytes(state[at : at + WORD], "little") for at in range(0, len(state), WORD))
    bits = np.random.PCG64(_placeholder_seed())
    bits.state = {
        "bit_generator": "PCG64",
        "state": {"state": number, "inc": increment},
        "has_uint32": len(left),
        "uinteger": left[0] if left else 0,
    }
    return np.random.Generator(bits)


def draw_uniform(generator: np.random.Generator, count: int) -> np.ndarray:
    """Draw uniform numbers in [0, 1)."""
    return generator.random(count)


def in_blocks(draw: Draw, seed: int, purpose: Purpose, *index: int) -> Iterator[float]:
    """Yield endless Python floats from a named stream, at about 50 ns each; a single scipy call takes 50 µs."""
    blocks = Blocks(seed, purpose, *index)
    while True:
        yield from memoryview(blocks.take(draw))  # type: ignore[arg-type]


class PeerRandom(Blocks):
    """A per-worker stream of uniform numbers in [0, 1) that decide whether it communicates, and with which peer.

    Blocks are stored as bytes because there may be a million workers, and a numpy array of 32 numbers takes 25% more
    memory.

    It also has the other methods of a `numpy.random.Generator`, such as `choice`, `integers` and `normal`. They draw
    from a second stream, so they do not change the peers that a worker chooses.
    """

    __slots__ = ("_block", "_generator", "_position", "_seed", "_worker")

    def __init__(self, seed: int, worker: int):
        super().__init__(seed, Purpose.PEERS, worker)
        self._block = b""
        self._position = 0
        self._seed = seed
        self._worker = worker
        self._generator: np.random.Generator | None = None

    def random(self, size: Any = None) -> Any:
        """Return the next number, or an array of this `size`."""
        if size is not None:
            return self._other_draws().random(size)
        number = self._next_number()
        self._position += 1
        return number

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        if not hasattr(np.random.Generator, name):
            raise AttributeError(
                f"`w.rng` has no method '{name}': it has those of a numpy.random.Generator, such as `w.rng.random()`, "
                "`integers`, `choice`, `normal` and `permutation`"
            )
        return getattr(self._other_draws(), name)

    def _other_draws(self) -> np.random.Generator:
        if self._generator is None:
            self._generator = stream(self._seed, Purpose.DRAWS, self._worker)
        return self._generator

    def ahead_until(self, probability: float) -> tuple[int, bool]:
        """Look ahead for the first number below `probability`, without consuming any numbers.

        Returns:
            `(count, True)` if the current block has such a number, where `count` is the number of draws up to and
                including it. Otherwise `(count, False)`, where `count` is the number of draws left in the block, at
                least one.
        """
        if self._next_number() < probability:
            return 1, True
        below = np.frombuffer(self._block)[self._position :] < probability
        first = int(below.argmax())
        return (first + 1, True) if below[first] else (len(below), False)

    def skip(self, count: int) -> None:
        """Consume the next `count` numbers, which must be in the current block."""
        self._position += count

    def _next_number(self) -> float:
        """Return the next number without consuming it, drawing a new block if necessary."""
        if FLOAT * self._position == len(self._block):
            self._block = self.take(draw_uniform).tobytes()
            self._position = 0
        number: float = struct.unpack_from("d", self._block, FLOAT * self._position)[0]
        return number
