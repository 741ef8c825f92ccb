"""How the process computes during a run: the number of threads, and, on a GPU, rounding and order."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

import torch

from ..problems.device import repeatable as repeatable
from ..problems.problem import Problem


@contextmanager
def threads_for(problem: Problem) -> Iterator[None]:
    """Use all of torch's threads for problems with large operations, and one thread for others. The number is restored
    afterwards.

    For small operations, a second thread costs more than it gains (docs/performance.md). On one thread, the rounding of
    a sum does not depend on the number of cores.
    """
    threads = torch.get_num_threads()
    torch.set_num_threads(threads if problem.large_operations else 1)
    try:
        yield
    finally:
        torch.set_num_threads(threads)
