"""Compare the simulator on a GPU with single models one after the other, and with the fastest that the GPU allows.

    python -m benchmarks.gpu [DTYPE [DEVICE [SMALL]]]   float32 or tf32, on cuda; `float32 cpu 1` is a quick trial

The shortest possible time, the floor, is the longer of two: the time of all multiplications and additions at the speed
of a large matrix product on the same device, and the time to read and write all parameters and gradients once at the
speed of a copy. `gossim doctor` checks that the GPU's results are right.
"""

from __future__ import annotations

import statistics
import sys
import time
from collections.abc import Callable
from functools import partial
from typing import Any

import pandas as pd
import torch
from rich.console import Console
from rich.table import Table
from torch.utils.flop_counter import FlopCounterMode

import gossim
from benchmarks.arms import RATE, arm_of
from benchmarks.whole import CNN, DIGITS, simulate
from benchmarks.work import PUSH, RATES, scenario_of
from gossim.base.errors import InputError
from gossim.problems.build import build
from gossim.problems.device import device_named, repeatable
from gossim.problems.problem import Problem
from gossim.scenario.arm import Arm

REPETITIONS = 5

WORK: list[tuple[str, dict[str, Any], int, int]] = [
    ("logistic", {"model": {"name": "logistic"}, **DIGITS}, 10_000, 50),
    ("mlp 64-128-10", {"model": {"name": "mlp", "hidden": [128]}, **DIGITS}, 1000, 100),
    ("gosgd_cnn", CNN, 8, 200),
    ("gosgd_cnn", CNN, 64, 100),
    ("gosgd_cnn", CNN, 256, 50),
]
"""Name, problem, number of workers, steps of each."""


def unbatched(problem: Problem, arm: Arm, steps: int) -> int:
    """Compute gradients and take steps for at most eight models, one after the other. Returns gradient steps."""
    x = problem.initial().repeat(arm.workers, 1)
    for step in range(steps):
        for worker in range(min(arm.workers, 8)):
            x[worker] -= RATE * problem.gradient(x[worker], worker, step)
    return steps * min(arm.workers, 8)


def rate(device: torch.device, work: Callable[[], int]) -> float:
    """Return the amount of work per second, after the device has finished all of it."""
    began = time.perf_counter()
    done = work()
    if device.type == "cuda":
        torch.cuda.synchronize(device)
    return done / (time.perf_counter() - began)


def floor_per_s(problem: Problem, device: torch.device) -> float:
    """Return the gradient steps per second that the device's arithmetic and memory would allow."""
    with FlopCounterMode(display=False) as counted:
        problem.gradient(problem.initial(), 0, 0)
    size = 4096 if device.type == "cuda" else 512
    a = torch.randn(size, size, device=device)
    flops_per_s = 2 * size**3 * rate(device, lambda: len([torch.mm(a, a) for _ in range(20)]))
    bytes_per_s = 2 * a.nbytes * rate(device, lambda: len([a.clone() for _ in range(20)]))
    moved = 4 * problem.dim * 4  # x read and written, the gradient written and read
    return 1 / max(counted.get_total_flops() / flops_per_s, moved / bytes_per_s)


def print_sharing(device: str, dtype: str, small: bool) -> None:
    """Print the speedup of 12 runs of 8 workers that share a parameter buffer, and how their losses differ."""
    for mlp in (False, True):
        each = partial(scenario_of, PUSH, steps=300 if small else 2000, mlp=mlp)
        shared, began = {"device": device, "dtype": dtype}, time.perf_counter()
        together, between = gossim.run(each(rates=RATES) | shared | {"repeats": 3}).probes, time.perf_counter()
        singles = [gossim.run(each(rates=[own]) | shared | {"seed": seed}).probes for own in RATES for seed in range(3)]
        gain = (time.perf_counter() - between) / (between - began)
        error = abs(together["train_loss"] / pd.concat(singles, ignore_index=True)["train_loss"] - 1).max()
        print(
            f"{'MLP' if mlp else 'logistic'}, 12 runs together: {gain:.1f} times as fast; losses differ by {error:.1e}"
        )


def main() -> None:
    dtype, device_name, small = [*sys.argv[1:], *["float32", "cuda", ""][len(sys.argv) - 1 :]]
    try:
        device = device_named(device_name)
    except InputError as error:
        sys.exit(f"error: {error}")
    print_sharing(device.type, dtype, bool(small))
    with repeatable(device, dtype):
        table = measured(device, dtype, bool(small))
    console = Console(width=110)
    console.print(table)
    where = torch.cuda.get_device_name(device) if device.type == "cuda" else "CPU"
    console.print(f"{where}; torch {torch.__version__}; {dtype}", highlight=False)


def measured(device: torch.device, dtype: str, small: bool) -> Table:
    table = Table("work", "workers", "simulator,\nsteps/s", "one by one,\nper s", "ratio", "floor,\nper s", "ratio")
    for name, settings, workers, steps in WORK:
        workers, steps = (8, 5) if small else (workers, steps)
        arm = arm_of(settings, workers, {"gradient_steps": steps * workers}).model_copy(update={"dtype": dtype})
        assert arm.problem
        problem = build(arm.problem, workers, 0, dtype, device)
        simulate(problem, arm)  # once to warm up
        pairs = [
            (rate(device, lambda: simulate(problem, arm)), rate(device, lambda: unbatched(problem, arm, steps)))  # noqa: B023
            for _ in range(2 if small else REPETITIONS)
        ]
        ours, theirs = (statistics.median(column) for column in zip(*pairs, strict=True))
        ratio, floor = statistics.median(a / b for a, b in pairs), floor_per_s(problem, device)
        cells = (f"{ours:,.0f}", f"{theirs:,.0f}", f"{ratio:.1f}", f"{floor:,.0f}", f"{ours / floor:.2f}")
        table.add_row(name, str(workers), *cells)
    return table


if __name__ == "__main__":
    main()
