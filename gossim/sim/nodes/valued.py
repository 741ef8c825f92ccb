"""The vectors of a node: its parameters, and reading, logging and printing values."""

from __future__ import annotations

import math
from collections.abc import Generator, Iterable
from functools import cached_property, partial
from typing import Any, cast

import numpy as np
import simpy

from ...errors import AlgorithmError, user_place
from ...limits import NAME_CHARACTERS
from ...optimizers import Optimizer, Shapes
from ...process.call_cache import warn_once
from ...program import Row
from ..vectors.values import Scalar, Value, Vector, as_number, as_value, as_vector
from .node import Node

CANNOT_READ = (
    "this run cannot read values: its timing is simulated apart from its gradients, as without a `problem` and with "
    "--no-gradients, --split, --real or `gossim weights`"
)


class Valued(Node):
    """The part of a worker or a server that offers its parameters as a vector, and turns values into numbers."""

    optimizer: Optimizer | None = None
    _own: dict[str, Any] | None = None  # see `_keep_own`

    @property
    def workers(self) -> int:
        """The number of workers M."""
        return self.context.settings.workers

    @property
    def x(self) -> Vector:
        """The parameters, as an immutable vector. Assign to it to set them."""
        if self._own and "x" in self._own:
            return cast(Vector, self._own["x"])
        return self.vector(self.row)

    @x.setter
    def x(self, vector: Vector) -> None:
        if isinstance(vector, Row) and not self.context.leases.count:
            self._keep_own("x", vector)
        else:
            as_vector(vector, "`w.x`", self.context.leases).write_to(self.row)

    @property
    def output(self) -> Vector | None:
        """The model that probes score in place of the mean, or None.

        A run has one output, which is the vector that any node has assigned last. It outlasts a crash of that node.
        """
        if self._own and "output" in self._own:
            return cast(Vector, self._own["output"])
        lease = self.context.output
        return None if lease is None else Vector.stored_in(lease)

    @output.setter
    def output(self, vector: Vector | None) -> None:
        context = self.context
        if vector is None and not self._own:
            context.output = None
        elif isinstance(vector, Value) or context.leases.count:
            context.output = as_vector(vector, "`w.output`", context.leases).lease()
        else:
            self._keep_own("output", vector)

    def _keep_own(self, name: str, value: object) -> None:
        """Store an attribute that an algorithm without vectors keeps under a name that now has a meaning."""
        warn_once(
            f"{user_place()}: `w.{name}` is kept as the algorithm's own attribute, and has no effect on the run; "
            "rename it, because an algorithm on vectors uses this name"
        )
        self._own = {**(self._own or {}), name: value}

    def zeros(self) -> Vector:
        """Return a vector of zeros."""
        return Vector(self.context.leases, ())

    # These are not properties, so that an algorithm may keep attributes of its own under the same names.

    @cached_property
    def shapes(self) -> Shapes:
        """The shape of each of the model's trainable tensors, by name, in the order in which a vector holds them."""
        if self.context.settings.problem is None:
            raise AlgorithmError("the scenario has no `problem`, so there is no model whose size is known")
        return dict(self.context.recipe.shapes())

    @cached_property
    def dim(self) -> int:
        """The number of elements of a vector."""
        return sum(map(math.prod, self.shapes.values()))

    @property
    def learning_rate(self) -> float:
        """The learning rate of the next step, with its schedule. It is NaN in a timing-only run."""
        if self._own and "learning_rate" in self._own:
            return cast(float, self._own["learning_rate"])
        if self.optimizer is None:
            return math.nan
        settings = self.optimizer.settings
        return float(settings.learning_rate * settings.schedule.at(self.optimizer.steps, self.now_s))

    @learning_rate.setter
    def learning_rate(self, rate: float) -> None:
        if self.context.leases.count:
            raise AlgorithmError("`w.learning_rate` is set by the scenario: scale one step with `w.step(v, scale=…)`")
        self._keep_own("learning_rate", rate)

    def wait(self, seconds: float) -> simpy.Event:
        """Return an event that occurs after `seconds`. Use `yield`."""
        return self.context.clock.wait(seconds)

    def read(self, value: Any, *more: Any) -> Generator[simpy.Event, Any, Any]:
        """Return the value of a scalar as a float, or that of a vector as a NumPy array. Use `yield from`.

        No simulated time passes, but everything else that is due at this instant happens first. With several
        arguments, the result is a tuple. A list of values, of any length, gives a list.
        """
        if isinstance(value, list) and not more:
            results = (yield from Valued.read(self, *value)) if value else ()
            return [results] if len(value) == 1 else list(results)
        readings = self.context.readings
        values = [item if type(item) is float else as_value(self.context.leases, item) for item in (value, *more)]
        if readings.evaluate is None:
            raise AlgorithmError(CANNOT_READ)
        yield from self._finish_losses()
        started = [readings.start(item) if isinstance(item, Value) else None for item in values]
        yield readings.end_of_instant()
        numbers = [item if reading is None else reading.value for item, reading in zip(values, started, strict=True)]
        for item, number in zip(values, numbers, strict=True):
            if isinstance(item, Scalar):
                item.settle(cast(float, number))
        return tuple(numbers) if more else numbers[0]

    def _finish_losses(self) -> Iterable[simpy.Event]:
        """Return the event to wait for until the losses that the node has requested are computed, if there is one."""
        return ()

    def log(self, name: str, value: Scalar | float) -> None:
        """Record a number or a scalar in `results.logs`, with the time and the node's index.

        This changes nothing else in the run. A scalar is NaN in a timing-only run and in a real run.
        """
        if not (isinstance(name, str) and name.isprintable() and 0 < len(name) <= NAME_CHARACTERS.maximum):
            raise AlgorithmError(
                f'`log` takes a short, printable name first, as in `w.log("drift", value)`, but got {name!r:.60}'
            )
        if isinstance(value, Vector):
            raise AlgorithmError(
                "`log` takes one number, but got a vector: log `v.norm()`, or show it with `w.print(v)`"
            )
        logs = self.context.logs
        if isinstance(value, Scalar):
            position = logs.add(self.now_s, self.index, name)
            self.context.readings.deliver(value, partial(logs.set, position))
        else:
            logs.add(self.now_s, self.index, name, as_number(bool(value) if isinstance(value, np.bool_) else value))

    def print(self, *items: Any) -> None:
        """Print the time, the node and `items`, with the numbers of vectors and scalars, as soon as they are known.

        Unlike `read`, this does not suspend the node, so it changes nothing in the run.
        """
        node = f"worker {self.index}" if self.index < self.workers else "server"
        texts = [f"{self.now_s:g} s, {node}:", *map(str, items)]
        readings = self.context.readings
        for place, item in enumerate(items, start=1):
            if isinstance(item, Vector | Scalar):
                readings.deliver(item, partial(_set_text, texts, place))
        readings.after_pending(lambda: print(*texts))


def _set_text(texts: list[str], place: int, value: object) -> None:
    texts[place] = str(value)
