"""The import path that the notebooks of earlier releases use."""

from .comparisons.paired_means import interval

__all__ = ["interval"]
