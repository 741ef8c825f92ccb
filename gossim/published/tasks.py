"""The objectives of published experiments, as losses for the model `objective`, and their networks.

Scenarios that users have copied name these functions, so their names and parameters are stable.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from functools import lru_cache

import torch

from ..base.errors import InputError


def random_quadratic(
    x: torch.Tensor,
    worker: int,
    workers: int,
    seed: int,
    training: bool,
    heterogeneity: float,
    distance: float = 1.0,
    singular_values: Sequence[float] = (0.5, 1.0),
    noise: float = 0.0,
) -> torch.Tensor:
    """Return ‖A_m (x − x⋆_m)‖², minus its value at the common optimum, so that the workers' mean is f(x) − f⋆.

    Args:
        x: The parameters, `(dim,)`.
        worker: The index m.
        workers: The number of workers.
        seed: The seed from which the task is drawn. The source draws the same task from it.
        training: Whether the loss is for a gradient.
        heterogeneity: ζ², the mean of ‖A_mᵀA_m (x⋆ − x⋆_m)‖² at the common optimum x⋆. These are half the gradients.
        distance: The norm of x⋆.
        singular_values: The smallest and the largest singular value of each A_m. The others are evenly spaced.
        noise: The root mean square norm of the normal noise that is added to a gradient.

    Source: Vogels et al. 2021, arXiv:2110.04175, as defined by the authors' public code (epfml/relaysgd).
    """
    _require_non_negative(heterogeneity=heterogeneity, distance=distance, noise=noise)
    if not (isinstance(singular_values, Sequence) and len(singular_values) == 2 and min(singular_values) > 0):
        raise InputError(f"singular_values = {singular_values!r}: must be two numbers > 0, [smallest, largest]")
    if heterogeneity and workers == 1:
        raise InputError(f"heterogeneity = {heterogeneity!r}: must be 0 for one worker")
    task = _draw_quadratics(workers, len(x), seed, heterogeneity, distance, *singular_values)
    curvature = task[0][worker].to(x)
    slope = task[1][worker].to(x)
    optimum = task[2].to(x)
    offset = x - optimum
    loss = offset @ (curvature @ offset + 2 * slope)
    return loss + noise / math.sqrt(len(x)) * (torch.randn_like(x) @ x) if training and noise else loss


@lru_cache(maxsize=16)
def _draw_quadratics(
    workers: int, dim: int, seed: int, heterogeneity: float, distance: float, smallest: float, largest: float
) -> tuple[torch.Tensor, torch.Tensor, torch.Tensor]:
    """Return A_mᵀA_m `(workers, dim, dim)`, A_mᵀA_m (x⋆ − x⋆_m) `(workers, dim)` and x⋆ `(dim,)`."""
    generator = torch.Generator().manual_seed(seed)  # not a stream of gossim: the draws must be those of the source
    matrices, optima, direction = (
        torch.randn(shape, generator=generator, dtype=torch.float64)
        for shape in ((workers, dim, dim), (workers, dim, 1), (dim,))
    )
    axes = torch.linalg.svd(matrices).Vh
    curvatures = axes.mT @ (torch.linspace(smallest, largest, dim, dtype=torch.float64)[:, None] ** 2 * axes)
    common = torch.linalg.solve(curvatures.sum(dim=0), (curvatures @ optima).sum(dim=0))
    slopes = (curvatures @ (common - optima))[..., 0]
    scale = (heterogeneity * workers / slopes.square().sum()).sqrt() if heterogeneity else 0.0
    return curvatures, scale * slopes, distance * direction / direction.norm()


def tridiagonal_quadratic(x: torch.Tensor, training: bool, noise: float) -> torch.Tensor:
    """Return f(y) − f⋆ for f(y) = ½ yᵀAy − bᵀy, with A = tridiag(−1, 2, −1)/4 and b = (−¼, 0, …, 0).

    Here y = x + (√dim, 0, …, 0), so the default start x = 0 is that of the source.

    Args:
        x: The parameters, `(dim,)`.
        training: Whether the loss is for a gradient.
        noise: The standard deviation of the normal noise in each coordinate of a gradient.

    Source: Maranjyan, Tyurin, Richtárik 2025, arXiv:2501.16168, as a public replication states it.
    """
    _require_non_negative(noise=noise)
    offset = torch.nn.functional.pad(x + _start_minus_optimum(len(x)).to(x), (1, 1))
    loss = offset.diff().square().sum() / 8
    return loss + noise * (torch.randn_like(x) @ x) if training else loss


@lru_cache(maxsize=4)
def _start_minus_optimum(dim: int) -> torch.Tensor:
    offset = torch.arange(dim, 0, -1, dtype=torch.float64) / (dim + 1)
    offset[0] += math.sqrt(dim)
    return offset


def isotropic_quadratic(x: torch.Tensor, training: bool, copy_dim: int) -> torch.Tensor:
    """Return ½ (aᵀx)² with a new standard normal a, summed over independent copies; at a probe, its mean ½ ‖x‖².

    Args:
        x: The parameters of all copies, `(copies · copy_dim,)`.
        training: Whether the loss is for a gradient.
        copy_dim: The number of parameters of one copy.

    Source: Vogels, Hendrikx, Jaggi 2022, arXiv:2206.03093, as defined by the authors' public code.
    """
    if not isinstance(copy_dim, int) or copy_dim < 1 or len(x) % copy_dim:
        raise InputError(f"copy_dim = {copy_dim!r}: must be an integer that divides dim, {len(x)}")
    if not training:
        return x.square().sum() / 2
    copies = x.view(-1, copy_dim)
    samples = torch.randn_like(copies, dtype=torch.float32)  # several times faster to draw than float64
    return (samples * copies).sum(dim=1).square().sum() / 2


def power_of_choice_mlp(weights_seed: int | None = None) -> torch.nn.Module:
    """Return the perceptron 784-64-30-10 for Fashion-MNIST, with dropout of 0.5 only before the last layer.

    Args:
        weights_seed: The seed of torch from which the initial weights are drawn, as in the source. With None, each
            seed of a run has its own weights.

    Source: `MLP_FMNIST` of peng-ju/Power-of-Choice (8c857a2).
    """
    nn = torch.nn
    with torch.random.fork_rng(devices=[], enabled=weights_seed is not None):
        if weights_seed is not None:
            torch.default_generator.manual_seed(weights_seed)
        hidden = (nn.Linear(784, 64), nn.ReLU(), nn.Linear(64, 30), nn.ReLU())
        return nn.Sequential(nn.Flatten(), *hidden, nn.Dropout(0.5), nn.Linear(30, 10))


def keras_lenet5() -> torch.nn.Module:
    """Return LeNet-5 for MNIST with tanh and average pooling, initialized as in Keras. It has 61,706 parameters.

    Source: `LeNet5` of miketheologitis/FedL-Sync-FDA (b69536ff).
    """
    nn = torch.nn
    model = nn.Sequential(
        *(nn.Conv2d(1, 6, 5, padding=2), nn.Tanh(), nn.AvgPool2d(2)),
        *(nn.Conv2d(6, 16, 5), nn.Tanh(), nn.AvgPool2d(2), nn.Flatten()),
        *(nn.Linear(400, 120), nn.Tanh(), nn.Linear(120, 84), nn.Tanh(), nn.Linear(84, 10)),
    )
    for parameter in model.parameters():
        if parameter.dim() > 1:
            nn.init.xavier_uniform_(parameter)
        else:
            nn.init.zeros_(parameter)
    return model


def _require_non_negative(**numbers: float) -> None:
    for name, number in numbers.items():
        if not isinstance(number, int | float) or not 0 <= number < math.inf:
            raise InputError(f"{name} = {number!r}: must be a number >= 0")
