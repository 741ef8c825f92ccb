"""The problems with which every algorithm is tested."""

from __future__ import annotations

from pathlib import Path
from typing import Any, ClassVar, Literal

import numpy as np
import pooch

from gossim.base.process.copies import COPIES
from gossim.problems import build
from gossim.problems.data import DataFactory, Dataset, DataSpec, load_data
from gossim.problems.data.fashion_mnist import DEBIAN
from gossim.problems.gradients import dropout, network_problem, norms
from support.registry import DATA
from support.scenarios import DIGITS

PROBLEMS: dict[str, dict[str, Any]] = {
    "quadratic": {"model": {"name": "quadratic", "dim": 5, "gradient_noise": 0.3}},
    "noise": {"model": {"name": "noise", "dim": 7}},
    "logistic": {"model": {"name": "logistic"}, "data": DIGITS, "batch_size": 5},
    "mlp": {"model": {"name": "mlp", "hidden": [6, 5], "dropout": 0.3}, "data": DIGITS, "batch_size": 5},
    "conv": {"model": {"name": "support.networks:small_cnn"}, "data": DIGITS, "batch_size": 3},
}


def samples_of(section):
    """Return the arrays `train_x`, `train_y`, `test_x` and `test_y` of `problem.data`, as it is written or was read."""
    if isinstance(section, dict):
        section = DATA.get(section["name"], DataFactory).model_validate(section)
    return load_data(section)


def copied_splits(scenario):
    """Return the copy that a scenario holds of data that were given as objects."""
    factory = COPIES[scenario.problem.data.name]()
    return [split.samples for split in factory()]


def check_network(problem):
    """Raise the InputError with which a run would reject the model of a problem from `gradients_of`."""
    build.check_gradients(problem)


def initial_network(model, shape, outputs, seed):
    """Return the torch module with which a run begins."""
    return network_problem.initial_network(model, shape, outputs, seed)


def same_dropout(*arguments):
    """Within a `with` block, let a new model draw the masks that belong to the key of a minibatch."""
    return dropout.keyed_draws(*arguments)


def batch_norm_samples(*arguments):
    """Return the batches from which a run takes the statistics of BatchNorm."""
    return norms.statistics_batches(*arguments)


FETCHED = {"cifar10": Path(pooch.os_cache("gossim")) / "cifar-10-binary.tar.gz", "fashion_mnist": DEBIAN}
"""Where data sets are that no test fetches."""


class Tiny(DataSpec):
    """Images as large as those of MNIST, or others, and few."""

    classes: ClassVar[int] = 10
    train_samples: ClassVar[int] = 30
    name: Literal["tiny"] = "tiny"
    side: int = 28

    @property
    def shape(self) -> tuple[int, ...]:
        return (1, self.side, self.side)

    def load(self):
        images = np.random.default_rng(0).random((40, *self.shape)).astype(np.float32)
        labels = np.arange(40) % 10
        return Dataset(images[:30], labels[:30], images[30:], labels[30:])
