"""Equal rows take a shortcut, which must give what the general computation gives."""

from types import SimpleNamespace

import numpy as np
import pytest
import torch

from gossim.numeric.spread import Extras, spread


@pytest.mark.parametrize("value", [0.1, -0.0, np.inf, np.nan])
@pytest.mark.parametrize("different", [[], [0], [1], [2]])
def test_a_matrix_has_the_same_spread_as_the_list_of_its_rows(value, different):
    rows = torch.tensor([[0.3, value]] * 3)
    rows[different, 0] = 0.7
    stats = SimpleNamespace(participants=[0, 1, 2], counts_for=None)
    found = spread(rows, stats, Extras({}))
    expected = spread(list(rows), stats, Extras({}))
    assert found.mean.numpy().tobytes() == expected.mean.numpy().tobytes()
    np.testing.assert_array_equal(found.distances, expected.distances)
