import numpy as np
import torch


def data():
    x = np.arange(10_200)[:, None] * [3, 7] % [17, 19] / 8 - 1
    y = (x[:, 0] > x[:, 1]).astype(int)
    return (x[:10_100], y[:10_100]), (x[10_100:], y[10_100:])


def scheduled():
    model = torch.nn.Linear(2, 2)
    for parameter in model.parameters():
        torch.nn.init.zeros_(parameter)
    optimizer = torch.optim.SGD(model.parameters(), lr=0.5)
    return {
        "workers": 2,
        "until": {"steps": 200},
        "problem": {"model": model, "data": {"name": "stored_problem:data"}, "batch_size": 4},
        "optimizer": (optimizer, torch.optim.lr_scheduler.CosineAnnealingLR(optimizer, 200)),
        "compute": {"time_s": 1, "stragglers": [{"workers": [1], "factor": 5}]},
        "network": {"latency_s": 0.001, "bandwidth_bytes_per_s": None},
        "dtype": "float64",
        "arms": ["sgd"],
    }
