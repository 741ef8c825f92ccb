"""The factories of the shipped scenario `lora_finetuning`. They need the extra `gossim[lora]`."""

from __future__ import annotations

import importlib
from types import ModuleType
from typing import TYPE_CHECKING

import numpy as np

from .problems.data.python_source import PythonSource

if TYPE_CHECKING:
    from torch import nn

__all__ = ["causal_lm_with_lora", "tokenized_python_source"]

Columns = dict[str, np.ndarray]


def causal_lm_with_lora(pretrained: str, rank: int, alpha: float, dropout: float = 0.0) -> nn.Module:
    """Load a causal language model in `float32`, freeze it, and add LoRA adapters to peft's default layers.

    Args:
        pretrained: The model's name on the Hugging Face Hub, or a folder.
        rank: The rank r of the adapters.
        alpha: The adapters' outputs are multiplied by `alpha`/r.
        dropout: The dropout probability of the adapters' inputs.
    """
    transformers = _optional("transformers")
    peft = _optional("peft")
    model = transformers.AutoModelForCausalLM.from_pretrained(
        pretrained,
        dtype="float32",
        trust_remote_code=False,
        use_kernels=False,  # otherwise transformers may download code from the Hub once the model is on a GPU
        attn_implementation=None,  # the default, even if the checkpoint's configuration names a kernel on the Hub
    )
    transposed = any(isinstance(layer, transformers.Conv1D) for layer in model.modules())
    lora = peft.LoraConfig(
        task_type="CAUSAL_LM", r=rank, lora_alpha=alpha, lora_dropout=dropout, fan_in_fan_out=transposed
    )
    adapted: nn.Module = peft.get_peft_model(model, lora)
    return adapted


def tokenized_python_source(pretrained: str, context: int) -> tuple[Columns, Columns]:
    """Return the text of `python_source` as sequences that do not overlap. The last 20% are the test split.

    Args:
        pretrained: The tokenizer's name on the Hugging Face Hub, or a folder.
        context: The number of tokens in a sequence. The tokens after the last whole sequence are not used.
    """
    tokenizer = _optional("transformers").AutoTokenizer.from_pretrained(pretrained, trust_remote_code=False)
    tokens = np.array(tokenizer(PythonSource(context=1).text().decode(), verbose=False)["input_ids"])
    if not isinstance(context, int) or not 2 <= context <= len(tokens) // 5:
        raise ValueError(f"context = {context!r} must be an integer from 2 to {len(tokens) // 5}")
    sequences = tokens[: len(tokens) // context * context].reshape(-1, context)
    train, test = np.split(sequences, [len(sequences) * 4 // 5])
    return {"input_ids": train, "labels": train}, {"input_ids": test, "labels": test}


def _optional(name: str) -> ModuleType:
    try:
        return importlib.import_module(name)
    except ModuleNotFoundError as error:
        raise ImportError(f"{error.name} is not installed; run: pip install 'gossim[lora]'") from None
