"""The PyTorch modules of the built-in LSTM, ResNet and GPT models. `problems.models` holds their settings."""

from __future__ import annotations

import math
from collections.abc import Callable

import torch
from torch import nn
from torch.nn import functional


class LSTMLanguageModel(nn.Module):
    """An LSTM language model: maps tokens `(batch, length)` to next-token logits `(batch, length, tokens)`."""

    def __init__(self, tokens: int, width: int, layers: int, dropout: float):
        super().__init__()
        self.token = nn.Embedding(tokens, width)
        self.lstm = nn.LSTM(width, width, layers, batch_first=True, dropout=dropout)
        self.head = nn.Linear(width, tokens)

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        if x.is_floating_point():
            raise ValueError("an lstm needs sequences: tokens (length,), (length, features), or rows of images")
        logits: torch.Tensor = self.head(self.lstm(self.token(x))[0])
        return logits


class LSTMPredictor(nn.Module):
    """An LSTM that maps sequences `(batch, length, features)` to `(batch, outputs)` using its final hidden state.

    An image `(batch, channels, height, width)` is treated as a sequence of rows.
    """

    def __init__(self, features: int, outputs: int, width: int, layers: int, dropout: float):
        super().__init__()
        self.lstm = nn.LSTM(features, width, layers, batch_first=True, dropout=dropout)
        self.head = nn.Linear(width, outputs)

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        if x.dim() == 4:
            x = x.transpose(1, 2).flatten(2)
        out: torch.Tensor = self.head(self.lstm(x)[0][:, -1])
        return out


Norm = Callable[[int], nn.Module]
"""Creates a normalization layer for a given number of channels."""


class ResidualBlock(nn.Module):
    """ReLU(shortcut(x) + norm(conv(ReLU(norm(conv(x)))))) with 3 × 3 filters.

    In a block that doubles the channels and halves the resolution, the shortcut takes every second pixel and pads the
    new channels with zeros. This is the parameter-free option A of He et al. (arXiv:1512.03385).
    """

    def __init__(self, channels: int, out: int, stride: int, norm: Norm):
        super().__init__()
        self.added, self.stride = out - channels, stride
        self.conv_1 = nn.Conv2d(channels, out, 3, stride, padding=1, bias=False)
        self.conv_2 = nn.Conv2d(out, out, 3, padding=1, bias=False)
        self.norm_1, self.norm_2 = norm(out), norm(out)

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        inner = self.norm_2(self.conv_2(torch.relu(self.norm_1(self.conv_1(x)))))
        if self.added:
            x = functional.pad(x[:, :, :: self.stride, :: self.stride], (0, 0, 0, 0, 0, self.added))
        return torch.relu(x + inner)


class ResidualNetwork(nn.Module):
    """Maps images `(batch, channels, height, width)` to `(batch, outputs)`, in three stages of `blocks` blocks."""

    def __init__(self, channels: int, outputs: int, blocks: int, width: int, norm: Norm):
        super().__init__()
        self.conv, self.norm = nn.Conv2d(channels, width, 3, padding=1, bias=False), norm(width)
        layers: list[nn.Module] = []
        before = width
        for stage in range(3):
            for number in range(blocks):
                after = width * 2**stage
                layers.append(ResidualBlock(before, after, 2 if stage and not number else 1, norm))
                before = after
        self.blocks, self.head = nn.Sequential(*layers), nn.Linear(before, outputs)

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        x = self.blocks(torch.relu(self.norm(self.conv(x))))
        out: torch.Tensor = self.head(x.mean(dim=(2, 3)))
        return out


INIT_STD = 0.02
"""The standard deviation of the transformer's initial weights."""


class Attention(nn.Module):
    """Causal multi-head self-attention.

    It uses plain matrix products, because `vmap` would decompose PyTorch's fused kernel anyway.
    """

    mask: torch.Tensor

    def __init__(self, width: int, heads: int, context: int, dropout: float):
        super().__init__()
        self.heads, self.scale = heads, (width // heads) ** -0.5
        self.qkv, self.out = nn.Linear(width, 3 * width), nn.Linear(width, width)
        self.dropout = nn.Dropout(dropout) if dropout else nn.Identity()
        self.register_buffer("mask", torch.full((context, context), -math.inf).triu(1), persistent=False)

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        """Map `(batch, length, width)` to `(batch, length, width)`."""
        length = x.shape[1]
        queries, keys, values = self.qkv(x).unflatten(-1, (3, self.heads, -1)).permute(2, 0, 3, 1, 4)
        scores = (queries * self.scale) @ keys.transpose(-1, -2) + self.mask[:length, :length]
        mixed = self.dropout(scores.softmax(dim=-1)) @ values
        out: torch.Tensor = self.out(mixed.transpose(1, 2).flatten(2))
        return out


class TransformerBlock(nn.Module):
    """A pre-norm transformer block: x ← x + attention(norm(x)), then x ← x + mlp(norm(x))."""

    def __init__(self, width: int, heads: int, context: int, dropout: float):
        super().__init__()
        self.norm_1, self.norm_2 = nn.LayerNorm(width), nn.LayerNorm(width)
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
        self.token, self.position = nn.Embedding(tokens, width), nn.Embedding(context, width)
        self.dropout = nn.Dropout(dropout) if dropout else nn.Identity()
        self.blocks = nn.Sequential(*[TransformerBlock(width, heads, context, dropout) for _ in range(layers)])
        self.norm, self.head = nn.LayerNorm(width), nn.Linear(width, tokens, bias=False)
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
