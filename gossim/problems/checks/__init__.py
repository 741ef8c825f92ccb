"""Start-up checks that gossim trains a model exactly as a plain PyTorch training loop does.

They run before anything is written, and reject models, losses and metrics whose results would be wrong.
"""
