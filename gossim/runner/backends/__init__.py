"""Ways to execute runs: in the current process, in a process pool, on Ray, under torchrun, or as a real run.

Every backend implements the interface in `base`, so the scheduler does not depend on which one is used.
"""
