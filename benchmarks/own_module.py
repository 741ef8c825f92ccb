"""D-PSGD on a custom module, beside the script that a researcher would write: eight modules and eight optimizers.

    python -m benchmarks.own_module [WIDTH ...]    the widths of the hidden layer; by default 32, 128, 256 and 1024

All take turns on one thread. Ratios are medians of the script's processor time per round divided by gossim's, which is
the difference between a long and a short run.
"""

from __future__ import annotations

import statistics
import sys
import time
from typing import Any

import torch
from torch import nn

import gossim

WORKERS = 8
BATCH_SIZE = 32
SAMPLES = 4000
LEARNING_RATE = 0.01
MOMENTUM = 0.9
TURNS = 5
SHORT_ROUNDS = 5
ALGORITHM = {"name": "dpsgd", "order": "adapt_then_combine"}

INPUTS = torch.rand(SAMPLES, 1, 28, 28)
LABELS = torch.randint(10, (SAMPLES,))


class Net(nn.Module):
    def __init__(self, width: int):
        super().__init__()
        self.hidden = nn.Linear(784, width)
        self.output = nn.Linear(width, 10)

    def forward(self, x: torch.Tensor) -> Any:
        return self.output(torch.relu(self.hidden(x.flatten(1))))


def data() -> Any:
    return (INPUTS, LABELS), (INPUTS[:10], LABELS[:10])


def script_s(width: int, rounds: int) -> float:
    """Return the processor time of the script's rounds."""
    networks = [Net(width) for _ in range(WORKERS)]
    optimizers = [torch.optim.SGD(network.parameters(), LEARNING_RATE, MOMENTUM) for network in networks]
    identity = torch.eye(WORKERS)
    mixing = (identity + identity.roll(1, 0) + identity.roll(-1, 0)) / 3
    began = time.process_time()
    for _ in range(rounds):
        for network, optimizer in zip(networks, optimizers, strict=True):
            batch = torch.randint(SAMPLES, (BATCH_SIZE,))
            optimizer.zero_grad()
            nn.functional.cross_entropy(network(INPUTS[batch]), LABELS[batch]).backward()
            optimizer.step()
        with torch.no_grad():
            for parameters in zip(*(network.parameters() for network in networks), strict=True):
                for parameter, mixed in zip(parameters, mixing @ torch.stack(parameters).flatten(1), strict=True):
                    parameter.copy_(mixed.view_as(parameter))
    return time.process_time() - began


def gossim_s(width: int, rounds: int) -> float:
    """Return the processor time of a whole run."""
    model = {"name": f"{__name__}:Net", "width": width}
    scenario = {
        "workers": WORKERS,
        "until": {"time_s": rounds},
        "problem": {"model": model, "data": data, "batch_size": BATCH_SIZE, "evaluate": {"train_samples": 10}},
        "optimizer": {"learning_rate": LEARNING_RATE, "momentum": MOMENTUM},
        "topology": "ring",
        "compute": {"time_s": 1},
        "network": {"latency_s": 0, "bandwidth_bytes_per_s": None},
        "probe": {"every_s": 1e6},
        "device": "cpu",
        "arms": {"arm": {"algorithm": ALGORITHM}},
    }
    began = time.process_time()
    gossim.run(scenario, jobs=1, quiet=True)
    return time.process_time() - began


def print_table(widths: list[int]) -> None:
    """Print the table of docs/findings/performance.md."""
    torch.set_num_threads(1)
    print("| parameters | × script |")
    for width in widths or [32, 128, 256, 1024]:
        rounds = 30_000 // (width + 150)  # about a second
        ratios = []
        script_s(width, SHORT_ROUNDS)
        gossim_s(width, SHORT_ROUNDS)
        for _ in range(TURNS):
            own_s = gossim_s(width, SHORT_ROUNDS + rounds) - gossim_s(width, SHORT_ROUNDS)
            ratios.append(script_s(width, rounds) / own_s)
        parameters = sum(parameter.numel() for parameter in Net(width).parameters())
        print(f"| {parameters:,} | {statistics.median(ratios):.2f} |", flush=True)


if __name__ == "__main__":
    print_table([int(word) for word in sys.argv[1:]])
