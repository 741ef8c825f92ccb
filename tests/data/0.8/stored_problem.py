import numpy as np
import torch
from torch.utils.data import DataLoader, TensorDataset


def data():
    x = np.arange(10_200)[:, None] * [3, 7] % [17, 19] / 8 - 1
    y = (x[:, 0] > x[:, 1]).astype(int)
    return (x[:10_100], y[:10_100]), (x[10_100:], y[10_100:])


def loaders():
    train, test = (TensorDataset(torch.tensor(x[:100]), torch.tensor(y[:100])) for x, y in data())
    return DataLoader(train, 4, shuffle=True), DataLoader(test, 50)


def with_loaders(data):
    return {
        "workers": 2,
        "until": {"steps": 200},
        "problem": {"model": "logistic", "data": data, "batch_size": 4},
        "optimizer": {"learning_rate": 0.5},
        "probe": {"every_s": 50},
        "dtype": "float64",
        "arms": ["sgd"],
    }
