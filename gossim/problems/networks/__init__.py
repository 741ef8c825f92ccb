"""The `torch.nn.Module` classes of the built-in models. They are apart from `models`, which must not import torch."""
