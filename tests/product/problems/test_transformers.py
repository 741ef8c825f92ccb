"""Tiny models of transformers and peft, loaded with `from_pretrained`, train as in a plain loop."""

from __future__ import annotations

import json
import math
import socket
from unittest.mock import Mock

import pytest
import torch

import gossim
from gossim import InputError
from gossim.recipes import causal_lm_with_lora
from support.pretrained import (
    LENGTH,
    TEST,
    VOCABULARY,
    assert_trains_like,
    batch_of,
    dictionaries,
    own_loss,
    pairs,
    plain_loop,
    training,
)

pytestmark = pytest.mark.slow

SMALL = {"vocab_size": VOCABULARY, "pad_token_id": 0, "bos_token_id": 1, "eos_token_id": 1}
LAYERS = SMALL | {"hidden_size": 8, "intermediate_size": 16, "num_hidden_layers": 1, "num_attention_heads": 2}
CONFIGURATIONS = {
    "gpt2": SMALL | {"n_embd": 8, "n_layer": 1, "n_head": 2, "n_positions": LENGTH},
    "llama": LAYERS,
    "bert": LAYERS,
    "t5": SMALL | {"d_model": 8, "d_kv": 4, "d_ff": 16, "num_layers": 1, "num_heads": 2, "decoder_start_token_id": 0},
}

CASES = {
    "gpt2": ("gpt2", "CausalLM", "causal", None),
    "gpt2, lora": ("gpt2", "CausalLM", "causal", {"task_type": "CAUSAL_LM", "fan_in_fan_out": True}),
    "llama, lora without a task": ("llama", "CausalLM", "causal", {}),
    "classifier": ("bert", "SequenceClassification", "classes", None),
    "classifier, lora": ("bert", "SequenceClassification", "classes", {"task_type": "SEQ_CLS"}),
    "regression": ("bert", "SequenceClassification", "scores", None),
    "tagger": ("bert", "TokenClassification", "tags", None),
    "encoder and decoder": ("t5", "Seq2SeqLM", "causal", None),
}


@pytest.fixture(autouse=True)
def libraries():
    for name in ("transformers", "peft"):
        pytest.importorskip(name, reason="needs transformers and peft: pip install transformers peft")


def saved(case, folder, dropout=0.0):
    """Save a random model of a case, and return the section that loads it."""
    import transformers

    family, head, kind, _ = CASES[case]
    config = transformers.AutoConfig.for_model(
        family, num_labels=1 if kind == "scores" else 3, **CONFIGURATIONS[family]
    )
    config.update({name: dropout for name in config.to_dict() if "drop" in name})
    with torch.random.fork_rng():
        torch.manual_seed(0)
        getattr(transformers, f"AutoModelFor{head}").from_config(config).save_pretrained(folder)
    return {"name": loaded, "case": case, "folder": str(folder)}


def loaded(case, folder, **options):
    import peft
    import transformers

    _, head, _, lora = CASES[case]
    model = getattr(transformers, f"AutoModelFor{head}").from_pretrained(folder, **options)
    return model if lora is None else peft.get_peft_model(model, peft.LoraConfig(r=2, **lora))


@pytest.mark.parametrize("case", CASES)
def test_models_train_as_in_a_plain_loop(case, tmp_path):
    kind = CASES[case][2]
    settings = training(saved(case, tmp_path), {"name": dictionaries, "kind": kind})
    # transformers computes the losses of language models, and some normalizations, in float32.
    tolerance = 1e-11 if kind == "classes" else 1e-8
    probe = assert_trains_like(plain_loop(settings, own_loss), settings, batch_of(kind, TEST), own_loss, tolerance)
    if kind in ("causal", "tags"):
        assert probe.test_perplexity == pytest.approx(math.exp(probe.test_loss), rel=1e-5)


def test_a_causal_model_takes_pairs_with_shifted_targets(tmp_path):
    def loss(model, batch):
        return torch.nn.functional.cross_entropy(model(batch[0]).logits.mT, batch[1])

    settings = training(saved("gpt2, lora", tmp_path), pairs)
    assert_trains_like(plain_loop(settings, loss), settings, pairs()[1], loss)


def test_lora_under_autocast_follows_a_plain_loop(tmp_path):
    def loss(model, batch):
        with torch.autocast("cpu", torch.bfloat16):
            return own_loss(model, batch)

    settings = training(saved("gpt2, lora", tmp_path), dictionaries, {"autocast": "bfloat16"}, dtype="float32")
    assert_trains_like(plain_loop(settings, loss), settings, batch_of("causal", TEST), loss, 1e-6)


def test_lora_with_dropout_is_the_same_in_other_processes(tmp_path):
    settings = training(saved("gpt2, lora", tmp_path, dropout=0.1), dictionaries, dtype="float32", repeats=2)
    probes = gossim.run(settings).probes
    assert gossim.run(settings, jobs=2).probes.equals(probes)
    real = gossim.run(settings.model_dump(exclude_unset=True) | {"repeats": 1}, real=True, verify=True)
    assert real.probes.test_loss.iloc[-1] == pytest.approx(probes[probes.seed == 0].test_loss.iloc[-1], rel=1e-5)


def in_dtype(folder, dtype):
    return loaded("gpt2", folder, dtype=getattr(torch, dtype))


def test_a_checkpoint_in_half_precision_loads_as_the_error_advises(tmp_path):
    section = saved("gpt2", tmp_path / "float32")
    loaded("gpt2", tmp_path / "float32").bfloat16().save_pretrained(tmp_path / "half")
    half = {"name": in_dtype, "folder": str(tmp_path / "half")}
    with pytest.raises(InputError, match=r"from_pretrained\(\.\.\., dtype=torch.float32\)"):
        gossim.run(training(half | {"dtype": "bfloat16"}, dictionaries, dtype="float32"))
    converted, original = (
        gossim.run(training(model, dictionaries, dtype="float32")).probes.test_loss.iloc[0]
        for model in (half | {"dtype": "float32"}, section)
    )
    assert converted == pytest.approx(original, rel=2**-8)  # bfloat16 has 8 significant bits


def recipe(folder):
    return {"name": causal_lm_with_lora, "pretrained": str(folder), "rank": 2, "alpha": 4}


def test_the_shipped_recipe_trains_on_a_gpu_as_on_the_cpu(tmp_path, pretend, monkeypatch):
    monkeypatch.setattr(socket.socket, "connect", Mock(side_effect=AssertionError("the network is used")))
    saved("gpt2", tmp_path)
    settings = training(recipe(tmp_path), dictionaries)
    on_cpu = gossim.run(settings).probes.test_loss
    pretend.gpu()
    assert gossim.run(settings, device="cuda").probes.test_loss.tolist() == pytest.approx(on_cpu.tolist(), rel=1e-6)


@pytest.mark.parametrize("attention", [None, "kernels-community/flash-attn2"])
def test_the_shipped_recipe_asks_the_hub_for_no_kernel(attention, tmp_path, pretend, monkeypatch):
    pytest.importorskip("kernels", reason="this version of transformers does not install the package kernels")
    monkeypatch.setattr(socket.socket, "connect", Mock(side_effect=AssertionError("the network is used")))
    monkeypatch.delenv("USE_HUB_KERNELS", raising=False)
    download = Mock(side_effect=ConnectionError)
    for function in ("_kernels_kernelize", "get_kernel_hub"):  # all that transformers takes from kernels to download
        monkeypatch.setattr(f"transformers.integrations.hub_kernels.{function}", download)
    saved("gpt2", tmp_path)
    config = tmp_path / "config.json"
    config.write_text(json.dumps(json.loads(config.read_text()) | {"attn_implementation": attention}))
    pretend.gpu()
    gossim.run(training(recipe(tmp_path), dictionaries), device="cuda")
    download.assert_not_called()
    with pytest.raises((ConnectionError, ValueError)):
        loaded("gpt2", tmp_path)  # with the defaults of transformers
    download.assert_called()
