"""Large arrays of data are mapped from a file, and still behave as copies."""

from unittest.mock import Mock

import numpy as np
import pytest
import torch

from gossim.base.process import pickles


@pytest.mark.parametrize("has_room", [True, False])
def test_each_copy_is_independent_of_the_original_and_of_other_copies(has_room, monkeypatch):
    monkeypatch.setattr(pickles, "MAPPED_BYTES", 8)
    if not has_room:
        monkeypatch.setattr("tempfile.TemporaryFile", Mock(side_effect=OSError))
    grid = torch.arange(24.0).view(4, 6)
    data = [grid, grid.T, grid[:, ::2], grid[2:], grid.bfloat16(), np.arange(9)]
    digest = pickles.describe_content(data)
    snapshot = pickles.Snapshot(data, is_data=True)
    assert len(snapshot.files) == (5 if has_room else 0)  # NumPy has no bfloat16
    for array in (*data, *snapshot.load()):
        array += 1
    assert pickles.describe_content(snapshot.load()) == digest
