"""The validated settings of one arm, except for the algorithm."""

from .probes import AGREEMENT, ProbeSettings, Target, Until
from .sections import Settings

__all__ = ["AGREEMENT", "ProbeSettings", "Settings", "Target", "Until"]
