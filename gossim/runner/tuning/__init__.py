"""Hyperparameter search, including the extension of grids and the early stopping of hopeless trials."""
