"""Simulated time: the clock, the order of simultaneous events, the timeline, and the failure detector.

This is the lowest layer of the timing plane, and it refers to nodes only by index. It also defines `summary.Summary`,
the plain record of a finished simulation.
"""
