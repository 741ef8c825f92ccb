"""Byte-level language modeling: every byte of a text is a token, and the model predicts the next one."""

from __future__ import annotations

from typing import ClassVar

import numpy as np

from ...base.errors import InputError
from ...base.validation.fields import Count
from ..task import Task
from ._base import TEST_SHARE, ReadSpec
from ._dataset import Dataset


class BytesSpec(ReadSpec):
    """A text cut into sequences of `context` bytes. The target at each position is the next byte.

    Attributes:
        context: The length of each sequence, in bytes. Each byte is one token.
    """

    task: ClassVar[Task] = "tokens"
    classes: ClassVar[int] = 256
    context: Count

    @property
    def shape(self) -> tuple[int, ...]:
        return (self.context,)


def windows(location: str, text: np.ndarray, context: int) -> Dataset:
    """Hold out the last 20% of a text, rounded up, and cut both splits into non-overlapping sequences.

    Args:
        location: The source of the text, used as the prefix of error messages.
        text: The bytes of the text, `(n,)`, uint8.
        context: The sequence length.

    Raises:
        InputError: If a split is too short for one sequence.
    """
    held_out = -(-len(text) * round(100 * TEST_SHARE) // 100)
    parts: list[np.ndarray] = []
    for name, part in (("training", text[: len(text) - held_out]), ("test", text[len(text) - held_out :])):
        count = (len(part) - 1) // context
        if count < 1:
            raise InputError(
                f"{location}: has {len(text):,} bytes, of which {len(part):,} are in the {name} split; with "
                f"problem.data.context = {context}, one sample needs {context + 1:,}"
            )
        used = count * context
        parts += [part[:used].reshape(count, context), part[1 : used + 1].reshape(count, context)]
    train_x, train_y, test_x, test_y = parts
    return Dataset(train_x, train_y, test_x, test_y, classes=256, label_range=(0, 255))
