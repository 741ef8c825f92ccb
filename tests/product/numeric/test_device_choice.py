"""`device: auto` uses a GPU only if it works, has enough memory, and may be faster. Shown on the stand-in."""

from __future__ import annotations

import pytest
import torch

import gossim
from gossim import InputError
from support.commands import gossim_command
from support.interrupted import NEVER, Stopped
from support.scenarios import DIGITS, scenario

pytestmark = pytest.mark.system

NETWORK = {
    "model": {"name": "mlp", "hidden": [400]},
    "data": DIGITS,
    "batch_size": 2,
    "evaluate": {"train_samples": 10, "test_samples": 10},
}


def short(problem=NETWORK, **sections):
    network = {"latency_s": 0.01, "bandwidth_bytes_per_s": None}
    defaults = {"problem": problem, "until": {"gradient_steps": 8}, "network": network, "device": "auto"}
    return scenario(**defaults | sections)


def quadratic(dim):
    return {"model": {"name": "quadratic", "dim": dim}}


@pytest.mark.parametrize(
    ("problem", "expected"), [(NETWORK, "cuda"), (quadratic(8), "cpu"), (quadratic(10_000), "cuda")]
)
def test_only_small_problems_without_data_stay_on_the_cpu(problem, expected, pretend, caplog):
    gpu = pretend.gpu()
    assert gossim.run(short(problem, repeats=2)).manifest["device"] == expected
    assert (gpu.peak_bytes > 0) == (expected == "cuda")
    assert not caplog.messages


def test_a_gpu_without_kernels_is_not_used(pretend, caplog):
    expected = gossim.run(short(device="cpu")).probes
    pretend.gpu().has_kernels = False
    results = gossim.run(short())
    assert results.manifest["device"] == "cpu"
    assert results.probes.equals(expected)
    (note,) = caplog.messages
    assert "using the CPU" in note
    assert "no kernel image" in note
    with pytest.raises(InputError, match="no kernel image.*use --device cpu"):
        gossim.run(short(device="cuda"))


@pytest.mark.parametrize("cause", ["out of memory", "CUDA-capable device(s) is/are busy or unavailable"])
def test_an_occupied_gpu_is_reported_as_such(cause, pretend, monkeypatch):
    def fail(*_):
        raise torch.cuda.DeferredCudaCallError(cause)

    pretend.gpu()
    monkeypatch.setattr("torch.cuda.get_device_properties", fail)
    monkeypatch.setattr("gossim.problems.device.gpu_failure", lambda: f"CUDA error: {cause}")
    with pytest.raises(InputError, match="other processes on this GPU"):
        gossim.run(short(device="cuda"))


def test_a_run_on_a_gpu_restores_the_flag_of_the_compiler(pretend, monkeypatch):
    monkeypatch.setattr("torch._inductor.config.deterministic", True)
    pretend.gpu()
    gossim.run(short(device="cuda"))
    assert torch._inductor.config.deterministic


def test_a_gpu_with_too_little_memory_is_not_used(pretend, caplog):
    pretend.gpu(total_bytes=10**6)
    assert gossim.run(short()).manifest["device"] == "cpu"
    (note,) = caplog.messages
    assert "the GPU has 1.0 MB" in note
    with pytest.raises(InputError, match="the GPU has 1.0 MB"):
        gossim.run(short(device="cuda"))


def test_a_run_that_began_on_the_cpu_continues_there(pretend, tmp_path):
    settings = short(until={"gradient_steps": 40}, repeats=2)
    with pytest.raises(KeyboardInterrupt):
        gossim.run(settings, tmp_path, progress=Stopped(1))
    pretend.gpu()
    progress = Stopped(NEVER)
    assert gossim.run(settings, tmp_path, progress=progress).manifest["device"] == "cpu"
    assert len(progress.before) == 1


class Hoarding(gossim.Algorithm):
    """Keeps its last `kept` gradients."""

    kept: int = 1

    def worker(self, w):
        gradients = []
        while True:
            gradients = [(yield from w.compute_gradient()), *gradients][: self.kept]
            w.step(sum(gradients) / len(gradients))
            w.x = yield from w.gossip(w.x)


CHOCO = {"name": "choco", "compression": {"name": "sign"}, "consensus_step": 0.5}
DEMANDING = {
    "algorithm": {"algorithm": CHOCO},
    "custom algorithm": {"algorithm": {"name": Hoarding, "kept": 12}},
    "optimizer": {"algorithm": "gradient_tracking", "optimizer": {"name": "adam", "learning_rate": 0.001}},
    "gradients in flight": {"algorithm": "gosgd_push", "workers": 8},
    "probes": {"algorithm": "allreduce", "probe": {"every_s": 9, "gradient_gap": True}},
}


@pytest.mark.sample("custom algorithm-batched", "probes-batched")
@pytest.mark.parametrize("rows", ["batched", "large"])
@pytest.mark.parametrize("case", DEMANDING)
def test_the_memory_estimate_is_above_the_peak_but_within_three_times(case, rows, pretend):
    pretend.limits(window_bytes=2**19)
    if rows == "large":
        pretend.all_models_are_large()
    settings = short(
        workers=6, topology="ring", until={"gradient_steps": 96}, device="cuda", arms={"arm": DEMANDING[case]}
    )
    gpu = pretend.gpu()
    gossim.run(settings)
    peak_bytes = gpu.peak_bytes
    pretend.gpu(total_bytes=3 * peak_bytes)
    with pytest.raises(KeyboardInterrupt):  # a run that starts has been accepted
        gossim.run(settings, progress=Stopped(0))
    pretend.gpu(total_bytes=peak_bytes - 1)
    with pytest.raises(InputError, match="of memory, but the GPU has"):
        gossim.run(settings)


@pytest.mark.slow
def test_the_memory_on_a_gpu_does_not_depend_on_the_cores(pretend):
    """The model is not batched, and has several chunks of test samples. Other threads do not see the stand-in."""
    model = {"name": "lstm", "width": 4, "layers": 2, "dropout": 0.3}
    settings = short({"model": model, "data": {"name": "mnist5k"}, "batch_size": 2}, until={"gradient_steps": 2})
    gpu = pretend.gpu()
    gossim.run(settings)
    with_one = gpu.peak_bytes - gpu.used_bytes
    gpu.peak_bytes = 0
    torch.set_num_threads(4)
    try:
        gossim.run(settings)
    finally:
        torch.set_num_threads(1)
    assert gpu.peak_bytes - gpu.used_bytes <= with_one


@pytest.mark.parametrize("command", ["run", "tune --seeds=1 --over=optimizer.learning_rate=0.01,0.1"])
def test_commands_name_their_device(command, pretend, tmp_path):
    pretend.gpu()
    for name, problem, words in (("a", NETWORK, "the GPU (Stand-in)"), ("b", quadratic(2), "the CPU")):
        (tmp_path / f"{name}.yaml").write_text(short(problem).to_yaml(), encoding="utf-8")
        done = gossim_command(*command.split(), f"{name}.yaml", "--jobs=1", "--details", cwd=tmp_path)
        assert f"computed on {words}; " in done.stdout, done.stderr
