"""A GPU replays gradients as CUDA graphs, with the bits of ordinary passes, unless the model has an obstacle."""

from __future__ import annotations

import gc
import subprocess
import sys

import numpy as np
import pytest
import torch
from torch import nn

import gossim
from support import replayed_networks as networks
from support.interrupted import Stopped, table_bytes
from support.scenarios import DIGITS, scenario

pytestmark = pytest.mark.usefixtures("sparse_distances")

NEEDS_CUDA = pytest.mark.skipif(not torch.cuda.is_available(), reason="needs a CUDA device")
DEVICES = ["stand-in", pytest.param("cuda", marks=NEEDS_CUDA)]
TEXT = {"name": "python_source", "context": 4}
GPT = {"name": "gpt", "layers": 1, "width": 16, "heads": 2}

REPLAYED = {
    "plain": {"model": networks.Plain},
    "noise": {"model": networks.Noisy},
    "reentrant checkpoint": {"model": networks.Reentrant},
    "kept output": {"model": networks.KeepsAnOutput},
    "cache": {"model": networks.FillsACache},
    "encoder": {"model": networks.Encoder},
    "autocast": {"model": networks.Encoder, "autocast": "bfloat16"},
    "embedding": {"model": networks.Embeds},
    "step": {"model": networks.Plain, "step": networks.smoothed_step},
    "class weights": {"model": networks.Plain, "loss": nn.CrossEntropyLoss(torch.arange(1.0, 11))},
    "batch sizes": {"model": networks.Plain, "batch_size": [3, 3, 5]},
    "dropout": {"model": {"name": "mlp", "hidden": [8], "dropout": 0.3}},
    "batch norm": {"model": {"name": "resnet", "depth": 8, "width": 4, "norm": "batch"}},
    "gpt": {"model": GPT, "data": TEXT, "autocast": "bfloat16"},
    "gpt with dropout": {"model": GPT | {"dropout": 0.1}, "data": TEXT},
    "lstm": {"model": {"name": "lstm", "width": 4, "layers": 2}, "data": TEXT},
}

WAITS = "wait for the GPU"
OBSTACLES = {
    "branch": ({"model": networks.Branches}, WAITS),
    "mask": ({"model": networks.Selects}, WAITS),
    "upload": ({"model": networks.Uploads}, WAITS),
    "quiet upload": ({"model": networks.UploadsWithoutWaiting}, "copies a tensor"),
    "layer drop": ({"model": networks.DropsLayers}, "draws random numbers on the CPU"),
    "mixup": ({"model": networks.Plain, "step": networks.mixup_step}, "draws random numbers on the CPU"),
    "move": ({"model": networks.MovesParameters}, "moves its parameters"),
    "failure": ({"model": networks.FailsInACapture}, "its capture failed"),
    "failure after cudnn": ({"model": networks.ConvolvesAndFailsInACapture}, "its capture failed"),
    "difference": ({"model": networks.DiffersInACapture}, "a replay gives another gradient"),
}

COUNTERS = {
    "in_attribute": "an attribute of the model",
    "in_list": "an attribute of the model",
    "on_the_cpu": "an attribute of the model",
    "in_buffer": "an attribute of the model",
    "in_class": "`Counts.in_class`",
    "in_global": "`CALLS`",
    "in_a_closure": "`in_closure`",
    "in_iterator": "`iterator`",
    "rarely_in_buffer": "updates a tensor",
    "rarely_in_new_buffer": "updates a tensor",
}


@pytest.fixture(params=DEVICES)
def replays(request, pretend, monkeypatch):
    """Return a list that gets an item for each replay."""
    if request.param == "stand-in":
        pretend.gpu()
    graph = type(torch.cuda.CUDAGraph())
    replayed = []
    replay = graph.replay
    monkeypatch.setattr(graph, "replay", lambda self: (replayed.append(None), replay(self)))
    return replayed


def described(problem, **sections):
    defaults = {"data": DIGITS, "batch_size": 7, "evaluate": {"train_samples": 8, "test_samples": 8}}
    sections = {
        "workers": 3,
        "until": {"steps": 9},
        "device": "cuda",
        "dtype": "float32",
        "probe": {"every_s": 10},
        "optimizer": {"learning_rate": 0.05},
        "arms": {"push": {"algorithm": {"name": "gosgd_push", "push_probability": 0.5}}},
    } | sections
    return scenario(problem=defaults | problem, **sections)


def numbers(results, arm="push"):
    probes = results.probes.query("seed == 0 and arm == @arm")
    return probes[["train_loss", "test_loss", "consensus_distance"]].to_numpy().tobytes()


def without_replays(settings):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("gossim.problems.gradients.captured.WAVES_BEFORE_CAPTURE", 10**9)
        return gossim.run(settings)


def methods(results):
    return {entry["gradient_method"] for entry in results.manifest["runs"]}


@pytest.mark.sample("stand-in-noise", "stand-in-dropout")
@pytest.mark.parametrize("model", REPLAYED)
def test_a_replay_has_the_bits_of_an_ordinary_pass(model, replays):
    ordinary = without_replays(described(REPLAYED[model]))
    assert not replays
    results = gossim.run(described(REPLAYED[model]))
    assert len(replays) >= 9
    assert methods(results) == {"cuda_graphs"}
    assert numbers(results) == numbers(ordinary)


@pytest.mark.sample(
    "stand-in-branch",
    "stand-in-quiet upload",
    "stand-in-layer drop",
    "stand-in-move",
    "stand-in-failure",
    "stand-in-difference",
)
@pytest.mark.parametrize("model", OBSTACLES)
def test_an_obstacle_is_named_once_and_changes_no_number(model, replays, capsys, caplog):
    problem, obstacle = OBSTACLES[model]
    results = gossim.run(described(problem, repeats=2), quiet=False)
    assert (capsys.readouterr().err + caplog.text).count("cannot replay its gradients") == 1
    assert all(obstacle in entry["replay_obstacle"] for entry in results.manifest["runs"])
    assert methods(results) <= {"vmap", "copies"}
    assert not replays or model == "difference"
    assert numbers(results) == numbers(without_replays(described(problem)))


@pytest.mark.system
def test_a_checkpoint_that_draws_again_has_the_bits_of_an_ordinary_pass(replays):
    """Whether its capture fails depends on the version of PyTorch."""
    settings = described({"model": networks.Recomputed})
    assert numbers(gossim.run(settings)) == numbers(without_replays(settings))


def collated_digits():
    samples = torch.utils.data.TensorDataset(torch.eye(64), torch.arange(64) % 10)
    collate = torch.utils.data.default_collate
    return [torch.utils.data.DataLoader(samples, 7, collate_fn=lambda rows: collate(rows)) for _ in range(2)]


@pytest.mark.system
def test_a_collate_function_is_an_obstacle(replays):
    results = gossim.run(described({"model": networks.Plain, "data": {"name": collated_digits}}))
    assert results.manifest["runs"][0]["replay_obstacle"] == "a collate_fn makes its batches"
    assert not replays


@pytest.mark.sample("stand-in-in_global", "stand-in-in_attribute", "stand-in-rarely_in_new_buffer")
@pytest.mark.parametrize("place", COUNTERS)
def test_any_state_of_a_model_is_an_obstacle(place, replays):
    results = gossim.run(described({"model": {"name": networks.counting, "place": place}}))
    assert COUNTERS[place] in results.manifest["runs"][0]["replay_obstacle"]
    assert not replays


@pytest.mark.sample("stand-in-in_buffer")
@pytest.mark.usefixtures("replays")
@pytest.mark.parametrize("place", ["in_attribute", "in_buffer", "in_global"])
@pytest.mark.system
def test_a_model_that_changes_after_many_calls_is_rejected(place, monkeypatch):
    monkeypatch.setitem(networks.CALLS, "count", 0)
    model = {"name": networks.counting, "place": place, "limit": 300}  # the checks make fewer calls
    with pytest.raises(gossim.RunError, match="different numbers than before the run"):
        gossim.run(described({"model": model}, until={"steps": 400}, workers=2))


OPTIMIZERS = {"sgd": {"weight_decay": 0.01}, "clipped adam": {"name": "adamw", "clip_norm": 0.1}}


@pytest.mark.sample("stand-in-1-sgd")
@pytest.mark.parametrize("optimizer", OPTIMIZERS)
@pytest.mark.parametrize("workers", [1, 3])
def test_a_group_changes_at_most_the_rounding(workers, optimizer, replays, pretend, request):
    algorithm = {"name": "gosgd_push", "push_probability": 0.5} if workers > 1 else {"name": "sgd"}
    arms = {
        name: {"algorithm": algorithm, "optimizer": OPTIMIZERS[optimizer] | {"learning_rate": rate}}
        for name, rate in (("push", 0.05), ("slower", 0.03))
    }
    problem = {"model": {"name": "mlp", "hidden": [33], "dropout": 0.3}}
    alone = gossim.run(described(problem, workers=workers, arms={"push": arms["push"]}))
    groups = pretend.short_runs_share_banks()
    together = gossim.run(described(problem, workers=workers, arms=arms, repeats=2))
    assert groups == [(2, 2)]
    assert methods(together) == {"cuda_graphs"}
    assert numbers(gossim.run(described(problem, workers=workers, arms=arms, repeats=2))) == numbers(together)

    # CUDA chooses its kernels by the number of rows. The mock has those of the CPU, which do not.
    rounding = 0 if "stand-in" in request.node.name else 1e-6
    assert np.frombuffer(numbers(together)) == pytest.approx(np.frombuffer(numbers(alone)), rel=rounding, abs=0)


@pytest.mark.sample("stand-in-large")
@pytest.mark.parametrize("rows", ["batched", "large"])
def test_a_resumed_run_captures_later_and_has_the_same_bytes(rows, replays, pretend, tmp_path):
    pretend.checkpoints_after(6)
    if rows == "large":
        pretend.all_models_are_large()
    settings = described({"model": networks.Noisy}, until={"steps": 16})
    gossim.run(settings, tmp_path / "whole")
    in_whole = len(replays)
    with pytest.raises(KeyboardInterrupt):
        gossim.run(settings, tmp_path / "resumed", checkpoint_every_s=0, progress=Stopped(0, 0.6))
    gossim.run(settings, tmp_path / "resumed")
    assert len(replays) > in_whole > 0
    assert table_bytes(tmp_path / "resumed") == table_bytes(tmp_path / "whole")


@pytest.mark.system
def test_the_reference_executor_never_replays(replays):
    settings = described({"model": networks.Plain}, probe={"every_s": 0.1, "gradient_gap": True})
    assert methods(gossim.run(settings, executor="reference")) == {"copies"}
    assert not replays


@pytest.mark.system
def test_trials_of_tuning_are_replayed(replays):
    settings = described({"model": networks.Plain}, target={"test_loss": 0.1})
    gossim.tune(settings, {"optimizer.learning_rate": [0.01, 0.1]}, seeds=1, prune=True, jobs=1)
    assert len(replays) > 27


@pytest.mark.system
def test_graphs_are_released_without_the_garbage_collector(replays):
    gc.collect()
    gc.disable()
    try:
        gossim.run(described({"model": {"name": "mlp", "hidden": [8], "dropout": 0.3}}, repeats=2))
        assert replays
        assert not [value for value in gc.get_objects() if type(value).__name__ in ("Graph", "Replicas")]
    finally:
        gc.enable()


@pytest.mark.system
def test_the_free_memory_changes_no_number(pretend):
    settings = described({"model": networks.Plain})
    found = []
    for free_bytes in (2**34, 2**30, 2**26):
        pretend.gpu(free_bytes=free_bytes)
        results = gossim.run(settings)
        found.append((*methods(results), numbers(results)))
    assert [method for method, _ in found] == ["cuda_graphs", "cuda_graphs", "copies"]
    assert len({values for _, values in found}) == 1


@pytest.mark.system
@pytest.mark.parametrize(("decisions", "is_equal"), [(7 * 8, True), (7 * 8 - 1, False)])
def test_only_small_dropout_masks_equal_those_of_the_cpu(decisions, is_equal, replays, pretend):
    settings = described(REPLAYED["dropout"], dtype="float64")
    on_cpu = gossim.run(settings, device="cpu").probes.test_loss
    pretend.thresholds(keyed_decisions=decisions)
    on_gpu = gossim.run(settings).probes.test_loss
    assert replays
    assert (list(on_gpu) == pytest.approx(list(on_cpu), rel=1e-9)) == is_equal


# Tensors that the user's code keeps.

PROBED_OFTEN = {"until": {"steps": 24}, "probe": {"every_s": 0.8}}


@pytest.mark.parametrize(
    ("loss", "obstacle"),
    [
        (networks.RefillsWeights, "is modified between gradients"),
        (networks.RefillsWeightsUnseen, "a replay gives another gradient"),
        (networks.ReplacesWeights, None),
    ],
)
def test_a_cache_that_a_probe_changes_gives_no_wrong_gradient(loss, obstacle, replays):
    settings = described({"model": networks.Plain, "loss": loss()}, **PROBED_OFTEN)
    results = gossim.run(settings)
    assert replays
    (entry,) = results.manifest["runs"]
    assert entry["gradient_method"] == ("copies" if obstacle else "cuda_graphs")
    assert obstacle is None or obstacle in entry["replay_obstacle"]
    assert numbers(results) == numbers(without_replays(settings))


def test_a_wrong_replay_that_was_used_fails_the_run(replays, monkeypatch):
    """A write between two comparisons, which no call of the model has made, is found before the next probe."""
    scale = torch.ones((), device="cuda")
    graph = type(torch.cuda.CUDAGraph())
    replay = graph.replay

    def replay_and_write(self):
        scale.data.fill_(2.0 if len(replays) > 9 else 1.0)
        replay(self)

    def loss(outputs, labels):
        if not torch.cuda.is_current_stream_capturing():
            scale.data.fill_(1.0)
        return nn.functional.cross_entropy(outputs, labels) * scale

    monkeypatch.setattr(graph, "replay", replay_and_write)
    monkeypatch.setattr("gossim.problems.gradients.choice.obstacle_to_capture", lambda *_: None)
    monkeypatch.setattr(networks, "scaled_loss", loss, raising=False)
    problem = {"model": networks.Plain, "loss": "support.replayed_networks:scaled_loss"}
    with pytest.raises(gossim.RunError, match="a replayed gradient differs from an ordinary pass"):
        gossim.run(described(problem, until={"steps": 24}))


def test_replays_end_if_each_needs_a_comparison(replays, monkeypatch):
    monkeypatch.setattr("gossim.problems.gradients.captured.MIN_COMPARISONS", 4)
    sections = {"workers": 1, "arms": {"push": {"algorithm": {"name": "sgd"}}}, "until": {"steps": 16}}
    results = gossim.run(described({"model": networks.Plain}, probe={"every_s": 0.1}, **sections))
    assert len(replays) == 4
    assert "each call needs a check" in results.manifest["runs"][0]["replay_obstacle"]


# What the manifest and the warnings say.


def test_a_run_that_ends_before_its_first_replay_says_so(replays):
    results = gossim.run(described({"model": networks.Plain}, until={"steps": 2}))
    assert not replays
    assert methods(results) == {"copies"}


def test_running_out_of_memory_in_the_trial_is_no_wait(replays):
    (entry,) = gossim.run(described({"model": networks.RunsOutOfMemoryInTheTrial}, until={"steps": 2})).manifest["runs"]
    assert (entry["gradient_method"], "memory" in entry["replay_obstacle"]) == ("copies", True)


# Memory.


def test_all_batch_shapes_share_the_memory_of_the_graphs(pretend, monkeypatch, caplog):
    """An eighth of this memory holds two graphs of 150 MB, and each of three batch sizes needs one."""
    pretend.gpu(total_bytes=3 * 10**9)
    captures = []
    capture_end = type(torch.cuda.CUDAGraph()).capture_end
    monkeypatch.setattr("support.gpu_graphs.Graph.capture_end", lambda self: captures.append(capture_end(self)))
    results = gossim.run(described({"model": networks.Plain, "batch_size": [3, 4, 5]}), quiet=False)
    assert len(captures) == 2
    assert methods(results) == {"cuda_graphs"}
    assert caplog.text.count("some batches take ordinary passes") == 1


@pytest.mark.parametrize(("autocast", "method"), [(None, "cuda_graphs"), ("bfloat16", "copies")])
def test_a_replica_counts_the_weights_that_autocast_converts(autocast, method, pretend, monkeypatch):
    """A replica takes 0.5 MB, and 1 MB more for eight copies of the frozen matrix. It may take 1 MB."""
    monkeypatch.setattr("gossim.problems.thresholds.GRAPH_BYTES", 0)
    pretend.gpu(total_bytes=8 * 10**6)
    settings = described({"model": networks.RepeatsAFrozenLayer, "autocast": autocast}, until={"steps": 6})
    assert methods(gossim.run(settings, limits=False)) == {method}


@pytest.mark.system
def test_the_trial_does_not_import_the_compiler():
    code = (
        "import sys, torch; from gossim.problems.gradients.obstacles import tensors_read_by;"
        "tensors_read_by(lambda: torch.ones(2).sum()); sys.exit('torch._dynamo' in sys.modules)"
    )
    assert subprocess.run([sys.executable, "-c", code], check=False).returncode == 0
