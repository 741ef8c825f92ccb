"""CIFAR-10: color images of 32 × 32 pixels in 10 classes."""

from __future__ import annotations

import tarfile
from pathlib import Path
from typing import Annotated, ClassVar, Literal, Self

import numpy as np
from pydantic import model_validator

from ...base.errors import InputError
from ...base.files.atomic import atomic_path, make_folder
from ...base.files.trust import downloader
from ...base.validation.bounds import Bounds
from ...base.validation.fields import FileName
from ...base.validation.violations import broken_at
from ._augment import Augment
from ._dataset import Dataset
from ._images import ImageSpec, Standardize


class CIFAR10(ImageSpec):
    """60,000 color images of 32 × 32 pixels in 10 classes: 50,000 for training, 10,000 for testing.

    The images are read from the binary files in `directory`, or downloaded once to the user's cache. By default, each
    channel is standardized with its mean and standard deviation in the training set.

    By default, training uses random crops of 28 × 28 pixels, and flips them horizontally with probability 1/2.
    Evaluation uses the center crop. The key `augment` replaces these default transforms. With `augment`, the images
    keep their full size unless you ask for a crop. `augment: {padding: 4, flip: true}` is the usual recipe, and
    `augment: {}` turns augmentation off.
    Source: Krizhevsky 2009, "Learning multiple layers of features".

    Attributes:
        directory: The directory with the files of the data set's binary version. By default, gossim downloads the files
            once, and keeps them in your cache directory.
        crop: The side length of the cropped images, in pixels. The default is 28. If you set `augment`, give the size
            there instead.
    """

    TITLE: ClassVar[str] = "CIFAR-10"
    FOLDER: ClassVar[str] = "cifar-10-batches-bin"
    LABEL_BYTES: ClassVar[int] = 1
    URL: ClassVar[str] = "https://www.cs.toronto.edu/~kriz/cifar-10-binary.tar.gz"
    MD5: ClassVar[str] = "c32a1d4ab5d03f1284b67883e8d87530"
    TRAIN_FILES: ClassVar[tuple[str, ...]] = tuple(f"data_batch_{number}.bin" for number in range(1, 6))
    TEST_FILE: ClassVar[str] = "test_batch.bin"

    classes: ClassVar[int] = 10
    train_samples: ClassVar[int] = 50_000
    test_samples: ClassVar[int] = 10_000
    name: Literal["cifar10"] = "cifar10"
    directory: FileName | None = None
    crop: Annotated[int, Bounds("from 16 to 32", ge=16, le=32)] | None = None
    standardize: Standardize = True

    @model_validator(mode="after")
    def _check_crops(self) -> Self:
        if self.crop and self.augment and self.augment.crop not in (None, self.crop):
            raise broken_at(("crop",), self.crop, f"contradicts augment.crop = {self.augment.crop}; remove one")
        return self

    @property
    def image_shape(self) -> tuple[int, int, int]:
        return (3, 32, 32)

    @property
    def transforms(self) -> Augment:
        if self.augment is None:
            return Augment(crop=self.crop or 28, flip=True)
        return self.augment.model_copy(update={"crop": self.crop or self.augment.crop})

    def read_images(self) -> Dataset:
        folder = self._folder()
        train = [self.read(folder / name) for name in self.TRAIN_FILES]
        train_x = np.concatenate([images for images, _ in train])
        train_y = np.concatenate([labels for _, labels in train])
        test_x, test_y = self.read(folder / self.TEST_FILE)
        return Dataset(train_x, train_y, test_x, test_y, self.classes)

    def read(self, path: Path) -> tuple[np.ndarray, np.ndarray]:
        """Return the images and labels of one binary file."""
        return read_cifar_binary(path, self.classes, self.LABEL_BYTES)

    def _folder(self) -> Path:
        if self.directory is None:
            return self._download()
        for folder in (Path(self.directory), Path(self.directory) / self.FOLDER):
            if all((folder / name).is_file() for name in (*self.TRAIN_FILES, self.TEST_FILE)):
                return folder
        raise InputError(
            f"problem.data.directory = {self.directory!r}: does not hold {self.TITLE}'s "
            f"{' to '.join(dict.fromkeys((self.TRAIN_FILES[0], self.TRAIN_FILES[-1])))} and {self.TEST_FILE}; unpack "
            f"{self.URL} there. To use torchvision's files instead, set problem.data to a function that returns "
            f"`[torchvision.datasets.{self.name.upper()}(ROOT, train, ToTensor()) for train in (True, False)]`"
        )

    def _download(self) -> Path:
        import pooch

        cache_folder = pooch.os_cache("gossim")
        archive = self.URL.rpartition("/")[2]
        try:
            pooch.retrieve(self.URL, f"md5:{self.MD5}", fname=archive, path=cache_folder, downloader=downloader())
        except (OSError, ValueError) as error:
            raise InputError(
                f"problem.data = {self.name}: was not found locally and could not be downloaded "
                f"({type(error).__name__}); unpack {self.URL} and set problem.data.directory to that folder"
            ) from None

        folder = Path(cache_folder, archive.replace("tar.gz", "unpacked"), self.FOLDER)
        _extract(Path(cache_folder, archive), (*self.TRAIN_FILES, self.TEST_FILE), folder)
        return folder


def _extract(archive: Path, names: tuple[str, ...], folder: Path) -> None:
    """Extract those of the named files that `folder` lacks, or has only in part.

    Each file appears atomically, so several processes may do this at once.
    """
    make_folder(folder)
    with tarfile.open(archive) as members:
        for member in members:
            file = folder / Path(member.name).name
            is_complete = file.is_file() and file.stat().st_size == member.size
            if file.name not in names or is_complete:
                continue
            content = members.extractfile(member)
            assert content is not None
            with atomic_path(file, lasting=True) as temporary:
                temporary.write_bytes(content.read())


def read_cifar_binary(path: Path, classes: int = 10, label_bytes: int = 1) -> tuple[np.ndarray, np.ndarray]:
    """Read images `(n, 3, 32, 32)`, float32 in [0, 1], and labels `(n,)` from a file in CIFAR's binary format.

    Each record starts with a label byte, which in CIFAR-100 follows a superclass byte. The remaining 3 · 32 · 32 bytes
    are the red, green and blue channels, each in row-major order.
    """
    record = label_bytes + 3 * 32 * 32
    content = np.fromfile(path, dtype=np.uint8)
    if len(content) == 0 or len(content) % record:
        raise InputError(
            f"{path}: has {len(content)} bytes, which is not a multiple of the CIFAR-{classes} record size of {record} "
            "bytes"
        )
    records = content.reshape(-1, record)
    labels = records[:, label_bytes - 1].astype(np.int64)
    if labels.max() >= classes:
        raise InputError(f"{path}: has the label {labels.max()}, but CIFAR-{classes} has the labels 0 to {classes - 1}")
    return records[:, label_bytes:].reshape(-1, 3, 32, 32).astype(np.float32) / 255, labels
