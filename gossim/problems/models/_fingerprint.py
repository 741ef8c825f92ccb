"""Fingerprints of a model's initial weights.

Initializers such as `normal_` round differently on different processors, and a run may be resumed or distributed
across them. A fingerprint therefore has three parts, separated by spaces: the SHA-256 of the weights, a signature of
the machine's rounding, and a few random projections of the weights. The projections are compared, with a tolerance,
only if the signatures differ.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import cache
from typing import Any

import numpy as np
import torch
from torch import nn

from ...base.process.global_rng import GLOBAL_RNG_LOCK
from ..threads import one_thread
from ..tolerance import dense_parts

PROJECTIONS = 4

TOLERANCE = 1e-4
"""The largest difference between projections that counts as rounding. It approximates a tensor's relative change."""

BLOCK = 2**16
"""The number of elements that are converted and projected at a time."""


def fingerprint(build: Callable[[], nn.Module]) -> str:
    """Build a model and return the fingerprint of its tensors."""
    digest = hashlib.sha256()
    projections = np.zeros(PROJECTIONS)
    random = np.random.default_rng(0)
    directions = torch.from_numpy(random.standard_normal((PROJECTIONS, BLOCK), np.float32))

    with (
        GLOBAL_RNG_LOCK,
        filled_memory(),
        np.errstate(over="ignore"),
        one_thread(),
    ):  # `orthogonal_`, for example, depends on the number of threads
        for tensor in _tensors(build()):
            digest.update(f"{tuple(tensor.shape)} {tensor.dtype} {tensor.requires_grad}".encode())
            projected = np.zeros(PROJECTIONS)
            squares = 0.0
            for block in _blocks(tensor):
                digest.update(block.data)
                values = torch.from_numpy(block.astype(np.float32)).nan_to_num_()
                values = values.abs().log1p_().copysign_(values)  # keeps the squares finite
                projected += random.choice((-1, 1), PROJECTIONS) * (directions[:, : len(values)] @ values).numpy()
                squares += float(values @ values)
            norm = np.sqrt(squares) or 1.0
            projections += projected / norm + random.standard_normal(PROJECTIONS) * (
                np.log(norm) + tensor.requires_grad
            )

        return " ".join([digest.hexdigest(), _rounding_signature(), *(f"{value:.7f}" for value in projections)])


def tensor_digests(network: nn.Module) -> dict[str, bytes]:
    """Return the SHA-256 of each parameter and buffer, by name."""
    digests = {}
    for name, tensor in (*network.named_parameters(), *network.named_buffers()):
        digest = hashlib.sha256()
        for block in _blocks(tensor):
            digest.update(block.data)
        digests[name] = digest.digest()
    return digests


def same_weights(first: str, second: str) -> bool:
    """Return whether two fingerprints describe the same weights. A malformed fingerprint matches nothing."""
    try:
        (digest, machine, *projections), (other_digest, other_machine, *others) = first.split(), second.split()
        distance = max(abs(float(one) - float(other)) for one, other in zip(projections, others, strict=True))
    except ValueError:
        return False
    return digest == other_digest or (machine != other_machine and distance <= TOLERANCE)


@contextmanager
def filled_memory() -> Iterator[None]:
    """Make `torch.empty` return constant values, so that a scratch tensor does not change the fingerprint."""
    options: Any = torch.utils.deterministic
    mode = torch.get_deterministic_debug_mode()
    fills = options.fill_uninitialized_memory
    torch.set_deterministic_debug_mode("warn")
    options.fill_uninitialized_memory = True
    try:
        yield
    finally:
        torch.set_deterministic_debug_mode(mode)
        options.fill_uninitialized_memory = fills


def _tensors(value: object, depth: int = 3) -> Iterator[torch.Tensor]:
    """Yield a model's parameters, buffers and other tensor or array attributes, also from nested containers."""
    if isinstance(value, torch.Tensor):
        yield value
    elif isinstance(value, np.ndarray) and value.dtype.kind in "biuf":
        yield torch.from_numpy(value.astype(np.float64))
    elif isinstance(value, nn.Module) and depth:
        for module in value.modules():
            for name, attribute in sorted(vars(module).items()):
                if name != "_modules":
                    yield from _tensors(attribute, depth - 1)
    elif isinstance(value, dict | list | tuple) and depth:
        for item in value.values() if isinstance(value, dict) else value:
            yield from _tensors(item, depth - 1)


def _blocks(tensor: torch.Tensor) -> Iterator[np.ndarray]:
    """Yield the contents of a tensor of any layout and type as real arrays of at most BLOCK elements."""
    for part in dense_parts(tensor):
        part = part.cpu()
        if part.is_complex():
            part = torch.view_as_real(part.resolve_conj())
        for block in part.flatten().split(BLOCK):
            wide = block.float() if block.element_size() < 4 else block  # NumPy lacks bfloat16
            yield np.ascontiguousarray(wide.numpy(force=True))


@cache
def _rounding_signature() -> str:
    """Return a digest of this machine's results for the operations that initializers use."""
    x = torch.randn(64, 64, generator=torch.Generator().manual_seed(0), dtype=torch.float32, device="cpu")
    results = x, x @ x, torch.linalg.qr(x).Q, x.sin(), x.exp(), x.tanh().erfinv()
    digest = hashlib.sha256(torch.stack(results).numpy().tobytes())
    digest.update(torch.backends.cpu.get_cpu_capability().encode())
    return digest.hexdigest()[:8]
