"""Count the memory traffic and the launches around a gradient on a GPU, without a GPU.

    PYTHONPATH=tests python -m benchmarks.traffic [JOB ...] [--operators]

Each job runs on the mock GPU of the tests. Its model is small, and all thresholds shrink in proportion, so it takes
the path of the real model. Traffic is the bytes that operators read and write outside the model's own forward and
backward pass, in rows of float32 parameters. A launch is an operator that Python calls, or the replay of a graph.
Caches are ignored, and an operator on a list of tensors counts as one launch.

Samples of the consensus distance are rare in a long run, so they are counted apart.
"""

from __future__ import annotations

import argparse
import logging
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from typing import Any, NamedTuple
from unittest.mock import patch

import torch
from torch import nn
from torch.utils._python_dispatch import TorchDispatchMode
from torch.utils._pytree import tree_leaves

import gossim
from gossim.numeric import kernels, spread
from gossim.numeric.batched import ParameterBuffer
from gossim.numeric.large_rows import LargeRows
from gossim.numeric.recorder import Recorder
from gossim.problems import thresholds
from gossim.problems.gradients.objective import Objective
from gossim.problems.gradients.sampled import SampledProblem
from gossim.scenario import derived
from support.gpu import Gpu
from support.gpu_graphs import Graph

from .gpu import ADAMW, DILOCO, MOMENTUM, SGD

WARM_UP_STEPS = 6
COUNTED_STEPS = 50
"""A multiple of DiLoCo's period."""

VGG = 9_200_000
GPT = 11_000_000
DECODER = 124_000_000


class Job(NamedTuple):
    parameters: int
    workers: int
    optimizer: dict[str, Any]
    arm: dict[str, Any]


JOBS = {
    "dpsgd": Job(VGG, 16, MOMENTUM, {"algorithm": "dpsgd", "topology": "ring"}),
    "relay_sgd": Job(
        VGG, 16, MOMENTUM, {"algorithm": {"name": "relay_sgd", "start_rule": "initial"}, "topology": "chain"}
    ),
    "qg_dsgdm": Job(VGG, 16, SGD | {"weight_decay": 1e-4}, {"algorithm": "qg_dsgdm", "topology": "ring"}),
    "gosgd_push": Job(VGG, 8, SGD, {"algorithm": {"name": "gosgd_push", "push_probability": 0.1}}),
    "allreduce": Job(GPT, 8, {"name": "adamw", "learning_rate": 3e-4}, {"algorithm": "allreduce"}),
    "diloco": Job(GPT, 4, ADAMW, DILOCO),
    "diloco_groups": Job(GPT, 4, ADAMW | {"groups": [{"ndim": 1, "weight_decay": 0}]}, DILOCO),
    "diloco_124m": Job(DECODER, 4, ADAMW, DILOCO),
}

WITHOUT_TRAFFIC = {"empty", "empty_like", "empty_strided", "new_empty", "lift_fresh", "_unsafe_view", "set_"}


def network() -> nn.Module:
    """Return a model with twelve weight matrices and their biases, which a GPU replays."""
    hidden = [layer for _ in range(11) for layer in (nn.Linear(64, 64), nn.Tanh())]
    return nn.Sequential(nn.Flatten(), *hidden, nn.Linear(64, 10))


PARAMETERS = sum(parameter.numel() for parameter in network().parameters())
ROW_BYTES = 4 * PARAMETERS


def gpu_bytes(*values: Any) -> int:
    """Return the bytes of all tensors on the GPU among these values. What is repeated or broadcast counts once."""
    tensors = {id(leaf): leaf for leaf in tree_leaves(values) if isinstance(leaf, torch.Tensor) and leaf.is_cuda}
    total = 0
    for tensor in tensors.values():
        stored = [length for length, stride in zip(tensor.shape, tensor.stride(), strict=True) if stride]
        total += tensor.itemsize * torch.Size(stored).numel()
    return total


def moved_bytes(operator: str, arguments: tuple[Any, ...], result: object) -> int:
    """Return the bytes that an operator reads and writes."""
    if operator == "index_select":
        return 2 * gpu_bytes(result)
    if operator == "index_copy_":
        return 2 * gpu_bytes(arguments[3])
    if operator in ("copy_", "_foreach_copy_", "zero_", "fill_"):  # they do not read what they overwrite
        return gpu_bytes(arguments)
    if operator in ("zeros_like", "new_zeros"):  # they read only a shape
        return gpu_bytes(result)
    if operator.startswith("_fused"):  # it writes all but the gradient
        return 2 * gpu_bytes(arguments) - gpu_bytes(arguments[1])
    if operator.startswith("_foreach") and operator.endswith("_"):
        return gpu_bytes(arguments) + gpu_bytes(arguments[0])
    return gpu_bytes(arguments) + gpu_bytes(result)


class Counted(BaseException):
    """Ends a run as soon as it has been counted."""


class Meter(TorchDispatchMode):
    """Adds up the traffic of each operator after a warm-up.

    Attributes:
        purpose: What the present operator is for: `steps`, `samples`, or None if it is not counted.
        rows: The traffic by purpose and operator.
        launches: The launches by purpose.
        events: The numbers of `gradients`, `waves` and `samples`.
    """

    def __init__(self, gpu: Gpu, workers: int):
        super().__init__()
        self.gpu = gpu
        self.workers = workers
        self.purpose: str | None = "steps"
        self.rows: dict[str, Counter[str]] = {"steps": Counter(), "samples": Counter()}
        self.launches: Counter[str] = Counter()
        self.events: Counter[str] = Counter()
        self._captured: dict[Graph, Counter[str]] = {}
        self._gradients = 0

    @property
    def is_counting(self) -> bool:
        return self._gradients > WARM_UP_STEPS * self.workers

    @contextmanager
    def counting_as(self, purpose: str | None) -> Iterator[None]:
        before = self.purpose
        self.purpose = purpose
        try:
            yield
        finally:
            self.purpose = before

    def __torch_dispatch__(self, func: Any, types: Any, args: tuple[Any, ...] = (), kwargs: Any = None) -> Any:
        result = func(*args, **(kwargs or {}))
        operator = func.overloadpacket.__name__
        if self.purpose is None or func.is_view or operator in WITHOUT_TRAFFIC or not gpu_bytes(args, result):
            return result

        rows = moved_bytes(operator, args, result) / ROW_BYTES
        if self.gpu.capture:
            self._captured.setdefault(self.gpu.capture, Counter()).update({f"{operator}, replayed": rows})
        elif self.is_counting:
            self.rows[self.purpose].update({operator: rows})
            self.launches[self.purpose] += 1
        return result

    def count_replay(self, graph: Graph) -> None:
        if self.is_counting:
            self.rows["steps"].update(self._captured[graph])
            self.launches["steps"] += 1

    def count_wave(self, gradients: int) -> None:
        """Raises Counted."""
        if self.events["gradients"] >= COUNTED_STEPS * self.workers:
            raise Counted
        self._gradients += gradients
        if self.is_counting:
            self.events.update(waves=1, gradients=gradients)


def watch(meter: Meter, patches: ExitStack) -> None:
    """Let the meter see the executors' work, and tell it what each operator is for."""

    def wrap(owner: type, name: str, wrapper: Callable[..., Any]) -> None:
        original = getattr(owner, name)
        patches.enter_context(patch.object(owner, name, lambda *arguments: wrapper(original, *arguments)))

    def metered(run: Callable[..., None], *arguments: Any) -> None:
        with meter:
            run(*arguments)

    def uncounted(backward: Callable[..., Any], *arguments: Any) -> Any:
        with meter.counting_as(None):
            return backward(*arguments)

    def wave(batch: Callable[..., Any], problem: SampledProblem, workers: Any, steps: Any) -> Any:
        meter.count_wave(len(workers))
        return batch(problem, workers, steps)

    def replayed(replay: Callable[..., None], graph: Graph) -> None:
        replay(graph)
        meter.count_replay(graph)

    def sampled(measure: Callable[..., None], *arguments: Any) -> None:
        meter.events["samples"] += meter.is_counting
        with meter.counting_as("samples"):
            measure(*arguments)

    wrap(ParameterBuffer, "run", metered)
    wrap(LargeRows, "run", metered)
    wrap(Objective, "backward", uncounted)
    wrap(ParameterBuffer, "_grow", uncounted)
    wrap(SampledProblem, "batch", wave)
    wrap(Graph, "replay", replayed)
    wrap(Recorder, "measure", sampled)


def shrink(factor: float, patches: ExitStack) -> None:
    """Multiply all sizes at which gossim changes its path by a factor."""
    cuda = thresholds.THRESHOLDS["cuda"]
    smaller = cuda._replace(
        large_row_bytes=int(factor * cuda.large_row_bytes),
        tile_elements=int(factor * cuda.tile_elements),
        probe_tile_elements=int(factor * cuda.probe_tile_elements),
    )
    patches.enter_context(patch.dict(thresholds.THRESHOLDS, cuda=smaller))

    sizes = {
        derived: "WINDOW_BYTES",
        spread: "MAX_UNTILED_ELEMENTS",
        kernels: "NORM_BLOCK",
        thresholds: "ALONE_ROW_BYTES",
    }
    for module, name in sizes.items():
        patches.enter_context(patch.object(module, name, int(factor * getattr(module, name))))


def count(job: Job) -> Meter:
    scenario = {
        "workers": job.workers,
        "repeats": 1,
        "until": {"steps": 20_000},
        "problem": {
            "model": network,
            "data": {"name": "benchmarks.networks:images", "channels": 1, "side": 8},
            "batch_size": 2,
            "evaluate": {"train_samples": 8, "test_samples": 8},
        },
        "optimizer": job.optimizer,
        "dtype": "float32",
        "probe": {"every_s": 1e5},
        "compute": {"time_s": {"distribution": "lognorm", "s": 0.25, "scale": 0.1}},
        "arms": {"counted": job.arm},
    }
    gpu = Gpu()
    gpu.total_bytes = gpu.free_bytes = 2**37
    meter = Meter(gpu, job.workers)
    with gpu.installed(), ExitStack() as patches, suppress(Counted):
        shrink(PARAMETERS / job.parameters, patches)
        watch(meter, patches)
        gossim.run(scenario, device="cuda", quiet=True, jobs=1, limits=False)
    return meter


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("jobs", nargs="*", metavar="JOB", help=f"by default all: {', '.join(JOBS)}")
    parser.add_argument("--operators", action="store_true", help="also list the rows of each operator")
    options = parser.parse_args()
    if unknown := set(options.jobs) - JOBS.keys():
        parser.error(f"unknown jobs: {', '.join(sorted(unknown))}")
    logging.disable(logging.WARNING)

    print("| job | rows per gradient | launches per gradient | gradients per wave | rows per sample |")
    print("|---|--:|--:|--:|--:|")
    for name in options.jobs or JOBS:
        meter = count(JOBS[name])
        gradients = meter.events["gradients"]
        cells = [
            meter.rows["steps"].total() / gradients,
            meter.launches["steps"] / gradients,
            gradients / meter.events["waves"],
            meter.rows["samples"].total() / meter.events["samples"],
        ]
        print(f"| `{name}` |", *(f"{cell:.1f} |" for cell in cells), flush=True)
        if options.operators:
            for operator, rows in meter.rows["steps"].most_common():
                print(f"| {operator} | {rows / gradients:.1f} | | | |")


if __name__ == "__main__":
    main()
