"""Run the experiment "Do we need asynchronous SGD?" and print its two tables.

The first table has the time ratios that arXiv:2602.03802 derives for fixed compute times. The second has the
simulated seconds to the target, with the final average. For each regime of compute times, the learning rate of every
arm of scenarios/synchronous_or_not.yaml is tuned on three trial seeds, and the arm then runs with it on five others.

Limitations: the data are IID, buffer sizes are not tuned, and the grid of learning rates is coarse.
Five seeds cannot resolve differences below about 30%. Gossip is evaluated on the mean of the workers'
parameters, which is less noisy than the parameters of a server.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from pathlib import Path
from typing import Annotated, Any

import typer

import gossim
from gossim.analysis import per_seed

SCENARIO = Path(__file__).resolve().parent.parent / "scenarios" / "synchronous_or_not.yaml"
WORKERS = 16
RATES = [0.0025, 0.005, 0.01, 0.02, 0.04, 0.08, 0.16]


def untuned() -> gossim.Scenario:
    """Return the scenario without the learning rates of its arms."""
    data = gossim.load(SCENARIO).written()
    for arm in data["arms"].values():
        arm.pop("optimizer")
    return gossim.Scenario.parse(data, str(SCENARIO))


def slowed(factors: Sequence[float], **overrides: Any) -> dict[str, Any]:
    """Return scenario overrides with which worker i takes `factors[i]` · 0.1 s per gradient."""
    rules = [
        {"workers": [worker], "factor": factor} for worker, factor in enumerate(factors) if factor != 1
    ]
    return {"compute.stragglers": rules, **overrides}


REGIMES: dict[str, tuple[list[float], dict[str, Any]]] = {
    "equal": ([1.0] * WORKERS, {}),
    "one 5× slower": ([1.0] * (WORKERS - 1) + [5.0], {}),
    "√i": ([math.sqrt(i) for i in range(1, WORKERS + 1)], {"probe.every_s": 0.2}),
    "i": ([float(i) for i in range(1, WORKERS + 1)], {"probe.every_s": 0.3}),
    "half 10× slower": ([1.0] * (WORKERS // 2) + [10.0] * (WORKERS // 2), {"probe.every_s": 0.2}),
    "messages take 10 gradients": ([1.0] * WORKERS, {"network.latency_s": 1.0, "probe.every_s": 1.0}),
}
"""For each regime, each worker's time per gradient in units of 0.1 s, and further scenario overrides."""


def ratios(times: Sequence[float], noise: float) -> tuple[float, float]:
    """Return the time complexity of two synchronous methods relative to that of an optimal method.

    Args:
        times: The time τ of one gradient, for each worker.
        noise: s = σ²/ε, the gradient variance divided by the target accuracy.

    Returns:
        The ratio when waiting for the m fastest workers with the best m, and when waiting for all.
    """
    tau, count = sorted(times), range(1, len(times) + 1)
    optimal = min((sum(1 / t for t in tau[:m]) / m) ** -1 * (1 + noise / m) for m in count)
    best = min(tau[m - 1] * (1 + noise / m) for m in count)
    return best / optimal, tau[-1] * (1 + noise / len(tau)) / optimal


def main(
    only: Annotated[list[str] | None, typer.Option(help="Regimes to run  [default: all]")] = None,
) -> None:
    """Run all regimes and print the tables."""
    base = untuned()
    print("| times | best m, s = 10 | all | best m, s = 100 | all |\n|---|---|---|---|---|")
    for regime, (factors, _) in REGIMES.items():
        numbers = [f"{ratio:.2f}" for noise in (10, 100) for ratio in ratios(factors, noise)]
        print(f"| {regime} | {' | '.join(numbers)} |")
    print(f"\n| times | {' | '.join(base.arms)} |\n|---|{'---|' * len(base.arms)}", flush=True)
    for regime, (factors, changes) in REGIMES.items():
        if only and regime not in only:
            continue
        scenario = base.override(slowed(factors, **changes))
        tuned = gossim.tune(scenario, {"optimizer.learning_rate": RATES}, seeds=3, quiet=True)
        seconds = per_seed(tuned.results).set_index("arm")["time_to_model_s"]
        cells = []
        for arm in base.arms:
            times, rate = seconds.loc[arm], tuned.chosen[arm]["optimizer.learning_rate"]
            reached = (
                f"{times.mean():.1f} ± {times.sem():.1f}"
                if times.notna().all()
                else f"{times.notna().sum()} of {len(times)}"
            )
            cells.append(f"{reached} ({rate:g})")
        print(f"| {regime} | {' | '.join(cells)} |", flush=True)
        for warning in tuned.warnings:
            typer.echo(f"{regime}: {warning}", err=True)


if __name__ == "__main__":
    typer.run(main)
