"""Ordinary architectures, as users write them. Each takes images `(batch, channels, height, width)`."""

from __future__ import annotations

import itertools

import torch
from torch import nn

from gossim.problems.networks.normalization import Normalization
from gossim.problems.networks.residual import ResidualNetwork


def unit(before, after, kernel=3, stride=1, groups=1, activation=nn.ReLU):
    convolution = nn.Conv2d(before, after, kernel, stride, kernel // 2, groups=groups)
    return nn.Sequential(convolution, nn.BatchNorm2d(after), activation())


def classifier(channels):
    return nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(channels, 10)


class Residual(nn.Sequential):
    def forward(self, x):
        return (x + super().forward(x)).relu()


class Concatenated(nn.Sequential):
    def forward(self, x):
        return torch.cat([x, super().forward(x)], dim=1)


def resnet20(input_shape):
    return ResidualNetwork(input_shape[0], 10, 3, 16, Normalization("batch", 1))


def bottleneck_resnet(input_shape):
    blocks = [Residual(unit(32, 8, 1), unit(8, 8), unit(8, 32, 1, activation=nn.Identity)) for _ in range(6)]
    return nn.Sequential(unit(input_shape[0], 32), *blocks, *classifier(32))


def vgg(input_shape):
    stages = [
        nn.Sequential(unit(before, after), unit(after, after), nn.MaxPool2d(2))
        for before, after in itertools.pairwise([input_shape[0], 16, 32, 64])
    ]
    return nn.Sequential(*stages, nn.Flatten(), nn.LazyLinear(64), nn.ReLU(), nn.Dropout(), nn.Linear(64, 10))


def lenet(input_shape):
    features = nn.Conv2d(input_shape[0], 6, 3), nn.ReLU(), nn.MaxPool2d(2), nn.Conv2d(6, 16, 2), nn.ReLU()
    return nn.Sequential(*features, nn.Flatten(), nn.LazyLinear(84), nn.ReLU(), nn.Linear(84, 10))


def mobilenet(input_shape):
    blocks = [
        Residual(
            unit(16, 48, 1, activation=nn.ReLU6), unit(48, 48, groups=48, activation=nn.Hardswish), unit(48, 16, 1)
        )
        for _ in range(3)
    ]
    return nn.Sequential(unit(input_shape[0], 16, stride=2), *blocks, *classifier(16))


def densenet(input_shape):
    layers = [Concatenated(unit(16 + 8 * layer, 8)) for layer in range(6)]
    return nn.Sequential(unit(input_shape[0], 16), *layers, *classifier(64))


def deep_mlp():
    layers = [nn.Sequential(nn.LazyLinear(256), nn.BatchNorm1d(256), nn.ReLU()) for _ in range(8)]
    return nn.Sequential(nn.Flatten(), *layers, nn.Linear(256, 10))


class Transformer(nn.Module):
    """A vision transformer whose tokens are the rows of the image."""

    def __init__(self, input_shape, dropout=0.0):
        super().__init__()
        self.embedding, self.out = nn.Linear(input_shape[2], 32), nn.Linear(32, 10)
        self.position = nn.Parameter(0.02 * torch.randn(input_shape[1], 32))
        layer = nn.TransformerEncoderLayer(32, 4, 128, dropout, batch_first=True)
        self.encoder = nn.TransformerEncoder(layer, 4, enable_nested_tensor=False)

    def forward(self, x):
        return self.out(self.encoder(self.embedding(x[:, 0]) + self.position).mean(1))


def transformer_with_dropout(input_shape):
    return Transformer(input_shape, 0.1)


class LSTM(nn.Module):
    def __init__(self, input_shape):
        super().__init__()
        self.rnn, self.out = nn.LSTM(input_shape[2], 32, 2, batch_first=True), nn.Linear(64, 10)

    def forward(self, x):
        _, (hidden, _) = self.rnn(x[:, 0])
        return self.out(hidden.transpose(0, 1).flatten(1))


class Float32Only(nn.Sequential):
    """A model that converts its inputs to float32, and creates a float32 tensor to write into."""

    def forward(self, x):
        converted = torch.zeros(x.shape, device=x.device) + x.float()
        converted[:, 0] += 0.5
        return super().forward(converted)


def float32_resnet20(input_shape):
    return Float32Only(resnet20(input_shape))


def float32_with_fault(input_shape):
    """Return a model whose gradient is 50% too large in a plain loop, where its weights are parameters."""

    class Faulty(Float32Only):
        def forward(self, x):
            logits = super().forward(x)
            return 1.5 * logits - 0.5 * logits.detach() if isinstance(self[1].weight, nn.Parameter) else logits

    return Faulty(nn.Flatten(), nn.Linear(64, 32), nn.BatchNorm1d(32), nn.ReLU(), nn.Linear(32, 10))


ARCHITECTURES = (
    "resnet20",
    "bottleneck_resnet",
    "vgg",
    "lenet",
    "mobilenet",
    "densenet",
    "deep_mlp",
    "Transformer",
    "transformer_with_dropout",
    "LSTM",
    "float32_resnet20",
)
