"""D-PSGD on a custom module, beside the script that a researcher would write: eight modules and eight optimizers.

    python -m benchmarks.own_module [WIDTH ...]    the widths of the hidden layer; by default 32, 128, 256 and 1024
    python -m benchmarks.own_module optimizers     optimizer objects and sections, at the width 256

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
SECTIONS = {
    "SGD": {"learning_rate": LEARNING_RATE, "momentum": MOMENTUM},
    "Adam": {"name": "adam", "learning_rate": LEARNING_RATE},
    "AdamW": {"name": "adamw", "learning_rate": LEARNING_RATE, "weight_decay": 0.01},
}
OTHERS = ("RMSprop", "Adagrad", "NAdam")

INPUTS = torch.rand(SAMPLES, 1, 28, 28)
LABELS = torch.randint(10, (SAMPLES,))


class Net(nn.Module):
    def __init__(self, width: int):
        super().__init__()
        self.hidden = nn.Linear(784, width)
        self.output = nn.Linear(width, 10)

    def forward(self, x: torch.Tensor) -> Any:
        return self.output(torch.relu(self.hidden(x.flatten(1))))


def optimizer_of(network: nn.Module, kind: str) -> torch.optim.Optimizer:
    options = {"momentum": MOMENTUM} if kind == "SGD" else {}
    optimizer: torch.optim.Optimizer = getattr(torch.optim, kind)(network.parameters(), LEARNING_RATE, **options)
    return optimizer


def data() -> Any:
    return (INPUTS, LABELS), (INPUTS[:10], LABELS[:10])


def script_s(width: int, rounds: int, kind: str) -> float:
    """Return the processor time of the script's rounds."""
    networks = [Net(width) for _ in range(WORKERS)]
    optimizers = [optimizer_of(network, kind) for network in networks]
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


def gossim_s(width: int, rounds: int, kind: str, is_section: bool) -> float:
    """Return the processor time of a whole run."""
    model = Net(width)
    scenario = {
        "workers": WORKERS,
        "until": {"time_s": rounds},
        "problem": {"model": model, "data": data, "batch_size": BATCH_SIZE, "evaluate": {"train_samples": 10}},
        "optimizer": SECTIONS[kind] if is_section else optimizer_of(model, kind),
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


def ratio(width: int, kind: str, is_section: bool) -> float:
    rounds = 30_000 // (width + 150)  # about a second
    ratios = []
    script_s(width, SHORT_ROUNDS, kind)
    gossim_s(width, SHORT_ROUNDS, kind, is_section)
    for _ in range(TURNS):
        long_s = gossim_s(width, SHORT_ROUNDS + rounds, kind, is_section)
        short_s = gossim_s(width, SHORT_ROUNDS, kind, is_section)
        ratios.append(script_s(width, rounds, kind) / (long_s - short_s))
    return statistics.median(ratios)


def print_table(widths: list[int]) -> None:
    """Print the table of benchmarks/README.md."""
    print("| parameters | × script |")
    for width in widths or [32, 128, 256, 1024]:
        parameters = sum(parameter.numel() for parameter in Net(width).parameters())
        print(f"| {parameters:,} | {ratio(width, 'SGD', True):.2f} |", flush=True)


def print_optimizers() -> None:
    print("| optimizer | object × script | section × script |")
    for kind in (*SECTIONS, *OTHERS):
        section = f"{ratio(256, kind, True):.2f}" if kind in SECTIONS else ""
        print(f"| {kind} | {ratio(256, kind, False):.2f} | {section} |", flush=True)


if __name__ == "__main__":
    torch.set_num_threads(1)
    if sys.argv[1:] == ["optimizers"]:
        print_optimizers()
    else:
        print_table([int(word) for word in sys.argv[1:]])
