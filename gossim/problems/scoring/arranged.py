"""Arrange the outputs and targets of a batch for the built-in metrics, whatever shapes the loss has accepted."""

from __future__ import annotations

import torch

from ..data._targets import IGNORED
from .losses import CustomLoss
from .metrics import BINARY_LOSS

Pair = tuple[torch.Tensor, torch.Tensor]


def as_classes(outputs: torch.Tensor, targets: torch.Tensor, loss: CustomLoss) -> Pair | None:
    """Return scores with the classes in the last dimension, and labels. Returns None for other outputs."""
    if binary := BINARY_LOSS.match(loss.name):
        logits = outputs if binary[2] else outputs.logit()
        return torch.stack([torch.zeros_like(logits), logits], dim=-1), (targets > 0.5).long()
    if outputs.dim() < 2 or outputs.shape[1] == 1:
        return None
    scores = outputs.movedim(1, -1)  # PyTorch has the classes in dimension 1
    if targets.shape == outputs.shape and loss.ignored is not None:  # class probabilities
        return scores, targets.argmax(dim=1)
    if targets.is_floating_point() or targets.shape != scores.shape[:-1]:
        return None
    labels = without_ignored(targets.long(), loss)
    return (scores, labels) if labels.max() < scores.shape[-1] else None


def as_numbers(outputs: torch.Tensor, targets: torch.Tensor) -> Pair | None:
    """Return both as `(samples, targets)`, or None if they differ in size."""
    if outputs.numel() != targets.numel() or not outputs.dim():
        return None
    return outputs.reshape(len(targets), -1), targets.reshape(len(targets), -1).to(outputs.dtype)


def without_ignored(labels: torch.Tensor, loss: CustomLoss) -> torch.Tensor:
    return labels if loss.ignored is None else labels.masked_fill(labels == loss.ignored, IGNORED)
