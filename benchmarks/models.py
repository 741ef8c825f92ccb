"""Speed and memory of gossim on larger models, beside a plain PyTorch loop that trains one copy of the same model.

    python -m benchmarks.models [WORD ...]    the cases whose names contain a word; by default all but GPT-2 small

Each case runs on one thread in a new process, in which the loop is timed before and after gossim. The time of a step is
processor time without start-up, probes and writing. Only the public API is used, so any version can be measured.
"""

from __future__ import annotations

import json
import os
import resource
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import torch
from torch import nn

import gossim
from gossim.profiling import Stopwatch
from gossim.scenario.estimates.cost import cost


class CustomMLP(nn.Sequential):
    """A model that gossim has no formulas for."""

    def __init__(self) -> None:
        super().__init__(nn.Flatten(), nn.Linear(784, 256), nn.LayerNorm(256), nn.GELU(), nn.Linear(256, 10))


class Case(NamedTuple):
    problem: dict[str, Any]
    optimizer: str
    algorithm: str
    steps: int
    workers: int = 8


OPTIMIZERS: dict[str, dict[str, Any]] = {
    "SGD": {"learning_rate": 0.01},
    "momentum": {"learning_rate": 0.01, "momentum": 0.9},
    "AdamW": {"name": "adamw", "learning_rate": 0.001},
}
ARMS: dict[str, dict[str, Any]] = {
    "gosgd_push": {"algorithm": {"name": "gosgd_push", "push_probability": 0.1}},
    "dpsgd": {"algorithm": {"name": "dpsgd"}, "topology": "ring"},
    "allreduce": {"algorithm": {"name": "allreduce"}},
    "diloco": {
        "algorithm": {"name": "diloco", "period": 2, "outer": {"learning_rate": 0.7, "momentum": 0.9, "nesterov": True}}
    },
}

MNIST, TEXT = {"name": "mnist5k"}, {"name": "python_source", "context": 32}
MLP = {"model": {"name": "mlp", "hidden": [256]}, "data": MNIST, "batch_size": 32}
GPT_11M = {"model": {"name": "gpt", "layers": 6, "width": 384}, "data": TEXT, "batch_size": 2}
GPT_2 = {
    "model": {"name": "gpt", "layers": 12, "width": 768, "heads": 12},
    "data": {"name": "npz", "file": "tokens.npz", "task": "tokens"},
    "batch_size": 1,
}
MODELS: dict[str, list[Case]] = {
    "MLP": [
        Case(MLP, "SGD", "gosgd_push", 800),
        Case(MLP, "momentum", "gosgd_push", 800),
        Case(MLP, "AdamW", "gosgd_push", 800),
        Case(MLP, "momentum", "dpsgd", 800),
        Case(MLP, "AdamW", "dpsgd", 800),
        Case(MLP, "AdamW", "allreduce", 800),
    ],
    "custom MLP": [Case(MLP | {"model": CustomMLP}, "momentum", "gosgd_push", 800)],
    "CNN": [
        Case(
            {"model": {"name": "gosgd_cnn"}, "data": MNIST | {"channels": 3}, "batch_size": 20}, "SGD", "gosgd_push", 48
        )
    ],
    "ResNet-8": [Case({"model": {"name": "resnet"}, "data": MNIST, "batch_size": 20}, "momentum", "gosgd_push", 48)],
    "GPT 0.06M": [
        Case({"model": {"name": "gpt", "width": 44}, "data": TEXT, "batch_size": 8}, "AdamW", "gosgd_push", 320)
    ],
    "GPT 0.2M": [
        Case({"model": {"name": "gpt", "layers": 4}, "data": TEXT, "batch_size": 8}, "AdamW", "gosgd_push", 160)
    ],
    "GPT 11M": [Case(GPT_11M, "AdamW", algorithm, 96) for algorithm in ("dpsgd", "diloco", "allreduce")],
    "GPT-2 small": [Case(GPT_2, "AdamW", algorithm, 12, workers=4) for algorithm in ("diloco", "gosgd_push")],
}
CASES = {f"{model}, {case.optimizer}, {case.algorithm}": case for model, cases in MODELS.items() for case in cases}


def scenario_of(case: Case) -> gossim.Scenario:
    """Return the scenario of a case. The random tokens for GPT-2 are written to the working directory."""
    if case.problem is GPT_2:
        tokens = np.random.default_rng(0).integers(50_257, size=(40, 129))
        tokens[:, 1] = 50_256
        np.savez("tokens.npz", train_x=tokens[:, :-1], train_y=tokens[:, 1:])
    return gossim.load(
        {
            "until": {"gradient_steps": case.steps},
            "workers": case.workers,
            "problem": case.problem | {"evaluate": {"train_samples": 2, "test_samples": 2}},
            "optimizer": OPTIMIZERS[case.optimizer],
            "compute": {"time_s": {"distribution": "lognorm", "s": 0.25, "scale": 0.1}},
            "network": {"latency_s": 0.001, "bandwidth_bytes_per_s": 1e10, "sharing": "fair"},
            "probe": {"every_s": 1000},
            "device": "cpu",
            "arms": {"arm": ARMS[case.algorithm]},
        }
    )


def loop_step_s(case: Case, problem: Any) -> float:
    """Return the processor time of one step of a plain loop, on random samples of the same shape."""
    model, shape, settings = problem.built(), problem.data.shape, OPTIMIZERS[case.optimizer]
    if len(shape) == 1:
        inputs, labels = torch.randint(100, (2, 1000, *shape))
    else:
        inputs, labels = torch.rand(1000, *shape), torch.randint(10, (1000,))
    optimizer: torch.optim.Optimizer = (
        torch.optim.AdamW(model.parameters(), settings["learning_rate"])
        if case.optimizer == "AdamW"
        else torch.optim.SGD(model.parameters(), settings["learning_rate"], settings.get("momentum", 0))
    )
    ends = []
    for batch in torch.randint(1000, (2 + max(1, case.steps // 8), case.problem["batch_size"])):
        optimizer.zero_grad()
        nn.functional.cross_entropy(model(inputs[batch]).flatten(0, -2), labels[batch].flatten()).backward()
        optimizer.step()
        ends.append(time.process_time())
    return (ends[-1] - ends[1]) / (len(ends) - 2)


def measure(case: Case) -> dict[str, float]:
    """Run a case in this process."""
    torch.set_num_threads(1)
    scenario, stopwatch = scenario_of(case), Stopwatch(time.process_time)
    arm: Any = scenario.arms["arm"]
    before_s = loop_step_s(case, arm.problem)
    steps = gossim.run(scenario, stopwatch=stopwatch, quiet=True, limits=False).probes["gradient_steps"].max()
    seconds, peak_bytes = stopwatch.read(), 1024 * resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    stepping_s = sum(seconds[share] for share in ("events", "scheduling", "gradients", "combining"))
    return {
        "step_s": stepping_s / steps,
        "loop_s": (before_s + loop_step_s(case, arm.problem)) / 2,
        "gradient_share": seconds["gradients"] / stepping_s,
        "preparing_s": seconds["preparing"],
        "peak_bytes": peak_bytes,
        "estimated_bytes": sum(cost(arm, dim=arm.problem.built_parameters()).memory.values()),
    }


def measured_in(checkout: Path, name: str) -> dict[str, float]:
    """Run a case in a new process. Each checkout uses its own copy of this file, which imports private modules."""
    environment = os.environ | {"PYTHONPATH": str(checkout.resolve()), "OMP_NUM_THREADS": "1"}
    with tempfile.TemporaryDirectory() as folder:
        command = [sys.executable, str(checkout.resolve() / "benchmarks" / "models.py"), "--case", name]
        output = subprocess.run(command, cwd=folder, env=environment, check=True, stdout=subprocess.PIPE).stdout
    return dict(json.loads(output))


def print_table(words: list[str], before: Path | None = None) -> None:
    """Print the first table of benchmarks/README.md, and that of the checkout `before` if given."""
    headings = ["ms per step", "× loop", "gradients", "start-up, s", "peak, GB", "estimate, GB"]
    print("| case |", *(f"{heading} |" for heading in headings + ["before: × loop", "peak, GB"] * bool(before)))
    for name in CASES:
        if not (any(word in name for word in words) if words else "GPT-2" not in name):
            continue
        now = measured_in(Path(__file__).parents[1], name)
        cells = [f"{1e3 * now['step_s']:.3g}", f"{now['loop_s'] / now['step_s']:.2f}", f"{now['gradient_share']:.0%}"]
        cells += [f"{now['preparing_s']:.1f}", f"{now['peak_bytes'] / 1e9:.2f}", f"{now['estimated_bytes'] / 1e9:.2f}"]
        if before:
            then = measured_in(before, name)
            cells += [f"{then['loop_s'] / then['step_s']:.2f}", f"{then['peak_bytes'] / 1e9:.2f}"]
        print(f"| {name} |", *(f"{cell} |" for cell in cells), flush=True)


if __name__ == "__main__":
    if sys.argv[1:2] == ["--case"]:
        print(json.dumps(measure(CASES[sys.argv[2]])))
    else:
        print_table(sys.argv[1:])
