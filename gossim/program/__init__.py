"""The list of a run's tensor operations, called its program. The timing plane writes it for the numeric plane.

Operations act on *rows*: numbered parameter vectors in the parameter buffer. The timing plane handles only row indices
and never sees a tensor. `operations` defines the operations, `program` allocates rows and collects operations into
*windows* (chunks that are executed together), `expressions` has the functions of an algorithm's vectors, and `lanes`
lets runs that differ only in their learning rate share one program.
"""

from .operations import INITIAL_ROW, MANY_TERMS, Apply, Combine, Grad, LocalSteps, Op, Probe, Row, expanded
from .program import NoProgram, Program, RowError, Rows

__all__ = [
    "INITIAL_ROW",
    "MANY_TERMS",
    "Apply",
    "Combine",
    "Grad",
    "LocalSteps",
    "NoProgram",
    "Op",
    "Probe",
    "Program",
    "Row",
    "RowError",
    "Rows",
    "expanded",
]
