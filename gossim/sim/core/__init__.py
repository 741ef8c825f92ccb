"""Simulated time: the clock, the order of simultaneous events, the timeline, and the failure detector.

Nothing here knows about messages or workers.
"""
