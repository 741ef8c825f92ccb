"""Models with the conventions of transformers and peft train as in a plain loop, and share their frozen weights."""

from __future__ import annotations

import math
import weakref

import pytest
import torch
from safetensors.torch import save_model
from torch import nn
from torch.nn.functional import cross_entropy

import gossim
from gossim import InputError
from support.engine import gradients_of
from support.interrupted import Stopped, table_bytes
from support.pretrained import (
    IDS,
    LABELS,
    TEST,
    VOCABULARY,
    Pretrained,
    Wrapped,
    assert_trains_like,
    batch_of,
    dictionaries,
    own_loss,
    pairs,
    plain_loop,
    training,
)
from support.problems import check_network
from support.scenarios import DIGITS

pytestmark = pytest.mark.system

OWN_LOSS = {
    "causal": {"name": Pretrained},
    "wrapped, with a penalty": {"name": Wrapped, "penalty": 0.01},
    **{kind: {"name": Pretrained, "kind": kind} for kind in ("tags", "classes", "scores")},
}


@pytest.mark.sample("wrapped, with a penalty", "classes")
@pytest.mark.parametrize("case", OWN_LOSS)
def test_dictionary_samples_train_on_the_loss_of_the_model(case):
    kind = OWN_LOSS[case].get("kind", "causal")
    settings = training(OWN_LOSS[case], {"name": dictionaries, "kind": kind})
    assert_trains_like(plain_loop(settings, own_loss), settings, batch_of(kind, TEST), own_loss)


@pytest.mark.parametrize("kind", ["causal", "tags"])
def test_probes_average_over_the_scored_tokens_whatever_the_chunks(kind):
    data, metrics = {"name": dictionaries, "kind": kind}, {"metrics": ["perplexity", "accuracy"]}
    problem = gradients_of(training({"name": Pretrained, "kind": kind}, data, metrics).arms["arm"])
    with torch.no_grad():
        output = problem.fresh()[0](**batch_of(kind, TEST))
    logits, labels = output.logits, LABELS[kind][TEST]
    logits, labels = (logits[:, :-1], labels[:, 1:]) if kind == "causal" else (logits, labels)
    accuracy = (logits.argmax(-1) == labels)[labels != -100].double().mean()
    expected = {"test_loss": output.loss, "test_perplexity": output.loss.exp(), "test_accuracy": accuracy}
    for problem.chunk in (1, 5, 12):
        found = problem.losses(problem.initial()).columns()
        assert {name: found[name] for name in expected} == pytest.approx({k: float(v) for k, v in expected.items()})


def bigram(logits=VOCABULARY):
    return nn.Sequential(nn.Embedding(VOCABULARY, 4), nn.Linear(4, logits))


def of_pair(model, batch):
    output = model(batch[0])
    return cross_entropy(getattr(output, "logits", output).flatten(0, 1), batch[1].flatten())


@pytest.mark.sample("Pretrained")
@pytest.mark.parametrize("model", [Pretrained, bigram, {"name": bigram, "logits": 64}])
def test_pairs_are_not_shifted_and_may_have_ignored_labels_and_unused_logits(model):
    settings = training(model, pairs)
    probe = assert_trains_like(plain_loop(settings, of_pair), settings, pairs()[1], of_pair)
    assert probe.test_perplexity == pytest.approx(math.exp(probe.test_loss))


def nothing_scored():
    (x, y), test = pairs()
    return (x, torch.where(torch.arange(len(y))[:, None] == 0, y, -100)), test


def test_a_minibatch_without_scored_labels_has_the_gradient_zero_as_in_torch():
    problem = gradients_of(training(bigram, nothing_scored).arms["arm"])
    step = next(step for step in range(9) if (problem.batch([0], [step]).labels == -100).all())
    assert not problem.gradients(problem.initial()[None], [0], [step]).any()
    assert not problem.gradient(problem.initial(), 0, step).any()


def sequence_mean(outputs, targets):
    return cross_entropy(outputs.mT, targets, reduction="none").sum(1) / (targets != -100).sum(1)


def test_a_custom_loss_receives_the_shifted_labels():
    def loss(model, batch):
        return sequence_mean(model(**batch).logits[:, :-1], batch["labels"][:, 1:]).mean()

    settings, batch = training(Pretrained, dictionaries, {"loss": sequence_mean}), batch_of("causal", TEST)
    probe = assert_trains_like(model := plain_loop(settings, loss), settings, batch, loss)
    assert probe.test_perplexity == pytest.approx(own_loss(model, batch).exp().item())


class OfBatch(Pretrained):
    def forward(self, batch):
        return super().forward(**batch).logits


class WithoutLabels(Pretrained):
    def forward(self, input_ids, attention_mask):
        return {"logits": super().forward(input_ids, attention_mask).logits}


def only_ids():
    return [[{"input_ids": x, "labels": y} for x, y in zip(*split, strict=True)] for split in pairs()]


@pytest.mark.parametrize("model", [OfBatch, WithoutLabels, bigram])
def test_a_model_without_a_loss_gets_the_dictionary_as_its_signature_asks(model):
    data = only_ids if model is bigram else {"name": dictionaries, "kind": "next"}
    problem = gradients_of(training(model, data).arms["arm"])
    network, batch = problem.fresh()[0], batch_of("next", TEST)
    labels = batch.pop("labels")
    logits = network(IDS[TEST]) if model is bigram else Pretrained.forward(network, **batch).logits
    assert problem.losses(problem.initial()).test_loss == pytest.approx(cross_entropy(logits.mT, labels).item())


def with_text_ids():
    return [[sample | {"text_id": torch.tensor(1)} for sample in split] for split in dictionaries()]


@pytest.mark.parametrize(
    ("model", "data", "said"),
    [
        (Pretrained, {"name": pairs, "kind": "causal"}, "the targets equal the inputs and nothing shifts them"),
        ({"name": Wrapped, "logits_only": True}, dictionaries, "the targets equal the inputs and nothing shifts them"),
        ({"name": Pretrained, "reduction": "sum"}, dictionaries, "is not the mean over the labels of a batch"),
        ({"name": Pretrained, "reduction": "none"}, dictionaries, r"returns a tensor of shape \(10,\) as its loss"),
        (Pretrained, with_text_ids, "does not accept samples with the keys .* unexpected keyword argument 'text_id'"),
        ({"name": bigram, "logits": 5}, pairs, r"of shape \(2, 6, 5\) for 2 samples, not \(2, 6, 20\) logits"),
    ],
)
def test_what_would_mislead_is_rejected(model, data, said):
    with pytest.raises(InputError, match=said):
        check_network(gradients_of(training(model, data).arms["arm"]))


def test_labels_that_would_be_shifted_twice_cause_a_warning(caplog):
    gossim.run(training(Pretrained, {"name": dictionaries, "kind": "next"}))
    assert caplog.text.count("predict two tokens ahead") == 1


def test_a_model_that_arrives_in_eval_mode_is_trained_with_dropout_and_evaluated_without():
    plain, dropped = (
        gradients_of(training({"name": Pretrained, "dropout": p}, dictionaries).arms["arm"]) for p in (0.0, 0.5)
    )
    x = plain.initial()
    assert plain.losses(x) == dropped.losses(x)
    assert not torch.allclose(plain.gradient(x, 0, 0), dropped.gradient(x, 0, 0))


class Watched(Pretrained):
    """Records its constructions, and the memory of its frozen weights at each call."""

    builds, most, storages = 0, 0, weakref.WeakValueDictionary()

    def __init__(self, by_seed=False, closure=False):
        super().__init__()
        Watched.builds += 1
        self.base.weight.data += by_seed * torch.rand(())
        if closure:
            self.head.register_forward_hook(lambda _, inputs, output: output + self.adapter(inputs[0]).mean(-1, True))

    def forward(self, input_ids, attention_mask=None, labels=None):
        Watched.storages[id(self)] = self.base.weight
        Watched.most = max(Watched.most, len({weight.data_ptr() for weight in Watched.storages.values()}))
        return super().forward(input_ids, attention_mask, labels)


@pytest.mark.sample("float32")
@pytest.mark.parametrize("dtype", ["float32", "float64"])
def test_frozen_weights_exist_once_and_are_loaded_once_per_task(dtype):
    Watched.builds = Watched.most = 0
    Watched.storages.clear()
    arms = {name: {"algorithm": {"name": name}} for name in ("allreduce", "dpsgd")}
    settings = training(Watched, dictionaries, repeats=2, dtype=dtype).model_dump(exclude_unset=True) | {"arms": arms}
    gossim.run(settings | {"workers": 4})
    assert Watched.most == 1
    assert (
        Watched.builds <= 2 + 2 * 2 + 2 * 2
    )  # the check of the factory, each seed's fingerprint and shapes, each task


def test_frozen_weights_that_depend_on_the_seed_are_not_shared():
    arm = training({"name": Watched, "by_seed": True}, dictionaries).arms["arm"]
    first, second, again = (gradients_of(arm, seed).network.base.weight for seed in (0, 1, 0))
    assert not torch.equal(first, second)
    assert again.data_ptr() == first.data_ptr()


def test_starting_from_other_frozen_weights_does_not_change_those_of_other_arms(tmp_path):
    other = Pretrained()
    other.base.weight.data += 1
    save_model(other, path := str(tmp_path / "other.safetensors"))
    first, started, again = (
        gradients_of(training(Pretrained, dictionaries, keys, dtype="float32").arms["arm"]).network.base.weight
        for keys in ({}, {"start_from": path}, {})
    )
    assert torch.equal(started, other.base.weight)
    assert torch.equal(first, Pretrained().base.weight)
    assert torch.equal(again, first)


def test_a_model_with_a_closure_over_its_layers_is_checked_against_the_original():
    with pytest.raises(InputError, match="if a lambda uses layers, make it a method"):
        check_network(gradients_of(training({"name": Watched, "closure": True}, dictionaries).arms["arm"]))


def unseeded():
    model = Pretrained()
    model.base.weight.data.normal_(generator=torch.Generator().manual_seed(torch.Generator().seed()))
    return model


def test_frozen_weights_must_be_reproducible():
    with pytest.raises(InputError, match="two calls of its factory with the same seed differ in 'base.weight'"):
        gossim.run(training(unseeded, dictionaries))


def many_tokens():
    train, (x, y) = pairs()
    return train, (x.repeat(20, 1), y.repeat(20, 1))


def counting(outputs, targets):
    counting.most = max(counting.most, outputs.numel())
    return sequence_mean(outputs, targets)


@pytest.mark.slow
def test_the_check_of_a_custom_loss_holds_only_some_logits():
    counting.most = 0
    model, problem = {"name": bigram, "logits": 50_000}, {"loss": counting, "metrics": []}
    gossim.run(training(model, many_tokens, problem, dtype="float32"))
    assert 0 < counting.most <= 2**25 < 240 * 6 * 50_000 / 2


def test_the_memory_estimate_counts_large_logits_before_they_are_computed():
    settings = training({"name": bigram, "logits": 20_000}, pairs, {"batch_size": 10**6}, dtype="float32")
    with pytest.raises(InputError, match=r"would take about [\d.]+ TB of memory"):
        gossim.run(settings)


class Projected(nn.Linear):
    """Saves a buffer of 4 MB for its backward pass, whatever the batch size."""

    def __init__(self):
        super().__init__(64, 10)
        self.register_buffer("table", torch.ones(2**20))

    def forward(self, x):
        return super().forward(x.flatten(1)) * self.table[:10]


def test_the_memory_estimate_does_not_count_a_buffer_for_every_sample(pretend):
    pretend.memory(2**31)
    settings = training(Projected, DIGITS, {"batch_size": 2000}, dtype="float32")
    assert gossim.run(settings).probes.gradient_steps.iloc[-1] == 8


LASTING = {
    "pretrained": ({"name": Wrapped, "dropout": 0.2}, dictionaries, {}),
    "autocast": ({"name": Wrapped, "dropout": 0.2}, dictionaries, {"autocast": "bfloat16"}),
    "batch norm": ({"name": "support.stateful:normalised"}, DIGITS, {"autocast": "bfloat16"}),
    "frozen batch norm": ({"name": "support.stateful:frozen_norm"}, DIGITS, {}),
}


@pytest.mark.slow
@pytest.mark.parametrize("case", LASTING)
def test_resumed_parallel_and_real_runs_agree(case, tmp_path):
    settings = training(*LASTING[case], repeats=2, dtype="float32", until={"gradient_steps": 24})
    settings = settings.model_dump(exclude_unset=True) | {"probe": {"every_s": 0.25}}
    whole = gossim.run(settings, tmp_path / "whole")
    with pytest.raises(KeyboardInterrupt):
        gossim.run(settings, tmp_path / "resumed", progress=Stopped(1, 0.6), checkpoint_every_s=1e-9)
    gossim.run(settings, tmp_path / "resumed")
    gossim.run(settings, tmp_path / "parallel", jobs=2)
    assert table_bytes(tmp_path / "whole") == table_bytes(tmp_path / "resumed") == table_bytes(tmp_path / "parallel")
    real = gossim.run(settings | {"repeats": 1}, real=True, verify=True)
    assert real.manifest["runs"][0]["verified"]["snapshots"] > 0
    expected = whole.probes[whole.probes.seed == 0].test_loss.iloc[-1]
    assert real.probes.test_loss.iloc[-1] == pytest.approx(expected, rel=1e-2 if LASTING[case][2] else 1e-5)
