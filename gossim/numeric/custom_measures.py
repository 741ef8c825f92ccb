"""Evaluate the functions of `probe.measures`, so that they cannot affect any other number."""

from __future__ import annotations

import inspect
import numbers
import traceback
import zlib
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import numpy as np
import torch

from ..base.errors import InputError, RunError, error_line
from ..base.process.copies import SUFFIX
from ..base.process.global_rng import seeded
from ..base.process.memory import is_out_of_memory
from ..base.rng import Purpose, key
from ..problems.imported import import_named
from ..problems.problem import Problem
from ..problems.starts import start_functions
from ..problems.threads import one_thread
from ..timing.settings import Settings
from ..timing.settings.custom_measures import CustomMeasure
from .arrays import Rows, stacked
from .functions import apply


class MeasureFunction:
    """The imported function of a measure, for a run with this `seed`. Raises InputError if the import fails."""

    def __init__(self, measure: CustomMeasure, seed: int):
        self.name = measure.name
        self.seed = seed
        self.location = f"probe.measures.{measure.name} = {SUFFIX.sub('', measure.function)!r}"
        self.function = import_named("probe.measures", measure.function)
        if not callable(self.function):
            raise InputError(f"{self.location}: is a {type(self.function).__name__}, not a function")
        try:
            self.takes_active = "active" in inspect.signature(self.function).parameters
        except (TypeError, ValueError):  # C functions may have no signature
            self.takes_active = False

    def value(self, rows: Rows, active: Sequence[int], time_s: float) -> float:
        """Return the measure of the workers' parameters, `(workers, dim)`, of which the workers `active` take part.

        The global generators are seeded by the name and the time, so a resumed or divided run draws the same numbers.

        Raises:
            RunError: If the function raises an exception, or does not return one number.
        """
        x = stacked(rows)
        options = {}
        if self.takes_active:
            options["active"] = torch.zeros(len(x), dtype=torch.bool, device=x.device)
            options["active"][list(active)] = True

        time_bits = int(np.float64(time_s).view(np.uint64))
        stream = key(self.seed, Purpose.MEASURES, zlib.crc32(self.name.encode()), time_bits)
        try:
            with seeded(stream, x.device), one_thread():
                result = self.function(x, **options)
        except (Exception, SystemExit) as error:  # user code may raise anything
            if is_out_of_memory(error):
                raise
            raise RunError(f"{self.location}: failed at {time_s:g} s: {_format_user_error(error)}") from None
        return self._as_number(result)

    def _as_number(self, result: Any) -> float:
        if isinstance(result, torch.Tensor | np.ndarray | np.generic):
            if any(size != 1 for size in result.shape):
                rule = "reduce it, as with .mean() or .max(); results.values() gives each worker's parameters"
                raise RunError(f"{self.location}: returned the shape {tuple(result.shape)}, not one number; {rule}")
            result = result.item()

        if isinstance(result, Mapping | list | tuple):
            rule = "the columns are fixed before the run, so give each number its own entry in probe.measures"
            raise RunError(f"{self.location}: returned a {type(result).__name__}, not one number; {rule}")
        if not isinstance(result, numbers.Real):
            raise RunError(f"{self.location}: returned a value of type {type(result).__name__}, not a real number")

        try:
            return float(result)
        except OverflowError:
            raise RunError(f"{self.location}: returned an integer that is too large for a float") from None


def _format_user_error(error: BaseException) -> str:
    """Format an error with the last line in the file of the function that was called, not one in a library."""
    frames = traceback.extract_tb(error.__traceback__)[1:]
    if not frames:
        return f"{error_line(error)}; it is called as f(x), with x of shape (workers, dim)"
    frame = [frame for frame in frames if frame.filename == frames[0].filename][-1]
    hint = "; x is a torch.Tensor, and x.cpu().numpy() converts it" if isinstance(error, TypeError) else ""
    return f"{Path(frame.filename).name}, line {frame.lineno}: {error_line(error)}{hint}"


def check_measures(problem: Problem, arm: Settings, seed: int) -> None:
    """Raise InputError unless each of the arm's measures can be computed from the workers' initial parameters."""
    functions = [MeasureFunction(measure, seed) for measure in arm.probe.measures]
    if not functions:
        return

    rows = problem.initial().expand(arm.workers, -1)
    starts = start_functions(arm.problem, arm.workers, seed)
    if starts:
        rows = apply(starts, rows.clone())

    for function in functions:
        try:
            function.value(rows, range(arm.workers), 0.0)
        except RunError as error:
            raise InputError(str(error)) from None
