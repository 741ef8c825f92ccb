"""How a gradient is cut into buckets, and when each is ready."""

from __future__ import annotations

import itertools

import pytest
import torch
import torch.distributed as dist
from torch.distributed.algorithms.ddp_comm_hooks.debugging_hooks import noop_hook
from torch.testing._internal.distributed.fake_pg import FakeStore

import gossim
from gossim import InputError
from gossim.cluster.collectives.buckets import Overlap
from support.scenarios import scenario


def test_buckets_have_the_requested_count_or_size() -> None:
    assert Overlap(3, 0.6).parts(10) == [(3, pytest.approx(0.58)), (3, pytest.approx(0.76)), (4, pytest.approx(1.0))]
    assert Overlap(4.0, 1.0).parts(10) == [(4, pytest.approx(0.4)), (4, pytest.approx(0.8)), (2, pytest.approx(1.0))]
    assert [part.size_bytes for part in Overlap(25e6, 0.67).parts(102_000_000)] == [25_000_000] * 4 + [2_000_000]
    with pytest.raises(
        InputError, match="algorithm.buckets = 11: would split 10 bytes into 11 buckets; the limit is 10"
    ):
        Overlap(11, 0.5).parts(10)


def test_ddp_buckets_match_torch():
    """torch reports the buckets that it has built after the first backward pass."""
    model = torch.nn.Sequential(*(torch.nn.Linear(*pair) for pair in itertools.pairwise([8, 300, 3000, 2300, 200, 10])))
    dist.init_process_group("fake", rank=0, world_size=1, store=FakeStore())
    try:
        wrapped = torch.nn.parallel.DistributedDataParallel(model)
        wrapped.register_comm_hook(None, noop_hook)
        for _ in range(3):
            wrapped(torch.ones(1, 8)).sum().backward()
        theirs = [int(size) for size in wrapped._get_ddp_logging_data()["rebuilt_bucket_sizes"].split(",")]
    finally:
        dist.destroy_process_group()
    tensors = [4 * each.numel() for each in model.parameters()]
    assert [part.size_bytes for part in Overlap("ddp", 0.5).parts(sum(tensors), lambda: tensors)] == theirs
    assert len(theirs) == 3


def test_ddp_buckets_use_the_model_tensors_or_warn():
    """The last bucket is averaged after the gradient, so it is not a message in the timeline."""

    def buckets(problem, **more):
        network = {"latency_s": 0.0, "bandwidth_bytes_per_s": 1e9, "sharing": "fair", **more}
        algorithm = {"name": "allreduce", "buckets": "ddp"}
        described = scenario(
            algorithm=algorithm,
            problem=problem,
            network=network,
            until={"gradient_steps": 4},
            compute={"time_s": 1.0},
        )
        timeline = gossim.run(described, gradients=False).timeline.query("worker == 0 and size_bytes > 0")
        return list(timeline["size_bytes"]), "the first bucket is assumed to be 1 MiB" in str(described.warnings)

    assert buckets(None, message_bytes="60 MiB") == ([size * 2**20 for size in (1, 25, 25)], True)
    mlp = {"model": {"name": "mlp", "hidden": [400, 400]}, "data": {"name": "digits"}, "batch_size": 2}
    assert buckets(mlp) == ([8 * (401 * 10 + 401 * 400)], False)


def test_a_list_gives_the_relative_sizes_of_the_buckets():
    assert Overlap((1, 3), 1.0).parts(100) == [(25, pytest.approx(0.25)), (75, pytest.approx(1.0))]
