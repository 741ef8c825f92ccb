"""Decide which output of a model each label of the user's data stands for.

Classes are numbered from 0 in sorted order, so that a model can be built with one output per class. A custom model may
instead have its own classes, as a pretrained classifier does. If it has an output for every integer label, label k is
output k, as in PyTorch.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from ..base.errors import CachedDrawsError, InputError
from ..base.process.call_cache import call_cache
from ..base.validation.violations import truncated_yaml
from .data import Dataset
from .data._targets import IGNORED
from .models import ModelSpec

if TYPE_CHECKING:
    from torch import nn


def labelled_for(model: ModelSpec, build: Callable[[], nn.Module], data: Dataset, may_use_gpu: bool) -> Dataset:
    """Return the data with the labels that this model is trained on. Raises InputError."""
    labels = [label for label in data.original_labels if label != IGNORED]
    if model.known or not labels or min(labels) < 0:
        return data
    key = ("labelled data", repr(model.model_dump()), data)
    if key not in call_cache():
        from .gradients.convention import count_logits  # imports torch

        try:
            has_every_output = max(labels) < count_logits(build, data, may_use_gpu)
            call_cache()[key] = data.with_original_labels() if has_every_output else data
        except CachedDrawsError as error:  # kept, because only the first call of a model reveals it
            call_cache()[key] = error
    labelled: Dataset | InputError = call_cache()[key]
    if isinstance(labelled, InputError):
        raise labelled
    return labelled


def renumbering(data: Dataset) -> str:
    """Describe how the classes of a data set were renumbered."""
    return f"the labels {truncated_yaml(list(data.class_names))} are renumbered 0 to {data.classes - 1} in this order"


def label_cautions(data: Dataset, outputs: int, functions: Sequence[str]) -> list[str]:
    """Return warnings about renumbered labels that user code may read differently.

    Args:
        data: The labelled data.
        outputs: The number of logits of the model.
        functions: The names of the loss and the metrics.
    """
    if not data.class_names:
        return []
    if outputs > data.classes:
        return [
            f"problem.data: {renumbering(data)}, but the model has {outputs:,} outputs; if it has its own classes, "
            "label each sample with the index of its output"
        ]
    custom = [name for name in functions if ":" in name]
    if custom and data.original_labels:
        return [f"problem.data: {renumbering(data)}, and {custom[0]} receives the new numbers"]
    return []
