"""Export a run's results to trace viewers, experiment trackers and LaTeX."""
