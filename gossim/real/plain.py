"""What is sent and stored as plain data: JSON for named tuples of a few known types, and bytes for vectors."""

from __future__ import annotations

import json
from functools import lru_cache
from typing import Any

import torch

from ..algorithms._blocks import Blocks
from ..execute.functions import FUNCTIONS
from ..program import Apply, Combine, Grad, Probe
from ..sim.state.probe_stats import ByWorker, ProbeStats

TYPES = {kind.__name__: kind for kind in (*FUNCTIONS, Blocks, Grad, Combine, Apply, Probe, ProbeStats, ByWorker)}

to_json = json.JSONEncoder(separators=(",", ":"), default=lambda number: number.item(), check_circular=False).encode


def encoded(value: Any) -> Any:
    """Return what JSON can hold of a value, such that `decoded` gives it back."""
    if isinstance(value, tuple):
        return {"()": [type(value).__name__, *map(encoded, value)]}
    return value


def decoded(data: Any) -> Any:
    if not (isinstance(data, dict) and "()" in data):
        return data
    name, *fields = map(decoded, data["()"])
    return tuple(fields) if name == "tuple" else TYPES[name](*fields)


def raw(vector: torch.Tensor) -> memoryview:
    return vector.cpu().numpy().ravel().view("uint8").data


@lru_cache(maxsize=8)
def filling(size_bytes: int) -> memoryview:
    return memoryview(bytearray(size_bytes))


def packed(vector: torch.Tensor, size_bytes: int) -> tuple[list[int], memoryview]:
    """Return a layout and bytes for a vector. If it is larger than `size_bytes`, zeros are left out.

    The layout is its length, the number of values, and the place of the first, or -1 if their places follow them.
    """
    if vector.nbytes <= size_bytes:
        return [len(vector), len(vector), 0], raw(vector)
    places = vector.nonzero().flatten()
    first, end = (int(places[0]), int(places[-1]) + 1) if len(places) else (0, 0)
    if end - first <= 2 * len(places) or end >= 2**31:
        return [len(vector), end - first, first], raw(vector[first:end])
    return [len(vector), len(places), -1], memoryview(bytearray().join([raw(vector[places]), raw(places.int())]))


def unpacked(layout: list[int], data: memoryview, like: torch.Tensor) -> torch.Tensor:
    """Return the vector of `packed`, with the type and device of another."""
    length, count, first = layout
    if 0 < count == length:
        whole = torch.frombuffer(data, dtype=like.dtype)
        return whole.to(like.device, copy=whole.data_ptr() % 64 > 0)  # rounding may depend on the alignment
    vector, size = torch.zeros(length, dtype=like.dtype), count * like.itemsize
    if count:
        values = torch.frombuffer(data[:size], dtype=like.dtype)
        if first < 0:
            vector[torch.frombuffer(data[size:], dtype=torch.int32)] = values
        else:
            vector[first : first + count] = values
    return vector.to(like.device)
