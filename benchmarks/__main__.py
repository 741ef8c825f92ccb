"""The work that people do, beside loops that only take the steps: `make benchmark [BEFORE=another checkout]`.

All take turns on one thread, so that other work on the machine affects them alike. Ratios are medians.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import numpy as np
import torch
import typer
from rich.console import Console

from benchmarks import languages, models, own_module, rounds, whole_job, work
from benchmarks.arms import arm_of
from benchmarks.by_hand import along_columns, along_rows, torch_loop
from benchmarks.scaling import exponents
from benchmarks.turns import serving, simulated_per_s
from benchmarks.whole import prepared


def looped_per_s(loop: Callable[..., int], scenario: dict[str, Any], workers: int, steps: int) -> float:
    arm = arm_of(scenario["problem"], workers, {"gradient_steps": steps})
    problem, began = prepared(arm), time.process_time()
    return loop(problem, arm) / (time.process_time() - began)


def main(before: Path | None = None, turns: int = 5, growth: bool = True) -> None:
    """Print the tables of benchmarks/README.md, and how cost grows."""
    torch.set_num_threads(1)
    logging.disable()
    whole_job.print_table()
    models.print_table([], before)
    own_module.print_table([])
    languages.print_table(before, turns)
    rounds.print_table(before, turns)
    print("| algorithm, workers | steps/s | torch loop | by hand |" + " before |" * bool(before))
    with ExitStack() as stack:
        ours, *others = [
            stack.enter_context(serving(each)) for each in filter(None, [Path(__file__).parents[1], before])
        ]
        for name, scenario in work.WORK.items():
            rows = []
            for _ in range(turns):
                own, earlier = simulated_per_s(ours, name), [simulated_per_s(each, name) for each in others]
                by_hand = max(
                    looped_per_s(each, scenario, scenario["workers"], 8000) for each in (along_rows, along_columns)
                )
                rows.append(
                    [own, *(own / other for other in (looped_per_s(torch_loop, scenario, 8, 800), by_hand, *earlier))]
                )
            own, loop, *ratios = np.median(rows, axis=0)
            print(
                f"| {name} | {round(own, -2):,.0f} | {loop:.1f} |", *(f"{ratio:.2f} |" for ratio in ratios), flush=True
            )
    if growth:
        Console().print(exponents())


if __name__ == "__main__":
    typer.run(main)
