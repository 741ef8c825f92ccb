"""The answer of a run on one screen: who wins and why, one row per arm, and how to read it."""
