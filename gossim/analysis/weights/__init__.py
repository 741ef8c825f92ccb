"""Compute the coefficient of each gradient in the final model, by tracing a run's operations backwards."""
