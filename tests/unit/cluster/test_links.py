"""Message loss and bandwidth follow their distributions, and rates can change over time."""

from __future__ import annotations

import itertools
import math
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import scipy.stats

from gossim import theory
from gossim.cluster.network.bandwidth import UpDown, rates_of
from gossim.cluster.network.message_loss import GilbertElliott, Independent
from gossim.cluster.step_function import StepFunction, bytes_carried, transfer_pieces
from support.registry import LOSSES

SEEDS = (0, 1, 2)


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize(
    "distribution",
    [
        {"name": "independent", "probability": 0.2},
        {"name": "gilbert_elliott", "good_to_bad": 0.05, "bad_to_good": 0.25},
        {"name": "gilbert_elliott", "good_to_bad": 0.1, "bad_to_good": 0.1, "loss_good": 0.02, "loss_bad": 0.7},
    ],
)
def test_messages_are_lost_at_the_stated_rate(distribution: dict[str, Any], seed: int) -> None:
    model = LOSSES[distribution["name"]].model_validate(distribution)
    lost = np.array(list(itertools.islice(model.losses(seed, 0, 1), 40_000)), dtype=float)
    if isinstance(model, Independent):
        expected, spread = model.probability, model.probability * (1 - model.probability)
        assert abs(np.corrcoef(lost[1:], lost[:-1])[0, 1]) < 5 / math.sqrt(len(lost))
    else:
        assert isinstance(model, GilbertElliott)
        chain = model.good_to_bad, model.bad_to_good, model.loss_good, model.loss_bad
        expected, spread = theory.gilbert_elliott_loss(*chain), theory.gilbert_elliott_loss_spread(*chain)
    assert lost.mean() == pytest.approx(expected, abs=5 * math.sqrt(spread / len(lost)))


def test_bursts_of_loss_are_geometric() -> None:
    """With loss in the bad state only, bursts are as long as bad intervals: geometric of mean 1/b."""
    model = GilbertElliott(good_to_bad=0.05, bad_to_good=0.25)
    lost = list(itertools.islice(model.losses(0, 0, 1), 100_000))
    bursts = np.array([len(list(run)) for gone, run in itertools.groupby(lost) if gone])
    assert bursts.mean() == pytest.approx(4.0, abs=5 * math.sqrt(0.75) / 0.25 / math.sqrt(len(bursts)))
    first = [next(model.losses(0, 0, receiver)) for receiver in range(1, 2001)]
    assert np.mean(first) == pytest.approx(1 / 6, abs=5 * math.sqrt(5 / 36 / 2000)), "begun in the stationary state"


def test_bandwidth_is_sampled_per_worker() -> None:
    distribution = {"distribution": "lognorm", "s": 0.5, "scale": 1e6}
    rates = rates_of(UpDown.model_validate({"up": distribution, "down": None}), 3, ())
    ups = [rates(worker).up for worker in range(2000)]
    assert ups[:5] == [rates(worker).up for worker in range(5)]
    assert scipy.stats.kstest(ups, scipy.stats.lognorm(0.5, scale=1e6).cdf).pvalue > 1e-6
    assert rates(0).down == math.inf


def test_utilisation_is_relative_to_link_capacity(tmp_path: Path) -> None:
    """Until 10 s a worker sends 100 bytes a second for 4 s and 10 for 6 s, 460 bytes."""
    steps = StepFunction((0, 4 * 10**12), (100.0, 10.0))
    assert bytes_carried([steps], 10 * 10**12) == 460.0
    repeated = steps._replace(period=5 * 10**12)
    assert bytes_carried([repeated], 12 * 10**12) == 2 * 410 + 200
    assert bytes_carried([repeated, steps], 10 * 10**12) == 400 + 10 * 6
    assert transfer_pieces([repeated, steps], 3 * 10**12, 130.0)[-1].ends == 7 * 10**12
