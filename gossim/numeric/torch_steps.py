"""Execute the steps of a user's PyTorch optimizer."""

from __future__ import annotations

from collections.abc import Sequence

import torch

from ..base.process.call_cache import call_cache
from ..optimizers.copied import template_of
from ..optimizers.from_torch import TorchStep
from ..optimizers.template import Stepper


def write_torch_step(function: TorchStep, out: torch.Tensor, _: object, operands: Sequence[torch.Tensor]) -> None:
    """Write one result of a step into `out`. The step is taken only if it was not the last one."""
    inputs = function.inputs
    name = inputs.settings.name
    key = name, id(inputs.shapes), out.dtype, out.device
    *rows, gradient = operands
    with torch.inference_mode(False):
        kept_key, stepper = call_cache().get(Stepper, (None, None))  # only one, because it is as large as a worker
        if kept_key != key:
            stepper = Stepper(template_of(name), inputs.settings.state, inputs.shapes, out)
            call_cache()[Stepper] = key, stepper
        if stepper.last is not inputs:
            stepper.last = None
            stepper.step(inputs.hyperparameters, inputs.scalars, gradient, rows)
            stepper.last = inputs
    out.copy_(stepper.rows[function.output])


def torch_step(functions: Sequence[TorchStep], *operands: torch.Tensor) -> torch.Tensor:
    out = torch.empty_like(operands[0])
    for index in sorted(range(len(functions)), key=lambda index: id(functions[index].inputs)):
        write_torch_step(functions[index], out[index], None, [rows[index] for rows in operands])
    return out
