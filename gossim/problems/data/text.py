"""Custom data from a text file, tokenized by byte."""

from __future__ import annotations

import codecs
import os
from typing import ClassVar, Literal

import numpy as np

from ...base.errors import InputError
from ...base.validation.fields import FileName
from ._arrays import file_version, require_readable
from ._bytes import BytesSpec, windows
from ._dataset import Dataset
from ._targets import MAPPED_TOKENS


class Text(BytesSpec):
    """A text file for next-byte prediction, cut into sequences of `context` bytes.

    Each byte is a token from 0 to 255. The last 20% of the bytes are the test split. Each split is cut into
    non-overlapping sequences. At each position, the target is the next byte. A remainder that is too short for a
    sequence is dropped. A file of more than 4 MiB is memory-mapped.

    Attributes:
        file: The path of the text file, which is read as bytes.
    """

    name: Literal["text"] = "text"
    file: FileName
    KEY: ClassVar[str] = "problem.data.file"

    def version(self) -> object:
        return file_version(self.file)

    def load(self) -> Dataset:
        require_readable(self.file)
        is_large = os.path.getsize(self.file) > MAPPED_TOKENS
        content = np.memmap(self.file, np.uint8, "r") if is_large else np.fromfile(self.file, dtype=np.uint8)
        if content[:2].tobytes() in (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE):
            raise InputError(
                f"{self.file}: is in UTF-16, where many bytes are 0 and trivial to predict; save it in UTF-8"
            )
        return windows(self.file, content, self.context)
