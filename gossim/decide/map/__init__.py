"""`gossim map`: which family of algorithms is fastest, over a grid of scenario values."""
