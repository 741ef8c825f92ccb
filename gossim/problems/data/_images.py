"""Base class of the built-in image data sets, which can be standardized and augmented."""

from __future__ import annotations

from dataclasses import replace
from typing import Annotated, Any, Self

import numpy as np
from pydantic import PlainValidator, model_validator

from ...base.validation.fields import AS_TUPLE, Frozen, Probability, SomeProbability
from ...base.validation.violations import broken_at, rule_error
from ._augment import Augment, Views
from ._base import DataSpec
from ._dataset import Dataset


class ChannelStatistics(Frozen):
    """The `mean` and the standard deviation `std` of each channel, for pixels from 0 to 1, as in torchvision."""

    mean: Annotated[tuple[Probability, ...], AS_TUPLE]
    std: Annotated[tuple[SomeProbability, ...], AS_TUPLE]


def _standardize(value: Any) -> bool | ChannelStatistics:
    if not isinstance(value, bool | dict | ChannelStatistics):
        raise rule_error("must be true, false, or {mean: [...], std: [...]} with a number for each channel")
    return value if isinstance(value, bool) else ChannelStatistics.model_validate(value)


Standardize = Annotated[Any, PlainValidator(_standardize, json_schema_input_type=bool | ChannelStatistics)]


class ImageSpec(DataSpec):
    """Images with pixels from 0 to 1. Subclasses implement `image_shape` and `read_images`.

    Attributes:
        standardize: Whether each channel is standardized with its mean and standard deviation in the training set.
            To use your own statistics instead, write `{mean: [...], std: [...]}` with one number per channel.
        augment: The random transforms of the training images, such as `{padding: 4, flip: true}`.
    """

    standardize: Standardize = False
    augment: Augment | None = None

    @property
    def image_shape(self) -> tuple[int, int, int]:
        """The shape of a stored image, `(channels, height, width)`."""
        raise NotImplementedError

    def read_images(self) -> Dataset:
        raise NotImplementedError

    @property
    def transforms(self) -> Augment | None:
        """The augmentation that is applied, which may be a default of the data set."""
        return self.augment

    @model_validator(mode="after")
    def _check_sizes(self) -> Self:
        channels, side, _ = self.image_shape
        for key, numbers in self.standardize if isinstance(self.standardize, ChannelStatistics) else ():
            if len(numbers) != channels:
                raise broken_at(("standardize", key), list(numbers), f"must have one number per channel: {channels}")
        if self.augment:
            self.augment.require_fits(side)
        return self

    @property
    def shape(self) -> tuple[int, ...]:
        return self.transforms.shape_of(self.image_shape) if self.transforms else self.image_shape

    @property
    def training_keys(self) -> set[str]:
        return set() if self.augment and self.augment.evaluation else {"augment", "crop"}

    def load(self) -> Dataset:
        data = self.read_images()
        black = np.zeros(self.image_shape[0], np.float32)
        if self.standardize:
            mean, deviation = self._statistics(data.train_x)
            train_x, test_x, black = ((x - mean) / deviation for x in (data.train_x, data.test_x, np.float32(0)))
            data = replace(data, train_x=train_x, test_x=test_x)
        if not self.transforms:
            return data
        return replace(data, views=Views(self.transforms, tuple(black.ravel().tolist()), keyed=bool(self.augment)))

    def _statistics(self, images: np.ndarray) -> tuple[np.ndarray, ...]:
        """Return the mean and the standard deviation, each `(1, channels, 1, 1)`."""
        if isinstance(self.standardize, ChannelStatistics):
            return tuple(np.array(numbers, np.float32).reshape(1, -1, 1, 1) for _, numbers in self.standardize)
        return images.mean(axis=(0, 2, 3), keepdims=True), images.std(axis=(0, 2, 3), keepdims=True)
