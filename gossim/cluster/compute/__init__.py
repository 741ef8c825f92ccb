"""The time to compute a gradient: distributions, formulas, recorded times and stragglers."""
