"""Readers for the files that users supply: tables, matrices, edge lists, step logs and profiler traces.

They accept the encodings, separators and units in which such files are commonly saved. Errors name the file and line.
"""
