"""The import path that the notebooks of earlier releases use."""

from .measures.summary import TIME_TO_TARGET, per_seed, staleness

__all__ = ["TIME_TO_TARGET", "per_seed", "staleness"]
