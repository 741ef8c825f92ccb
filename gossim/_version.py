"""The version of gossim. The build reads it from this file."""

__version__ = "0.25.0"
