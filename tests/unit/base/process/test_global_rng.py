"""A user's modules draw the same numbers in every process, and do not change the generators of this one."""

from __future__ import annotations

import random
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch

import gossim
from gossim.base.process.global_rng import import_seeded, seeded
from support.problems import samples_of
from support.processes import ran
from support.scenarios import scenario

MODULE = """
import random
import numpy as np
import torch
from torch import nn
from gossim import Algorithm

DRAWN = nn.Linear(64, 10), np.random.rand(), random.random()


class Own(Algorithm):
    def worker(self, w):
        while True:
            w.step((yield from w.compute_gradient()))


def network():
    made = nn.Sequential(nn.Flatten(), nn.Linear(64, 10))
    made[1].weight.data.add_(DRAWN[0].weight.data)
    return made


def data():
    inputs = np.random.rand(30, 4).astype(np.float32) + random.random()
    return (torch.from_numpy(inputs) + torch.rand(30, 4), np.arange(30) % 3), None
"""


@pytest.fixture
def module(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    """The name of a module that draws as it is imported, and that nothing has imported."""
    (tmp_path / "drawing_module.py").write_text(MODULE)
    monkeypatch.syspath_prepend(tmp_path)
    yield "drawing_module"
    sys.modules.pop("drawing_module", None)


def states() -> tuple[Any, ...]:
    return torch.get_rng_state().tolist(), np.random.get_state(legacy=False)["state"]["key"].tolist(), random.getstate()  # noqa: NPY002


def stir(seed: int) -> None:
    """Move the global generators."""
    torch.manual_seed(seed)
    np.random.seed(seed)  # noqa: NPY002
    random.seed(seed)


@pytest.fixture(autouse=True)
def put_back() -> Iterator[None]:
    before = torch.get_rng_state(), np.random.get_state(), random.getstate()  # noqa: NPY002
    yield
    torch.set_rng_state(before[0])
    np.random.set_state(before[1])  # noqa: NPY002
    random.setstate(before[2])


@pytest.mark.parametrize("by", ["module", "algorithm"])
def test_random_numbers_at_import_are_the_same_in_every_process(module: str, by: str) -> None:
    found = []
    for seed in (1, 2):
        stir(seed)
        before = states()
        if by == "module":
            import_seeded(module)
        else:
            scenario(algorithm={"name": f"{module}:Own"})
        assert states() == before
        layer, *numbers = sys.modules.pop(module).DRAWN
        found.append((layer.weight.tolist(), layer.bias.tolist(), *numbers))
    assert found[0] == found[1]


@pytest.mark.system
def test_a_module_that_is_the_first_to_import_torch_draws_the_same_numbers(module, tmp_path):
    code = (
        "import sys; from gossim.base.process.global_rng import import_seeded\n"
        "finders = list(sys.meta_path); assert 'torch' not in sys.modules\n"
        f"layer, *numbers = import_seeded({module!r}).DRAWN\n"
        "print([layer.bias.tolist(), *numbers]); assert sys.meta_path == finders"
    )
    done = ran([sys.executable, "-c", code], tmp_path)
    assert done.returncode == 0, done.stderr
    layer, *numbers = import_seeded(module).DRAWN
    assert done.stdout.strip() == str([layer.bias.tolist(), *numbers])


@pytest.mark.parametrize("draws", [False, True])
def test_seeding_does_not_initialize_cuda_and_keeps_the_seed_that_waits_for_it(draws, pretend):
    def drawn():
        return torch.rand(3, device="cuda").tolist()

    pretend.gpu()
    torch.manual_seed(1)
    with seeded(2):
        assert not torch.cuda.is_initialized()
        inside = drawn() if draws else None
    after = drawn()
    torch.manual_seed(1)
    assert after == drawn()
    if draws:
        torch.manual_seed(2)
        assert inside == drawn()


def test_random_draws_at_import_do_not_make_a_model_look_changed(module: str) -> None:
    problem = {"model": {"name": f"{module}:network"}, "data": {"name": "digits"}, "batch_size": 2}
    losses = []
    for seed in (1, 2):
        stir(seed)
        run = scenario(problem=problem, workers=1, dtype="float32", until={"gradient_steps": 2})
        losses.append(gossim.run(run).probes["train_loss"].tolist())
        sys.modules.pop(module)
    assert losses[0] == losses[1]


def test_data_that_a_factory_draws_are_the_same_everywhere(module: str) -> None:
    drawn = []
    import rich.style  # noqa: F401 (draws from Python's generator as it is imported)

    for seed in (1, 2):
        stir(seed)
        before = states()
        drawn.append(samples_of({"name": f"{module}:data"}))
        assert states() == before
    assert np.array_equal(drawn[0].train_x, drawn[1].train_x)
    assert np.array_equal(drawn[0].test_x, drawn[1].test_x)


def test_layers_are_initialised_under_one_lock() -> None:
    """Many short draws at the same time: without the lock nearly every run of this fails."""

    def drawn(key: int) -> list[torch.Tensor]:
        with seeded(key):
            return [torch.randn(50) for _ in range(20)]

    keys = list(range(8)) * 6
    serial = [torch.cat(drawn(key)) for key in keys]
    with ThreadPoolExecutor(4) as pool:
        together = [torch.cat(each) for each in pool.map(drawn, keys)]
    assert all(map(torch.equal, serial, together))
