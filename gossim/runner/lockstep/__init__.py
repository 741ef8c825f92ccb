"""A fast path for workers that all do the same thing at the same time. It runs their code only once.

One ordinary worker stands for all of them in an ordinary world, so each row of its program stands for a matrix. If it
does anything in which workers could differ, `OutOfStep` is raised, and the task restarts with all its workers. The
tables are the same to the bit either way.
"""

from .choice import LOCKSTEP, begin, exchanges_in_lockstep, obstacle
from .operations import OutOfStep

__all__ = ["LOCKSTEP", "OutOfStep", "begin", "exchanges_in_lockstep", "obstacle"]
