"""distilgpt2 with LoRA, on Python's own source. Running this file trains it in a plain loop, without gossim."""

from __future__ import annotations

import inspect
import textwrap
from typing import Any

import torch

NAME = "distilbert/distilgpt2"
GRADIENTS, BATCH_SIZE, LENGTH, TRAIN, EVALUATED, LEARNING_RATE = 64, 2, 32, 64, 4, 1e-3

Sample = dict[str, torch.Tensor]


def model() -> Any:
    from peft import LoraConfig, get_peft_model
    from transformers import AutoModelForCausalLM

    lora = LoraConfig(task_type="CAUSAL_LM", r=8, target_modules=["c_attn"], fan_in_fan_out=True)
    return get_peft_model(AutoModelForCausalLM.from_pretrained(NAME, use_kernels=False), lora)


def data() -> tuple[list[Sample], list[Sample]]:
    from transformers import AutoTokenizer

    tokens = AutoTokenizer.from_pretrained(NAME)(inspect.getsource(textwrap), verbose=False).input_ids
    rows = torch.tensor(tokens[: (TRAIN + EVALUATED) * LENGTH]).view(-1, LENGTH)
    samples = [{"input_ids": row, "attention_mask": torch.ones_like(row), "labels": row} for row in rows]
    return samples[:TRAIN], samples[TRAIN:]


def plain_loop() -> None:
    """Take GRADIENTS steps, and evaluate as many samples before and after them as gossim's two probes do."""
    network, (train, test) = model(), data()
    optimizer = torch.optim.AdamW([p for p in network.parameters() if p.requires_grad], LEARNING_RATE)

    @torch.no_grad()
    def evaluate() -> None:
        network.eval()
        print(*(float(network(**torch.utils.data.default_collate(part[:EVALUATED])).loss) for part in (train, test)))
        network.train()

    evaluate()
    for indices in torch.randint(TRAIN, (GRADIENTS, BATCH_SIZE)).tolist():
        optimizer.zero_grad()
        network(**torch.utils.data.default_collate([train[index] for index in indices])).loss.backward()
        optimizer.step()
    evaluate()


if __name__ == "__main__":
    plain_loop()
