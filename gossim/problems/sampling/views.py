"""Shift, crop and flip many images at once, each in its own way, with a single gather."""

from __future__ import annotations

import numpy as np
import torch

from ..data._augment import Views
from ..device import numbers_like, upload


def apply_views(settings: Views, images: torch.Tensor, views: np.ndarray) -> torch.Tensor:
    """Transform images `(..., channels, height, width)`.

    Args:
        settings: The augmentation.
        images: The stored images.
        views: A non-negative number for each image, `(...)`. Its lowest digits, in the mixed radix of
            `Augment.choices`, select the transforms.
    """
    augment = settings.augment
    height, width = images.shape[-2:]
    digits = []
    for count in augment.choices(images.shape[-3:]):
        views, digit = np.divmod(views, count)
        digits.append(digit[..., None])
    flipped, left, top, right, down = digits
    steps_down, steps_right = (np.arange(side) for side in augment.shape_of(images.shape[-3:])[1:])
    rows = top - augment.padding + steps_down
    columns = left - augment.padding + np.where(flipped, steps_right[::-1], steps_right)

    def outer(first: np.ndarray, second: np.ndarray) -> tuple[torch.Tensor, torch.Tensor]:
        on_rows, on_columns = (upload(part, images.device) for part in (first, second))
        return on_rows[..., None, :, None], on_columns[..., None, None, :]

    row, column = outer((rows - down + augment.shift) % height, (columns - right + augment.shift) % width)
    positions = (row * width + column).flatten(-2)
    flat = images.flatten(-2)
    out = flat.gather(-1, positions.expand(*flat.shape[:-1], -1)).unflatten(-1, (len(steps_down), len(steps_right)))
    if not augment.padding:
        return out
    row, column = outer((rows >= 0) & (rows < height), (columns >= 0) & (columns < width))
    return torch.where(row & column, out, numbers_like(out, settings.black)[:, None, None])


def center_view(settings: Views, images: torch.Tensor) -> torch.Tensor:
    """Return the center crop of images, neither shifted nor flipped."""
    augment = settings.augment
    if augment.crop is None:
        return images
    flips, lefts, tops, shifts, _ = augment.choices(images.shape[-3:])
    top = tops // 2 - augment.padding
    left = lefts // 2 - augment.padding
    if min(top, left) >= 0 and max(top, left) + augment.crop <= min(images.shape[-2:]):
        return images[..., top : top + augment.crop, left : left + augment.crop]
    view = flips * (lefts // 2 + lefts * (tops // 2 + tops * augment.shift * (1 + shifts)))
    return apply_views(settings, images, np.full(images.shape[:-3], view))
