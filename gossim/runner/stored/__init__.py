"""Stored work: whether a folder holds a run, which of its tasks may be reused, and how it is resumed."""
