"""torch's settings during a run. Their effect on a GPU is not tested here."""

from __future__ import annotations

from types import ModuleType
from typing import Any

import pytest
import torch

from gossim.problems.device import device_named, repeatable
from support.engine import bytes_of_a_message
from support.scenarios import only_arm

GPU = torch.device("cuda")


@pytest.fixture(autouse=True)
def workspace(monkeypatch):
    monkeypatch.setenv("CUBLAS_WORKSPACE_CONFIG", ":4096:8")  # restored after the test


def switches() -> tuple[Any, ...]:
    return (
        torch.backends.cuda.matmul.allow_tf32,
        torch.backends.cudnn.allow_tf32,
        torch.are_deterministic_algorithms_enabled(),
        torch.is_deterministic_algorithms_warn_only_enabled(),
        torch.utils.deterministic.fill_uninitialized_memory,
        torch.backends.cudnn.benchmark,
        torch.backends.cuda.mem_efficient_sdp_enabled(),
        torch.backends.cuda.flash_sdp_enabled(),
        torch.get_float32_matmul_precision(),
    )


@pytest.mark.parametrize("before_2_9", [False, True])
@pytest.mark.parametrize("dtype", ["float32", "float64", "tf32"])
def test_a_gpu_rounds_as_configured_and_adds_in_a_fixed_order(dtype, before_2_9, monkeypatch):
    monkeypatch.setattr(torch.backends.cudnn, "benchmark", True)
    if before_2_9:
        for name in ("conv", "rnn"):
            monkeypatch.delattr(type(torch.backends.cudnn), name, raising=False)
    before, tf32 = switches(), dtype == "tf32"
    with pytest.raises(ZeroDivisionError), repeatable(GPU, dtype):
        assert switches()[:-1] == (tf32, tf32, True, True, False, False, False, False)
        with torch.backends.cudnn.flags(enabled=False):  # as a model may; it raises if the TF32 flags disagree
            assert not torch.backends.cudnn.enabled
        raise ZeroDivisionError
    assert switches() == before


def precisions():
    """Return the flags that PyTorch 2.9 added, and the setting that overwrites some of them."""
    backends = torch.backends
    operations = backends.cuda.matmul, backends.cudnn.conv, backends.cudnn.rnn, backends.mkldnn.matmul
    return [torch.get_float32_matmul_precision(), *(operation.fp32_precision for operation in operations)]


@pytest.mark.skipif(not hasattr(torch.backends.cudnn, "conv"), reason="needs PyTorch 2.9")
@pytest.mark.parametrize("chosen", ["highest", "high", "medium"])
@pytest.mark.parametrize(("dtype", "during"), [("float32", "highest"), ("tf32", "high")])
def test_the_precision_of_matrix_products_can_be_read_during_a_run_and_is_restored(chosen, dtype, during):
    defaults = precisions()
    with repeatable(GPU, "float32"):  # restores the defaults after the test
        torch.set_float32_matmul_precision(chosen)
        before = precisions()
        with repeatable(GPU, dtype):
            assert torch.get_float32_matmul_precision() == during
        assert precisions() == before
    assert precisions() == defaults


@pytest.mark.skipif(not hasattr(torch.backends.cudnn, "conv"), reason="needs PyTorch 2.9")
def test_precisions_that_the_user_set_per_operation_are_overridden_and_restored():
    operations = torch.backends.cuda.matmul, torch.backends.cudnn.conv, torch.backends.cudnn.rnn
    with repeatable(GPU, "float32"):  # restores the defaults after the test
        chosen = ["tf32", "ieee", "tf32"]
        for operation, precision in zip(operations, chosen, strict=True):
            operation.fp32_precision = precision
        with repeatable(GPU, "float32"):
            assert [operation.fp32_precision for operation in operations] == ["ieee"] * 3
        assert [operation.fp32_precision for operation in operations] == chosen


@pytest.mark.skipif(not hasattr(torch.backends.cudnn, "conv"), reason="needs PyTorch 2.9")
def test_recurrent_layers_get_their_precision_after_their_module_has_hidden_the_flag(monkeypatch):
    """In PyTorch 2.9 and 2.10, a recurrent layer on a GPU imports a module `cudnn.rnn`, which has no such flag."""
    flags = torch.backends._FP32Precision("cuda", "rnn")
    monkeypatch.setattr(type(torch.backends.cudnn), "rnn", flags, raising=False)
    monkeypatch.setitem(vars(torch.backends.cudnn), "rnn", ModuleType("rnn"))
    before = flags.fp32_precision
    with repeatable(GPU, "float32"):
        assert flags.fp32_precision == "ieee"
    assert flags.fp32_precision == before


@pytest.mark.parametrize("name", ["auto", "cuda"])
def test_a_gpu_has_the_index_of_the_current_device_so_that_all_threads_use_it(name, monkeypatch):
    monkeypatch.setattr(torch.cuda, "is_available", lambda: True)
    monkeypatch.setattr(torch.cuda, "current_device", lambda: 3)
    monkeypatch.setattr("gossim.problems.device.gpu_failure", lambda: None)
    assert device_named(name) == torch.device("cuda", 3)


def test_settings_of_torch_are_unchanged_on_a_cpu() -> None:
    before = switches()
    with repeatable(torch.device("cpu"), "float32"):
        assert switches() == before


def test_parameters_of_tf32_take_four_bytes() -> None:
    one, other = (only_arm(dtype=dtype, device="auto") for dtype in ("float32", "tf32"))
    assert bytes_of_a_message(one) == bytes_of_a_message(other)
