"""Express the final model as a weighted sum of gradients, by tracing a run's operations backwards."""
