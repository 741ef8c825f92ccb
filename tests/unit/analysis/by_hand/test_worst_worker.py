"""The measure of `relaysgd_vgg11`, and which runs are compared with its source."""

import math
from types import SimpleNamespace

import numpy as np
import pandas as pd
import pytest

import gossim
from gossim.published.catalogue import RESULTS
from gossim.published.comparison import compare
from gossim.scenario.arm_choice import with_chosen_arms

NAME = "relaysgd_vgg11"


def compared(changes, workers=16):
    """Return the row of one arm. Each of its last probes has another worst worker, but worker 2 has the worst mean."""
    accuracies = np.full((3, workers), 0.9)
    accuracies[:, :3] = [[0.1, 0.1, 0.1], [0.4, 0.8, 0.5], [0.9, 0.45, 0.6]]
    rows = [("dpsgd_ring", 0, *place, accuracy) for place, accuracy in np.ndenumerate(accuracies)]
    own_models = pd.DataFrame(rows, columns=["arm", "seed", "time_s", "worker", "test_accuracy"])
    scenario = with_chosen_arms(gossim.load(NAME).override(changes), ["dpsgd_ring"])
    (row,) = compare(NAME, RESULTS[NAME], SimpleNamespace(scenario=scenario, own_models=own_models))
    return row


def test_one_arm_on_local_images_is_compared_with_the_source():
    row = compared({"problem.data.directory": "images"})
    assert row.samples == pytest.approx([55])
    assert (row.value.text, row.verdict) == ("53.9 ± 7.4", "agrees")


def test_a_sample_of_the_workers_has_no_worst_worker():
    assert math.isnan(compared({"probe.own_models_sample": 8}, workers=8).samples[0])
