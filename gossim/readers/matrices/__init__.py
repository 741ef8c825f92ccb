"""Read matrices, graphs and initial values, and match their labels to the workers."""
