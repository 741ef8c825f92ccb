"""Models of the simulated cluster: compute times, stragglers, faults, links, collectives, topologies and prices.

Most classes here are immutable sections of a scenario. They validate the user's input and provide durations, rates and
graphs, either from formulas, from seeded random streams or from measurement files. This package does not run the
simulation: `gossim.timing` uses these models to decide when each event happens.
"""
