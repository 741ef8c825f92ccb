"""The plain PyTorch script that a careful user would write for one of `benchmarks.jobs`.

It evaluates on all test samples, once before training and five times during each arm.
"""

from __future__ import annotations

import copy
from functools import partial
from typing import Any

import torch
from torch import nn
from torch.nn.functional import cross_entropy
from torch.utils.data import DataLoader, Subset

from benchmarks.jobs import Job

EVALUATIONS = 5


class Script:
    """A plain loop. Gossip and FedAvg average the buffers with the parameters."""

    def __init__(self, job: Job):
        self.job = job
        self.batches = [self.stream(worker) for worker in range(job.workers)]

    def stream(self, worker: int) -> Any:
        job = self.job
        share = Subset(job.train, range(worker, len(job.train), job.workers))
        while True:
            yield from DataLoader(share, job.batch_size, shuffle=True, drop_last=True, collate_fn=job.collate)

    def new(self) -> tuple[nn.Module, torch.optim.Optimizer]:
        model = copy.deepcopy(self.job.model)
        options = dict(self.job.optimizer)
        kind: Any = {"sgd": torch.optim.SGD, "adamw": torch.optim.AdamW}[options.pop("name")]
        return model, kind([p for p in model.parameters() if p.requires_grad], options.pop("learning_rate"), **options)

    def step(self, model: nn.Module, optimizer: torch.optim.Optimizer, workers: Any) -> None:
        optimizer.zero_grad()
        for worker in workers:
            inputs, labels = next(self.batches[worker])
            (cross_entropy(model(inputs), labels) / len(workers)).backward()
        optimizer.step()

    @torch.no_grad()
    def evaluate(self, name: str, model: nn.Module) -> None:
        model.eval()
        loss = 0.0
        correct = 0
        for inputs, labels in DataLoader(self.job.test, self.job.test_batch_size, collate_fn=self.job.collate):
            outputs = model(inputs)
            loss += cross_entropy(outputs, labels, reduction="sum").item()
            correct += (outputs.argmax(1) == labels).sum().item()
        model.train()
        print(f"{name}: test loss {loss / len(self.job.test):.3f}, accuracy {correct / len(self.job.test):.3f}")

    def allreduce(self) -> Any:
        model, optimizer = self.new()
        while True:
            self.step(model, optimizer, range(self.job.workers))
            yield lambda: model

    def dpsgd(self) -> Any:
        workers = [self.new() for _ in range(self.job.workers)]
        mean, _ = self.new()
        while True:
            for worker, (model, optimizer) in enumerate(workers):
                self.step(model, optimizer, [worker])
            states = [state_of(model) for model, _ in workers]
            for worker, (model, _) in enumerate(workers):
                set_to_mean(model, [states[(worker + shift) % len(states)] for shift in (-1, 0, 1)])
            yield partial(set_to_mean, mean, states)

    def fedavg(self) -> Any:
        model, optimizer = self.new()
        while True:
            server = state_of(model)
            states = []
            for client in torch.randperm(self.job.workers)[: self.job.clients].tolist():
                set_to_mean(model, [server])
                for _ in range(self.job.period):
                    self.step(model, optimizer, [client])
                states.append(state_of(model))
            set_to_mean(model, states)
            yield lambda: model


def changing(model: nn.Module) -> list[torch.Tensor]:
    trained = [parameter for parameter in model.parameters() if parameter.requires_grad]
    return [*trained, *(buffer for buffer in model.buffers() if buffer.is_floating_point())]


def state_of(model: nn.Module) -> list[torch.Tensor]:
    return [tensor.detach().clone() for tensor in changing(model)]


@torch.no_grad()
def set_to_mean(model: nn.Module, states: list[list[torch.Tensor]]) -> nn.Module:
    for tensor, *values in zip(changing(model), *states, strict=True):
        tensor.copy_(sum(values) / len(values))
    return model


def with_script(job: Job) -> None:
    script = Script(job)
    script.evaluate("at the start", job.model)
    for arm in ["fedavg"] if job.clients else job.arms:
        for step, scored_model in zip(range(1, job.steps + 1), getattr(script, arm)(), strict=False):
            if step % (job.steps // EVALUATIONS) == 0:
                script.evaluate(f"{arm}, {step}", scored_model())
