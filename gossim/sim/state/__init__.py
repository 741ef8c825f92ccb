"""The state that all nodes of one simulation share: the context, step counters, costs and probe statistics.

`protocols` defines the interfaces through which collectives and nodes refer to each other and to the algorithm.
"""
