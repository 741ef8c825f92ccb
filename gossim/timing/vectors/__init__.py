"""Vectors and scalars: immutable values with arithmetic operators, so that an algorithm reads like its equations.

They hold no numbers. Arithmetic appends operations on rows to the program, which the numeric plane executes later.

- `values`: the classes `Vector` and `Scalar`, and their arithmetic.
- `leases`: frees the row of a value that is no longer used.
- `closures`: preserves what a user's function has captured until the function runs.
- `readings`: the way back, from the numeric plane to an algorithm or to the logs.
"""
