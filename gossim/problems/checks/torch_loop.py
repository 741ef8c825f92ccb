"""The plain PyTorch training loop that gossim is checked against: one module in train mode, and `loss.backward()`."""

from __future__ import annotations

from typing import Any

import torch

from ..gradients.dropout import keyed_draws
from ..gradients.layers import in_eval_mode, learned_parameters
from ..gradients.norms import is_recomputed
from ..gradients.objective import Prediction
from ..gradients.rounding import Case
from ..gradients.supervised import SupervisedProblem
from ..sampling.samples import Inputs, map_inputs
from ..tolerance import identical


class TorchLoop:
    """The model of a problem, as its factory returns it. Only its random draws are replaced by gossim's."""

    def __init__(self, problem: SupervisedProblem):
        self.problem = problem
        self.network, self.draws = problem.fresh()
        self.learned = learned_parameters(self.network)

    def in_float64(self) -> TorchLoop:
        """Return the loop of the same problem in float64."""
        return TorchLoop(self.problem.in_float64())

    def gradient(self, case: Case) -> torch.Tensor:
        """Return the gradient, `(dim,)`. It is 0 for a parameter that the loss does not depend on."""
        self._move_to(case.x)
        batch = self.problem.minibatch(case.worker, case.step)
        with keyed_draws(self.draws, batch.key):
            self.problem.objective.backward(self.network, batch.inputs, batch.labels)
        grads = [torch.zeros_like(p) if p.grad is None else p.grad.to_dense() for p in self.learned]
        return torch.cat([grad.flatten() for grad in grads])

    def unreached(self) -> set[str]:
        """Return the parameters for which the latest backward pass left no gradient."""
        return {name for name, p in self.network.named_parameters() if p.requires_grad and p.grad is None}

    @torch.no_grad()
    def predict(self, x: torch.Tensor, inputs: Inputs, targets: torch.Tensor) -> Prediction:
        """Return the prediction in eval mode.

        The BatchNorm statistics come from a pass over the same samples as gossim's, as in
        `torch.optim.swa_utils.update_bn`.
        """
        self._move_to(x)
        if self.problem.norms is not None:
            self._update_norms(x)
        with in_eval_mode(self.network):
            return self.problem.objective.predict(self.network, map_inputs(torch.clone, inputs), targets)

    def _update_norms(self, x: torch.Tensor) -> None:
        norms: list[Any] = [module for module in self.network.modules() if is_recomputed(module)]
        for norm in norms:
            norm.track_running_stats = True
            norm.momentum = None
            norm.running_mean, norm.running_var = x.new_zeros(norm.num_features), x.new_ones(norm.num_features)
            norm.num_batches_tracked = torch.zeros((), dtype=torch.long, device=x.device)
        for batch in self.problem.statistics_batches():
            with keyed_draws(self.draws, batch.key):
                self.problem.objective.predict(self.network, batch.inputs, batch.labels)

    def changed_parameter(self, x: torch.Tensor) -> str | None:
        """Return the name of a parameter whose value differs from `x`, or None."""
        now = dict(self.network.named_parameters())
        parts = zip(self.problem.parameters, x.split(self.problem.sizes), strict=True)
        return next((name for name, part in parts if not identical(now[name].detach().flatten(), part)), None)

    @torch.no_grad()
    def _move_to(self, x: torch.Tensor) -> None:
        parts = x.split(self.problem.sizes)
        for parameter, part in zip(self.learned, parts, strict=True):
            parameter.copy_(part.view_as(parameter))
            parameter.grad = None
