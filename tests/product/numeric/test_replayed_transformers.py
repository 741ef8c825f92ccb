"""A GPU replays the stock models of Transformers, and their steps are those of a plain loop."""

from __future__ import annotations

import sys
from types import ModuleType

import pytest
import torch
from torch.nn.utils import parameters_to_vector

import gossim
from support import replayed_networks as networks
from support.scenarios import DIGITS, scenario

NEEDS_CUDA = pytest.mark.skipif(not torch.cuda.is_available(), reason="needs a CUDA device")

SAMPLES, LENGTH, VOCABULARY, STEPS, RATE = 6, 8, 20, 8, 0.1
SIZES = {"hidden_size": 16, "intermediate_size": 16, "num_hidden_layers": 1, "num_attention_heads": 4}
WORDS = {"vocab_size": VOCABULARY, "bos_token_id": 1, "eos_token_id": 2}
GROUPED = {"num_key_value_heads": 2}

MODELS = {
    "gpt2": ("GPT2LMHeadModel", WORDS | {"n_embd": 16, "n_layer": 1, "n_head": 2}, ["c_attn"]),
    "llama": ("LlamaForCausalLM", WORDS | SIZES | GROUPED, ["q_proj"]),
    "window": ("MistralForCausalLM", WORDS | SIZES | GROUPED | {"sliding_window": 3, "use_cache": False}, ["q_proj"]),
    "bert": ("BertForSequenceClassification", WORDS | SIZES, ["query"]),
    "vit": ("ViTForImageClassification", SIZES | {"image_size": 8, "patch_size": 4}, ["classifier"]),
}
"""The class of each model, the sizes that make it small, and the layers that get LoRA."""

DROPOUTS = ("attn_pdrop", "embd_pdrop", "resid_pdrop", "hidden_dropout_prob", "attention_probs_dropout_prob")


def model_of(kind, lora, dropout):
    import peft
    import transformers

    name, sizes, adapted = MODELS[kind]
    config = getattr(transformers, name).config_class(**sizes)
    if not dropout:
        config.update({key: 0.0 for key in DROPOUTS if hasattr(config, key)})
    torch.manual_seed(0)
    model = getattr(transformers, name)(config)
    if not lora:
        return model
    options = {"r": 2, "target_modules": adapted, "init_lora_weights": False, "fan_in_fan_out": kind == "gpt2"}
    return peft.get_peft_model(model, peft.LoraConfig(**options))


def batch_of(kind, padded):
    random = torch.Generator().manual_seed(1)
    classes = torch.arange(SAMPLES) % 2
    if kind == "vit":
        return {"pixel_values": torch.randn(SAMPLES, 3, 8, 8, generator=random), "labels": classes}

    ids = torch.randint(3, VOCABULARY, (SAMPLES, LENGTH), generator=random)
    batch = {"input_ids": ids, "labels": classes if kind == "bert" else ids}
    if padded:  # on the left, where a causal model would attend to the padding
        mask = torch.arange(LENGTH) >= torch.arange(SAMPLES)[:, None] % 3
        batch["attention_mask"] = mask.long()
        if kind != "bert":
            batch["labels"] = ids.masked_fill(torch.arange(LENGTH) <= 2, -100)
    return batch


def samples_of(kind, padded):
    batch = batch_of(kind, padded)
    samples = [{name: values[number] for name, values in batch.items()} for number in range(SAMPLES)]
    return samples, samples


def settings_of(kind, padded, lora, dropout):
    problem = {
        "model": {"name": model_of, "kind": kind, "lora": lora, "dropout": dropout},
        "data": {"name": samples_of, "kind": kind, "padded": padded},
        "batch_size": "all",
    }
    sections = {"until": {"steps": STEPS}, "device": "cuda", "dtype": "float32", "probe": {"every_s": 10}}
    optimizer = {"learning_rate": RATE}
    return scenario(workers=1, problem=problem, optimizer=optimizer, algorithm="sgd", save_models="mean", **sections)


def by_a_plain_loop(kind, padded, lora):
    model = model_of(kind, lora, dropout=False).train()
    optimizer = torch.optim.SGD(model.parameters(), RATE)
    for _ in range(STEPS):
        optimizer.zero_grad()
        model(**batch_of(kind, padded)).loss.backward()
        optimizer.step()
    return parameters_to_vector(model.parameters()).detach()


CASES = [(kind, form) for kind in MODELS for form in ("plain", "padded", "lora") if (kind, form) != ("vit", "padded")]


@pytest.mark.system
@pytest.mark.filterwarnings("ignore")  # those of the libraries
@pytest.mark.parametrize(("kind", "form"), CASES)
@pytest.mark.parametrize("device", ["stand-in", pytest.param("cuda", marks=NEEDS_CUDA)])
def test_a_stock_model_is_replayed_and_trains_as_in_a_plain_loop(device, kind, form, pretend):
    pytest.importorskip("peft", reason="needs the extra gossim[lora]")
    padded = form != "plain"
    lora = form == "lora"
    expected = by_a_plain_loop(kind, padded, lora)
    if device == "stand-in":
        pretend.gpu()

    for dropout in (True, False):  # the first has the model's default settings
        results = gossim.run(settings_of(kind, padded, lora, dropout))
        (entry,) = results.manifest["runs"]
        assert (entry["gradient_method"], entry.get("replay_obstacle")) == ("cuda_graphs", None)

    trained = parameters_to_vector(results.model("arm").parameters()).detach()
    torch.testing.assert_close(trained, expected, rtol=1e-4, atol=1e-5)


@pytest.fixture
def library(monkeypatch):
    """Provide the two functions of Transformers that gossim replaces, as they answer outside of a capture."""
    functions = {"utils.import_utils": "is_cuda_stream_capturing", "masking_utils": "is_tracing"}
    for path, name in functions.items():
        module = ModuleType(f"transformers.{path}")
        setattr(module, name, lambda tensor=None: False)
        monkeypatch.setitem(sys.modules, module.__name__, module)
    return sys.modules["transformers.masking_utils"]


class ReadsItsMask(networks.Plain):
    """Like a model of Transformers, it waits for the GPU unless the library says that it is being traced."""

    def middle(self, hidden):
        if not sys.modules["transformers.masking_utils"].is_tracing(hidden):
            assert not hidden.isnan().any()
        return super().middle(hidden)


@pytest.mark.parametrize(("has_functions", "is_replayed"), [(True, True), (False, False)])
def test_the_library_is_changed_only_during_a_pass(has_functions, is_replayed, library, pretend, monkeypatch):
    pretend.gpu()
    if not has_functions:
        monkeypatch.delattr(sys.modules["transformers.utils.import_utils"], "is_cuda_stream_capturing")
    problem = {"model": ReadsItsMask, "data": DIGITS, "evaluate": {"train_samples": 8, "test_samples": 8}}
    sections = {"until": {"steps": STEPS}, "device": "cuda", "probe": {"every_s": 10}}
    results = gossim.run(scenario(workers=1, problem=problem | {"batch_size": 4}, algorithm="sgd", **sections))
    assert (results.manifest["runs"][0]["gradient_method"] == "cuda_graphs") == is_replayed
    assert not library.is_tracing(torch.ones(1))
