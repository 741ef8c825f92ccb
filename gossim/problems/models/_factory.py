"""Custom models, returned by a factory function that the scenario names."""

from __future__ import annotations

import copy
import inspect
from typing import TYPE_CHECKING, Any, ClassVar

from pydantic import ConfigDict

from ...base.errors import InputError, error_line
from ..imported import import_named
from ..task import Task
from ._base import ModelSpec

if TYPE_CHECKING:
    from torch import nn


class Factory(ModelSpec):
    """A custom model: a function `package.module:factory` that returns a `torch.nn.Module`.

    Any further keys that you add to the model are passed as keyword arguments. If the function has a parameter named
    `input_shape`, that parameter receives the shape of one sample, such as (channels, height, width). Likewise, a
    parameter named `classes` receives the number of outputs.
    """

    known: ClassVar[bool] = False
    tasks: ClassVar[tuple[Task, ...]] = ("classification", "regression", "tokens")
    model_config = ConfigDict(extra="allow")
    __pydantic_extra__: dict[str, Any]

    def imported(self) -> Any:
        """Import the function. Raises InputError if the import fails or is not allowed."""
        return import_named("problem.model.name", self.name)

    def network(self, shape: tuple[int, ...], classes: int) -> nn.Module:
        from torch import nn

        factory = self.imported()
        offered = {"input_shape": shape, "classes": classes}
        try:
            wanted = inspect.signature(factory).parameters
            arguments = {name: value for name, value in offered.items() if name in wanted}
            settings = copy.deepcopy(self.__pydantic_extra__)  # the factory may mutate its arguments
            network = factory(**(arguments | settings))
        except (Exception, SystemExit) as error:
            raise InputError(
                f"problem.model.name = {self.name!r}: cannot be called: {error_line(error)}; it receives the other "
                "keys of problem.model, and input_shape and classes if it has parameters with these names"
            ) from None
        if not isinstance(network, nn.Module):
            kind = type(network).__name__
            raise InputError(f"problem.model.name = {self.name!r}: returned a {kind}, not a torch.nn.Module")
        return network
