"""Find stored results, decide whether they can be reused, and resume unfinished runs."""
