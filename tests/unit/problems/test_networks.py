"""Built-in networks, and all ways to compute their gradients, agree with torch's own loop."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch
from torch import nn
from torch.nn import functional
from torch.nn.functional import cross_entropy

from gossim import InputError, ScenarioError
from gossim.problems.gradients.supervised import SupervisedProblem
from gossim.testing import trajectory
from support.engine import by_the_reference, bytes_of_a_message, gradients_of
from support.problems import check_network, initial_network, same_dropout
from support.registry import MODELS
from support.scenarios import DIGITS, only_arm, scenario

TOKENS = {"name": "text", "file": "a.txt", "context": 6}
GPT = {"name": "gpt", "layers": 2, "width": 8, "heads": 2}
RESNET = {"name": "resnet", "width": 4, "groups": 2}


@pytest.fixture(autouse=True)
def _text(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("a.txt").write_text("the quick brown fox jumps over the lazy dog; " * 8)


def problem_of(model, data=DIGITS, workers=3):
    arm = only_arm(problem={"model": model, "data": data, "batch_size": 4}, workers=workers)
    problem = gradients_of(arm, workers=workers)
    return problem


def own(name: str, **keys: Any) -> dict[str, Any]:
    return {"name": f"support.drawn_networks:{name}", **keys}


CASES: dict[str, tuple[dict[str, Any], dict[str, Any], bool]] = {
    "gpt": (GPT, TOKENS, True),
    "gpt, not tied": ({**GPT, "tied": False}, TOKENS, True),
    "gpt, dropout": ({**GPT, "dropout": 0.3}, TOKENS, True),
    "lstm of tokens": ({"name": "lstm", "width": 6}, TOKENS, False),
    "lstm of images": ({"name": "lstm", "width": 6, "layers": 2}, DIGITS, False),
    "lstm, dropout": ({"name": "lstm", "width": 6, "layers": 2, "dropout": 0.4}, DIGITS, False),
    "resnet": (RESNET, DIGITS, False),
    "resnet, batch norm": ({"name": "resnet", "depth": 14, "width": 3, "norm": "batch"}, DIGITS, False),
    "resnet, evonorm": ({**RESNET, "norm": "evonorm", "shortcut": "projection"}, DIGITS, True),
    "attention, dropout": (own("drawn", parts=["attention", "gru"]), DIGITS, False),
    "linear layers, one frozen": ({"name": "support.drawn_networks:half_frozen"}, DIGITS, True),
    "frozen and lazy": (own("drawn", parts=["linear", "layer_norm"], frozen=[0], lazy=True), DIGITS, True),
}
"""Model, data, and whether gradients of several workers go together."""


def by_torch(problem, x, worker, step):
    network, draws = problem.fresh()
    learned = [parameter for parameter in network.parameters() if parameter.requires_grad]
    nn.utils.vector_to_parameters(x, learned)
    inputs, targets, keys = problem.batch([worker], [step])
    with same_dropout(draws, keys[0]):
        outputs = network.train()(inputs[0])
        cross_entropy(outputs.flatten(0, -2), targets[0].flatten()).backward()
    return torch.cat([p.grad.flatten() for p in learned if p.grad is not None])


@pytest.mark.sample("lstm of tokens", "resnet", "linear layers, one frozen")
@pytest.mark.parametrize("case", CASES)
def test_every_gradient_method_matches_a_plain_loop(case: str) -> None:
    model, data, together = CASES[case]
    problem = problem_of(model, data)
    assert (problem.method.name != "copies") == together
    noise = torch.Generator().manual_seed(1)
    x = problem.initial() + 0.05 * torch.randn(3, problem.dim, dtype=torch.float64, generator=noise)
    workers, steps = [0, 1, 2], [4, 0, 9]
    expected = torch.stack([by_torch(problem, *each) for each in zip(x, workers, steps, strict=True)])
    alone = torch.stack([problem.gradient(*each) for each in zip(x, workers, steps, strict=True)])
    close: dict[str, Any] = {"rtol": 1e-9, "atol": 1e-12}
    torch.testing.assert_close(alone, expected, **close)
    for at_once in (2**62, 2, 1):  # all together, in pieces, and a piece each
        problem.method.at_once = at_once
        torch.testing.assert_close(problem.gradients(x, workers, steps), expected, **close)
        moved = x.clone()
        problem.descend(moved, workers, steps, 0.9, 0.1)
        torch.testing.assert_close(moved, 0.9 * x - 0.1 * expected, **close)
    torch.testing.assert_close(problem.gradients(x[:1], [0], [4]), expected[:1], **close)


@pytest.mark.sample("lstm of tokens", "linear layers, one frozen", "frozen and lazy")
@pytest.mark.parametrize("case", CASES)
def test_both_executors_give_the_same_run(case: str) -> None:
    model, data, _ = CASES[case]
    arm = only_arm(
        problem={"model": model, "data": data, "batch_size": 4},
        workers=3,
        until={"gradient_steps": 9},
        optimizer={"name": "adamw", "learning_rate": 0.01},
    )
    rows = [run(arm)[2][-1] for run in (trajectory, by_the_reference)]
    torch.testing.assert_close(rows[0], rows[1], rtol=1e-8, atol=1e-10)


@pytest.mark.parametrize("case", CASES)
def test_message_size_counts_only_trainable_parameters(case: str) -> None:
    model, data, _ = CASES[case]
    arm = scenario(problem={"model": model, "data": data, "batch_size": 4}).arms["arm"]
    assert bytes_of_a_message(arm) == problem_of(model, data).dim * 8


def test_models_have_their_published_numbers_of_parameters() -> None:
    """ResNet-20 with shortcuts of option A (He et al., table 6: 0.27 million), and GPT-2 small (124,439,808)."""
    resnet = MODELS["resnet"].model_validate({"name": "resnet", "depth": 20, "norm": "batch"})
    assert resnet.parameters((3, 32, 32), 10) == 269_722
    gpt = MODELS["gpt"].model_validate({"name": "gpt", "layers": 12, "width": 768, "heads": 12})
    assert gpt.parameters((1024,), 50257) == 124_439_808
    assert MODELS["vgg"]().parameters((3, 32, 32), 10) == 9_750_922  # as in epfml/relaysgd


@pytest.mark.parametrize("norm", ["none", "group", "batch", "evonorm"])
@pytest.mark.parametrize("depth", [11, 13, 16, 19])
def test_vgg_has_its_depth_and_counts_its_parameters(depth: int, norm: str) -> None:
    model = MODELS["vgg"](depth=depth, width=2, norm=norm)
    shape = 3, 32, 70
    network = initial_network(model, shape, 7, 0)
    assert sum(isinstance(layer, nn.Conv2d | nn.Linear) for layer in network) == depth
    assert sum(p.numel() for p in network.parameters()) == model.parameters(shape, 7)
    assert network(torch.zeros(2, *shape)).shape == (2, 7)


def test_evonorm_has_the_formula_of_its_authors() -> None:
    """As `evonorm` in models/official/resnet/resnet_model.py of tensorflow/tpu (0325bff), with the layer S0."""
    block = initial_network(MODELS["resnet"](width=6, norm="evonorm", groups=2), (1, 8, 8), 10, 0).double().blocks[0]
    random = np.random.default_rng(0)
    x = random.normal(1, 2, size=(2, 6, 3, 4))
    gamma, beta, v = random.normal(size=(3, 6, 1, 1))
    nn.utils.vector_to_parameters(torch.from_numpy(np.ravel([gamma, beta, v])), block.norm_1.parameters())
    nn.utils.vector_to_parameters(torch.from_numpy(np.ravel([gamma, beta])), block.norm_2.parameters())

    variance = np.repeat(x.reshape(2, 2, -1).var(axis=2), 3, axis=1)[..., None, None]
    expected = gamma * x / (1 + np.exp(-v * x)) / np.sqrt(variance + 1e-5) + beta
    np.testing.assert_allclose(block.activation(block.norm_1(torch.from_numpy(x))).detach(), expected)
    np.testing.assert_allclose(block.norm_2(torch.from_numpy(x)).detach(), gamma * x + beta)


def test_gpt_equals_torchs_encoder_with_a_causal_mask() -> None:
    """`nn.TransformerEncoderLayer` with `norm_first` is the same block, written by others."""
    network: Any = problem_of(GPT, TOKENS).fresh()[0]
    x = torch.randint(256, (3, 6), generator=torch.Generator().manual_seed(0))
    hidden = network.token(x) + network.position(torch.arange(6))
    for block in network.blocks:
        layer = nn.TransformerEncoderLayer(8, 2, 32, 0.0, "gelu", batch_first=True, norm_first=True).double()
        state = {
            "self_attn.in_proj_weight": block.attention.qkv.weight,
            "self_attn.in_proj_bias": block.attention.qkv.bias,
            "self_attn.out_proj.weight": block.attention.out.weight,
            "self_attn.out_proj.bias": block.attention.out.bias,
            **{f"linear{n + 1}.{part}": getattr(block.mlp[2 * n], part) for n in (0, 1) for part in ("weight", "bias")},
            **{
                f"norm{n}.{part}": getattr(block, f"norm_{n}").get_parameter(part)
                for n in (1, 2)
                for part in ("weight", "bias")
            },
        }
        layer.load_state_dict(state)
        hidden = layer(hidden, src_mask=nn.Transformer.generate_square_subsequent_mask(6, dtype=torch.float64))
    expected = functional.linear(network.norm(hidden), network.token.weight)
    torch.testing.assert_close(network(x), expected, rtol=1e-9, atol=1e-12)


def test_frozen_parameters_are_not_in_rows_and_do_not_change() -> None:
    keys = own("drawn", parts=["linear"], frozen=[0])
    problem = problem_of(keys)
    whole = initial_network(problem.spec, (1, 8, 8), 10, 0)
    assert problem.dim == sum(p.numel() for p in whole.parameters()) - 4 * 4 - 4
    assert not any("parts" in name for name in problem.layers)
    frozen = problem.network.get_parameter("parts.0.inner.weight").clone()
    x = problem.initial().repeat(2, 1)
    problem.descend(x, [0, 1], [0, 0], 1.0, 10.0)
    assert torch.equal(problem.network.get_parameter("parts.0.inner.weight"), frozen)
    assert torch.equal(frozen, whole.get_parameter("parts.0.inner.weight").double())


def test_a_model_with_only_frozen_parameters_is_rejected() -> None:
    with pytest.raises(InputError, match="no parameters to learn"):
        problem_of({"name": "support.drawn_networks:all_frozen"})


def test_lazy_layers_are_initialized_like_ordinary_ones() -> None:
    lazy, sized = (problem_of(own("drawn", parts=["linear"], lazy=lazy)) for lazy in (True, False))
    assert lazy.layers == sized.layers
    assert float(lazy.initial().std()) > 0


def test_a_lazy_layer_that_is_not_called() -> None:
    with pytest.raises(
        InputError, match="layer 'spare', LazyLinear, has no shape before its first call, but the forward pass"
    ):
        problem_of({"name": "support.drawn_networks:spare_lazy"})


def test_draws_follow_from_seed_worker_and_step_and_leave_the_generator_alone() -> None:
    keys = own("drawn", parts=["attention", "functional_dropout", "checkpoint"])
    first, second = problem_of(keys), problem_of(keys)
    assert first.from_torch
    check_network(first)
    x = first.initial()
    torch.manual_seed(5)
    state = torch.get_rng_state()
    some = first.gradient(x, 1, 3)
    torch.rand(3)
    torch.manual_seed(5)
    assert torch.equal(second.gradients(torch.stack([x, x]), [0, 1], [3, 3])[1], some)
    assert not torch.equal(first.gradient(x, 1, 4), some)
    assert not torch.equal(first.gradient(x, 0, 3), some)
    assert torch.equal(torch.get_rng_state(), state)
    threads = torch.get_num_threads()
    try:
        torch.set_num_threads(2)
        assert torch.equal(second.gradients(torch.stack([x, x]), [0, 1], [3, 3])[1], some)
    finally:
        torch.set_num_threads(threads)


def test_random_draws_in_eval_mode_are_rejected() -> None:
    with pytest.raises(InputError, match="in eval mode it draws from torch's global generator"):
        check_network(problem_of({"name": "support.drawn_networks:noisy"}))


def test_how_gradients_are_batched_does_not_depend_on_the_machine() -> None:
    """Activations of one gradient are counted, not timed: twice the batch keeps twice as much."""
    arms = [only_arm(problem={"model": GPT, "data": TOKENS, "batch_size": size}) for size in (10, 20)]
    few, many = (gradients_of(arm, workers=4, dtype="float32") for arm in arms)
    assert isinstance(few, SupervisedProblem)
    assert isinstance(many, SupervisedProblem)
    assert abs(few.method.at_once - 2 * many.method.at_once) <= 1
    assert np.isfinite(few.losses(few.initial()).test_loss or np.nan)


@pytest.mark.parametrize(
    ("model", "data", "message"),
    [
        ({"name": "gpt", "width": 10}, TOKENS, "width = 10: heads must divide width, but they are 4 and 10"),
        ({"name": "lstm", "dropout": 0.1}, DIGITS, "dropout = 0.1: applies only between layers"),
        ({"name": "resnet", "depth": 9}, DIGITS, "depth = 9: must be 8, 14, 20"),
        ({"name": "resnet", "width": 6, "groups": 4}, DIGITS, "groups must divide width, but they are 4 and 6"),
        ({"name": "resnet", "norm": "batch", "groups": 2}, DIGITS, "groups = 2: applies only to norm: group"),
        ({"name": "gpt"}, DIGITS, "does not support"),
        ({"name": "resnet"}, TOKENS, "does not support"),
    ],
)
def test_settings_that_do_not_fit_are_rejected(model: dict[str, Any], data: dict[str, Any], message: str) -> None:
    with pytest.raises(ScenarioError, match=message):
        only_arm(problem={"model": model, "data": data, "batch_size": 4})


@pytest.mark.parametrize(
    ("name", "message"),
    [
        ("lstm", r"needs sequences, \(length, features\), or images, but problem.data gives samples of shape \(2,\)"),
        ("resnet", r"needs images \(channels, height, width\), but problem.data gives samples of shape \(2,\)"),
        ("vgg", "needs images of at least 32 × 32 pixels, but problem.data gives 2;"),
        ("gosgd_cnn", "needs images of 28 × 28 pixels, but problem.data gives 2;"),
    ],
)
def test_samples_that_do_not_fit_are_rejected(name: str, message: str) -> None:
    """With gradients, and where the clock alone asks how many bytes a message has."""
    Path("t.csv").write_text("a,b,kind\n" + "".join(f"{n},{n * n},{n % 3}\n" for n in range(30)))
    data = {"name": "csv", "file": "t.csv", "target": "kind", "task": "classification"}
    with pytest.raises(InputError, match=message):
        problem_of({"name": name}, data)
    with pytest.raises(InputError, match=message):
        bytes_of_a_message(only_arm(problem={"model": {"name": name}, "data": data, "batch_size": 4}))


@pytest.mark.parametrize("name", ["lstm", "resnet", "gosgd_cnn"])
def test_images_with_their_channels_last_are_rejected(name: str) -> None:
    """Their rows would be taken for channels, without an error of torch."""
    images = np.arange(10 * 28 * 28 * 3, dtype=np.float32).reshape(10, 28, 28, 3)
    data = {"name": "npz", "file": "i.npz"}
    np.savez("i.npz", train_x=images, train_y=np.arange(10) % 2)
    with pytest.raises(InputError, match=r"\(28, 28, 3\), which look like \(height, width, channels\); transpose them"):
        problem_of({"name": name}, data)
    np.savez("i.npz", train_x=images.transpose(0, 3, 1, 2), train_y=np.arange(10) % 2)
    problem_of({"name": name}, data)


@pytest.mark.parametrize(("width", "groups"), [(3, 1), (4, 4), (6, 2), (16, 8)])
def test_the_groups_of_a_resnet_fit_its_width(width, groups):
    problem = {"model": {"name": "resnet", "depth": 8, "width": width}, "data": DIGITS, "batch_size": 2}
    layers = scenario(problem=problem).arms["arm"].problem.built().modules()
    assert {layer.num_groups for layer in layers if isinstance(layer, torch.nn.GroupNorm)} == {groups}
