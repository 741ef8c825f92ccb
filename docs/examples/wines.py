"""Save scikit-learn's 178 wines as wines.npz, with standardized features and 20% held out for testing."""

import numpy as np
from sklearn.datasets import load_wine
from sklearn.model_selection import train_test_split

x, y = load_wine(return_X_y=True)
train_x, test_x, train_y, test_y = train_test_split(x, y, test_size=0.2, random_state=0, stratify=y)
mean, deviation = train_x.mean(axis=0), train_x.std(axis=0)
np.savez(
    "wines.npz",
    train_x=(train_x - mean) / deviation,
    train_y=train_y,
    test_x=(test_x - mean) / deviation,
    test_y=test_y,
)
