"""Atomic writes when the target cannot be replaced, as on Windows while it is open."""

import errno
import os
import pickle
from unittest.mock import DEFAULT, Mock

import pytest

from gossim.base.files import atomic

DENIED = PermissionError(errno.EACCES, "Access is denied")


def test_a_write_waits_for_a_reader_to_close_the_file(tmp_path, monkeypatch):
    monkeypatch.setattr(atomic, "REPLACE_TIMEOUT_S", 60)
    monkeypatch.setattr(os, "replace", Mock(wraps=os.replace, side_effect=[DENIED, DENIED, DEFAULT]))
    atomic.write_text(tmp_path / "a.json", "α\n")
    assert (tmp_path / "a.json").read_bytes() == "α\n".encode()


def test_a_file_that_stays_open_is_named_and_kept(tmp_path, monkeypatch):
    (tmp_path / "a.json").write_text("old")
    monkeypatch.setattr(atomic, "REPLACE_TIMEOUT_S", 0.01)
    monkeypatch.setattr(os, "replace", Mock(side_effect=DENIED))
    with pytest.raises(atomic.WriteFailed, match="a.json is open in another program"):
        atomic.write_text(tmp_path / "a.json", "new")
    assert [file.read_text() for file in tmp_path.iterdir()] == ["old"]


def test_a_failed_write_can_cross_processes(tmp_path):
    with pytest.raises(atomic.WriteFailed) as raised:
        atomic.write_text(tmp_path / "absent" / "a.json", "")
    error = pickle.loads(pickle.dumps(raised.value))
    assert str(error) == f"{tmp_path / 'absent' / 'a.json'}: cannot be written: {os.strerror(errno.ENOENT)}"
    assert (error.errno, error.results) == (errno.ENOENT, None)
