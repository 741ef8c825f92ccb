"""Implementations of the all-reduce, with their durations and their traffic."""
