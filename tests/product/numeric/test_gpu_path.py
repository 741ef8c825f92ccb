"""Whole runs on a GPU: on the stand-in of `support.gpu`, and on a CUDA device if there is one."""

from __future__ import annotations

import itertools
from contextlib import suppress

import numpy as np
import pandas as pd
import pytest
import torch
from safetensors.torch import load_file
from torch import nn

import gossim
from gossim import InputError
from support.drawn_parts import runnable
from support.drawn_scenarios import drawn
from support.engine import gradients_of, saved_activation_bytes
from support.interrupted import NEVER, Stopped, table_bytes
from support.scenarios import DIGITS, only_arm, scenario

pytestmark = pytest.mark.system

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
RANDOM_MODELS = {
    "attention with dropout": {"model": {"name": "support.case_networks:trans", "dropout": 0.3}},
    "recomputed dropout": {"model": {"name": "support.case_networks:checkpointed", "dropout": 0.3}},
    "lstm with dropout": {"model": {"name": "lstm", "width": 4, "layers": 2, "dropout": 0.3}},
}
"""Models whose layers draw from the generator of their device."""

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


@pytest.fixture(params=["stand-in", pytest.param("cuda", marks=NEEDS_CUDA)])
def gpu(request, pretend):
    if request.param == "stand-in":
        pretend.gpu()


@pytest.mark.sample("stand-in-cnn", "cuda-cnn")
@pytest.mark.parametrize("model", MODELS)
@pytest.mark.parametrize("device", ["stand-in", pytest.param("cuda", marks=NEEDS_CUDA)])
def test_all_tables_equal_those_of_the_cpu_reference(device, model, pretend):
    reference = gossim.run(described(MODELS[model]), executor="reference")
    if device == "stand-in":
        pretend.gpu()
    results = gossim.run(described(MODELS[model]), device="cuda")
    for table in ("probes", "workers", "gaps", "layers", "own_models"):
        assert len(getattr(reference, table)) > 2
        pd.testing.assert_frame_equal(getattr(results, table), getattr(reference, table), rtol=1e-9, atol=1e-12)


@pytest.mark.sample("stand-in-batched-lstm with dropout")
@pytest.mark.usefixtures("gpu")
@pytest.mark.parametrize("model", ["mlp", "dropout", "cnn", "batch norm", *RANDOM_MODELS])
@pytest.mark.parametrize("rows", ["batched", "large"])
def test_a_resumed_run_has_the_bytes_of_an_uninterrupted_one(model, rows, pretend, tmp_path):
    pretend.checkpoints_after(4)
    if rows == "large":
        pretend.all_models_are_large()
    settings = described(
        (MODELS | RANDOM_MODELS)[model],
        device="cuda",
        dtype="float32",
        arms={"push": ARMS["push"] | {"optimizer": ARMS["allreduce"]["optimizer"]}},
        until={"gradient_steps": 16},
        probe={"every_s": 1},
        save_models="mean",
    )
    whole = gossim.run(settings, tmp_path / "whole")
    with pytest.raises(KeyboardInterrupt):
        gossim.run(settings, tmp_path / "resumed", checkpoint_every_s=0, progress=Stopped(0, 0.25))
    progress = Stopped(NEVER)
    with torch.random.fork_rng():
        torch.seed()  # as in a new process
        resumed = gossim.run(settings, tmp_path / "resumed", progress=progress)
    ((_, steps_before, _),) = progress.resumed_after
    assert 0 < steps_before < 16
    assert table_bytes(tmp_path / "resumed") == table_bytes(tmp_path / "whole")
    assert resumed.model_path("push").read_bytes() == whole.model_path("push").read_bytes()


def short(model, **sections):
    sections = {"workers": 2, "until": {"gradient_steps": 2}, "device": "cuda"} | sections
    return scenario(problem=problem(model), arms={"arm": ARMS["allreduce"]}, **sections)


@pytest.mark.sample("stand-in-mlp")
@pytest.mark.usefixtures("gpu")
@pytest.mark.parametrize("model", MODELS)
def test_saved_models_are_those_of_the_cpu_and_a_run_can_start_from_them(model, tmp_path):
    on_gpu = gossim.run(short(MODELS[model], save_models="all"), tmp_path / "gpu")
    on_cpu = gossim.run(short(MODELS[model], save_models="all", device="cpu"), tmp_path / "cpu")
    for worker in (None, 1):
        expected = load_file(on_cpu.model_path("arm", worker=worker))
        torch.testing.assert_close(on_gpu.model("arm", worker=worker).state_dict(), expected, rtol=1e-9, atol=1e-12)
    continued = gossim.run(short(MODELS[model] | {"start_from": str(on_gpu.model_path("arm"))}))
    assert continued.probes.test_loss.iloc[0] == pytest.approx(on_gpu.probes.test_loss.iloc[-1], rel=1e-12)


def made_on_the_gpu(frozen):
    network = nn.Sequential(nn.Flatten(), nn.Linear(64, 4, device="cuda"), nn.Linear(4, 10, device="cuda"))
    network[1].requires_grad_(not frozen)
    return network


@pytest.mark.sample("stand-in-cuda-True")
@pytest.mark.usefixtures("gpu")
@pytest.mark.parametrize("frozen", [False, True])
@pytest.mark.parametrize("device", ["cuda", "cpu"])
def test_the_seed_decides_what_a_factory_draws_on_the_gpu(device, frozen):
    def losses(**seeds):
        model = {"model": {"name": made_on_the_gpu, "frozen": frozen}}
        return gossim.run(short(model, device=device, **seeds)).probes.groupby("seed").test_loss.agg(list)

    alone = losses(seed=1)  # with `device: cpu`, the factory initializes CUDA
    together = losses(repeats=2)
    assert together[1] == alone[1]
    assert together[0][0] != together[1][0]


def lazy_on_the_gpu():
    return nn.Sequential(nn.Flatten(), nn.LazyLinear(10, device="cuda"))


@pytest.mark.slow
@pytest.mark.usefixtures("gpu")
@pytest.mark.parametrize("model", [{"name": made_on_the_gpu, "frozen": True}, {"name": lazy_on_the_gpu}])
def test_a_model_that_its_factory_puts_on_the_gpu_is_loaded_on_the_cpu(model, tmp_path):
    results = gossim.run(short({"model": model}, save_models="mean"), tmp_path)
    saved = load_file(results.model_path("arm"))
    loaded = results.model("arm").state_dict()
    assert {tensor.device.type for tensor in loaded.values()} == {"cpu"}
    torch.testing.assert_close(loaded, saved, rtol=0, atol=0)


def noisy_parabola(x):
    return (x - torch.randn_like(x)).square().sum()


def data_drawn_on_the_gpu():
    inputs = torch.randn(24, 3, device="cuda")
    targets = inputs.sum(dim=1, keepdim=True)
    return (inputs[:12], targets[:12]), (inputs[12:], targets[12:])


class AugmentedOnTheGpu(torch.utils.data.Dataset):
    def __len__(self):
        return 12

    def __getitem__(self, index):
        return torch.randn(3, device="cuda") + index, index % 2


def augmented_data():
    return AugmentedOnTheGpu(), (torch.eye(3), torch.tensor([0, 1, 0]))


DRAWING = {
    "objective": {"model": {"name": "objective", "dim": 3, "loss": noisy_parabola}},
    "data": {"model": {"name": "linear"}, "data": {"name": data_drawn_on_the_gpu}, "batch_size": 2},
    "augmentation": {"model": {"name": "logistic"}, "data": {"name": augmented_data}, "batch_size": 2},
    "factory": problem({"model": {"name": made_on_the_gpu, "frozen": False}}),
    **{name: problem(model) for name, model in RANDOM_MODELS.items()},
}


@pytest.mark.sample("stand-in-objective")
@pytest.mark.usefixtures("gpu")
@pytest.mark.parametrize("name", DRAWING)
def test_a_run_neither_depends_on_the_generator_of_the_gpu_nor_changes_it(name):
    settings = scenario(problem=DRAWING[name], workers=2, until={"gradient_steps": 4}, device="cuda")
    probes = []
    for seed in (1, 2):
        torch.cuda.manual_seed(seed)
        before = torch.cuda.get_rng_state()
        probes.append(gossim.run(settings).probes)
        assert torch.equal(torch.cuda.get_rng_state(), before)
    assert probes[0].equals(probes[1])


def drawn_run(seed):
    """Return the results of a drawn scenario that is valid, and in which some worker survives."""
    random = np.random.default_rng(seed)
    while True:
        with suppress(gossim.RunError):
            return gossim.run(runnable(drawn(random)), device="cpu")


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(30))
def test_drawn_scenarios_have_the_losses_of_the_cpu(seed, pretend):
    on_cpu = drawn_run(seed)
    pretend.gpu()
    on_gpu = gossim.run(on_cpu.scenario, device="cuda")
    pd.testing.assert_frame_equal(on_gpu.probes, on_cpu.probes, rtol=1e-9, atol=1e-12)


def test_waves_fit_the_free_memory_and_give_the_same_gradients(pretend):
    pretend.limits(graph_bytes=0)
    model = {"model": {"name": "support.replayed_networks:UploadsWithoutWaiting"}}
    arm = only_arm(problem=problem(model, batch_size=512), workers=16)
    workers = list(range(16))

    def measured(**memory):
        pretend.gpu(**memory)
        built = gradients_of(arm, device="cuda")
        gradients = []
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
    batched, reference = (
        gossim.run(settings, executor=name, device="cuda").probes for name in ("batched", "reference")
    )
    pd.testing.assert_frame_equal(batched, reference, rtol=1e-9, atol=1e-12)


def mean_in_numpy(outputs, targets):
    return np.asarray(outputs).mean()


def mean_on_the_gpu(outputs, targets):
    return (outputs * torch.ones(10, device="cuda")).mean()


@pytest.mark.usefixtures("gpu")
def test_a_metric_may_need_either_device():
    probes = gossim.run(short(MODELS["mlp"] | {"metrics": [mean_in_numpy, mean_on_the_gpu]})).probes
    assert list(probes.test_mean_in_numpy) == pytest.approx(list(probes.test_mean_on_the_gpu))


CALLS = itertools.count()


def drifting(outputs, targets=None):
    return (outputs - 1).square().mean() * (1 + 1e-7 * next(CALLS))


def summed_in_any_order(outputs, targets=None):
    if torch.are_deterministic_algorithms_enabled() and not torch.is_deterministic_algorithms_warn_only_enabled():
        raise RuntimeError("this operation has no deterministic kernel")
    return drifting(outputs)


def using(function, role):
    problems = {
        "loss": problem(MODELS["mlp"] | {"loss": function}),
        "metric": problem(MODELS["mlp"] | {"metrics": [function]}),
        "objective": {"model": {"name": "objective", "dim": 10, "loss": function}},
    }
    return scenario(problem=problems[role], workers=2, until={"gradient_steps": 2}, device="cuda")


@pytest.mark.usefixtures("gpu")
@pytest.mark.parametrize("role", ["loss", "metric", "objective"])
def test_the_last_digits_of_a_function_may_vary_only_on_a_gpu(role):
    gossim.run(using(summed_in_any_order, role))
    with pytest.raises(InputError, match="called again"):
        gossim.run(using(summed_in_any_order, role), device="cpu")


@pytest.mark.usefixtures("gpu")
@pytest.mark.parametrize("role", ["loss", "objective"])
def test_a_loss_with_deterministic_kernels_must_repeat_exactly(role):
    with pytest.raises(InputError, match="called again") as raised:
        gossim.run(using(drifting, role))
    assert "device: cpu" not in str(raised.value)


def with_cpu_tensor(outputs, targets=None):
    return (outputs * torch.ones(outputs.shape[-1])).mean()


class WithCpuTensor(nn.Linear):
    def __init__(self, in_training):
        super().__init__(64, 10)
        self.in_training = in_training

    def forward(self, x):
        outputs = super().forward(x.flatten(1))
        return outputs * torch.ones(10) if self.training == self.in_training else outputs


ONLY_ON_A_CPU = {
    "loss": lambda: using(with_cpu_tensor, "loss"),
    "objective": lambda: using(with_cpu_tensor, "objective"),
    "step": lambda: short(MODELS["mlp"] | {"step": lambda model, batch: with_cpu_tensor(model(batch[0]))}),
    "measure": lambda: short(MODELS["mlp"], probe={"every_s": 1, "measures": {"mine": with_cpu_tensor}}),
    "training": lambda: short({"model": WithCpuTensor(True)}),
    "evaluation": lambda: short({"model": WithCpuTensor(False)}),
}


@pytest.mark.usefixtures("gpu")
@pytest.mark.parametrize("code", ONLY_ON_A_CPU)
def test_code_that_works_only_on_a_cpu_gets_the_remedy_once(code):
    with pytest.raises(InputError) as raised:
        gossim.run(ONLY_ON_A_CPU[code]())
    assert str(raised.value).count("set `device: cpu`") == 1


@pytest.mark.usefixtures("gpu")
def test_a_device_may_be_an_object_but_has_no_index():
    settings = short(MODELS["mlp"], device=torch.device("cpu"))
    assert gossim.run(settings, device=torch.device("cuda")).manifest["device"] == "cuda"
    for device in ("cuda:1", torch.device("cuda", 1)):
        with pytest.raises(InputError, match="CUDA_VISIBLE_DEVICES=1"):
            gossim.run(settings, device=device)
