"""The state of a node's optimizer, as an algorithm sees it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from ...base.errors import AlgorithmError
from ...optimizers import Optimizer
from ..state.context import Context
from ..vectors.values import Vector, as_vector


class OptimizerState(Mapping[str, Vector]):
    """Maps PyTorch's names, such as `exp_avg`, to vectors that can be assigned, also in a timing-only run."""

    def __init__(self, context: Context, optimizer: Optimizer | None):
        self._leases = context.leases
        self._optimizer = optimizer
        settings = context.settings.optimizer
        kinds = {part.own_state_names for part in settings.by_group()} - {()} if settings else set()
        if len(kinds) > 1:
            raise AlgorithmError("`w.optimizer_state`: the optimizers of optimizer.groups have different states")
        self._indices = {name: index for names in kinds for index, name in enumerate(names)}

    def __iter__(self) -> Iterator[str]:
        return iter(self._indices)

    def __len__(self) -> int:
        return len(self._indices)

    def __contains__(self, name: object) -> bool:
        return name in self._indices

    def __getitem__(self, name: str) -> Vector:
        index = self._index_of(name)
        if self._optimizer is None:
            return Vector(self._leases, ())
        return Vector.stored_in(self._leases.adopt(self._leases.program.copy(self._optimizer.state[index])))

    def __setitem__(self, name: str, value: Vector) -> None:
        index = self._index_of(name)
        vector = as_vector(value, "`w.optimizer_state`", self._leases)
        if self._optimizer is None:
            return
        if not self._optimizer.has_state:
            raise AlgorithmError("`w.optimizer_state`: this optimizer has no state before its first step")
        vector.write_to(self._optimizer.state[index])

    def _index_of(self, name: str) -> int:
        if name not in self._indices:
            raise KeyError(f"`w.optimizer_state` has no {name!r}; its names are {list(self._indices)}")
        return self._indices[name]
