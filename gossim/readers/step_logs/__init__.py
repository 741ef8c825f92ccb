"""Step times from training logs. `read` is the entry point, and `units` decides the unit of the times."""
