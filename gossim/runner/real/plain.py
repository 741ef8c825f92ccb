"""Serialization without pickle: JSON for a fixed set of named tuples, and raw bytes for vectors."""

from __future__ import annotations

import json
from functools import lru_cache
from typing import Any

import torch

from ...algorithms._blocks import Blocks
from ...numeric.functions import FUNCTIONS
from ...program import Apply, Combine, Grad, Probe
from ...program.piecewise import Piece
from ...timing.state.probe_stats import ByWorker, ProbeStats

TYPES = {kind.__name__: kind for kind in (*FUNCTIONS, Blocks, Piece, Grad, Combine, Apply, Probe, ProbeStats, ByWorker)}

to_json = json.JSONEncoder(separators=(",", ":"), default=lambda number: number.item(), check_circular=False).encode


def encoded(value: Any) -> Any:
    """Return a JSON-compatible form of a value, which `decoded` converts back."""
    if isinstance(value, tuple):
        return {"()": [type(value).__name__, *map(encoded, value)]}
    return value


def decoded(data: Any) -> Any:
    if not (isinstance(data, dict) and "()" in data):
        return data
    name, *fields = map(decoded, data["()"])
    return tuple(fields) if name == "tuple" else TYPES[name](*fields)


def raw_bytes(vector: torch.Tensor) -> memoryview:
    return vector.cpu().numpy().ravel().view("uint8").data


@lru_cache(maxsize=8)
def padding(size_bytes: int) -> memoryview:
    """Return a shared buffer of zero bytes."""
    return memoryview(bytearray(size_bytes))


def pack(vector: torch.Tensor, size_bytes: int) -> tuple[list[int], memoryview]:
    """Return the layout and the bytes of a vector. If it is larger than `size_bytes`, zeros are omitted.

    The layout is [length, number of stored values, index of the first stored value]. The index is -1 in the sparse
    format, in which the values are followed by their indices.
    """
    if vector.nbytes <= size_bytes:
        return [len(vector), len(vector), 0], raw_bytes(vector)
    indices = vector.nonzero().flatten()
    first, end = (int(indices[0]), int(indices[-1]) + 1) if len(indices) else (0, 0)
    if end - first <= 2 * len(indices) or end >= 2**31:
        return [len(vector), end - first, first], raw_bytes(vector[first:end])
    data = bytearray().join([raw_bytes(vector[indices]), raw_bytes(indices.int())])
    return [len(vector), len(indices), -1], memoryview(data)


def unpack(layout: list[int], data: memoryview, like: torch.Tensor) -> torch.Tensor:
    """Reconstruct a vector from the result of `pack`, with the dtype and device of `like`."""
    length, count, first = layout
    if 0 < count == length:
        dense = torch.frombuffer(data, dtype=like.dtype)
        return dense.to(like.device, copy=dense.data_ptr() % 64 > 0)  # rounding may depend on the alignment
    vector = torch.zeros(length, dtype=like.dtype)
    size = count * like.itemsize
    if count:
        values = torch.frombuffer(data[:size], dtype=like.dtype)
        if first < 0:
            vector[torch.frombuffer(data[size:], dtype=torch.int32)] = values
        else:
            vector[first : first + count] = values
    return vector.to(like.device)
