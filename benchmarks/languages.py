"""Built-in algorithms beside the same ones as a user writes them, and beside those of another checkout.

    python -m benchmarks.languages [--before CHECKOUT]

All take turns on one thread. Ratios are medians of the processor time for the same steps, so below 1 is faster.
"""

from __future__ import annotations

import statistics
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import typer

from benchmarks.turns import serving, simulated_per_s
from benchmarks.work import CLUSTERS, TWINS


def ratio(turns: int, measured: tuple[Any, str], baseline: tuple[Any, str]) -> str:
    """Return the time of some work in some process, divided by that of the baseline."""
    ratios = [simulated_per_s(*baseline) / simulated_per_s(*measured) for _ in range(turns)]
    return f"{statistics.median(ratios):.2f}"


def print_table(before: Path | None = None, turns: int = 5) -> None:
    """Print the table of benchmarks/README.md."""
    with ExitStack() as stack:
        ours = stack.enter_context(serving(Path(__file__).parents[1]))
        earlier = None if before is None else stack.enter_context(serving(before))
        print("| work | custom / built in |", "built in / before |" if earlier else "")
        for name in TWINS:
            for cluster in CLUSTERS:
                built_in = f"{name}, {cluster}"
                cells = [ratio(turns, (ours, f"{built_in}, custom"), (ours, built_in))]
                if earlier:
                    cells.append(ratio(turns, (ours, built_in), (earlier, built_in)))
                print(f"| {built_in} |", *(f"{cell} |" for cell in cells), flush=True)
        print("| model | chosen samples / next minibatch |")
        for model in ("MLP", "MLP with dropout"):
            print(f"| {model} | {ratio(turns, (ours, f'{model}, chosen'), (ours, f'{model}, next'))} |", flush=True)


if __name__ == "__main__":
    typer.run(print_table)
