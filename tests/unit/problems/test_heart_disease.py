"""The four hospitals are read as FLamby prepares them. Invented records stand in for UCI's files."""

import hashlib

import numpy as np
import pooch
import pytest

from gossim import InputError
from gossim.problems.data import heart_disease
from gossim.problems.data.heart_disease import HeartDisease


def records(seed):
    """Return 52 lines, of which two lack a feature. The cholesterol is 0 for all but one patient."""
    rows = np.random.default_rng(seed).integers(1, 5, (52, 14)).astype(str)
    rows[:, 4] = "0"
    rows[seed + 5, 4] = "200"
    rows[::2, 13] = "0"
    rows[:2, 3] = "?"
    rows[:, 11] = "?"
    return "".join(",".join(row) + "\n" for row in rows)


@pytest.fixture
def directory(tmp_path, monkeypatch):
    for seed, (hospital, (name, _)) in enumerate(heart_disease.FILES.items()):
        (tmp_path / name).write_bytes(records(seed).encode())
        monkeypatch.setitem(heart_disease.FILES, hospital, (name, hashlib.md5(records(seed).encode()).hexdigest()))
    return tmp_path


def test_each_hospital_is_a_site_with_its_own_scale(directory):
    data = HeartDisease(directory=str(directory)).load()
    assert [tuple(site[:3]) for site in data.sites] == [(name, 33, 17) for name in heart_disease.FILES]

    by_site = data.train_x.reshape(4, 33, 13)
    assert by_site.mean(axis=1) == pytest.approx(0, abs=1e-6)
    assert by_site[:, :, 0].std(axis=1, ddof=1) == pytest.approx(1)

    # Where only a test patient has a cholesterol, the feature is constant in training, and keeps its scale.
    assert data.test_x.max() == 200


def test_a_file_that_windows_has_saved_reads_alike(directory):
    clean = HeartDisease(directory=str(directory)).load()
    file = directory / "processed.va.data"
    file.write_text(file.read_text() + "\n", encoding="utf-8-sig", newline="\r\n")
    np.testing.assert_array_equal(HeartDisease(directory=str(directory)).load().train_x, clean.train_x)


def test_a_missing_or_damaged_file_is_named(directory):
    file = directory / "processed.hungarian.data"
    file.write_bytes(file.read_bytes()[:-30])
    with pytest.raises(InputError, match="processed.hungarian.data: is damaged"):
        HeartDisease(directory=str(directory)).load()

    file.unlink()
    with pytest.raises(InputError, match="lacks processed.hungarian.data"):
        HeartDisease(directory=str(directory)).load()


def test_a_failed_download_names_the_file(monkeypatch):
    def refuse(*_, **__):
        raise OSError

    monkeypatch.setattr(pooch, "retrieve", refuse)
    with pytest.raises(InputError, match="processed.cleveland.data was not found locally"):
        HeartDisease().load()
