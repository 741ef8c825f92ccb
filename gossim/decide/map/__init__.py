"""`gossim map`: which family of algorithms is soonest, over stragglers and link speed."""
