"""The program: the operations that the timing plane hands to the numeric plane, in order, on numbered rows.

The timing plane only handles row *numbers* and never sees a tensor.
"""

from .operations import INITIAL_ROW, Apply, Combine, Grad, LocalSteps, Op, Probe, expanded
from .program import NoProgram, Program, RowError, Rows

__all__ = [
    "INITIAL_ROW",
    "Apply",
    "Combine",
    "Grad",
    "LocalSteps",
    "NoProgram",
    "Op",
    "Probe",
    "Program",
    "RowError",
    "Rows",
    "expanded",
]
