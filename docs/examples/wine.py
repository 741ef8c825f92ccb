"""The model, loss and metric that wine.yaml names."""

import torch
from sklearn.metrics import f1_score
from torch import nn
from torch.nn.functional import cross_entropy


def model(input_shape: tuple[int, ...], classes: int, width: int = 16) -> nn.Module:
    """Return the model. gossim passes `input_shape` and `classes`; `width` comes from the scenario."""
    layers = nn.Linear(input_shape[0], width), nn.Tanh(), nn.LayerNorm(width)
    return nn.Sequential(*layers, nn.Linear(width, classes))


def smoothed(outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
    return cross_entropy(outputs, targets, label_smoothing=0.1)


def f1(outputs: torch.Tensor, targets: torch.Tensor) -> float:
    """Return one number, given all test samples at once."""
    return float(f1_score(targets.cpu(), outputs.argmax(dim=1).cpu(), average="macro"))
