"""The state that all nodes of one simulation share, such as settings, step counters and costs.

`protocols` defines the interfaces through which collectives and nodes refer to each other and to the algorithm.
"""
