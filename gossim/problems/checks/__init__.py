"""Before a run, check that gossim computes the same gradients as a plain PyTorch training loop.

They run before anything is written, and reject models, losses and metrics whose results would be wrong.
"""
