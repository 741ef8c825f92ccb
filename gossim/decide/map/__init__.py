"""`gossim map`: which family of algorithms is soonest, over a grid of scenario values."""
