"""Measure the cost of a model's gradient: its FLOPs, and its wall time on this machine."""

from __future__ import annotations

import statistics
import time
from collections.abc import Callable

import numpy as np
import torch
from torch import nn
from torch.nn.attention import SDPBackend, sdpa_kernel
from torch.utils.flop_counter import FlopCounterMode

from ..base.errors import InputError
from ..base.process.global_rng import seeded
from .gradients.convention import find_convention
from .gradients.layers import cast_floats, in_train_mode
from .gradients.objective import Objective
from .sampling.samples import Samples
from .scoring.losses import Loss

UNCOUNTED = (nn.RNNBase, nn.Bilinear)
"""Layers whose matrix products PyTorch's FLOP counter misses."""


def _gradient_function(
    network: nn.Module, loss: Loss, samples: Samples, count: int, autocast: torch.dtype | None = None
) -> Callable[[], None]:
    """Return a function that computes one gradient as a plain PyTorch loop does, and synchronizes the device."""
    in_train_mode(cast_floats(network.to(samples.device), samples.dtype))
    objective = Objective(loss, find_convention(network, samples, loss), autocast)
    inputs, targets = samples.batch(np.arange(count) % samples.train.size, np.zeros(count, np.int64))

    def compute() -> None:
        network.zero_grad()
        objective.mean(network, inputs, targets).backward()
        if samples.device.type == "cuda":
            torch.cuda.synchronize(samples.device)

    return compute


def count_flops(network: nn.Module, loss: Loss, samples: Samples, count: int) -> int:
    """Return the FLOPs of the matrix products and convolutions in one gradient on `count` samples.

    Raises InputError if the counter would miss some of them.
    """
    compute = _gradient_function(network, loss, samples, count)
    with seeded(0), sdpa_kernel(SDPBackend.MATH), FlopCounterMode(display=False) as counter:  # fused attention counts 0
        compute()
    missed = next((type(layer).__name__ for layer in network.modules() if isinstance(layer, UNCOUNTED)), None)
    if missed or not counter.get_total_flops():
        raise InputError(
            f"compute.time_s: torch cannot count the operations of {missed or 'this model'}; set flops_per_sample, or "
            "use fixed_s and per_sample_s, which `python -m gossim.measure --scenario` fits"
        )
    return int(counter.get_total_flops())


def time_gradient(
    network: nn.Module, loss: Loss, samples: Samples, count: int, repeats: int, autocast: torch.dtype | None = None
) -> float:
    """Return the median time of one gradient on `count` samples, in seconds, after two warm-up iterations."""
    compute = _gradient_function(network, loss, samples, count, autocast)
    times = []
    with seeded(0):
        for _ in range(2 + repeats):
            begun_s = time.perf_counter()
            compute()
            times.append(time.perf_counter() - begun_s)
    return statistics.median(times[2:])
