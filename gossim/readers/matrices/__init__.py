"""Matrices, graphs and values per worker, and the labels that assign them to workers."""
