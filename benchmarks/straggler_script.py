"""The first run without gossim: the arms and seeds of `straggler`, and one figure. Gossip's messages take no time."""

from collections.abc import Iterator

import numpy as np
import pandas as pd
import seaborn as sns
import torch
from sklearn.datasets import load_digits
from torch.nn import functional

RATES = {"pull": 0.28, "push": 0.28, "allreduce": 0.56, "sgd": 0.1}
SIZES = (64 * 128, 128, 128 * 10, 10)
TEST_SAMPLES = 360
RING_S = 0.07


def loss(x: torch.Tensor, images: torch.Tensor, labels: torch.Tensor) -> torch.Tensor:
    first, first_bias, second, second_bias = x.split(SIZES)
    hidden = functional.linear(images, first.view(128, 64), first_bias).relu()
    return functional.cross_entropy(functional.linear(hidden, second.view(10, 128), second_bias), labels)


def curve(arm: str, seed: int, images: torch.Tensor, labels: torch.Tensor) -> Iterator[tuple[str, int, float]]:
    """Yield the arm, the time and the test loss of the mean model, every two seconds."""
    random = np.random.default_rng(seed)
    torch.manual_seed(seed)
    models = 8 if arm in ("pull", "push") else 1
    x = (0.07 * torch.randn(sum(SIZES))).repeat(models, 1)
    weights = np.full(models, 1 / models)
    medians_s = np.array([0.1] * 7 + [0.5])

    def step_s(worker: int) -> float:
        times_s = medians_s * random.lognormal(0, 0.25, 8)
        return float(times_s.max() + RING_S if arm == "allreduce" else times_s[worker])

    due_s = np.array([step_s(worker) for worker in range(models)])
    for probe_s in range(0, 81, 2):
        while due_s.min() <= probe_s:
            worker = int(due_s.argmin())
            due_s[worker] += step_s(worker)
            batch = random.integers(TEST_SAMPLES, len(labels), 16 if arm == "allreduce" else 2)
            own = x[worker].detach().requires_grad_()
            (gradient,) = torch.autograd.grad(loss(own, images[batch], labels[batch]), own)
            x[worker].sub_(gradient, alpha=RATES[arm])

            if models > 1 and random.random() < 0.5:
                peer = (worker + int(random.integers(1, models))) % models
                sender, receiver = (worker, peer) if arm == "push" else (peer, worker)
                weights[sender] /= 2
                weights[receiver] += weights[sender]
                x[receiver].lerp_(x[sender], weights[sender] / weights[receiver])
        yield arm, probe_s, loss(x.mean(0), images[:TEST_SAMPLES], labels[:TEST_SAMPLES]).item()


def main() -> None:
    torch.set_num_threads(1)
    pixels, digits = load_digits(return_X_y=True)
    images = torch.tensor(pixels / 16, dtype=torch.float32)
    rows = [row for arm in RATES for seed in range(5) for row in curve(arm, seed, images, torch.tensor(digits))]
    table = pd.DataFrame(rows, columns=["arm", "time_s", "test_loss"])
    sns.lineplot(table, x="time_s", y="test_loss", hue="arm", errorbar=("pi", 100)).figure.savefig("straggler.png")


if __name__ == "__main__":
    main()
