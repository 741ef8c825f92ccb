"""Two fine-tuning jobs with four sites, three arms and ten steps: `python fine_tuning_jobs.py JOB gossim|script`.

Both trainers compute 120 gradients, evaluate the same samples, save the trained parameters, and load one model again.
"""

from __future__ import annotations

import argparse
import calendar
import inspect
import pickle
import sys
import textwrap
from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

import torch
from torch import nn
from torch.nn.utils import parameters_to_vector, vector_to_parameters
from torch.utils.data import ConcatDataset, DataLoader, Subset, TensorDataset

SITES = 4
STEPS = 10
PERIOD = 5
BATCH_SIZE = 4
TRAIN_SAMPLES = 40
TEST_SAMPLES = 4
"""The samples of each site."""

EVALUATED_TRAIN_SAMPLES = 8
LEARNING_RATE = 1e-3
OUTER: dict[str, Any] = {"momentum": 0.9, "nesterov": True}
OUTER_RATE = 0.7


class Job(NamedTuple):
    """A model, a training and a test loader for each site, and the loss of the model on a batch."""

    model: nn.Module
    train: list[DataLoader[Any]]
    test: list[DataLoader[Any]]
    loss: Callable[[nn.Module, Any], torch.Tensor]


def text() -> Job:
    """Return distilgpt2 with LoRA. Each site has the source of another module, in padded batches of up to 64 tokens."""
    from peft import LoraConfig, get_peft_model
    from transformers import AutoModelForCausalLM, AutoTokenizer, DataCollatorForLanguageModeling

    name = "distilbert/distilgpt2"
    tokenizer = AutoTokenizer.from_pretrained(name, pad_token="<|endoftext|>")
    lora = LoraConfig(task_type="CAUSAL_LM", r=8, fan_in_fan_out=True)
    model = get_peft_model(AutoModelForCausalLM.from_pretrained(name, use_kernels=False), lora)

    pad = DataCollatorForLanguageModeling(tokenizer, mlm=False)
    train = []
    test = []
    for module in (argparse, calendar, pickle, textwrap):
        paragraphs = [part for part in inspect.getsource(module).split("\n\n") if part.strip()]
        samples: Any = [dict(tokenizer(part, max_length=64, truncation=True)) for part in paragraphs]
        test.append(DataLoader(samples[:TEST_SAMPLES], BATCH_SIZE, collate_fn=pad))
        train.append(DataLoader(samples[TEST_SAMPLES:][:TRAIN_SAMPLES], BATCH_SIZE, shuffle=True, collate_fn=pad))
    return Job(model, train, test, lambda network, batch: network(**batch).loss)


def images() -> Job:
    """Return a frozen ResNet-18 with a new head. The images have 224 × 224 random pixels."""
    import timm

    model = timm.create_model("hf_hub:timm/resnet18.a1_in1k", pretrained=True, num_classes=10)
    model.requires_grad_(False)
    model.get_classifier().requires_grad_(True)

    def loader(count: int, shuffle: bool) -> DataLoader[Any]:
        samples = TensorDataset(torch.randn(count, 3, 224, 224), torch.randint(10, (count,)))
        return DataLoader(samples, BATCH_SIZE, shuffle)

    train = [loader(TRAIN_SAMPLES, shuffle=True) for _ in range(SITES)]
    test = [loader(TEST_SAMPLES, shuffle=False) for _ in range(SITES)]
    return Job(model, train, test, lambda network, batch: nn.functional.cross_entropy(network(batch[0]), batch[1]))


JOBS = {"text": text, "images": images}


def with_gossim(job: Job) -> None:
    import gossim

    diloco = {"name": "diloco", "period": PERIOD, "outer": {"learning_rate": OUTER_RATE, **OUTER}}
    scenario = {
        "workers": SITES,
        "until": {"steps": STEPS},
        "problem": {
            "model": job.model,
            "data": (job.train, job.test),
            "evaluate": {"train_samples": EVALUATED_TRAIN_SAMPLES},
        },
        "optimizer": {"name": "adamw", "learning_rate": LEARNING_RATE},
        "compute": {"time_s": 0.4},
        "network": {"latency_s": 0.05, "bandwidth_bytes_per_s": "100 Mbit/s"},
        "topology": "ring",
        "probe": {"every_s": 1000},
        "device": "cpu",
        "save_models": "trained",
        "arms": {"ddp": "allreduce", "diloco": {"algorithm": diloco}, "gossip": "dpsgd"},
    }
    results = gossim.run(scenario, "run")
    print(results)
    results.model("diloco")


class Script:
    """Trains the three arms in a plain loop. The sites take turns on one module, and each has its own optimizer."""

    def __init__(self, job: Job):
        self.job = job
        self.parameters = [parameter for parameter in job.model.parameters() if parameter.requires_grad]
        self.initial = parameters_to_vector(self.parameters).detach()

    def train(self, arm: str) -> None:
        x = [self.initial.clone() for _ in range(SITES)]
        optimizers = [torch.optim.AdamW([row], LEARNING_RATE) for row in x]
        shared = self.initial.clone()
        outer = torch.optim.SGD([shared], OUTER_RATE, **OUTER)
        batches = [iter(loader) for loader in self.job.train]
        self.probe(self.initial)

        for step in range(1, STEPS + 1):
            gradients = [self.gradient(row, next(site)) for row, site in zip(x, batches, strict=True)]
            for row, gradient, optimizer in zip(x, gradients, optimizers, strict=True):
                row.grad = torch.stack(gradients).mean(0) if arm == "ddp" else gradient
                optimizer.step()

            rows = torch.stack(x)
            if arm == "gossip":
                rows = (rows + rows.roll(1, 0) + rows.roll(-1, 0)) / 3
            elif arm == "diloco" and step % PERIOD == 0:
                shared.grad = shared - rows.mean(0)
                outer.step()
                rows = shared.expand_as(rows)
            for row, values in zip(x, rows, strict=True):
                row.copy_(values)

        mean = torch.stack(x).mean(0)
        self.probe(mean)
        if arm == "gossip":  # its workers differ, so gossim also scores one of them
            self.evaluate(x[0], self.job.test)
        torch.save(mean, f"{arm}.pt")

    def gradient(self, x: torch.Tensor, batch: Any) -> torch.Tensor:
        vector_to_parameters(x, self.parameters)
        loss = self.job.loss(self.job.model.train(), batch)
        return parameters_to_vector(torch.autograd.grad(loss, self.parameters))

    def probe(self, x: torch.Tensor) -> None:
        """Evaluate some training samples, all test samples, and those of each site."""
        loader = self.job.train[0]
        pooled: ConcatDataset[Any] = ConcatDataset([site.dataset for site in self.job.test])
        for samples in (Subset(loader.dataset, range(EVALUATED_TRAIN_SAMPLES)), pooled):
            self.evaluate(x, [DataLoader(samples, BATCH_SIZE, collate_fn=loader.collate_fn)])
        self.evaluate(x, self.job.test)

    @torch.no_grad()
    def evaluate(self, x: torch.Tensor, loaders: Iterable[DataLoader[Any]]) -> list[float]:
        vector_to_parameters(x, self.parameters)
        return [float(self.job.loss(self.job.model.eval(), batch)) for loader in loaders for batch in loader]


def with_script(job: Job) -> None:
    script = Script(job)
    for arm in ("ddp", "diloco", "gossip"):
        script.train(arm)
    vector_to_parameters(torch.load("diloco.pt"), script.parameters)


if __name__ == "__main__":
    name, trainer = sys.argv[1:]
    torch.manual_seed(0)
    {"gossim": with_gossim, "script": with_script}[trainer](JOBS[name]())
