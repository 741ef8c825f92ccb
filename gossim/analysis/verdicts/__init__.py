"""Decide which arms are significantly faster than others, using the statistics in `gossim.analysis.significance`."""
