"""An alternative import path for `gossim.algorithms.Worker`, which user code may rely on."""

from .nodes.worker import Worker

__all__ = ["Worker"]
