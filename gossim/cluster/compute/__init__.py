"""The time that a gradient takes: distributions, workloads, recorded times and stragglers."""
