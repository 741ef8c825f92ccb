"""Training recipes, each as scenario keys and as a plain PyTorch loop that shares only gradients with gossim."""

from __future__ import annotations

import copy
import math
from typing import Any, NamedTuple

import torch
from torch.nn.utils import clip_grad_norm_, parameters_to_vector
from torch.optim import SGD, Adam, AdamW
from torch.optim.lr_scheduler import LambdaLR, LinearLR, MultiStepLR

from gossim.numeric.batched import batched_executor
from gossim.numeric.reference import Reference
from gossim.problems.build import build
from gossim.testing import trajectory
from support.scenarios import CPU, only_arm

WORKERS, STEPS, PERIOD, BATCH, SAMPLES = 2, 8, 4, 100, 1437

CLUSTER: dict[str, Any] = {
    "workers": WORKERS,
    "until": {"time_s": STEPS + 0.5},
    "problem": {"model": {"name": "mlp", "hidden": [6, 6]}, "data": {"name": "digits"}, "batch_size": BATCH},
    "compute": {"time_s": 1.0, "stragglers": [{"name": "persistent", "workers": [1], "factor": 1.01}]},
    "network": {"latency_s": 0.0, "bandwidth_bytes_per_s": None},
    "probe": {"every_s": 100.0},
}


def inverse_root(progress, offset=1.0):
    return (progress + offset) ** -0.5


def _split(net, chosen):
    """Return the tensors for which `chosen(name, tensor)` holds, and the others."""
    named = list(net.named_parameters())
    return [p for name, p in named if chosen(name, p)], [p for name, p in named if not chosen(name, p)]


def _no_decay(net):
    vectors, matrices = _split(net, lambda _, p: p.ndim == 1)
    return [AdamW([{"params": vectors, "weight_decay": 0.0}, {"params": matrices}], 0.02, weight_decay=0.3)]


def _rates(net):
    biases, weights = _split(net, lambda name, _: name.endswith("bias"))
    groups = [{"params": biases, "lr": 0.05, "weight_decay": 0.0}, {"params": weights[:1], "lr": 0.1}]
    return [SGD([*groups, {"params": weights[1:]}], 0.2, momentum=0.9, nesterov=True, weight_decay=0.01)]


def _mixed(net):
    vectors, matrices = _split(net, lambda _, p: p.ndim == 1)
    return [Adam(vectors, 0.01, weight_decay=0.1), SGD(matrices, 0.2)]


def _muon(net, **options):
    vectors, matrices = _split(net, lambda _, p: p.ndim == 1)
    return [torch.optim.Muon(matrices, 0.02, **options), AdamW(vectors, 0.01)]


_VECTORS = [{"ndim": 1, "optimizer": {"name": "adamw", "learning_rate": 0.01}}]
_MUON = {"momentum": 0.9, "nesterov": False, "weight_decay": 0.0, "ns_steps": 3, "adjust_lr_fn": "match_rms_adamw"}

OPTIMIZERS: dict[str, tuple[dict[str, Any], Any]] = {
    "sgd": ({"learning_rate": 0.2}, lambda net: [SGD(net.parameters(), 0.2)]),
    "adamw": ({"name": "adamw", "learning_rate": 0.02}, lambda net: [AdamW(net.parameters(), 0.02)]),
    "no decay": (
        {"name": "adamw", "learning_rate": 0.02, "weight_decay": 0.3, "groups": [{"ndim": 1, "weight_decay": 0}]},
        _no_decay,
    ),
    "rates": (
        {
            **{"learning_rate": 0.2, "momentum": 0.9, "nesterov": True, "weight_decay": 0.01},
            "groups": [
                {"pattern": "*.bias", "learning_rate": 0.05, "weight_decay": 0},
                {"pattern": ["1.*"], "rate_factor": 0.5},
            ],
        },
        _rates,
    ),
    "mixed": (
        {
            "learning_rate": 0.2,
            "groups": [{"ndim": [1], "optimizer": {"name": "adam", "learning_rate": 0.01, "weight_decay": 0.1}}],
        },
        _mixed,
    ),
    "muon": ({"name": "muon", "learning_rate": 0.02, "groups": _VECTORS}, _muon),
    "other muon": ({"name": "muon", "learning_rate": 0.02, "groups": _VECTORS, **_MUON}, lambda n: _muon(n, **_MUON)),
}

# Each scheduler is a function of an optimizer and the number of steps in an epoch.
SCHEDULES: dict[str, tuple[dict[str, Any], Any]] = {
    "constant": ({"name": "constant"}, lambda o, epoch: LambdaLR(o, lambda k: 1.0)),
    "milestones": (
        {"name": "milestones", "at_steps": [3, 6], "factor": 0.5},
        lambda o, epoch: MultiStepLR(o, [3, 6], 0.5),
    ),
    "linear": ({"name": "linear", "over_steps": 6, "final_factor": 0.1}, lambda o, epoch: LinearLR(o, 1.0, 0.1, 6)),
    "warm-up and milestones in epochs": (
        {
            **{"name": "warmup", "over_epochs": 0.4, "start_factor": 0.25},
            "then": {"name": "milestones", "at_epochs": [0.7, 0.9]},
        },
        lambda o, epoch: LambdaLR(
            o, lambda k: min(1, 0.25 + 0.75 * k / epoch / 0.4) * 0.1 ** ((k >= 0.7 * epoch) + (k >= 0.9 * epoch))
        ),
    ),
    "warm-up and cosine": (
        {"name": "warmup", "over_steps": 2, "then": {"name": "cosine", "over_epochs": 3}},
        lambda o, epoch: LambdaLR(o, lambda k: k / 2 if k < 2 else (1 + math.cos(math.pi * (k - 2) / 3 / epoch)) / 2),
    ),
    "function": ({"name": inverse_root, "offset": 2}, lambda o, epoch: LambdaLR(o, lambda k: (k + 2) ** -0.5)),
    "function of epochs": (
        {"name": inverse_root, "unit": "epochs"},
        lambda o, epoch: LambdaLR(o, lambda k: (k / epoch + 1) ** -0.5),
    ),
}

_OUTER = {"learning_rate": 0.7, "momentum": 0.9, "nesterov": True}

ALGORITHMS: dict[str, dict[str, Any]] = {
    "allreduce": {"name": "allreduce"},
    "local_sgd": {"name": "local_sgd", "period": PERIOD},
    "fedavg": {"name": "local_sgd", "period": PERIOD, "reset_optimizer": True},
    "fedprox": {"name": "local_sgd", "period": PERIOD, "reset_optimizer": True, "proximal_mu": 0.5},
    "diloco": {"name": "diloco", "period": PERIOD, "outer": _OUTER},
    "diloco with outer groups": {
        **{"name": "diloco", "period": PERIOD},
        "outer": {**_OUTER, "clip_norm": 0.02, "groups": [{"ndim": 1, "learning_rate": 0.3}]},
    },
    "dpsgd": {"name": "dpsgd", "order": "adapt_then_combine"},
    "server": {"name": "ssp", "staleness": 0},
}


class Recipe(NamedTuple):
    algorithm: str = "allreduce"
    optimizer: str = "sgd"
    schedule: str = "constant"
    clip_norm: float | None = None
    accumulate: int = 1

    def sections(self) -> dict[str, Any]:
        optimizer = {**OPTIMIZERS[self.optimizer][0], "schedule": SCHEDULES[self.schedule][0]}
        optimizer |= {"clip_norm": self.clip_norm, "accumulate": self.accumulate}
        until = {"time_s": STEPS * self.accumulate + 0.5}
        return {**CLUSTER, "until": until, "optimizer": optimizer, "algorithm": ALGORITHMS[self.algorithm]}


def drawn_recipe(random) -> Recipe:
    def one_of(values):
        return list(values)[random.integers(len(values))]

    recipe = Recipe(*map(one_of, (ALGORITHMS, OPTIMIZERS, SCHEDULES, (None, 0.1, 0.25), (1, 2, 3))))
    in_epochs = [name for name in SCHEDULES if "epochs" in name]  # PyTorch's schedulers have no fractions of a step
    return recipe._replace(schedule=one_of(in_epochs)) if recipe.algorithm == "server" else recipe


def final_parameters(sections, executor="batched"):
    """Return the parameters of all nodes at the end of a run, `(nodes, dim)`."""
    return trajectory(only_arm(**sections), {"batched": batched_executor, "reference": Reference}[executor])[2][-1]


class _Node:
    """A copy of the model with its optimizers."""

    def __init__(self, net, recipe):
        self.net = copy.deepcopy(net)
        self.optimizers = OPTIMIZERS[recipe.optimizer][1](self.net)
        epoch = SAMPLES / (BATCH * recipe.accumulate * (1 if recipe.algorithm == "server" else WORKERS))
        self.schedulers = [SCHEDULES[recipe.schedule][1](each, epoch) for each in self.optimizers]

    def step(self):
        for each in (*self.optimizers, *self.schedulers):
            each.step()


def _vector(net):
    return parameters_to_vector(net.parameters()).detach()


def _by_tensor(net, vector):
    parts = vector.split([p.numel() for p in net.parameters()])
    return [(p, part.view_as(p).clone()) for p, part in zip(net.parameters(), parts, strict=True)]


def _load(net, vector):
    for p, value in _by_tensor(net, vector):
        p.data = value


def _set_gradient(net, vector):
    for p, value in _by_tensor(net, vector):
        p.grad = value


def torch_loop(recipe: Recipe) -> torch.Tensor:
    """Return the parameters, `(dim,)`, that all workers have after training with PyTorch's optimizers."""
    arm, algorithm = only_arm(**recipe.sections()), ALGORITHMS[recipe.algorithm]
    problem, shared = build(arm.problem, WORKERS, 0, "float64", CPU), arm.problem.built().double()
    _load(shared, problem.initial())
    server, *nodes = [_Node(shared, recipe) for _ in range(1 + WORKERS)]
    vectors, matrices = _split(shared, lambda _, p: p.ndim == 1)
    vector_rate = 0.3 if "groups" in algorithm.get("outer", {}) else 0.7
    outer = SGD([{"params": vectors, "lr": vector_rate}, {"params": matrices}], 0.7, momentum=0.9, nesterov=True)
    for step in range(STEPS):
        for worker, node in enumerate(nodes):
            numbers = range(step * recipe.accumulate, (step + 1) * recipe.accumulate)
            _set_gradient(node.net, sum(problem.gradient(_vector(node.net), worker, n) for n in numbers) / len(numbers))
            distance = (parameters_to_vector(node.net.parameters()) - _vector(shared)).square().sum()
            (algorithm.get("proximal_mu", 0) / 2 * distance).backward()
            if recipe.clip_norm and recipe.algorithm != "allreduce":
                clip_grad_norm_(node.net.parameters(), recipe.clip_norm)
        mean = sum(parameters_to_vector(p.grad for p in node.net.parameters()) for node in nodes) / WORKERS
        if recipe.algorithm == "server":
            _serve(server, nodes)
            _load(shared, _vector(server.net))
            continue
        for node in nodes:
            if recipe.algorithm == "allreduce":
                _set_gradient(node.net, mean)
            if recipe.clip_norm and recipe.algorithm == "allreduce":
                clip_grad_norm_(node.net.parameters(), recipe.clip_norm)
            node.step()
        if (step + 1) % algorithm.get("period", 1) == 0:
            _end_round(algorithm, shared, nodes, outer)
    return _vector(shared)


def _serve(server, nodes):
    """Take one step for each worker's gradient, in the order of their arrival."""
    for node in nodes:
        _set_gradient(server.net, parameters_to_vector(p.grad for p in node.net.parameters()))
        server.step()
    for node in nodes:
        _load(node.net, _vector(server.net))


def _end_round(algorithm, shared, nodes, outer):
    mean = sum(_vector(node.net) for node in nodes) / WORKERS
    if "outer" in algorithm:
        _set_gradient(shared, _vector(shared) - mean)
        clip_grad_norm_(shared.parameters(), algorithm["outer"].get("clip_norm", math.inf))
        outer.step()
    else:
        _load(shared, mean)
    for node in nodes:
        _load(node.net, _vector(shared))
        for optimizer in node.optimizers if algorithm.get("reset_optimizer") else ():
            optimizer.state.clear()
