"""The `torch.nn.Module` classes of the built-in models. The package `models` must not import torch, so it cannot hold
them.
"""
