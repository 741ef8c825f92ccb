"""The collectives that average vectors, their costs, and their buckets."""
