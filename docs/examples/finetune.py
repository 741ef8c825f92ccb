"""The factories of finetune.yaml: distilgpt2 with LoRA, and padded text. They need the extra gossim[lora]."""

import inspect
import textwrap

import torch
from peft import LoraConfig, get_peft_model
from transformers import AutoModelForCausalLM, AutoTokenizer

NAME = "distilbert/distilgpt2"


def model():
    lora = LoraConfig(task_type="CAUSAL_LM", r=8, fan_in_fan_out=True)
    return get_peft_model(AutoModelForCausalLM.from_pretrained(NAME, use_kernels=False), lora)


def data():
    tokenizer = AutoTokenizer.from_pretrained(NAME, pad_token="<|endoftext|>")
    texts = inspect.getsource(textwrap).split("\n\n")
    encoded = tokenizer(texts, max_length=32, padding="max_length", truncation=True)
    ids, mask = torch.tensor(encoded.input_ids), torch.tensor(encoded.attention_mask)
    labels = ids.masked_fill(mask == 0, -100)
    rows = zip(ids, mask, labels, strict=True)
    samples = [{"input_ids": i, "attention_mask": m, "labels": y} for i, m, y in rows]
    return samples[8:], samples[:8]
