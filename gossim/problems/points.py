"""Points that a scenario gives to its workers, such as their starts: inline, from a file, spaced evenly or drawn."""

from __future__ import annotations

import math
import warnings
from typing import Annotated, Any, Literal, NamedTuple

import numpy as np
from pydantic import BeforeValidator, ConfigDict, model_validator

from ..base.errors import InputError, did_you_mean
from ..base.files import trust
from ..base.rng import Purpose, cached_draws, stream
from ..base.validation.fields import AS_TUPLE, LARGEST_NUMBER, Bounds, FileName, Frozen, must
from ..base.validation.violations import broken_at, rule_error
from ..readers.from_file import FromFile, Reading
from ..readers.matrices.vectors import read_vectors, skipped_lines_hint

NUMBERS_PER_STREAM = 4096
"""Workers with short vectors share a random stream, up to this many numbers, because creating one takes 20 µs."""

RANGE = "in [-1e100, 1e100]"
Coordinate = Annotated[float, Bounds(RANGE, ge=-LARGEST_NUMBER, le=LARGEST_NUMBER)]


class InFile(FromFile):
    """Numbers in a text table, or in a NumPy `.npy` or `.npz` file, with one row per worker.

    `column` selects one column of a table, or one array of an `.npz` file.
    """

    file: FileName
    column: str | None = None

    def read(self) -> Reading[np.ndarray]:
        values, notes = read_vectors(self.file, self.column)
        return Reading(values.content, notes)

    def labelled_inputs(self) -> dict[str, tuple[str, ...]]:
        return {self.file: read_vectors(self.file, self.column).content.labels}


class Spaced(Frozen):
    """Numbers that are evenly spaced over the workers: `linspace` has those of the first and of the last worker."""

    linspace: Annotated[
        tuple[Coordinate, ...], must("two numbers, [first, last]", lambda ends: len(ends) == 2), AS_TUPLE
    ]


class Drawn(Frozen):
    """Independent numbers from a continuous distribution of `scipy.stats`, such as `{distribution: norm, scale: 10}`.

    The other keys are its shape parameters, `loc` and `scale`. The numbers depend only on the seed and the worker.
    """

    model_config = ConfigDict(extra="allow")
    __pydantic_extra__: dict[str, float]
    distribution: str

    @model_validator(mode="after")
    def _check_parameters(self) -> Drawn:
        if _is_common(self):
            return self
        import scipy.stats

        known = {name: kind for name, kind in vars(scipy.stats).items() if isinstance(kind, scipy.stats.rv_continuous)}
        name = self.distribution
        given = self.__pydantic_extra__
        if name not in known:
            raise broken_at(
                ("distribution",), name, f"is no continuous distribution of scipy{did_you_mean(name, known)}"
            )
        shapes = (known[name].shapes or "").replace(",", " ").split()
        if unknown := next((key for key in given if key not in (*shapes, "loc", "scale")), None):
            raise rule_error(f"{name} has no parameter '{unknown}'; it has {', '.join([*shapes, 'loc', 'scale'])}")
        if missing := [shape for shape in shapes if shape not in given]:
            raise rule_error(f"{name} needs {' and '.join(missing)}")
        with warnings.catch_warnings(action="ignore"):
            if math.isnan(known[name].support(**given)[0]):
                raise rule_error(f"scipy rejects these parameters of {name}")
        return self


COMMON = {"norm": "standard_normal", "uniform": "random"}
"""The methods of NumPy's generator that return the same numbers as these distributions of scipy, without its import."""


def _is_common(drawn: Drawn) -> bool:
    """Return whether the distribution is in `COMMON`, and has valid parameters."""
    given = drawn.__pydantic_extra__
    is_valid = set(given) <= {"loc", "scale"} and given.get("scale", 1) > 0
    return drawn.distribution in COMMON and is_valid and all(abs(value) <= LARGEST_NUMBER for value in given.values())


@cached_draws(maxsize=2)
def _drawn_block(source: str, purpose: Purpose, seed: int, block: int, shape: tuple[int, int]) -> np.ndarray:
    drawn = Drawn.model_validate_json(source)
    given = drawn.__pydantic_extra__
    generator = stream(seed, purpose, block)
    if _is_common(drawn):
        return getattr(generator, COMMON[drawn.distribution])(shape) * given.get("scale", 1.0) + given.get("loc", 0.0)
    import scipy.stats

    return np.asarray(getattr(scipy.stats, drawn.distribution).rvs(**given, size=shape, random_state=generator))


Source = float | tuple[Any, ...] | InFile | Spaced | Drawn

KINDS: dict[str, type[InFile | Spaced | Drawn]] = {"file": InFile, "linspace": Spaced, "distribution": Drawn}

RULE = "must be a number, a list of numbers, a list of such lists, or a mapping with file, linspace or distribution"


def parse_source(value: Any) -> Source:
    """Validate the scenario's form of some points. Raises pydantic's errors."""
    if isinstance(value, InFile | Spaced | Drawn):
        return value
    if not isinstance(value, dict):
        return _as_numbers(value.tolist() if hasattr(value, "tolist") else value, ())
    kinds = [kind for key, kind in KINDS.items() if key in value]
    if len(kinds) != 1:
        raise rule_error("must have exactly one of the keys file, linspace and distribution")
    return kinds[0].model_validate(value)


def _as_numbers(value: Any, path: tuple[int, ...]) -> Any:
    """Return nested lists of finite numbers as nested tuples of floats, if they form an array."""
    if isinstance(value, int | float) and not isinstance(value, bool) and abs(value) <= LARGEST_NUMBER:
        return float(value)
    if not isinstance(value, list | tuple) or not value:
        raise (
            broken_at(path, value, f"must be a finite number {RANGE}, or a list of them") if path else rule_error(RULE)
        )
    items = tuple(_as_numbers(item, (*path, index)) for index, item in enumerate(value))
    for index, item in enumerate(items):
        if _shape(item) != _shape(items[0]):
            raise broken_at((*path, index), value[index], "must have as many numbers as the first item of the list")
    return items


def _shape(numbers: Any) -> tuple[int, ...]:
    return (len(numbers), *_shape(numbers[0])) if isinstance(numbers, tuple) else ()


Inline = Coordinate | list[Coordinate] | list[list[Coordinate]]

AnyPoints = Annotated[Any, BeforeValidator(parse_source, json_schema_input_type=Inline | InFile | Spaced | Drawn)]
"""The type of a scenario key that holds a `Source`."""


def shape_of(source: Source | None) -> tuple[int, ...]:
    """Return the shape of numbers that are inline or in a file that may be opened, and `()` for all others."""
    if isinstance(source, InFile) and trust.current_trust().files:
        return source.read().content.shape
    return _shape(source)


def array_of(source: Source) -> np.ndarray:
    """Return numbers that are inline or in a file."""
    return source.read().content if isinstance(source, InFile) else np.array(source)


class Points(NamedTuple):
    """A vector of `dim` numbers for each worker.

    A number stands for every coordinate, and a list of numbers is one vector for all workers. A list of lists has one
    vector per worker. If `dim` is 1, a list of numbers also has one for each worker.
    """

    source: Source
    dim: int
    purpose: Purpose = Purpose.INITIALISATION

    @property
    def differ(self) -> bool:
        """Whether each worker is given its own vector."""
        shape = shape_of(self.source)
        is_listed = len(shape) > 1 or (self.dim == 1 and math.prod(shape) > 1)
        return is_listed or isinstance(self.source, Spaced | Drawn)

    def unfit(self, workers: int) -> str | None:
        """Return why these are no vectors of `dim` numbers for `workers` workers, or None if they are."""
        shape = shape_of(self.source)
        if len(shape) > 2:
            return f"must be one vector, or one per worker, but has the shape {shape}"
        if shape and shape[-1] != self.dim and not (len(shape) == 1 == self.dim):
            if len(shape) == 2:
                return f"has {shape[-1]:,} numbers per worker, but the model has {self.dim:,}"
            hint = "a flat list is one vector for all workers, and a list of lists has one for each"
            return f"has {shape[-1]:,} numbers, but the model has {self.dim:,}; {hint}{self.missing_hint(self.dim)}"
        if shape and self.differ and shape[0] != workers:
            hint = self.missing_hint(workers)
            return f"must have one value for each of {workers:,} workers, but has {shape[0]:,}{hint}"
        return None

    def missing_hint(self, rows: int) -> str:
        """Name the skipped lines of a file that has fewer than `rows` rows, or return an empty string."""
        shape = shape_of(self.source)
        if isinstance(self.source, InFile) and shape and shape[0] < rows:
            return skipped_lines_hint(self.source.file, self.source.column)
        return ""

    def of(self, worker: int, workers: int, seed: int) -> np.ndarray:
        """Return the vector of one worker, `(dim,)`, in float64. It must not be modified."""
        source = self.source
        if isinstance(source, Drawn):
            height = max(1, NUMBERS_PER_STREAM // self.dim)
            block, row = divmod(worker, height)
            vector = _drawn_block(source.model_dump_json(), self.purpose, seed, block, (height, self.dim))[row]
            if not np.isfinite(vector).all():
                raise InputError(f"{source.distribution} drew a number that is not finite; change its parameters")
            return vector
        if isinstance(source, Spaced):
            share = worker / max(1, workers - 1)
            return np.full(self.dim, (1 - share) * source.linspace[0] + share * source.linspace[1])
        numbers: Any = source.read().content if isinstance(source, InFile) else source
        return np.full(self.dim, numbers[worker] if self.differ else numbers)

    def rows(self, workers: int, seed: int) -> np.ndarray:
        """Return the vectors of all workers, `(workers, dim)`, or `(1, dim)` if they share one."""
        return np.stack([self.of(worker, workers, seed) for worker in range(workers if self.differ else 1)])


START_WORDS = ("shared", "independent")


def _parse_start(value: Any) -> Any:
    if not isinstance(value, str):
        return parse_source(value)
    if value not in START_WORDS:
        raise rule_error(f"must be shared, independent, or the points of the workers{did_you_mean(value, START_WORDS)}")
    return value


_Written = Literal["shared", "independent"] | Inline | InFile | Spaced | Drawn

AnyStart = Annotated[Any, BeforeValidator(_parse_start, json_schema_input_type=_Written)]
"""The type of `problem.start`."""
