"""The built-in models. Each has one file in this package, and new files are discovered automatically.

Most are neural networks that train on a data set. Those that derive from `Formula` need no data.
"""

from __future__ import annotations

from typing import Annotated

from ...base.validation.by_file import classes_by_file
from ...base.validation.chosen import ChosenBy
from ._base import ModelSpec
from ._factory import Factory

MODELS: dict[str, type[ModelSpec]] = classes_by_file(__name__, __path__, ModelSpec)
"""The built-in models, by the name used in scenarios."""


AnyModel = Annotated[ModelSpec, ChosenBy("name", MODELS, Factory.model_validate, when=lambda name: ":" in name)]

__all__ = ["MODELS", "AnyModel", "Factory", "ModelSpec"]
