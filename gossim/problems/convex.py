"""The suboptimality f(x) − f⋆ of a linear model, in float64.

The objective is f(x) = Σ_i w_i ℓ(z_i, y_i) + λ/2 ‖x‖², where z_i are the outputs for sample i. Its weight w_i sums
the workers' weights divided by their numbers of samples, over the workers that hold it. Since ∇f(x⋆) = 0, the gap
equals the Bregman divergence f(x) − f(x⋆) − ∇f(x⋆)ᵀ(x − x⋆). That is a sum of non-negative terms, so it stays positive
far below the rounding error of f itself.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import lru_cache, partial

import numpy as np
from scipy.linalg import lstsq
from scipy.optimize import minimize
from scipy.sparse.linalg import LinearOperator, cg
from scipy.special import log_softmax, logsumexp, softmax
from threadpoolctl import threadpool_limits

from ..base.errors import InputError
from ..base.process.call_cache import call_cache
from .data import worker_indices
from .models.logistic import Logistic
from .partition import RedrawnShare
from .settings import ProblemSettings

NEWTON_STEPS = 5
SETTLED = 1e-7
"""The minimum is found if one of these final steps changes no output by more than this, relative to the targets."""

DIRECT_FEATURES = 4000
LARGE_LOGIT = 30.0


def suboptimality_of(settings: ProblemSettings, workers: int, seed: int) -> Callable[[np.ndarray], float]:
    """Return the function x ↦ f(x) − f⋆. Raises InputError if the minimum is not found."""
    weights = _sample_weights(settings, workers, seed)
    key = "suboptimality", settings.model, settings.data, settings.l2, weights.tobytes()
    if key not in call_cache():
        with threadpool_limits(1):  # rounding must not depend on the number of cores
            call_cache()[key] = _Objective(settings, weights)
    objective: _Objective = call_cache()[key]
    return objective.gap


def _sample_weights(settings: ProblemSettings, workers: int, seed: int) -> np.ndarray:
    assert settings.data is not None
    weights = np.zeros(len(settings.labelled_data().train_y))
    by_worker = settings.worker_weights(workers, seed) or [1.0] * workers
    for share, weight in zip(worker_indices(settings.data, workers, seed), by_worker, strict=True):
        positions = np.arange(len(share))
        if isinstance(share, RedrawnShare):
            indices = share.at(0, positions) if share.seed is None else np.arange(len(weights))
        else:
            indices = share[positions]
        np.add.at(weights, indices, weight / workers / len(indices))
    return weights


class _Objective:
    """The objective f and its `minimizer`. Parameters are in the order of the model: the matrix, then the biases."""

    def __init__(self, settings: ProblemSettings, weights: np.ndarray):
        data = settings.labelled_data()
        assert isinstance(settings.model, Logistic)
        if data.views or data.in_files:
            raise InputError("probe.suboptimality: needs fixed samples in memory, without augmentation")

        self.model = settings.model
        self.l2 = settings.l2
        self.weights = weights
        self.is_regression = data.task == "regression"
        self.targets = data.train_y.astype(float) if self.is_regression else np.eye(data.classes)[data.train_y]
        self.width = 1 if self.model.binary else data.outputs

        stored = data.train_x.reshape(len(weights), -1)
        self.inputs = np.asarray(stored, float)
        is_direct = self.is_regression and stored.shape[1] <= DIRECT_FEATURES
        self.minimizer = self._least_squares() if is_direct else self._minimize()
        self.log_probabilities = log_softmax(self._outputs(self.minimizer), axis=1)
        self.inputs = stored  # every seed may have its own objective, and none keeps a copy of the data

    @np.errstate(all="ignore")
    def gap(self, x: np.ndarray) -> float:
        offset = x - self.minimizer
        changes = self._outputs(offset, partial(np.einsum, "ij,jk->ik"))  # unlike `matmul`, on one thread
        if self.is_regression:
            divergences = np.square(changes).mean(axis=1)
        else:
            probabilities = np.exp(self.log_probabilities)
            changes -= (probabilities * changes).sum(axis=1, keepdims=True)
            if changes.max() > LARGE_LOGIT:
                divergences = logsumexp(self.log_probabilities + changes, axis=1)
            else:
                divergences = np.log1p((probabilities * (np.expm1(changes) - changes)).sum(axis=1))
        return float((self.weights * divergences).sum() + self.l2 / 2 * np.square(offset).sum())

    def _outputs(self, x: np.ndarray, product: Callable[..., np.ndarray] = np.matmul) -> np.ndarray:
        matrix, biases = np.split(x, [self.width * self.inputs.shape[1]])
        outputs = product(self.inputs, matrix.reshape(self.width, -1).T)
        if self.model.bias:
            outputs += biases
        return np.hstack([np.zeros_like(outputs), outputs]) if self.model.binary else outputs

    def _backward(self, errors: np.ndarray, inputs: np.ndarray) -> np.ndarray:
        """Return the derivative by the parameters, given that of each sample's loss by its outputs."""
        weighted = self.weights[:, None] * errors[:, -self.width :]
        return np.append(weighted.T @ inputs, weighted.sum(axis=0) if self.model.bias else [])

    def _value_and_gradient(self, x: np.ndarray) -> tuple[float, np.ndarray]:
        outputs = self._outputs(x)
        if self.is_regression:
            losses = np.square(outputs - self.targets).mean(axis=1)
            errors = 2 / self.width * (outputs - self.targets)
        else:
            losses = -(log_softmax(outputs, axis=1) * self.targets).sum(axis=1)
            errors = softmax(outputs, axis=1) - self.targets
        return self.weights @ losses + self.l2 / 2 * x @ x, self._backward(errors, self.inputs) + self.l2 * x

    def _hessian(self, x: np.ndarray, scale: np.ndarray) -> LinearOperator:
        """Return the Hessian at `x` by the variables x / `scale`."""
        probabilities = softmax(self._outputs(x), axis=1)

        def times(direction: np.ndarray) -> np.ndarray:
            offset = scale * direction
            changes = self._outputs(offset)
            if self.is_regression:
                errors = 2 / self.width * changes
            else:
                errors = probabilities * (changes - (probabilities * changes).sum(axis=1, keepdims=True))
            return np.asarray(scale * (self._backward(errors, self.inputs) + self.l2 * offset))

        return LinearOperator((len(x), len(x)), times, dtype=float)

    def _least_squares(self) -> np.ndarray:
        """Solve a regression by a factorization, which also suits ill-conditioned and collinear features."""
        features = self.inputs.shape[1]
        inputs = np.c_[self.inputs, np.ones(len(self.inputs))] if self.model.bias else self.inputs
        roots = np.sqrt(self.weights)[:, None]
        matrix = np.vstack([roots * inputs, np.sqrt(self.l2 * self.width / 2) * np.eye(inputs.shape[1])])
        targets = np.vstack([roots * self.targets, np.zeros((inputs.shape[1], self.width))])
        norms = np.linalg.norm(matrix, axis=0)
        norms[norms == 0] = 1
        solution = lstsq(matrix / norms, targets, cond=max(matrix.shape) * np.finfo(float).eps)[0] / norms[:, None]
        return np.append(solution[:features].T, solution[features:])

    def _minimize(self) -> np.ndarray:
        """Approach the minimum by a trust-region method, and then take Newton steps, which need no values of f."""
        squares = self._backward(np.ones_like(self.targets), np.square(self.inputs)) + self.l2
        scale = 1 / np.sqrt(np.where(squares > 0, squares, 1))
        size = float(np.abs(self.targets).max()) or 1.0

        def scaled(point: np.ndarray) -> tuple[float, np.ndarray]:
            value, gradient = self._value_and_gradient(scale * point)
            return value, scale * gradient

        @lru_cache(maxsize=1)
        def hessian(point: bytes) -> LinearOperator:
            return self._hessian(scale * np.frombuffer(point), scale)

        def hessian_times(point: np.ndarray, direction: np.ndarray) -> np.ndarray:
            return np.asarray(hessian(point.tobytes()) @ direction)

        point = np.zeros_like(scale)
        if not self.is_regression:
            options = {"gtol": 1e-9, "maxiter": 200}
            point = minimize(scaled, point, method="trust-ncg", jac=True, hessp=hessian_times, options=options).x
        for _ in range(NEWTON_STEPS):
            step, _ = cg(hessian(point.tobytes()), -scaled(point)[1], rtol=1e-8, atol=1e-15 * size, maxiter=1000)
            point += step
            if np.abs(self._outputs(scale * step)).max() <= SETTLED * size:
                return np.asarray(scale * point)
        cases = "it is ill-conditioned" if self.is_regression else "it is ill-conditioned, or the classes are separable"
        raise InputError(
            f"probe.suboptimality: the minimum of the objective was not found, which can happen if {cases}; raise "
            f"problem.l2, which is {self.l2:g}"
        )
