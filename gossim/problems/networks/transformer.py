"""A decoder-only transformer."""

from __future__ import annotations

import math

import torch
from torch import nn

INIT_STD = 0.02
"""The standard deviation of the transformer's initial weights."""


class Attention(nn.Module):
    """Causal multi-head self-attention.

    A GPU uses PyTorch's fused kernel, unless the dropout masks are not PyTorch's. A CPU uses plain matrix products,
    because `vmap` would decompose that kernel anyway.
    """

    mask: torch.Tensor

    def __init__(self, width: int, heads: int, context: int, dropout: float):
        super().__init__()
        self.heads = heads
        self.scale = (width // heads) ** -0.5
        self.probability = dropout
        self.qkv = nn.Linear(width, 3 * width)
        self.out = nn.Linear(width, width)
        self.dropout = nn.Dropout(dropout) if dropout else nn.Identity()
        self.register_buffer("mask", torch.full((context, context), -math.inf).triu(1), persistent=False)

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        """Map `(batch, length, width)` to `(batch, length, width)`."""
        length = x.shape[1]
        queries, keys, values = self.qkv(x).unflatten(-1, (3, self.heads, -1)).permute(2, 0, 3, 1, 4)
        if x.is_cuda and isinstance(self.dropout, nn.Dropout | nn.Identity):
            probability = self.probability if self.training else 0.0
            mixed = nn.functional.scaled_dot_product_attention(queries, keys, values, None, probability, is_causal=True)
        else:
            scores = (queries * self.scale) @ keys.transpose(-1, -2) + self.mask[:length, :length]
            mixed = self.dropout(scores.softmax(dim=-1)) @ values
        out: torch.Tensor = self.out(mixed.transpose(1, 2).flatten(2))
        return out


class TransformerBlock(nn.Module):
    """A pre-norm transformer block: x ← x + attention(norm(x)), then x ← x + mlp(norm(x))."""

    def __init__(self, width: int, heads: int, context: int, dropout: float):
        super().__init__()
        self.norm_1 = nn.LayerNorm(width)
        self.norm_2 = nn.LayerNorm(width)
        self.attention = Attention(width, heads, context, dropout)
        self.mlp = nn.Sequential(nn.Linear(width, 4 * width), nn.GELU(), nn.Linear(4 * width, width))
        self.dropout = nn.Dropout(dropout) if dropout else nn.Identity()

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        x = x + self.dropout(self.attention(self.norm_1(x)))
        out: torch.Tensor = x + self.dropout(self.mlp(self.norm_2(x)))
        return out


class Transformer(nn.Module):
    """A decoder-only transformer: maps tokens `(batch, length)` to next-token logits `(batch, length, tokens)`."""

    def __init__(self, tokens: int, context: int, layers: int, width: int, heads: int, dropout: float, tied: bool):
        super().__init__()
        self.token = nn.Embedding(tokens, width)
        self.position = nn.Embedding(context, width)
        self.dropout = nn.Dropout(dropout) if dropout else nn.Identity()
        self.blocks = nn.Sequential(*[TransformerBlock(width, heads, context, dropout) for _ in range(layers)])
        self.norm = nn.LayerNorm(width)
        self.head = nn.Linear(width, tokens, bias=False)
        self._init_weights(layers)
        if tied:
            self.head.weight = self.token.weight

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        embedded = self.token(x) + self.position.weight[: x.shape[1]]
        logits: torch.Tensor = self.head(self.norm(self.blocks(self.dropout(embedded))))
        return logits

    def _init_weights(self, layers: int) -> None:
        """Initialize the weights as in GPT-2, scaling the projections into the residual stream by 1/√(2 · layers)."""
        for name, parameter in self.named_parameters():
            if name.endswith("bias"):
                nn.init.zeros_(parameter)
            elif "norm" not in name:
                into_stream = name.endswith(("attention.out.weight", "mlp.2.weight"))
                nn.init.normal_(parameter, std=INIT_STD / (math.sqrt(2 * layers) if into_stream else 1))
