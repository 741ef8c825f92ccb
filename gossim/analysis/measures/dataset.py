"""Access to the data set of an arm, for example to inspect samples or to compute a baseline."""

from __future__ import annotations

from ...base.errors import InputError
from ...problems.data import Dataset
from ...scenario.arm import Arm
from ...scenario.sources import Source, single_arm


def load_dataset(arm: Arm | Source) -> Dataset:
    """Load the data set that an arm trains on, before it is partitioned among the workers.

    Args:
        arm: An arm of a scenario, such as `scenario.arms["allreduce"]`, or a scenario with one arm.

    Returns:
        An object with the read-only NumPy arrays `train_x`, `train_y`, `test_x` and `test_y`. Their first axis is the
        sample. If the scenario holds out validation data, `train_x` and `train_y` do not include them. For a
        `Dataset` that is read on demand, they are array-like and read the samples that you index. Dictionary inputs are
        a structured array with a field for each key. `augment` is not applied. The labels are those that the
        arm's model is trained on.

    Raises:
        InputError: If the arm has no data set, or if the data cannot be read.
    """
    arm = single_arm(arm)
    if arm.problem is None or arm.problem.data is None:
        raise InputError("load_dataset: the arm has no data set, because `problem.data` is not set")
    data = arm.problem.labelled_data(may_use_gpu=arm.device != "cpu")
    if data.batches:
        raise InputError("load_dataset: data with a collate_fn have no arrays; iterate over your DataLoader instead")
    return data
