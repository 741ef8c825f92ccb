"""Decide which output of a model each label of the user's data stands for.

Classes are numbered from 0 in sorted order, so that a model can be built with one output per class. A custom model may
instead have its own classes, as a pretrained classifier does. If it has an output for every integer label, label k is
output k, as in PyTorch.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from ..process.call_cache import call_cache
from ..schema.violations import short
from .data import Dataset, load_data
from .data._targets import IGNORED

if TYPE_CHECKING:
    from .settings import ProblemSettings


def labelled_data(settings: ProblemSettings) -> Dataset:
    """Return the data of a problem, with the labels that its model is trained on. Raises InputError."""
    assert settings.data is not None
    data = load_data(settings.data)
    labels = [label for label in data.original_labels if label != IGNORED]
    if settings.model.known or not labels or min(labels) < 0:
        return data
    key = ("labelled data", repr(settings.model.model_dump()), data)
    if key not in call_cache():
        has_every_output = max(labels) < _model_outputs(settings, data)
        call_cache()[key] = data.with_original_labels() if has_every_output else data
    labelled: Dataset = call_cache()[key]
    return labelled


def renumbering(data: Dataset) -> str:
    """Describe how the classes of a data set were renumbered."""
    return f"the labels {short(list(data.class_names))} are renumbered 0 to {data.classes - 1} in this order"


def label_cautions(settings: ProblemSettings, outputs: int) -> list[str]:
    """Return warnings about renumbered labels that user code may read differently. The model has `outputs` logits."""
    data = labelled_data(settings)
    if not data.class_names:
        return []
    if outputs > data.classes:
        return [
            f"problem.data: {renumbering(data)}, but the model has {outputs:,} outputs; if it has its own classes, "
            "label each sample with the index of its output"
        ]
    functions = [settings.loss or "", *(metric.name for metric in settings.measured_metrics)]
    custom = [name for name in functions if ":" in name]
    if custom and data.original_labels:
        return [f"problem.data: {renumbering(data)}, and {custom[0]} receives the new numbers"]
    return []


def _model_outputs(settings: ProblemSettings, data: Dataset) -> int:
    """Build the model and return its number of logits, or 0 if it returns none."""
    from .gradients.convention import count_logits  # imports torch

    return count_logits(settings.built(), data)
