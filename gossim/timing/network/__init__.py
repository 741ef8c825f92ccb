"""The simulated network: messages, their delays and losses, and how concurrent transfers share links.

The parameters of the network come from `gossim.cluster`, and this package turns them into events on the clock.
`network.Network` is the entry point. The three link-sharing models are in `link_sharing`, `fifo_links` and
`fair_links`. `traffic`, `staleness` and `link_load` keep the statistics, and `transport` replaces the simulated links
in real runs.
"""
