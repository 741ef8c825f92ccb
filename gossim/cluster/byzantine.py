"""Faulty workers that keep to the protocol and its timing, but send wrong vectors."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, Any, ClassVar, Literal

from pydantic import BeforeValidator

from ..base.rng import Purpose
from ..base.validation.bounds import Bounds
from ..base.validation.chosen import ChosenBy
from ..base.validation.fields import LARGEST_NUMBER, PositiveQuantity, scalar_or_per_worker
from .selection import Chosen

Number = Annotated[float, Bounds("in [-1e100, 1e100]", ge=-LARGEST_NUMBER, le=LARGEST_NUMBER)]

NumberOrVector: Any = scalar_or_per_worker(Number)


class Byzantine(Chosen):
    """What some workers send in place of a vector v, whether that holds parameters, a gradient or an update.

    Attributes:
        is_linear: Whether the result is a multiple of v. It then suits every kind of message.
    """

    everyone: ClassVar[bool] = False
    purpose: ClassVar[Purpose] = Purpose.BYZANTINE
    is_linear: ClassVar[bool] = False
    name: str


class Stuck(Byzantine):
    """The workers always send the same vector.

    Attributes:
        value: The vector that is sent. Give a list, or a single number that fills the whole vector. The default is the
            worker's initial parameters, or its first message if the algorithm exchanges gradients or updates.
    """

    name: Literal["stuck"] = "stuck"
    value: NumberOrVector | None = None


class Noisy(Byzantine):
    """The workers add normal noise to every vector that they send.

    Attributes:
        scale: The standard deviation of the noise in each coordinate.
    """

    name: Literal["noisy"] = "noisy"
    scale: PositiveQuantity


class SignFlipped(Byzantine):
    """The workers flip the sign of every vector that they send."""

    is_linear: ClassVar[bool] = True
    factor: ClassVar[float] = -1.0
    name: Literal["sign_flipped"] = "sign_flipped"


class Scaled(Byzantine):
    """The workers multiply every vector that they send by `factor`.

    Attributes:
        factor: The factor by which each vector is multiplied before it is sent. It may be negative.
    """

    is_linear: ClassVar[bool] = True
    name: Literal["scaled"] = "scaled"
    factor: Number


BYZANTINE: dict[str, type[Byzantine]] = {"stuck": Stuck, "noisy": Noisy, "sign_flipped": SignFlipped, "scaled": Scaled}
"""The kinds of faulty workers, by the name used in scenarios."""

AnyByzantine = Annotated[Byzantine, ChosenBy("name", BYZANTINE)]


def _as_rules(value: Any) -> Any:
    if isinstance(value, dict):
        return (value,)
    if isinstance(value, list):
        return tuple(value)
    return value


ByzantineRules = Annotated[
    tuple[AnyByzantine, ...], BeforeValidator(_as_rules, json_schema_input_type=list[AnyByzantine] | AnyByzantine)
]
"""The section `byzantine`: one rule, or a list of rules."""


def rules_of(rules: Sequence[Byzantine], worker: int, workers: int, seed: int) -> list[Byzantine]:
    """Return the rules that select a worker, in the order in which they apply."""
    return [rule for number, rule in enumerate(rules) if rule.applies_to(worker, workers, seed, number)]


def sound_workers(rules: Sequence[Byzantine], workers: int, seed: int) -> list[int]:
    """Return the workers that no rule selects."""
    return [worker for worker in range(workers) if not rules_of(rules, worker, workers, seed)]


def most_faulty(rules: Sequence[Byzantine], workers: int) -> int:
    """Return the largest number of workers that the rules can select with any seed."""
    listed = {worker for rule in rules for worker in rule.workers or () if worker < workers}
    return min(workers, len(listed) + sum(rule.count(workers) for rule in rules if rule.workers is None))
