"""Estimate a run's time and memory in advance, and plan the work to fit the machine."""
