"""Training problems: models, data sets, losses and gradients.

The settings that describe a problem can be imported without PyTorch. Only building a problem imports it.
"""

from __future__ import annotations

from .data import DATA, AnyData, DataSpec
from .models import MODELS, AnyModel, ModelSpec
from .partition import PARTITIONS, AnyPartition
from .settings import ProblemSettings

__all__ = [
    "DATA",
    "MODELS",
    "PARTITIONS",
    "AnyData",
    "AnyModel",
    "AnyPartition",
    "DataSpec",
    "ModelSpec",
    "ProblemSettings",
]
