"""The data of `unfinished/`, which goes on only while they stay the same."""

import numpy as np


def data() -> list[tuple[np.ndarray, np.ndarray]]:
    x = (np.arange(240) * 37 % 101 / 101).reshape(60, 4)
    y = (x[:, 0] > x[:, 1]).astype(int)
    return [(x[:40], y[:40]), (x[40:], y[40:])]
