"""Verdicts on the arms of a run or a sweep, from the tests of `gossim.analysis.significance`."""
