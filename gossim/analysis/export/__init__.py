"""Write a run for other tools: trace viewers, experiment trackers and LaTeX."""
