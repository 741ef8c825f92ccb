"""The section `network`: latency, bandwidth, places and message loss."""
