"""Heart disease in four hospitals."""

from __future__ import annotations

import hashlib
from pathlib import Path
from typing import ClassVar, Literal

import numpy as np

from ...base.errors import InputError
from ...base.files.guards import path_errors
from ...base.files.trust import downloader
from ...base.validation.fields import FileName
from ..partition import AnyPartition, Consecutive
from ._base import DataSpec
from ._dataset import Dataset
from ._loaders import Site

URL = "https://archive.ics.uci.edu/ml/machine-learning-databases/heart-disease/"

FILES = {
    "Cleveland": ("processed.cleveland.data", "2d91a8ff69cfd9616aa47b59d6f843db"),
    "Hungary": ("processed.hungarian.data", "22e96bee155b5973568101c93b3705f6"),
    "Switzerland": ("processed.switzerland.data", "9a87f7577310b3917730d06ba9349e20"),
    "VA": ("processed.va.data", "4249d03ca7711e84f4444768c9426170"),
}
"""The file of each hospital, and its MD5 sum."""

NUMBERS = [0, 1, 3, 4, 5, 7, 8, 9]
CHEST_PAIN = 2
ECG = 6
DIAGNOSIS = 13
"""The columns that are used. Those from 10 to 12 are mostly missing."""

Patients = tuple[np.ndarray, np.ndarray]
"""The features `(n, 13)`, and the labels `(n,)`."""


class HeartDisease(DataSpec):
    """740 patients of four hospitals, with 13 features each; the label says whether a patient has a heart disease.

    Each hospital is a site, with its own training set and test set, so a scenario needs four workers. The data are
    prepared as in FLamby's Fed-Heart-Disease (owkin/FLamby, edacf54d). Incomplete records are dropped, each hospital
    trains on 66% of the rest, and standardizes the features by these samples. A constant feature is only centered.

    Source: Janosi, Steinbrunn, Pfisterer, Detrano 1988, "Heart Disease", UCI Machine Learning Repository, CC BY 4.0.
    The donors ask that every publication name those who collected the data: Andras Janosi (Hungarian Institute of
    Cardiology, Budapest), William Steinbrunn (University Hospital, Zurich), Matthias Pfisterer (University Hospital,
    Basel) and Robert Detrano (V.A. Medical Center, Long Beach, and Cleveland Clinic Foundation).

    Attributes:
        partition: How the training samples are divided among the workers. By default, each has one hospital's.
        directory: The directory with UCI's four files `processed.*.data`. By default, gossim downloads the files once,
            and keeps them in your cache directory.
    """

    cacheable: ClassVar[bool] = False
    classes: ClassVar[int] = 2
    train_samples: ClassVar[int] = 486
    test_samples: ClassVar[int] = 254
    name: Literal["heart_disease"] = "heart_disease"
    partition: AnyPartition = Consecutive(sizes=(199, 172, 30, 85))
    directory: FileName | None = None

    @property
    def shape(self) -> tuple[int, ...]:
        return (13,)

    @property
    def lists_given_rows(self) -> bool:
        return self.partition.name == "consecutive"

    def load(self) -> Dataset:
        train = []
        test = []
        sites = []
        for hospital, (name, md5) in FILES.items():
            own_train, own_test = _split(_read_patients(self._file(name, md5), md5))
            train.append(own_train)
            test.append(own_test)
            sites.append(Site(hospital, len(own_train[1]), len(own_test[1])))

        train_x, train_y = map(np.concatenate, zip(*train, strict=True))
        test_x, test_y = map(np.concatenate, zip(*test, strict=True))
        has_sites = self.partition == type(self).model_fields["partition"].default
        return Dataset(train_x, train_y, test_x, test_y, self.classes, sites=tuple(sites) if has_sites else ())

    def _file(self, name: str, md5: str) -> Path:
        if self.directory is not None:
            file = Path(self.directory, name)
            if not file.is_file():
                raise InputError(f"problem.data.directory = {self.directory!r}: lacks {name}; get it from {URL}")
            return file

        import pooch

        folder = pooch.os_cache("gossim")
        try:
            return Path(pooch.retrieve(URL + name, f"md5:{md5}", fname=name, path=folder, downloader=downloader()))
        except (OSError, ValueError) as error:
            raise InputError(
                f"problem.data = {self.name}: {name} was not found locally and could not be downloaded "
                f"({type(error).__name__}); get the files from {URL} and set problem.data.directory to their folder"
            ) from None


def _read_patients(file: Path, md5: str) -> Patients:
    """Return the patients who have all features. Raises InputError unless the file has UCI's records."""
    with path_errors(file):
        lines = file.read_text(encoding="utf-8-sig", errors="replace").split()
    if hashlib.md5("".join(f"{line}\n" for line in lines).encode(), usedforsecurity=False).hexdigest() != md5:
        raise InputError(f"{file}: is damaged, or is an edited copy; get the original from {URL}")

    rows = np.genfromtxt(lines, delimiter=",")
    rows = rows[~np.isnan(rows[:, :10]).any(axis=1)]

    # The two categories are one-hot encoded, without their first levels.
    features = np.hstack([rows[:, NUMBERS], rows[:, [CHEST_PAIN]] == [2, 3, 4], rows[:, [ECG]] == [1, 2]])
    return features, (rows[:, DIAGNOSIS] > 0).astype(np.int64)


def _split(patients: Patients) -> tuple[Patients, Patients]:
    """Return the standardized training set and test set of one hospital, with FLamby's seed."""
    from sklearn.model_selection import train_test_split

    x, y = patients
    strata = y if np.bincount(y, minlength=2).min() > 2 else None
    train, test = map(np.sort, train_test_split(np.arange(len(y)), train_size=0.66, random_state=43, stratify=strata))

    is_constant = np.ptp(x[train], axis=0) == 0
    scale = np.where(is_constant, 1, x[train].std(axis=0, ddof=1))
    x = ((x - x[train].mean(axis=0)) / scale).astype(np.float32)
    return (x[train], y[train]), (x[test], y[test])
