"""Synchronous rounds on a ring, beside a NumPy script: `python -m benchmarks.rounds [--before CHECKOUT]`.

All take turns on one thread. Ratios are medians of the processor time of whole calls, without imports.
"""

from __future__ import annotations

import sys
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import typer

import gossim

RATE = 0.05
FEATURES = 20
CLASSES = 10
SHARE = 32

Function = Callable[[np.ndarray], Any]


class Work(NamedTuple):
    algorithm: str
    problem: str
    workers: int
    rounds: int
    probe_every: int = 20


WORKS = (
    Work("dpsgd", "logistic", 100, 300),
    Work("gradient_tracking", "logistic", 16, 1000),
    Work("custom", "logistic", 16, 1000),
    Work("allreduce", "logistic", 16, 1000),
    Work("dpsgd", "quadratic", 16, 1000),
    Work("dpsgd", "quadratic", 16, 1000, 1),
    Work("custom", "quadratic", 100, 300),
    Work("dpsgd", "average", 100, 300, 1),
)


class Custom(gossim.Algorithm):
    def worker(self, w: Any) -> Any:
        while True:
            w.step((yield from w.compute_gradient()))
            w.x = yield from w.gossip(w.x)


def samples(count: int) -> Any:
    rng = np.random.default_rng(1)
    inputs = rng.normal(size=(count + CLASSES, FEATURES))
    labels = np.argmax(inputs[:, :CLASSES] + rng.gumbel(size=(len(inputs), CLASSES)), axis=1)
    return (inputs[:count], labels[:count]), (inputs[count:], labels[count:])


def problem_of(work: Work) -> tuple[dict[str, Any], Function, Function]:
    """Return the section `problem`, the gradients at a matrix of all workers, and the loss of one model."""
    if work.problem == "average":
        return {}, lambda _: 0, np.sum
    if work.problem == "quadratic":
        curvatures, optima = np.random.default_rng(1).random((2, work.workers, FEATURES))
        model = {"name": "quadratic", "spectrum": curvatures.tolist(), "optimum": optima.tolist()}
        return {"model": model}, lambda x: curvatures * (x - optima), lambda x: np.sum(curvatures * (x - optima) ** 2)
    shares = np.arange(work.workers * SHARE).reshape(-1, SHARE)
    inputs, labels = (array[shares] for array in samples(shares.size)[0])
    targets = np.eye(CLASSES)[labels]

    def softmax(x: np.ndarray) -> Any:
        logits = inputs @ x[:, :-CLASSES].reshape(len(x), CLASSES, -1).mT + x[:, None, -CLASSES:]
        powers = np.exp(logits - logits.max(axis=2, keepdims=True))
        return powers / powers.sum(axis=2, keepdims=True)

    def gradients(x: np.ndarray) -> np.ndarray:
        errors = (softmax(x) - targets) / SHARE
        return np.concatenate([(errors.mT @ inputs).reshape(len(x), -1), errors.sum(axis=1)], axis=1)

    data = {"name": samples, "count": shares.size, "partition": {"name": "indices", "of_workers": shares.tolist()}}
    section: dict[str, Any] = {"model": "logistic", "data": data, "batch_size": "all"}
    if not hasattr(gossim.Scenario, "has_full_batches"):  # an earlier checkout
        section |= {"batch_size": SHARE, "sampling": "shuffled"}
    return section, gradients, lambda x: -np.log(softmax(x[None])[targets == 1]).mean()


def in_gossim(work: Work, problem: dict[str, Any]) -> Any:
    if work.problem == "average":
        return gossim.average(np.linspace(0, 1, work.workers), "ring", work.rounds)
    scenario = {
        "workers": work.workers,
        "topology": "complete" if work.algorithm == "allreduce" else "ring",
        "until": {"time_s": work.rounds},
        "problem": problem,
        "optimizer": {"learning_rate": RATE},
        "compute": {"time_s": 1},
        "network": {"latency_s": 0, "bandwidth_bytes_per_s": None},
        "probe": {"every_s": work.probe_every, "values": True},
        "dtype": "float64",
        "device": "cpu",
        "arms": {"arm": {"algorithm": Custom if work.algorithm == "custom" else work.algorithm}},
    }
    return gossim.run(scenario, jobs=1, quiet=True)


def in_numpy(work: Work, x: np.ndarray, gradients: Function, loss: Function) -> np.ndarray:
    mixing = np.mean([np.roll(np.eye(work.workers), shift, axis=1) for shift in (-1, 0, 1)], axis=0)
    correction = np.zeros_like(x)
    probes = []
    for step in range(1, work.rounds + 1):
        gradient = gradients(x)
        if work.algorithm == "allreduce":
            x = x - RATE * gradient.mean(axis=0)
        elif work.algorithm == "gradient_tracking":
            tracked = gradient + correction
            x = mixing @ (x - RATE * tracked)
            correction = mixing @ tracked - gradient
        else:
            x = mixing @ (x - RATE * gradient)
        if step % work.probe_every == 0:
            mean = x.mean(axis=0)
            probes.append((loss(mean), np.linalg.norm(x - mean, axis=1)))
    return x


def serve() -> None:
    """Print the seconds of gossim and of NumPy for each work whose number is read. Both must give the same result."""
    for line in sys.stdin:
        work = WORKS[int(line)]
        problem, gradients, loss = problem_of(work)
        began_s = time.process_time()
        results = in_gossim(work, problem)
        gossim_s = time.process_time() - began_s
        values = results.values()
        began_s = time.process_time()
        expected = in_numpy(work, values[0], gradients, loss)
        numpy_s = time.process_time() - began_s
        np.testing.assert_allclose(values[-1], expected, atol=1e-10)
        print(gossim_s, numpy_s, flush=True)


def seconds(process: Any, number: int) -> list[float]:
    print(number, file=process.stdin, flush=True)
    return [float(word) for word in process.stdout.readline().split()]


def print_table(before: Path | None = None, turns: int = 5) -> None:
    """Print the table of benchmarks/README.md."""
    from benchmarks.turns import serving  # the serving processes may have another checkout

    print("| algorithm | problem | workers | rounds | probe every | time / NumPy |", "speedup |" if before else "")
    with ExitStack() as stack:
        checkouts = filter(None, [Path(__file__).parents[1], before])
        ours, *others = [stack.enter_context(serving(checkout, [__file__, "serve"])) for checkout in checkouts]
        for number, work in enumerate(WORKS):
            rows = []
            for _ in range(turns):
                own_s, numpy_s = seconds(ours, number)
                rows.append([own_s / numpy_s, *(seconds(other, number)[0] / own_s for other in others)])
            cells = [*map(str, work), *(f"{ratio:.1f}" for ratio in np.median(rows, axis=0))]
            print("|", " | ".join(cells), "|", flush=True)


if __name__ == "__main__":
    if sys.argv[1:] == ["serve"]:
        serve()
    else:
        typer.run(print_table)
