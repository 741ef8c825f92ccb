"""Finds the positions of a sequence that a user-defined loss ignores, such as padding."""

from __future__ import annotations

import hashlib

import torch

from ..errors import InputError, error_line
from .losses import loss_named

NEUTRAL, WORSE = 0.5, 0.499
"""Outputs at which the loss is differentiated. Both are valid as logits and as probabilities."""

ROUNDING = 1e-5
"""Gradient differences below this fraction of the largest gradient are attributed to rounding."""


class LossMask:
    """Finds the positions of a sequence that a custom loss ignores, such as padding.

    The mask is inferred from the gradient of the loss at constant outputs, so it does not depend on the model. A
    position is scored if the gradient favors its target over the average token. It is ignored if the gradient favors no
    token, which allows for regularizers that apply to every position, such as a z-loss.
    """

    def __init__(self, name: str):
        self.name, self.loss = name, loss_named(name)
        self._masks: dict[bytes, torch.Tensor] = {}  # by the digest of the targets, which recur at every probe

    def scored(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        """Return a boolean mask `(B, length)`. Only the shape and type of `outputs` are used.

        Raises:
            InputError: If some position is neither scored nor ignored.
        """
        key = hashlib.sha256(targets.numpy(force=True).tobytes()).digest()
        if key not in self._masks:
            with torch.inference_mode(False), torch.enable_grad():
                self._masks[key] = self._infer(torch.full_like(outputs, NEUTRAL), targets.clone())
        return self._masks[key]

    def _infer(self, neutral: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        pull, lowest, highest = self._gradient(neutral, targets)
        noise = ROUNDING * torch.maximum(-lowest, highest).max()
        if not noise.isfinite():
            raise self._error("its gradient at constant outputs is not finite, as for a sequence of only padding")
        scored = highest - lowest > noise
        if (scored & (pull <= 0)).any():
            raise self._error("it trains some positions toward a token other than their target, as when it shifts them")
        # A loss that selects the hardest tokens skips positions too, but only until their predictions get worse.
        unused = (lowest == 0) & (highest == 0)
        while unused.any():
            at_target = torch.where(unused, WORSE, NEUTRAL).to(neutral.dtype)
            pull, _, _ = self._gradient(neutral.scatter(-1, targets[..., None], at_target[..., None]), targets)
            selected = unused & (pull > pull.abs().max() / 100)
            if not selected.any():
                break
            scored, unused = scored | selected, unused & ~selected
        return scored

    def _gradient(self, outputs: torch.Tensor, targets: torch.Tensor) -> tuple[torch.Tensor, ...]:
        """Return, for each position, the mean gradient minus that of the target, and the minimum and maximum."""
        leaf = outputs.detach().requires_grad_()
        try:
            (gradient,) = torch.autograd.grad(self.loss.of_samples(leaf, targets).sum(), leaf)
        except Exception as error:  # user code may raise anything
            raise self._error(f"it cannot be differentiated at constant outputs: {error_line(error)}") from None
        return gradient.mean(dim=-1) - gradient.gather(-1, targets[..., None])[..., 0], *gradient.aminmax(dim=-1)

    def _error(self, cause: str) -> InputError:
        return InputError(
            f"problem.loss = {self.name!r}: perplexity and accuracy cannot be matched to this loss, because {cause}; "
            "change the loss or the data, or set problem.metrics to [] or to user-defined metrics"
        )
