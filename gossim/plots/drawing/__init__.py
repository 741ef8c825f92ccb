"""Helpers that all figures use for colours, axes, bands, lines, panels and layout."""
