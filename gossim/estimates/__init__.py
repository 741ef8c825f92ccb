"""Estimate the cost of a run from its scenario, compare it with the machine's limits, and plan how to group tasks."""
