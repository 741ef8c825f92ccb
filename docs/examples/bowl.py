"""An objective with an optimum for each worker, whose gradient noise grows with the distance from it."""

import torch


def loss(x, worker, training, spread):
    offset = x - spread * worker
    if not training:
        return offset.square().sum() / 2
    return (torch.randn_like(x) @ offset).square() / 2
