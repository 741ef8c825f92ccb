"""`gossim doctor` passes on a sound device, and names what is wrong with a faulty one."""

from __future__ import annotations

import pytest
import torch

from support.commands import gossim_command

pytestmark = pytest.mark.system


@pytest.fixture
def only_the_mlp(monkeypatch):
    problem = {"model": {"name": "mlp", "hidden": [8]}, "data": {"name": "digits"}, "batch_size": 4}
    monkeypatch.setattr("gossim.cli.device_checks.MODELS", {"MLP": (problem, 16)})


@pytest.mark.slow
@pytest.mark.parametrize("device", ["cpu", "cuda"])
def test_three_models_agree(device, pretend):
    if device == "cuda":
        pretend.gpu()
    done = gossim_command("doctor", "--device", device)
    assert done.returncode == 0, done.stderr
    assert [line.split()[0] for line in done.stdout.splitlines() if " agrees " in line] == ["MLP", "CNN", "transformer"]


@pytest.mark.usefixtures("only_the_mlp")
def test_it_shows_the_machine(pretend):
    pretend.gpu(total_bytes=16 * 10**9, free_bytes=12 * 10**9)
    done = gossim_command("doctor")
    assert done.returncode == 0, done.stderr
    assert [line.split()[0] for line in done.stdout.splitlines()[:4]] == ["gossim", "device", "cores", "memory"]
    assert "12.0 GB of 16.0 GB free" in done.stdout


@pytest.mark.usefixtures("only_the_mlp")
def test_a_kernel_that_is_slightly_wrong_is_found(monkeypatch):
    """Only the batched executor calls `addcmul_`."""
    exact = torch.Tensor.addcmul_
    monkeypatch.setattr(torch.Tensor, "addcmul_", lambda *terms, **named: exact(*terms, **named).mul_(1 + 1e-6))
    done = gossim_command("doctor", "--device", "cpu")
    assert done.returncode == 1
    assert "DISAGREES" in done.stdout
    assert "MLP: in float64 it differs from the reference" in done.stderr


@pytest.mark.usefixtures("only_the_mlp")
def test_a_crash_is_reported_without_a_traceback(pretend):
    pretend.arithmetic_is(lambda: 1 / 0)
    done = gossim_command("doctor", "--device", "cpu")
    assert (done.returncode, "FAILED" in done.stdout) == (1, True)
    assert "MLP: ZeroDivisionError" in done.stderr


def test_an_unknown_device_is_rejected():
    done = gossim_command("doctor", "--device", "gpu")
    assert (done.returncode, "cuda" in done.stderr) == (2, True)
