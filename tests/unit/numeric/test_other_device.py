"""On a GPU, no operation mixes devices or makes the CPU wait. `test_gpu_path.py` compares values."""

from __future__ import annotations

from typing import Any

import pytest
import torch

from gossim.numeric.batched import Batched, ParameterBuffer
from gossim.program import Combine, Grad, LocalSteps
from gossim.program.lanes import ByLane
from support import registry
from support.algorithms import WITHOUT_READS, on_a_ring
from support.engine import gradients_of
from support.gpu import GPU, MixedDevices
from support.optimizers import OPTIMIZERS
from support.scenarios import DIGITS, only_arm, world_of

MODELS: dict[str, dict[str, Any]] = {
    "noise": {"name": "noise", "dim": 5},
    "average": {"name": "average", "dim": 5, "values": {"linspace": [0, 1]}},
    "objective": {"name": "objective", "dim": 5, "loss": "support.averaging:own_parabola", "noise": 0.1},
    "logistic": {"name": "logistic"},
    "mlp": {"name": "mlp", "hidden": [8]},
    "lstm": {"name": "lstm", "width": 4},
    "quadratic": {"name": "quadratic", "dim": 5, "gradient_noise": 0.1},
    "linear": {"name": "linear"},
    "gosgd_cnn": {"name": "gosgd_cnn"},
    "lenet": {"name": "lenet"},
    "resnet": {"name": "resnet", "depth": 8, "width": 4},
    "vgg": {"name": "vgg", "width": 1, "norm": "evonorm"},
    "gpt": {"name": "gpt", "layers": 1, "width": 8, "heads": 2},
}
DATA = {
    "linear": {"name": "diabetes"},
    "gosgd_cnn": {"name": "mnist5k"},
    "lenet": {"name": "mnist5k"},
    "vgg": {"name": "mnist5k", "augment": {"padding": 2, "crop": 32}},
    "gpt": {"name": "python_source", "context": 4},
}


SHORT = {"problem": {"model": {"name": "quadratic", "dim": 5}}, "until": {"gradient_steps": 24}}


@pytest.fixture
def gpu(pretend):
    return pretend.gpu()


def problem_of(name: str) -> dict[str, Any]:
    model = MODELS[name]
    return {"model": model} if "dim" in model else {"model": model, "data": DATA.get(name, DIGITS), "batch_size": 4}


def run_on(gpu, arm):
    """Run the program of an arm on the GPU, and return how many probes there were."""
    problem = gradients_of(arm, device=GPU)
    probed = []
    executor = Batched(problem, lambda rows, stats: probed.append(rows.device))
    gpu.synchronizations.clear()
    for window in world_of(arm).event_loop(200, 50):
        executor.run(window)
    assert gpu.synchronizations == []
    assert executor.buffer.slots.device == GPU
    assert {*probed} == {GPU}
    return len(probed)


@pytest.mark.sample(
    "sgd", "dpsgd", "adpsgd", "gradient_tracking", "hierarchical", "extra", "slowmo", "async_local_sgd", "prague",
    "el_oracle", "decoupled_diloco"
)  # fmt: skip
@pytest.mark.parametrize("name", WITHOUT_READS)
def test_every_algorithm_stays_on_its_device_and_never_synchronizes(name, gpu):
    alone = {"workers": 1} if name == "sgd" else {}
    assert run_on(gpu, only_arm(algorithm=WITHOUT_READS[name], topology=on_a_ring(name), **SHORT, **alone)) > 2


@pytest.mark.parametrize("name", registry.MODELS)
def test_every_model_runs_on_another_device(name, gpu):
    sections = {"problem": problem_of(name), "workers": 2}
    if not registry.MODELS[name].learns:
        sections["optimizer"] = None
    assert run_on(gpu, only_arm(**sections, until={"gradient_steps": 2})) > 1


@pytest.mark.parametrize("aggregate", ["median", {"name": "clipping", "radius": 1}], ids=["median", "clipping"])
def test_faulty_workers_and_robust_rules_run_on_another_device(aggregate, gpu):
    byzantine = [{"name": "noisy", "workers": [0], "scale": 1}, {"name": "stuck", "workers": [1], "value": 1}]
    assert run_on(gpu, only_arm(algorithm={"name": "dpsgd", "aggregate": aggregate}, byzantine=byzantine, **SHORT)) > 2


@pytest.mark.parametrize(
    "compression",
    [{"name": "low_rank", "rank": 1}, {"name": "top_k", "fraction": 0.1}, {"name": "sign"}],
    ids=lambda compression: compression["name"],
)
def test_compression_runs_on_another_device(compression, gpu):
    algorithm = {"name": "allreduce", "compression": compression, "error_feedback": 1.0}
    assert run_on(gpu, only_arm(algorithm=algorithm, problem=problem_of("mlp"), until={"gradient_steps": 8})) > 1


@pytest.mark.parametrize("name", OPTIMIZERS)
def test_every_optimizer_runs_on_another_device(name, gpu):
    assert run_on(gpu, only_arm(optimizer=OPTIMIZERS[name], **SHORT | {"until": {"gradient_steps": 4}})) > 1


def test_a_shared_buffer_runs_on_another_device(gpu):
    problems = [gradients_of(only_arm(problem=problem_of("mlp")), seed, device=GPU) for seed in (0, 1)]
    rates = ByLane((0.1, 0.2))
    ops = [LocalSteps(0, 0, 0, 2, 1 - rates, rates), Grad(1, 0, 1, 0), Combine(0, ((1.0, 0), (-rates, 1)))]
    gpu.synchronizations.clear()
    buffer = ParameterBuffer(problems[0].concatenate(problems), lanes=2)
    tenants = [buffer.admit(problem.initial(), [], 4 * number) for number, problem in enumerate(problems)]
    buffer.run([(tenant, ops, [0]) for tenant in tenants])
    assert buffer.read(tenants[1], [0], lane=1).device == GPU
    assert gpu.synchronizations == []


MIXTURES = {
    "index": lambda there, other: there.index_select(0, other.long()),
    "indexed": lambda there, other: other[there.long()],
    "sum": lambda there, other: there + other,
    "product": lambda there, other: there.diag().mm(other.diag()),
    "values": lambda there, other: there.index_put_((there.long(),), other),
    "total": lambda there, other: other.sum().add_(there.sum()),
    "stack": lambda there, other: torch.stack([there.sum(), other.sum()]),
    "vmap": lambda there, other: torch.vmap(torch.mul)(there, other),
    "backward": lambda there, other: there.requires_grad_().sin().backward(other),
}


@pytest.mark.usefixtures("gpu")
@pytest.mark.parametrize("name", MIXTURES)
def test_the_stand_in_rejects_mixed_devices(name):
    with pytest.raises(MixedDevices):
        MIXTURES[name](torch.zeros(3, device=GPU), torch.zeros(3))
    MIXTURES[name](torch.zeros(3, device=GPU), torch.zeros(3).to(GPU))


@pytest.mark.parametrize(
    "read", [float, bool, torch.Tensor.cpu, torch.Tensor.tolist, torch.nonzero, lambda x: x[x > 0]]
)
def test_the_stand_in_notices_synchronizations(read, gpu):
    x = 2 * torch.ones(1, device=GPU)
    assert not gpu.synchronizations
    with torch.inference_mode():
        read(x)
    assert gpu.synchronizations


@pytest.mark.usefixtures("gpu")
def test_the_stand_in_has_its_own_generator():
    with torch.random.fork_rng():
        torch.manual_seed(1)
        of_cpu = torch.get_rng_state()
        first = torch.dropout(torch.ones(64, device=GPU), 0.5, train=True)
        assert torch.equal(torch.get_rng_state(), of_cpu)
        assert first.tolist() != torch.dropout(torch.ones(64), 0.5, train=True).tolist()
        torch.cuda.manual_seed(1)
        assert torch.equal(first, torch.dropout(torch.ones(64, device=GPU), 0.5, train=True))
    with pytest.raises(TypeError, match="to numpy"):
        first.numpy()
