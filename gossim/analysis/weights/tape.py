"""Record a complete program so that coefficients can be propagated backwards through it."""

from __future__ import annotations

import math
from array import array
from collections.abc import Collection, Iterable, Sequence
from statistics import fmean

from ...algorithms._compression import FragmentFunction
from ...base.errors import InputError
from ...base.limits import TAPE_SIZE
from ...problems.starts import InitialWeightsFunction, PointFunction
from ...program import INITIAL_ROW, Apply, Combine, Grad, LocalSteps, Op, Probe, expanded

NONLINEAR = "an operation that is not linear in parameters and gradients, so gradient weights are undefined"


class NoWeights(InputError):
    """Gradient weights are unavailable: the program is too long, an operation is nonlinear, or there is no model."""


class Tape:
    """A recording of a complete program, using 12 bytes per operation and 12 bytes per term.

    A gradient counts as used when it first reaches one of the `parameters` rows, directly or through sums and messages.

    Attributes:
        parameters: The rows that hold the parameters of workers and servers.
        starts: The functions that give the workers their own starts. Each of these counts as x^0.
        fragments: The number of model fragments that are exchanged separately.
    """

    def __init__(self, parameters: Collection[int], limit: int = TAPE_SIZE.maximum, starts: Collection[object] = ()):
        self.parameters = frozenset(parameters)
        self.starts = frozenset(starts)
        self.limit = limit

        self.outs = array("i")
        self.ends = array("q")  # the end offset of each operation's terms
        self.rows = array("i")
        self.factors = array("d")
        self.gradients = array("q")  # the positions of the gradients among the operations
        self.workers = array("i")
        self.steps = array("q")
        self.time_s = array("d")
        self.used_s = array("d")

        self.length = 0  # the number of operations before the last probe
        self.probe: Probe | None = None
        self.fragments = 1
        self._cuts: dict[int, int] = {}  # term index -> the only fragment to which the term applies
        self._unused: dict[int, tuple[int, ...]] = {}  # row -> the gradients in it that may still be unused

    def record(self, ops: Iterable[Op], now_s: float) -> None:
        """Record the operations that were emitted at `now_s`.

        Raises:
            NoWeights: If an operation is nonlinear, or the tape exceeds its limit.
        """
        for op in expanded(map(_as_one_step, ops)):
            if isinstance(op, Probe):
                self.probe = op
                self.length = len(self.outs)
                continue
            if isinstance(op, Apply):
                op = self._as_linear(op)
            if isinstance(op, Grad):
                self._record_gradient(op, now_s)
            else:
                for factor, row in op.terms:
                    self.rows.append(row)
                    self.factors.append(factor)
                self._propagate_unused_gradients(op.out, op.terms, now_s)
            self.outs.append(op.out)
            self.ends.append(len(self.rows))
        if len(self.outs) + len(self.rows) > self.limit:
            raise NoWeights(
                f"its program is too long to store: after {len(self.gradients):,} gradients, at {now_s:g} s, "
                f"it has more than {self.limit:,} operations and terms (a gradient takes four or more, and a probe two "
                "per worker); shorten `until` or probe less often"
            )

    def _as_linear(self, op: Apply) -> Combine:
        """Convert a start into a copy of x^0, and the extraction of a fragment into a term for that fragment only."""
        function = op.function
        if isinstance(function, PointFunction | InitialWeightsFunction) and function in self.starts:
            return Combine(op.out, ((1.0, op.rows[0]),))
        if not isinstance(function, FragmentFunction) or function.function is not None:
            kind = type(function).__name__
            raise NoWeights(
                f"its program has {NONLINEAR} ({kind}); "
                "Adam, compression and averaging of directions use such operations"
            )
        self.fragments = function.parts
        self._cuts[len(self.rows)] = function.number
        return Combine(op.out, ((1.0, op.rows[0]),))

    def _record_gradient(self, op: Grad, now_s: float) -> None:
        self._unused[op.out] = (len(self.gradients),)
        self.gradients.append(len(self.outs))
        self.workers.append(op.worker)
        self.steps.append(op.step)
        self.time_s.append(now_s)
        self.used_s.append(math.nan)

    def _propagate_unused_gradients(self, out: int, terms: Iterable[tuple[float, int]], now_s: float) -> None:
        """Propagate the unused gradients through the operation `out` ← Σ coefficient · row over `terms`."""
        carried = dict.fromkeys(g for _, row in terms if row in self._unused for g in self._unused_in(row))
        if out in self.parameters:
            for gradient in carried:
                self.used_s[gradient] = now_s
        elif carried:
            self._unused[out] = tuple(carried)
        else:
            self._unused.pop(out, None)

    def _unused_in(self, row: int) -> tuple[int, ...]:
        remaining = tuple(gradient for gradient in self._unused[row] if math.isnan(self.used_s[gradient]))
        if remaining:
            self._unused[row] = remaining
        else:
            del self._unused[row]  # when many workers read one mean, only the first has to scan it
        return remaining

    def coefficients(self, terms: Sequence[tuple[float, int]]) -> tuple[Sequence[float], float]:
        """Return the coefficient of each gradient in Σ coefficient · row over `terms`, as of the last probe.

        Returns:
            The coefficients of the gradients and the coefficient of x^0, averaged over fragments.
        """
        if self.fragments == 1:
            return self.walk_back(terms)
        per_fragment, initial = zip(*(self.walk_back(terms, number) for number in range(self.fragments)), strict=True)
        return array("d", map(fmean, zip(*per_fragment, strict=True))), fmean(initial)

    def walk_back(self, terms: Sequence[tuple[float, int]], fragment: int = 0) -> tuple[Sequence[float], float]:
        """Compute `coefficients` for one fragment, in a backward pass over the tape."""
        for term, only in self._cuts.items():
            self.factors[term] = float(only == fragment)
        # The gradients of `LocalSteps` have negative rows, which index the list from its end.
        adjoint = [0.0] * (2 * (1 + int(max(self.outs, default=INITIAL_ROW))))
        for coefficient, row in terms:
            adjoint[row] += coefficient

        result = array("d", bytes(8 * len(self.gradients)))
        gradient = len(self.gradients) - 1
        outs = self.outs
        ends = self.ends
        rows = self.rows
        factors = self.factors
        for number in range(len(outs) - 1, -1, -1):
            is_gradient = gradient >= 0 and self.gradients[gradient] == number
            gradient -= is_gradient
            coefficient = adjoint[outs[number]]
            if coefficient == 0.0 or number >= self.length:
                continue
            adjoint[outs[number]] = 0.0
            if is_gradient:
                result[gradient + 1] = coefficient
                continue
            for term in range(ends[number - 1] if number else 0, ends[number]):
                adjoint[rows[term]] += factors[term] * coefficient
        return result, adjoint[INITIAL_ROW]


def _as_one_step(op: Op) -> Op:
    """Replace local steps without weight decay by one step, whose gradient stands for the mean of theirs."""
    if isinstance(op, LocalSteps) and op.keep == 1:
        return op._replace(steps=1, rate=op.steps * op.rate)
    return op
