"""Process-wide settings during a run: the number of threads and, on a GPU, precision and determinism."""

from __future__ import annotations

from contextlib import AbstractContextManager, nullcontext

from ..problems.device import repeatable as repeatable
from ..problems.problem import Problem
from ..problems.threads import one_thread


def thread_context(problem: Problem) -> AbstractContextManager[None]:
    """Return a context that uses all of PyTorch's threads if the problem has large operations, and one otherwise.

    For small operations, a second thread costs more than it gains (docs/findings/performance.md). On one thread, the
    rounding of a sum does not depend on the number of cores.
    """
    return nullcontext() if problem.large_operations else one_thread()
