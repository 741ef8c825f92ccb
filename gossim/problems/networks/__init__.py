"""The `torch.nn.Module` classes of the built-in models. They are kept apart from the package `models`, which must not
import torch.
"""
