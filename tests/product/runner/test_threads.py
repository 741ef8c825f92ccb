"""`gossim.run` in several threads at once gives the same bytes, and does not change the process."""

from __future__ import annotations

import gc
import random
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import numpy as np
import pytest
import torch

import gossim
from support.problems import Tiny, samples_of
from support.registry import DATA, TABLES
from support.scenarios import scenario

PROBLEMS: list[dict[str, Any]] = [
    {"model": {"name": "mlp", "hidden": [16], "dropout": 0.3}, "data": {"name": "tiny", "side": 8}, "batch_size": 4},
    {"model": {"name": "mlp", "hidden": [16]}, "data": {"name": "tiny", "side": 8}, "batch_size": 4},
    {"model": {"name": "support.networks:small_cnn"}, "data": {"name": "tiny", "side": 8}, "batch_size": 3},
    {"model": {"name": "support.stateful:from_globals"}, "data": {"name": "tiny", "side": 8}, "batch_size": 3},
    {
        "model": {"name": "support.stateful:normalised", "dropout": 0.2},
        "data": {"name": "tiny", "side": 8},
        "batch_size": 5,
    },
    {"model": {"name": "gosgd_cnn"}, "data": {"name": "tiny"}, "batch_size": 2},
    {"model": {"name": "quadratic", "dim": 5, "gradient_noise": 0.3}},
]


def outcome(problem: dict[str, Any], seed: int) -> bytes:
    """Every table, as text with all digits."""
    run = scenario(
        problem=problem,
        workers=1 + seed % 3,
        seed=seed,
        dtype="float32",
        until={"gradient_steps": 6},
        probe={"every_s": 0.2},
    )
    results = gossim.run(run)
    return b"".join(getattr(results, name).to_csv(float_format="%.17g").encode() for name in sorted(TABLES))


@pytest.mark.system
@pytest.mark.parametrize("seeds", [[1], pytest.param([0, 1, 2], marks=pytest.mark.slow)])
def test_concurrent_threads_match_sequential_runs(seeds: list[int], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(DATA, "tiny", Tiny)
    jobs = [(problem, seed) for seed in seeds for problem in PROBLEMS]
    serial = [outcome(*job) for job in jobs]
    states = torch.get_rng_state(), random.getstate(), np.random.get_state(legacy=False)["state"]["key"].tobytes()  # noqa: NPY002
    threads = torch.get_num_threads()
    with ThreadPoolExecutor(4) as pool:
        together = list(pool.map(lambda job: outcome(*job), jobs))
    assert [place for place, pair in enumerate(zip(serial, together, strict=True)) if pair[0] != pair[1]] == []
    assert torch.equal(torch.get_rng_state(), states[0])
    assert random.getstate() == states[1]
    assert np.random.get_state(legacy=False)["state"]["key"].tobytes() == states[2]  # noqa: NPY002
    assert (torch.get_num_threads(), gc.isenabled()) == (threads, True)


def test_shared_samples_cannot_be_written_into() -> None:
    data = samples_of({"name": "digits"})
    for array in (data.train_x, data.train_y, data.test_x, data.test_y):
        with pytest.raises(ValueError, match="read-only"):
            array[0] = 0
