"""Compute the gradients and outputs of a `torch.nn.Module` as functions of one flat parameter vector.

`supervised` selects a method for each model: explicit formulas, `vmap` over workers, or one copy of the model at a
time. The other modules adapt layers, such as dropout and BatchNorm, so that results do not depend on execution order.
"""
