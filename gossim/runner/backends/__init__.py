"""Backends that run tasks: this process, local processes, a Ray cluster, torchrun ranks, or real worker processes.

Every backend implements the interface in `base`, so the scheduler does not depend on which one is used.
"""
