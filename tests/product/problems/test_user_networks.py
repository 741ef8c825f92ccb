"""A custom model is trained as in a plain PyTorch loop, or rejected with the layer and the reason."""

from __future__ import annotations

import math
from typing import Any

import pytest
import torch
from torch import nn
from torch.nn.functional import cross_entropy
from torch.nn.modules.module import register_module_forward_hook
from torch.optim.swa_utils import update_bn

import gossim
from gossim import InputError
from gossim.testing import trajectory
from support import stateful
from support.engine import by_the_reference, gradients_of
from support.problems import batch_norm_samples, check_network, initial_network
from support.scenarios import DIGITS, only_arm, scenario


def problem_of(name: str, workers: int = 2, dtype: str = "float64", **keys: Any) -> Any:
    model = {"name": name if ":" in name or name == "mlp" else f"support.stateful:{name}", **keys}
    arm = only_arm(problem={"model": model, "data": DIGITS, "batch_size": 6}, workers=workers)
    return gradients_of(arm, workers=workers, dtype=dtype)


REJECTED: dict[str, tuple[dict[str, Any], str]] = {
    **{
        f"{way}, {kind}": ({"name": "own", "way": way, "conv": kind == "conv"}, message)
        for kind in ("dense", "conv")
        for way, message in {
            **dict.fromkeys(["clamp", "data", "renorm"], "writes into its parameter 'linear.weight'"),
            **dict.fromkeys(["buffer", "iterator", "generator"], "its gradient changes from call to call"),
            "numpy": "draws random numbers from numpy's global generator",
            "python": "draws random numbers from Python's global generator",
            "company": "depend on the other samples",
        }.items()
    },
    "seeds": ({"name": "own", "way": "seeds"}, "in eval mode it draws from torch's global generator, or seeds it"),
    "noise below rounding": ({"name": "own", "way": "drowned"}, "in eval mode its outputs .* change from call to call"),
    "a layer in eval": ({"name": "in_eval_mode", "what": "one"}, "layer '1', Dropout, is in eval mode"),
    "half": ({"name": "precise", "kind": "float16"}, "'1.weight' is float16"),
    "hook of a parameter": ({"name": "hooked", "kind": "parameter"}, "the parameter '1.weight' has hooks"),
    "hook of a parameter in forward": (
        {"name": "clipped", "kind": "parameter in forward", "most": 9.0},
        "the parameter '1.weight' has hooks",
    ),
    "small gradients reversed": (
        {"name": "reversed_below", "depth": 5, "dtype": "float32"},
        "the gradient of 'first.weight' is not that of a plain PyTorch loop",
    ),
    "lambda that uses a layer": (
        {"name": "with_lambda"},
        "the gradient of 'conv.*' is not that of a plain PyTorch loop.* if a lambda uses layers, make it a method",
    ),
    "pre-hook": ({"name": "hooked", "kind": "pre"}, "writes into its parameter '1.weight'"),
    "spectral norm": (
        {"name": "hooked", "kind": "spectral_norm"},
        r"layer '1', Linear, writes into its buffer 'weight_u' .* divide by torch.linalg.matrix_norm\(weight, 2\)",
    ),
    "weight norm": (
        {"name": "hooked", "kind": "weight_norm"},
        "layer '1', Linear, keeps its 'weight' .*; use torch.nn.utils.parametrizations.weight_norm",
    ),
    "weight norm, conv": (
        {"name": "hooked", "kind": "weight_norm, conv"},
        "layer '0', Conv2d, keeps its 'weight' .*; use torch.nn.utils.parametrizations.weight_norm",
    ),
    "pruned": (
        {"name": "hooked", "kind": "prune"},
        "layer '1', Linear, keeps its 'weight' .*; multiply by the mask in a parametrization",
    ),
    "dropout of a user": ({"name": "odd_dropout"}, "layer '1', Growing, has a custom forward"),
    "unseeded": ({"name": "at_random"}, "two calls of its factory with the same seed differ in '1.weight'"),
    "shared": ({"name": "one_for_all"}, "the same layers at every call"),
    "complex": ({"name": "complex_parameter"}, "the parameter 'phase' has dtype torch.complex64"),
    "parametrization with state": (
        {"name": "parametrized", "kind": "spectral_norm"},
        "its gradient changes from call to call",
    ),
}


@pytest.mark.filterwarnings("ignore:.*weight_norm. is deprecated:FutureWarning")
@pytest.mark.parametrize("case", REJECTED)
def test_models_that_differ_from_a_plain_loop_are_rejected(case: str) -> None:
    keys, message = REJECTED[case]
    with pytest.raises(InputError, match=message):
        check_network(problem_of(**keys))


@pytest.mark.sample("clamp, conv", "buffer, conv", "company, conv")
@pytest.mark.parametrize("case", [case for case in REJECTED if case.endswith(", conv") or "lambda" in case])
@pytest.mark.filterwarnings("ignore:.*weight_norm. is deprecated:FutureWarning")
def test_the_shorter_checks_of_large_models_reject_them_too(case: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("gossim.problems.checks.outputs.LARGE_MODEL", 0)
    keys, message = REJECTED[case]
    with pytest.raises(InputError, match=message):
        check_network(problem_of(**keys))


@pytest.mark.parametrize("channels", [1, 16])
def test_gradients_that_are_only_rounding_errors_are_accepted(channels: int) -> None:
    """That of a bias before BatchNorm is 0, and each way to compute it gives other errors."""
    check_network(problem_of("normalised_in", channels=channels, dtype="float32"))


@pytest.mark.parametrize(
    ("kind", "said"),
    [
        ("factory", "its factory draws random numbers at its first call and keeps them"),
        ("forward", "the model draws random numbers at its first call and keeps them"),
        ("training", "the model draws random numbers at its first call and keeps them"),
    ],
)
def test_cached_random_numbers_are_rejected(kind: str, said: str) -> None:
    stateful.cached.cache_clear()
    problem = {"model": {"name": "support.stateful:caching", "kind": kind}, "data": DIGITS, "batch_size": 6}
    with pytest.raises(InputError, match=said):
        gossim.run(scenario(problem=problem))


@pytest.mark.parametrize("conv", [False, True])
def test_a_state_that_has_an_effect_only_later_fails_the_run(conv):
    problem = {"model": {"name": "support.stateful:own", "way": "late", "conv": conv}, "data": DIGITS, "batch_size": 6}
    with pytest.raises(gossim.RunError, match="gives different numbers than before the run"):
        gossim.run(scenario(problem=problem, workers=1, until={"gradient_steps": 60}, probe={"every_s": 100}))


def test_random_numbers_in_a_global_dict_are_rejected() -> None:
    with pytest.raises(InputError, match="the model draws random numbers at its first call and keeps them"):
        problem_of("caching", kind="dict")


def test_each_arm_is_checked_even_if_its_settings_are_equal_as_json():
    def arm(limit):
        model = {"name": "support.networks:stateful_if_limited", "limit": limit}
        return {"algorithm": {"name": "allreduce"}, "problem": {"model": model}}

    problem = arm(None)["problem"] | {"data": DIGITS, "batch_size": 6}
    with pytest.raises(InputError, match=r"arm 'faulty'.* changes from call to call"):
        gossim.run(scenario(problem=problem, arms={"correct": arm(None), "faulty": arm(math.inf)}))


def test_a_cache_may_keep_constants() -> None:
    check_network(problem_of("caching", kind="constant"))


def test_tensors_of_another_dtype_are_not_silently_cast() -> None:
    with pytest.raises(InputError, match=r"'1\.weight' is float64, but the scenario's dtype is float32; set dtype"):
        problem_of("precise", kind="float64", what="parameter", dtype="float32")
    problem_of("precise", kind="float64", what="parameter")
    assert problem_of("precise", kind="float64", what="buffer", dtype="float32").network.scale.dtype == torch.float64


KEPT: dict[str, dict[str, Any]] = {
    **{way: {"name": "own", "way": way} for way in ("count", "log", "mode")},
    "log, conv": {"name": "own", "way": "log", "conv": True},
    "in place": {"name": "own", "way": "in_place"},
    "in place, conv": {"name": "own", "way": "in_place", "conv": True},
    "forward replaced": {"name": "hooked", "kind": "instance"},
    "kept in eval mode": {"name": "kept_in_eval_mode"},
    "from globals": {"name": "from_globals"},
    "weight norm": {"name": "parametrized"},
    "spectral norm, exactly": {"name": "parametrized_by_hand", "kind": "norm"},
    "pruned by a mask": {"name": "parametrized_by_hand", "kind": "mask"},
    "tied": {"name": "tied"},
    "recurrent": {"name": "recurrent"},
    "padded": {"name": "padded"},
    "batch norm": {"name": "normalised"},
    "batch norm, conv": {"name": "normalised", "kind": "conv"},
    "batch norm, untracked": {"name": "normalised", "track": False},
    "mlp": {"name": "mlp", "hidden": [5]},
    "scaled": {"name": "support.networks:scaled"},
}


@pytest.mark.sample("count", "log", "forward replaced", "mlp", "scaled")
@pytest.mark.parametrize("case", KEPT)
def test_accepted_models_train_as_in_a_plain_loop(case: str) -> None:
    """Twelve steps of one worker, by both executors, against a module in train mode with torch.optim.SGD."""
    keys = KEPT[case]
    problem = problem_of(**keys, workers=1)
    check_network(problem)
    samples = problem.samples.test_x.clone()
    optimizer = {"learning_rate": 0.3, "momentum": 0.9}
    arm = only_arm(workers=1, until={"gradient_steps": 12}, algorithm={"name": "sgd"}, optimizer=optimizer)
    network = initial_network(problem.spec, (1, 8, 8), 10, 0).double().train()
    sgd = torch.optim.SGD(network.parameters(), lr=0.3, momentum=0.9)
    for step in range(12):
        inputs, labels, _ = problem.batch([0], [step])
        sgd.zero_grad()
        cross_entropy(network(inputs[0].clone()), labels[0]).backward()
        sgd.step()
    expected = torch.cat([p.detach().flatten() for p in network.parameters()])
    for run in (trajectory, by_the_reference):
        _, _, rows = run(arm, problem=problem_of(**keys, workers=1))
        torch.testing.assert_close(rows[-1][0], expected, rtol=1e-9, atol=1e-11)
    problem.losses(problem.initial())
    assert torch.equal(problem.samples.test_x, samples)


@pytest.mark.sample("tensor")
@pytest.mark.parametrize("kind", ["tensor", "node", "layer", "layer before"])
def test_gradient_hooks_are_called_for_every_worker(kind: str) -> None:
    """Also hooks that do nothing at the initial parameters, where gradients are checked."""
    problem = problem_of("clipped", kind=kind, most=0.2)
    check_network(problem)
    x = 10 * torch.stack([problem.initial(), -problem.initial()])
    found = problem.gradients(x, [0, 1], [0, 0])
    inputs, labels, _ = problem.batch([0, 1], [0, 0])
    for most, same in ((0.2, True), (9.0, False)):
        for worker in range(2):
            network = initial_network(problem_of("clipped", kind=kind, most=most).spec, (1, 8, 8), 10, 0).double()
            nn.utils.vector_to_parameters(x[worker], network.parameters())
            cross_entropy(network(inputs[worker]), labels[worker]).backward()
            expected = torch.cat([p.grad.flatten() for p in network.parameters() if p.grad is not None])
            assert torch.allclose(found[worker], expected, rtol=1e-9, atol=1e-12) == same


def test_global_module_hooks_are_rejected() -> None:
    """A process that runs another seed would not have them."""
    hook = register_module_forward_hook(lambda *_: None)
    try:
        with pytest.raises(InputError, match="global module hooks are registered"):
            problem_of("mlp", hidden=[5])
    finally:
        hook.remove()


@pytest.mark.sample("False-padded", "True-log, conv", "True-in place, conv", "True-pruned by a mask", "True-tied")
@pytest.mark.parametrize(
    "keys",
    [{"name": "mlp", "hidden": [5]}, {"name": "own", "way": "clamp"}, *KEPT.values()],
    ids=["built-in", "clamp", *KEPT],
)
@pytest.mark.parametrize("conv", [False, True])
def test_parameters_are_never_written_into(keys: dict[str, Any], conv: bool) -> None:
    if conv:
        keys = {"name": "own", "way": "renorm", "conv": True} if keys["name"] == "mlp" else keys
    problem = problem_of(**keys)
    x = 100 * torch.stack([problem.initial()] * 3)
    kept = x.clone()
    problem.gradients(x, [0, 1, 0], [0, 0, 1])
    problem.gradients(x[:1], [0], [0])
    problem.gradient(x[0], 1, 2)
    problem.losses(x[0])
    assert torch.equal(x, kept)


@pytest.mark.sample("conv-False")
@pytest.mark.parametrize("track", [True, False])
@pytest.mark.parametrize("kind", ["dense", "conv"])
def test_statistics_of_batch_norm_are_those_of_update_bn(kind: str, track: bool) -> None:
    """torch's own rule for averaged parameters, on the module as it is, and its losses in eval mode."""
    problem = problem_of("normalised", kind=kind, track=track)
    x = problem.initial() + 0.05 * torch.randn(
        problem.dim, dtype=torch.float64, generator=torch.Generator().manual_seed(3)
    )
    network = initial_network(problem.spec, (1, 8, 8), 10, 0).double()
    nn.utils.vector_to_parameters(x, network.parameters())
    for name, module in list(network.named_modules()):
        if isinstance(module, nn.BatchNorm1d | nn.BatchNorm2d) and not track:
            tracked = type(module)(module.num_features, affine=module.affine).double()
            tracked.load_state_dict(module.state_dict(), strict=False)
            network.set_submodule(name, tracked)
    update_bn([problem.samples.train_x[indices] for indices in batch_norm_samples(1437)], network)
    network.eval()
    with torch.no_grad():
        logits = network(problem.samples.test_x)
    losses = problem.losses(x)
    assert losses.test_loss == pytest.approx(float(cross_entropy(logits, problem.samples.test_y)), rel=1e-10)
    for chunk in (1, 7, 360):
        problem.chunk = chunk
        assert problem.losses(x)[:3] == pytest.approx(losses[:3], rel=1e-12)


def test_samples_used_for_batch_norm_statistics() -> None:
    batches = batch_norm_samples(1437)
    assert [len(batch) for batch in batches] == [100] * 10
    chosen = {int(index) for batch in batches for index in batch}
    assert len(chosen) == 1000
    assert chosen <= {*range(1437)}
    assert [len(batch) for batch in batch_norm_samples(150)] == [75, 75]
    assert [len(batch) for batch in batch_norm_samples(7)] == [7]


@pytest.mark.parametrize("samples", [1000, 9991])
def test_batches_for_statistics_mix_labels_that_alternate(samples: int) -> None:
    """Statistics of a single class would be those of another network. In 9,991 samples, every tenth has one label."""
    assert all(len({int(index) % 10 for index in batch}) > 7 for batch in batch_norm_samples(samples))


def test_batch_norm_under_dropout_is_deterministic() -> None:
    first, second = (problem_of("normalised", dropout=0.4) for _ in range(2))
    x = first.initial()
    first.gradient(x, 0, 0)
    assert first.losses(x) == first.losses(x) == second.losses(x)
    check_network(first)
