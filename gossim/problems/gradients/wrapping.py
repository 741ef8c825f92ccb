"""Detect a model whose arithmetic wraps around on narrow integers, as `x - 128` does on bytes.

Such a model gives one output for int64 and for floats, and another for the narrow dtype. A model that scales its input
according to the dtype also differs, but on every input except 0, whereas wrapping spares some values.
"""

from __future__ import annotations

from typing import Any

import torch
from torch import nn

from ...base.process.call_cache import warn_once
from ...base.process.global_rng import seeded
from ..sampling.samples import Inputs, Samples, map_inputs
from ..tolerance import is_close
from .objective import Convention, tensors_in

SPARED_VALUES = (1, 100, 129, 200)
"""At least one of these inputs stays within the range of a byte under the usual shifts and factors."""


def without_wrapping(
    convention: Convention, network: nn.Module, samples: Samples, inputs: Inputs, targets: torch.Tensor
) -> Convention:
    """Return the convention in which the model gets int64 for each input on which it would wrap around."""

    def outputs(batch: Inputs, key: str, dtype: torch.dtype) -> list[torch.Tensor] | None:
        dtypes = dict(convention.dtypes) | {key: str(dtype).removeprefix("torch.")}
        try:
            with seeded(0, samples.device):
                trial = convention._replace(dtypes=tuple(dtypes.items()))
                return list(tensors_in(trial.call(network, map_inputs(torch.clone, batch), targets)))
        except Exception:  # a custom model may raise anything for a dtype that it does not expect
            return None

    kept = []
    for key, name in convention.dtypes:
        narrow: torch.dtype = getattr(torch, name)
        wide = outputs(inputs, key, torch.int64)
        is_scaled = not _agree(wide, outputs(inputs, key, samples.dtype))
        if is_scaled or _agree(wide, outputs(inputs, key, narrow)):
            kept.append((key, name))
            continue

        constants = (_filled(inputs, key, min(value, torch.iinfo(narrow).max)) for value in SPARED_VALUES)
        if any(_agree(outputs(batch, key, torch.int64), outputs(batch, key, narrow)) for batch in constants):
            subject = f"the input '{key}'" if isinstance(inputs, dict) else "its input"
            warn_once(
                f"problem.model: its arithmetic wraps around on {name}, so it gets {subject} as int64; "
                "to compute the same in a plain PyTorch loop, begin `forward` with `x = x.long()`"
            )
        else:
            kept.append((key, name))
    return convention._replace(dtypes=tuple(kept))


def _filled(inputs: Any, key: str, value: int) -> Inputs:
    if isinstance(inputs, dict):
        return inputs | {key: torch.full_like(inputs[key], value)}
    return torch.full_like(inputs, value)


def _agree(first: list[torch.Tensor] | None, second: list[torch.Tensor] | None) -> bool:
    if first is None or second is None or [each.shape for each in first] != [each.shape for each in second]:
        return False
    return all(is_close(one.double(), other.double()) for one, other in zip(first, second, strict=True))
