"""Selection of the workers to which a straggler or fault rule applies."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Collection, Sequence
from fractions import Fraction
from typing import Annotated, ClassVar

from pydantic import model_validator

from ..base.rng import Purpose, cached_draws, stream
from ..base.validation.bounds import Bounds
from ..base.validation.fields import AS_INTEGER, AS_TUPLE, LARGEST, Frozen, Probability
from ..base.validation.violations import broken_at, rule_error

SignedIndex = Annotated[int, Bounds("the index of a worker", ge=-LARGEST, le=LARGEST), AS_INTEGER]


class Chosen(Frozen):
    """A selection of workers: either `workers`, a list of indices, or a random `fraction` of the arm's workers.

    The random selection differs between seeds. Of M workers, it has ⌊fraction · M + ½⌋, so halves round up. If neither
    key is given, all workers are selected. A negative index counts from the end; `Scenario.parse` resolves it.

    Attributes:
        workers: The indices of the workers, such as `[6, 7]`; −1 is the last.
        fraction: The fraction of the workers to select at random. Without this key and without `workers`, most rules
            apply to all workers. `persistent`, `temporary`, `crash` and any `byzantine` rule need one of the two.
    """

    workers: Annotated[tuple[SignedIndex, ...], AS_TUPLE] | None = None
    fraction: Probability | None = None
    everyone: ClassVar[bool] = True
    """Whether all workers are selected by default. If false, `workers` or `fraction` is required."""
    purpose: ClassVar[Purpose]
    """The random stream that is used to select a `fraction` of the workers."""

    @model_validator(mode="after")
    def _check_selection(self) -> Chosen:
        if self.workers is not None and self.fraction is not None:
            raise rule_error("must have workers or fraction, not both")
        if self.workers is None and self.fraction is None and not self.everyone:
            raise rule_error("must have workers or fraction, such as `workers: [0]`")
        twice = next((worker for worker, times in Counter(self.workers or ()).items() if times > 1), None)
        if twice is not None:
            raise broken_at(("workers",), list(self.workers or ()), f"worker {twice} is listed twice")
        return self

    def count(self, workers: int) -> int:
        """Return how many of `workers` workers are selected."""
        if self.workers is not None:
            return sum(worker < workers for worker in self.workers)
        return workers if self.fraction is None else share(self.fraction, workers)

    def in_every_seed(self, workers: int) -> Sequence[int]:
        """Return those of `workers` workers that are selected whatever the seed is."""
        if self.count(workers) == workers:
            return range(workers)
        return [worker for worker in self.workers or () if worker < workers]

    def selects_no_worker(self, workers: int) -> bool:
        """Return whether the selection is empty, unless `fraction: 0` explicitly requests that."""
        return self.fraction != 0 and not self.count(workers)

    def describe_out_of_range(self, workers: int) -> str | None:
        """Describe a setting that refers to a worker outside 0 … workers − 1, or return None if all are in range."""
        first = next((worker for worker in self.workers or () if worker >= workers), None)
        return None if first is None else f"workers has {first}"

    def selected(self, workers: int, seed: int, number: int) -> list[int]:
        """Return the workers to which the rule `applies_to` in one seed."""
        return [worker for worker in range(workers) if self.applies_to(worker, workers, seed, number)]

    def applies_to(self, worker: int, workers: int, seed: int, number: int) -> bool:
        """Return whether the rule applies to `worker`. `number` is the index of the rule in its list of rules."""
        if self.workers is not None:
            return worker in self.workers
        if self.fraction is None:
            return True
        return worker in _draw_workers(self.fraction, workers, seed, self.purpose, number)


@cached_draws(maxsize=8)
def _draw_workers(fraction: float, workers: int, seed: int, purpose: Purpose, number: int) -> frozenset[int]:
    permutation = stream(seed, purpose, number).permutation(workers)
    return frozenset(permutation[: share(fraction, workers)].tolist())


def share(fraction: float, workers: int) -> int:
    """Return ⌊fraction · workers + ½⌋, computed in decimal: 0.145 of 100 is 14.5, which gives 15."""
    return math.floor(Fraction(repr(fraction)) * workers + Fraction(1, 2))


def one_based_hint(numbers: Collection[int], workers: int) -> str:
    """Return a hint if a file seems to number the workers from 1, and an empty string otherwise."""
    one_based = 0 not in numbers and max(numbers, default=0) == workers
    return " (are they numbered from 1 here?)" if one_based else ""
