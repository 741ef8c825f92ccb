"""The first layer: read the stored tables, and give one row per task and the diagnostics of each arm."""
