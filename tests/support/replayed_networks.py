"""Small models for `digits`: some that a GPU can replay, and some with each obstacle to that."""

from __future__ import annotations

import itertools
import weakref

import numpy as np
import torch
from torch import nn
from torch.nn.functional import cross_entropy, dropout
from torch.utils.checkpoint import checkpoint

CALLS = {"count": 0}


class Plain(nn.Module):
    """Its rows have an odd length, so that stacked ones are aligned differently."""

    def __init__(self):
        super().__init__()
        self.first = nn.Linear(64, 33)
        self.inner = nn.Linear(33, 33)
        self.last = nn.Linear(33, 10)

    def forward(self, x):
        return self.last(self.middle(torch.tanh(self.first(x.flatten(1)))))

    def middle(self, hidden):
        return hidden + self.inner(hidden).tanh()


class MovesParameters(Plain):
    """It does what `flatten_parameters` of an RNN does with cuDNN."""

    def forward(self, x):
        self.inner.weight.data = self.inner.weight.data.clone()
        return super().forward(x)


class Noisy(Plain):
    def middle(self, hidden):
        noise = torch.randn_like(hidden) if self.training else 0.0
        return dropout(self.inner(hidden), 0.3, self.training) + 0.1 * noise


class Reentrant(Plain):
    def middle(self, hidden):
        return checkpoint(self.inner, hidden, use_reentrant=True) if self.training else self.inner(hidden)


class Recomputed(Plain):
    def middle(self, hidden):
        return checkpoint(lambda part: dropout(self.inner(part), 0.3, self.training), hidden, use_reentrant=False)


class KeepsAnOutput(Plain):
    def middle(self, hidden):
        self.latest = self.inner(hidden)
        return self.latest


class FillsACache(Plain):
    scale = None

    def middle(self, hidden):
        if self.scale is None:
            self.scale = torch.linspace(1, 2, 33).to(hidden)
        return self.inner(hidden) * self.scale


class Encoder(nn.Module):
    def __init__(self):
        super().__init__()
        self.first = nn.Linear(8, 32)
        self.layer = nn.TransformerEncoderLayer(32, 2, 64, 0.2, batch_first=True)
        self.last = nn.Linear(32, 10)

    def forward(self, x):
        return self.last(self.layer(self.first(x.reshape(-1, 8, 8))).mean(1))


class Embeds(nn.Module):
    def __init__(self):
        super().__init__()
        self.table = nn.Embedding(50, 4)
        self.last = nn.Linear(256, 10)

    def forward(self, x):
        return self.last(self.table((x.flatten(1) * 4 + 20).long().clamp(0, 49)).flatten(1))


def smoothed_step(model, batch):
    return cross_entropy(model(batch[0]), batch[1], label_smoothing=0.1)


class Branches(Plain):
    def middle(self, hidden):
        return -self.inner(hidden) if self.training and hidden.mean() > 0 else self.inner(hidden)


class Selects(Plain):
    def middle(self, hidden):
        return self.inner(hidden) * hidden[hidden > 0].mean() if self.training else self.inner(hidden)


class Uploads(Plain):
    def middle(self, hidden):
        return self.inner(hidden) * torch.tensor([0.5], device=hidden.device)


class UploadsWithoutWaiting(Plain):
    def middle(self, hidden):
        return self.inner(hidden) * torch.full((33,), 0.5).to(hidden.device, non_blocking=True)


class DropsLayers(Plain):
    def middle(self, hidden):
        is_dropped = self.training and torch.rand(()) < 0.3
        return hidden + self.inner(hidden) * (0.0 if is_dropped else 1.0)


def mixup_step(model, batch):
    inputs, labels = batch
    share = float(np.random.beta(1, 1))  # noqa: NPY002
    outputs = model(share * inputs + (1 - share) * inputs.flip(0))
    return share * cross_entropy(outputs, labels) + (1 - share) * cross_entropy(outputs, labels.flip(0))


class FailsInACapture(Plain):
    def middle(self, hidden):
        factor = 1 + 0 * float(hidden.detach().sum()) if torch.cuda.is_current_stream_capturing() else 1
        return self.inner(hidden) * factor


class ConvolvesAndFailsInACapture(nn.Module):
    def __init__(self):
        super().__init__()
        self.features = nn.Sequential(nn.Conv2d(1, 8, 3), nn.BatchNorm2d(8))
        self.last = nn.Linear(288, 10)

    def forward(self, x):
        hidden = dropout(self.features(x), 0.1, self.training)
        factor = 1 + 0 * float(hidden.detach().sum()) if torch.cuda.is_current_stream_capturing() else 1
        return self.last(hidden.flatten(1)) * factor


class DiffersInACapture(Plain):
    def middle(self, hidden):
        return self.inner(hidden) * (2 if torch.cuda.is_current_stream_capturing() else 1)


def counting(place, limit=10**9):
    """Return a model that counts its calls in some `place`. After `limit` calls, its inner layer is doubled."""
    in_closure = 0
    iterator = itertools.count()

    class Counts(Plain):
        in_class = 0

        def __init__(self):
            super().__init__()
            self.in_attribute = 0
            self.in_list = []
            self.on_the_cpu = torch.zeros(())
            self.register_buffer("in_buffer", torch.zeros(()))

        def middle(self, hidden):
            return self.inner(hidden) * (1 + (self.count(hidden) > limit))

    def in_attribute(self, hidden):
        self.in_attribute += 1
        return self.in_attribute

    def in_list(self, hidden):
        self.in_list.append(None)
        return len(self.in_list)

    def in_class(self, hidden):
        Counts.in_class += 1
        return Counts.in_class

    def in_global(self, hidden):
        CALLS["count"] += 1
        return CALLS["count"]

    def in_a_closure(self, hidden):
        nonlocal in_closure
        in_closure += 1
        return in_closure

    def in_iterator(self, hidden):
        return next(iterator)

    def on_the_cpu(self, hidden):
        return int(self.on_the_cpu.add_(1))

    def in_buffer(self, hidden):
        return self.in_buffer.add_(1)

    def rarely_in_buffer(self, hidden):
        return self.in_buffer.add_(hidden.detach().mean() > 10)

    def rarely_in_new_buffer(self, hidden):
        self.in_buffer = self.in_buffer + (hidden.detach().mean() > 10)
        return self.in_buffer

    Counts.count = locals()[place]
    return Counts()


class IndexesTooFar(Plain):
    """It looks up a row that does not exist: always, or only once its last bias has grown during training."""

    def __init__(self, always=False):
        super().__init__()
        self.table = nn.Embedding(1, 33)
        self.always = always
        nn.init.zeros_(self.last.bias)

    def middle(self, hidden):
        is_too_far = (self.last.bias.detach().abs().max() > 50) | self.always
        return self.inner(hidden) + self.table(is_too_far.long())


class RefillsWeights(nn.Module):
    """The mean cross-entropy, by a weight that is kept for the latest batch size. A probe has another size."""

    size = 0
    weight = None

    def forward(self, outputs, labels):
        if self.size != len(labels):
            self.size = len(labels)
            self.renew(outputs)
        return (cross_entropy(outputs, labels, reduction="none") * self.weight).sum()

    def renew(self, outputs):
        if self.weight is None:
            self.weight = outputs.new_zeros(())
        self.overwritten().fill_(1 / self.size)

    def overwritten(self):
        return self.weight


class RefillsWeightsUnseen(RefillsWeights):
    def overwritten(self):
        return self.weight.data  # it has a version counter of its own


class ReplacesWeights(RefillsWeights):
    """The stand-in never reuses memory, so this overwrites a tensor when it is freed, as CUDA's allocator may."""

    def renew(self, outputs):
        self.weight = outputs.new_full((self.size,), 1 / self.size)
        weakref.finalize(self.weight, self.weight.data.zero_).atexit = False


class RunsOutOfMemoryInTheTrial(Plain):
    def middle(self, hidden):
        if torch.cuda.get_sync_debug_mode():
            raise torch.OutOfMemoryError("CUDA out of memory")
        return super().middle(hidden)


class RepeatsAFrozenLayer(nn.Module):
    """Autocast converts a frozen weight again in each call, and the backward pass keeps each of these copies."""

    def __init__(self):
        super().__init__()
        self.first = nn.Linear(64, 256)
        self.frozen = nn.Linear(256, 256).requires_grad_(False)
        self.last = nn.Linear(256, 10)

    def forward(self, x):
        hidden = self.first(x.flatten(1))
        for _ in range(8):
            hidden = hidden + self.frozen(hidden).tanh()
        return self.last(hidden)
