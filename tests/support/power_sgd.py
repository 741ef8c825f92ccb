"""A small network, and its training with PyTorch's PowerSGD hook: `python power_sgd.py FOLDER WORKER`."""

import os
import sys
from pathlib import Path
from unittest.mock import patch

import torch
import torch.distributed as dist
from torch import nn
from torch.distributed.algorithms.ddp_comm_hooks.powerSGD_hook import PowerSGDState, powerSGD_hook
from torch.nn.utils import parameters_to_vector, vector_to_parameters

SHAPES = [(16, 2, 3, 3), (16,), (20, 64), (20,), (5, 20), (5,)]
LEARNING_RATE = 0.1
MOMENTUM = 0.9


def network():
    return nn.Sequential(nn.Conv2d(2, 16, 3), nn.Tanh(), nn.Flatten(), nn.Linear(64, 20), nn.Tanh(), nn.Linear(20, 5))


def data():
    inputs = torch.randn(120, 2, 4, 4, generator=torch.Generator().manual_seed(0))
    labels = torch.arange(120) % 5
    return (inputs[:100], labels[:100]), (inputs[100:], labels[100:])


def train_with_hook(start, batches, rank, first_q):
    """Return the parameters before each step, and the number of elements that the hook sends per step."""
    model = network().double()
    vector_to_parameters(start.clone(), model.parameters())
    parallel = nn.parallel.DistributedDataParallel(model)
    state = PowerSGDState(None, matrix_approximation_rank=rank, start_powerSGD_iter=2)
    parallel.register_comm_hook(state, powerSGD_hook)
    optimizer = torch.optim.SGD(model.parameters(), LEARNING_RATE, MOMENTUM)
    for inputs, labels in batches[:2]:  # the hook cannot start before DDP has rebuilt its buckets
        nn.functional.cross_entropy(parallel(inputs), labels).backward()
    points = []
    with patch("torch.randn", lambda _, width, __, **___: first_q[width].unsqueeze(0)):
        for inputs, labels in batches:
            points.append(parameters_to_vector(model.parameters()).detach())
            optimizer.zero_grad()
            nn.functional.cross_entropy(parallel(inputs), labels).backward()
            optimizer.step()
    return torch.stack(points), state.total_numel_after_compression // len(batches)


if __name__ == "__main__":
    folder = Path(sys.argv[1])
    worker = int(sys.argv[2])
    os.environ["GLOO_SOCKET_IFNAME"] = "lo"
    dist.init_process_group("gloo", (folder / "store").as_uri(), rank=worker, world_size=2)
    given = torch.load(folder / "given.pt")
    batches = given["batches"][worker]
    results = {rank: train_with_hook(given["start"], batches, rank, q) for rank, q in given["first_q"].items()}
    torch.save(results, folder / f"{worker}.pt")
    os._exit(0)  # gloo's threads abort the process if they release a hook's callback during interpreter shutdown
