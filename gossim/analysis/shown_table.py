"""The import path that the notebooks of earlier releases use."""

from .text.summary_table import shown_table

__all__ = ["shown_table"]
