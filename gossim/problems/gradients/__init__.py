"""Compute the gradients and outputs of a `torch.nn.Module` as functions of one flat parameter vector.

`supervised` has the problem. `choice` selects its gradient method, whose interface is in `method`: `formulas`,
`captured`, `vmapped` or `on_copies`. `initial` builds the model, `frozen` shares its frozen parameters, and `objective`
calls it as `convention` finds that it must be called. The other modules adapt layers, such as dropout and BatchNorm, so
that results do not depend on execution order.
"""
