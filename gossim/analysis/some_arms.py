"""The import path that the notebooks of earlier releases use."""

from .measures.some_arms import SomeArms

__all__ = ["SomeArms"]
