"""Hyperparameter search: its grids, their widening, its stages, and the pruning of trials that cannot win."""
