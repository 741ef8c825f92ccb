"""The settings of image augmentation. `problems.sampling.views` applies them."""

from __future__ import annotations

import math
from typing import Any, NamedTuple

from pydantic import model_validator

from ...base.validation.fields import Count, Frozen, Index
from ...base.validation.violations import broken_at, rule_error


class Augment(Frozen):
    """Random transforms of each training image, drawn again in every minibatch: a shift, then a crop, then a flip.

    Attributes:
        shift: The maximum number of pixels by which the image is rolled along each axis, as by `torch.roll`.
        padding: The number of black pixels that are added on each side before the crop.
        crop: Crops a square of this side length in pixels, at a random position, as in torchvision's `RandomCrop(crop,
            padding)`. The default is the side length of the image. Evaluation uses the center crop.
        flip: Whether the image is flipped horizontally with probability 1/2.
        evaluation: Whether the images are also transformed for evaluation. Each image then gets the same transform in
            every evaluation.
    """

    shift: Index = 0
    padding: Index = 0
    crop: Count | None = None
    flip: bool = False
    evaluation: bool = False

    @model_validator(mode="before")
    @classmethod
    def _require_mapping(cls, value: Any) -> Any:
        if not isinstance(value, dict | Augment):
            raise rule_error("must be a mapping, such as {crop: 32, padding: 4, flip: true} or {shift: 2}")
        return value

    def require_fits(self, side: int) -> None:
        """Raise a validation error unless the transforms suit square images of this side length."""
        if self.shift > side // 2:
            raise broken_at(("augment", "shift"), self.shift, f"must be at most {side // 2}, half of the image's side")
        if self.padding >= side:
            raise broken_at(("augment", "padding"), self.padding, f"must be less than {side}, the image's side")
        if self.crop is not None and not side // 2 <= self.crop <= side + 2 * self.padding:
            rule = f"is the side of the crop, and must be from {side // 2} to {side + 2 * self.padding}"
            raise broken_at(("augment", "crop"), self.crop, f"{rule}; for a margin, set padding")

    def shape_of(self, image: tuple[int, ...]) -> tuple[int, ...]:
        """Return the shape of the transformed image."""
        return (image[0], self.crop, self.crop) if self.crop else image

    def choices(self, image: tuple[int, ...]) -> tuple[int, ...]:
        """Return the number of flips, left edges, top edges, horizontal shifts and vertical shifts."""
        top, left = (side + 2 * self.padding - (self.crop or side) + 1 for side in image[1:])
        return 1 + self.flip, left, top, 2 * self.shift + 1, 2 * self.shift + 1


class Views(NamedTuple):
    """The augmentation of a loaded data set.

    Attributes:
        augment: The transforms.
        black: The value of a black pixel in each channel.
        keyed: Whether the transforms have their own random stream. CIFAR's defaults are drawn with the sample.
    """

    augment: Augment
    black: tuple[float, ...]
    keyed: bool = True

    def count_for(self, image: tuple[int, ...]) -> int | None:
        """Return the `views` of `Minibatches`."""
        return None if self.keyed else math.prod(self.augment.choices(image))
