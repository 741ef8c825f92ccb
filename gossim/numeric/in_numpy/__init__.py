"""Compute averaging problems and quadratics with NumPy alone, so that they also run in a browser.

Its results are those of the reference executor, up to the rounding of sums and of normal numbers.
"""

from .executor import NumpyExecutor
from .problems import ArrayProblem, problem_of

__all__ = ["ArrayProblem", "NumpyExecutor", "problem_of"]
