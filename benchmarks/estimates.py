"""The announced time of a task beside its real time, and the price of one thread: `python -m benchmarks.estimates`.

The price is the time of a plain forward and backward pass on one thread, divided by that on all cores.
"""

from __future__ import annotations

import time
import timeit
from typing import Any

import torch

import gossim
from gossim.analysis import load_dataset
from gossim.runner.workload import task_s
from gossim.scenario.estimates.machine import cores

from .models import MLP, MNIST, TEXT

IMAGES = {"data": MNIST | {"channels": 3}, "batch_size": 32}
PROBLEMS: dict[str, tuple[dict[str, Any], int]] = {
    "MLP": (MLP, 4000),
    "the slides' CNN": (IMAGES | {"model": "gosgd_cnn"}, 120),
    "ResNet-20": (IMAGES | {"model": {"name": "resnet", "depth": 20, "norm": "batch"}}, 80),
    "GPT": ({"model": {"name": "gpt", "layers": 2, "width": 128}, "data": TEXT, "batch_size": 16}, 240),
}
"""Each problem, with its number of gradient steps."""


def scenario_of(problem: dict[str, Any], steps: int) -> gossim.Scenario:
    return gossim.load(
        {
            "workers": 8,
            "until": {"gradient_steps": steps},
            "problem": problem | {"evaluate": {"train_samples": 200, "test_samples": 200}},
            "optimizer": {"learning_rate": 0.01, "momentum": 0.9},
            "probe": {"every_s": steps / 16, "final_own_models": False},
            "topology": "ring",
            "save_models": "mean",
            "arms": ["dpsgd"],
        }
    )


def thread_price(model: torch.nn.Module, inputs: torch.Tensor) -> float:
    times_s = []
    for threads in (cores(), 1):
        torch.set_num_threads(threads)
        times_s.append(min(timeit.repeat(lambda: model(inputs).sum().backward(), number=1, repeat=8)))
    return times_s[1] / times_s[0]


def print_table() -> None:
    torch.set_num_threads(1)
    gossim.run(scenario_of(MLP, 16), device="cpu", quiet=True)  # for the imports

    print(f"| model | seconds | estimate / time | one thread / {cores()} threads |")
    for name, (problem, steps) in PROBLEMS.items():
        scenario = scenario_of(problem, steps)
        estimate_s = task_s(scenario.arms["dpsgd"], "cpu")
        began = time.process_time()
        results = gossim.run(scenario, device="cpu", quiet=True)
        seconds = time.process_time() - began

        inputs = torch.tensor(load_dataset(scenario).test_x[: problem["batch_size"]])
        price = thread_price(results.model("dpsgd").train(), inputs.long() if name == "GPT" else inputs.float())
        print(f"| {name} | {seconds:.1f} | {estimate_s / seconds:.2f} | {price:.1f} |", flush=True)


if __name__ == "__main__":
    print_table()
