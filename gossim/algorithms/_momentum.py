"""What the algorithms share whose momentum is a change of x, divided by the learning rate."""

MAX_RATE_RISE = 1000
"""The rise of the learning rate that restarts such a momentum, which would enlarge the rounding errors of x as much."""
