"""The start-up check accepts correct models whatever their rounding errors, on the code paths of both devices."""

from __future__ import annotations

import pytest

from gossim import InputError
from support.architectures import ARCHITECTURES
from support.engine import gradients_of
from support.problems import check_network
from support.scenarios import DIGITS, only_arm

pytestmark = pytest.mark.system


def problem_of(model, batch_size, seed=0, dtype="float32", device="cpu"):
    evaluate = {"train_samples": 20, "test_samples": 20}
    model = {"name": f"support.architectures:{model}"}
    described = {"model": model, "data": DIGITS, "batch_size": batch_size, "evaluate": evaluate}
    return gradients_of(only_arm(problem=described, workers=2, dtype=dtype), seed, device=device)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("device", "batch_size", "seeds"), [("cpu", 8, range(4)), ("cpu", 128, range(4, 8)), ("cuda", 8, range(8, 10))]
)
@pytest.mark.parametrize("model", ARCHITECTURES)
def test_ordinary_architectures_pass_for_ten_seeds(model, device, batch_size, seeds, pretend):
    if device == "cuda":
        pretend.gpu()
    is_batched = set()
    for seed in seeds:
        problem = problem_of(model, batch_size, seed, device=device)
        check_network(problem)
        is_batched.add(problem.method.name != "copies")
    assert len(is_batched) == 1, "rounding must not decide how gradients are computed"
    if device == "cuda":
        assert is_batched == {model not in ("LSTM", "transformer_with_dropout")}


@pytest.mark.slow
@pytest.mark.parametrize("model", [model for model in ARCHITECTURES if not model.startswith("float32")])
def test_ordinary_architectures_pass_in_float64(model):
    check_network(problem_of(model, 8, dtype="float64"))


@pytest.mark.sample("resnet20")
@pytest.mark.parametrize("model", ["resnet20", "float32_resnet20"])
def test_a_relu_that_rounding_flips_is_not_a_fault(model):
    check_network(problem_of(model, 128))


def test_a_fault_is_found_in_a_model_that_insists_on_float32():
    with pytest.raises(InputError, match="is not that of a plain PyTorch loop"):
        check_network(problem_of("float32_with_fault", 128))
