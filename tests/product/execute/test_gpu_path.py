"""Whole runs on the code path of a GPU: emulated on the CPU, and on a CUDA device if there is one."""

from __future__ import annotations

import pandas as pd
import pytest
import torch

import gossim
from gossim import InputError
from support.engine import gradients_of, saved_activation_bytes
from support.interrupted import NEVER, Stopped, table_bytes
from support.scenarios import DIGITS, only_arm, scenario

MODELS = {
    "mlp": {"model": {"name": "mlp", "hidden": [8]}},
    "dropout": {"model": {"name": "mlp", "hidden": [8], "dropout": 0.3}},
    "cnn": {"model": {"name": "support.networks:small_cnn"}},
    "batch norm": {"model": {"name": "support.case_networks:batch_norm"}},
    "resnet": {"model": {"name": "resnet", "depth": 8, "width": 4}},
    "lstm": {"model": {"name": "support.case_networks:rnn"}},
    "attention": {"model": {"name": "support.case_networks:trans", "dropout": 0.0}},
    "gpt": {
        "model": {"name": "gpt", "layers": 1, "width": 8, "heads": 2},
        "data": {"name": "python_source", "context": 4},
    },
}
ARMS = {
    "push": {"algorithm": {"name": "gosgd_push", "push_probability": 0.5}},
    "allreduce": {"algorithm": {"name": "allreduce"}, "optimizer": {"learning_rate": 0.05, "momentum": 0.9}},
}
NEEDS_CUDA = pytest.mark.skipif(not torch.cuda.is_available(), reason="needs a CUDA device")


def problem(model, batch_size=4):
    return {"data": DIGITS, "batch_size": batch_size, "evaluate": {"train_samples": 12, "test_samples": 12}} | model


def described(model, **sections):
    probe = {"every_s": 0.3, "gradient_gap": True, "layers": True, "own_models": True}
    sections = {"probe": probe, "arms": ARMS, "until": {"gradient_steps": 20}} | sections
    return scenario(problem=problem(model), **sections)


@pytest.mark.sample("emulated-cnn", "emulated-gpt", "cuda-cnn")
@pytest.mark.parametrize("model", MODELS)
@pytest.mark.parametrize("gpu", ["emulated", pytest.param("cuda", marks=NEEDS_CUDA)])
def test_all_tables_equal_those_of_the_cpu_reference(gpu, model, pretend):
    reference = gossim.run(described(MODELS[model]), executor="reference")
    if gpu == "emulated":
        pretend.gpu()
    results = gossim.run(described(MODELS[model]), device="cpu" if gpu == "emulated" else "cuda")
    for table in ("probes", "workers", "gaps", "layers", "own_models"):
        assert len(getattr(reference, table)) > 2
        pd.testing.assert_frame_equal(getattr(results, table), getattr(reference, table), rtol=1e-9, atol=1e-12)


@pytest.mark.sample("cnn")
@pytest.mark.parametrize("model", ["mlp", "cnn", "batch norm", "lstm"])
def test_a_resumed_run_has_the_bytes_of_an_uninterrupted_one(model, pretend, tmp_path):
    pretend.gpu()
    pretend.checkpoints_after(8)
    settings = described(MODELS[model], dtype="float32", arms={"push": ARMS["push"]}, until={"gradient_steps": 32})
    gossim.run(settings, tmp_path / "whole")
    with pytest.raises(KeyboardInterrupt):
        gossim.run(settings, tmp_path / "resumed", checkpoint_every_s=0, progress=Stopped(0, 0.5))
    gossim.run(settings, tmp_path / "resumed", progress=(progress := Stopped(NEVER)))
    assert progress.resumed_after
    assert table_bytes(tmp_path / "resumed") == table_bytes(tmp_path / "whole")


def test_waves_fit_the_free_memory_and_give_the_same_gradients(pretend):
    arm, workers = only_arm(problem=problem(MODELS["resnet"], batch_size=32), workers=16), list(range(16))

    def measured(**memory):
        pretend.gpu(**memory)
        built, gradients = gradients_of(arm), []
        x = built.initial().repeat(16, 1)
        return saved_activation_bytes(lambda: gradients.append(built.gradients(x, workers, workers))), gradients[0]

    whole_wave, expected = measured()
    for free_bytes in (2 * whole_wave, whole_wave, whole_wave // 2):
        peak, gradients = measured(free_bytes=free_bytes)
        assert 0 < peak <= free_bytes / 3
        torch.testing.assert_close(gradients, expected, rtol=1e-9, atol=1e-12)


def test_an_operation_without_a_deterministic_kernel_is_accepted_only_on_a_gpu(pretend):
    settings = described({"model": {"name": "support.networks:NondeterministicKernel"}})
    with pytest.raises(InputError, match="changes from call to call"):
        gossim.run(settings)
    pretend.gpu()
    batched, reference = (gossim.run(settings, executor=name).probes for name in ("batched", "reference"))
    pd.testing.assert_frame_equal(batched, reference, rtol=1e-9, atol=1e-12)
