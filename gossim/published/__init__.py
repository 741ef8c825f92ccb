"""Published experiments that `gossim reproduce` repeats, and the comparison with their published numbers."""
