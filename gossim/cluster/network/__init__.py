"""A scenario's section `network`: latency, bandwidth, continents and message loss."""
