"""Perplexity and accuracy count the tokens that a user-defined loss scores."""

import pytest
import torch
from torch import nn
from torch.nn.functional import cross_entropy

import gossim
from gossim import InputError
from support.scenarios import scenario

pytestmark = pytest.mark.system

RANDOM = torch.Generator().manual_seed(0)
TABLE = torch.randn(7, 7, generator=RANDOM)
REAL = torch.arange(6) <= torch.arange(20)[:, None] % 6
X, Y = torch.randint(1, 7, (2, 20, 6), generator=RANDOM) * REAL
ALL = torch.ones_like(REAL)


def data():
    return (X, Y), (X, Y)


def bigram(softmax=False):
    return nn.Sequential(nn.Embedding.from_pretrained(TABLE.clone(), freeze=False), *[nn.Softmax(-1)] * softmax)


def of_tokens(outputs, targets, **options):
    return cross_entropy(outputs.mT, targets, reduction="none", **options)


def ignoring(outputs, targets):
    return of_tokens(outputs, targets, ignore_index=0).sum(1) / (targets > 0).sum(1)


def multiplied(outputs, targets):
    return (of_tokens(outputs, targets, label_smoothing=0.1) * (targets > 0)).sum(1)


def with_z_loss(outputs, targets):
    return ignoring(outputs, targets) + 0.01 * outputs.logsumexp(-1).square().mean(1)


def without_prompt(outputs, targets):
    return of_tokens(outputs[:, 2:], targets[:, 2:]).mean(1)


def weighted(outputs, targets):
    return (of_tokens(outputs, targets) * (0.001 + targets)).mean(1)


def hardest(outputs, targets):
    return of_tokens(outputs, targets, ignore_index=0).topk(2).values.mean(1)


def shifted(outputs, targets):
    return of_tokens(outputs[:, :-1], targets[:, 1:]).mean(1)


def of_probabilities(outputs, targets):
    return ignoring(outputs.log(), targets)


def first_probe(loss, metrics=("perplexity", "accuracy"), dtype="float32", **model):
    problem = {"model": {"name": bigram, **model}, "data": data, "loss": loss, "metrics": [*metrics], "batch_size": 2}
    return gossim.run(scenario(problem=problem, workers=2, until={"gradient_steps": 2}, dtype=dtype)).probes.iloc[0]


MASKS = dict.fromkeys((ignoring, multiplied, with_z_loss, hardest), REAL)
MASKS |= {weighted: ALL, without_prompt: ALL & (torch.arange(6) >= 2)}


@pytest.mark.sample("ignoring-float32", "hardest-float32", "without_prompt-float32")
@pytest.mark.parametrize("dtype", ["float32", pytest.param("float64", marks=pytest.mark.slow)])
@pytest.mark.parametrize("loss", MASKS)
def test_token_metrics_skip_ignored_positions(loss, dtype):
    probe, logits, targets = first_probe(loss, dtype=dtype), TABLE[X][MASKS[loss]], Y[MASKS[loss]]
    assert probe.test_perplexity == pytest.approx(float(cross_entropy(logits, targets).exp()))
    assert probe.test_accuracy == pytest.approx(float((logits.argmax(1) == targets).double().mean()))


def test_a_loss_that_shifts_targets_needs_other_metrics():
    with pytest.raises(InputError, match="other than their target, as when it shifts"):
        first_probe(shifted)
    assert first_probe(shifted, []).test_loss == pytest.approx(float(shifted(TABLE[X], Y).mean()))


def test_perplexity_rejects_probabilities():
    with pytest.raises(InputError, match="the model returns probabilities"):
        first_probe(of_probabilities, softmax=True)


def test_comparing_arms_with_different_losses_warns():
    def warnings(*losses):
        arms = {f"arm{n}": {"algorithm": {"name": "sgd"}, "problem": {"loss": loss}} for n, loss in enumerate(losses)}
        return str(scenario(problem={"model": bigram, "data": data, "batch_size": 2}, arms=arms).warnings)

    assert "test_perplexity is comparable only if" in warnings(ignoring, "cross_entropy")
    assert "test_perplexity" not in warnings(ignoring, ignoring)
