"""The cost of a read in every step: an event trigger, beside the same algorithm with its decisions known in advance.

    python -m benchmarks.reads

Both take turns on one thread. Ratios are medians of the processor time per step, which is the difference between a long
and a short run.
"""

from __future__ import annotations

import statistics
import time
from typing import Any

import torch

import gossim
from gossim.algorithms import Process, Worker

TURNS = 3
STEP_TIMES = {"equal": 0.1, "random": {"distribution": "lognorm", "s": 0.5, "scale": 0.1}}

MODELS: dict[str, tuple[dict[str, Any], str, float, int]] = {
    "logistic": ({"name": "logistic"}, "digits", 0.3, 4000),
    "MLP": ({"name": "mlp", "hidden": [256]}, "mnist5k", 0.3, 600),
}
"""The model, its data, the threshold of the trigger, and the number of steps."""

decisions: dict[tuple[int, int], bool] = {}
"""Whether each worker has sent after each of its steps, in the last run of `Triggered`."""


class Triggered(gossim.Algorithm):
    threshold: float

    def worker(self, w: Worker) -> Process:
        sent = w.x
        while True:
            w.step((yield from w.compute_gradient()))
            for message in w.receive():
                w.x = (w.x + message.vectors[0]) / 2
            decisions[w.index, w.steps] = (yield from w.read((w.x - sent).norm())) > self.threshold
            if decisions[w.index, w.steps]:
                sent = w.x
                w.send((w.index + 1) % w.workers, sent)


class Replayed(gossim.Algorithm):
    def worker(self, w: Worker) -> Process:
        while True:
            w.step((yield from w.compute_gradient()))
            for message in w.receive():
                w.x = (w.x + message.vectors[0]) / 2
            if decisions[w.index, w.steps]:
                w.send((w.index + 1) % w.workers, w.x)


def run_s(algorithm: gossim.Algorithm, name: str, workers: int, time_s: Any, steps: int) -> float:
    """Return the processor time of a whole run."""
    model, data, _, _ = MODELS[name]
    scenario = {
        "workers": workers,
        "until": {"gradient_steps": steps},
        "problem": {"model": model, "data": {"name": data}, "batch_size": 32, "evaluate": {"train_samples": 10}},
        "optimizer": {"learning_rate": 0.1},
        "compute": {"time_s": time_s},
        "network": {"latency_s": 0.01, "bandwidth_bytes_per_s": None},
        "probe": {"every_s": 1e6},
        "device": "cpu",
        "arms": {"arm": {"algorithm": algorithm}},
    }
    began = time.process_time()
    gossim.run(scenario, jobs=1, quiet=True)
    return time.process_time() - began


def step_s(algorithm: gossim.Algorithm, name: str, workers: int, time_s: Any) -> float:
    steps = MODELS[name][3]
    short_s = run_s(algorithm, name, workers, time_s, workers)
    return (run_s(algorithm, name, workers, time_s, workers + steps) - short_s) / steps


def print_table() -> None:
    """Print the table of benchmarks/README.md."""
    torch.set_num_threads(1)
    print("| model | step times | workers | µs per step with reads | times as long as without |")
    for name, (_, _, threshold, _) in MODELS.items():
        triggered = Triggered(threshold=threshold)
        run_s(triggered, name, 8, 0.1, 8)
        for label, time_s in STEP_TIMES.items():
            for workers in (8, 100):
                with_s = []
                ratios = []
                for _ in range(TURNS):
                    with_s.append(step_s(triggered, name, workers, time_s))
                    ratios.append(with_s[-1] / step_s(Replayed(), name, workers, time_s))
                cells = f"{statistics.median(with_s) * 1e6:,.0f} | {statistics.median(ratios):.1f}"
                print(f"| {name} | {label} | {workers} | {cells} |", flush=True)


if __name__ == "__main__":
    print_table()
