"""The simulated network: messages, their delays and losses, and how concurrent transfers share links.

The parameters of the network come from `gossim.cluster`. This package turns them into events on the clock.
"""
