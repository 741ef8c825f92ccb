"""Read step times from training logs. The module `read` is the entry point."""
