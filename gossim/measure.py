"""Measure the message and all-reduce times of a real cluster for `gossim calibrate`, or time a model's gradients.

    torchrun --nproc-per-node 4 -m gossim.measure --out times.csv

Run this on the machines that you want to measure; rank 0 writes the file. It measures gloo over TCP, unless `--backend`
selects another backend of torch.distributed.

    python -m gossim.measure --scenario mine.yaml

This times the gradients of a scenario's model on this machine, and prints a `compute:` section.
"""

from __future__ import annotations

import argparse
import os
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import nullcontext
from pathlib import Path
from statistics import median
from typing import NamedTuple

import numpy as np
import torch
import torch.distributed as dist

from .base.errors import InputError
from .base.files.atomic import write_text
from .base.files.guards import reject_special_file, require_suffix
from .base.process.call_cache import one_call
from .base.validation.quantities import in_unit

SIZES = (1_000, 10_000, 100_000, 1_000_000, 10_000_000)
IDLE_S = 0.5
"""The idle time in seconds. It exceeds TCP's retransmission timeout, after which a connection returns to slow start."""

MIN_S = 1e-9
"""The time reported for a message that is measured to be no slower than a request."""


class Timing(NamedTuple):
    """One row of the file of measurements."""

    operation: str
    workers: int
    size_bytes: int
    seconds: float


def measure_cluster(arguments: Sequence[str] | None = None) -> None:
    """Run `python -m gossim.measure` with these arguments. Exits with status 2 on invalid input."""
    options = _build_parser().parse_args(arguments)
    try:
        if options.scenario:
            print(measure_gradients(options.scenario, options.batch_sizes, options.repeats))
            return
        _check_options(options)
        if options.backend == "nccl":  # otherwise the barriers of all ranks would run on GPU 0
            torch.cuda.set_device(_local_gpu())
        dist.init_process_group(options.backend)
        try:
            rows = list(measure_operations(options.sizes, options.repeats, options.backend))
            if dist.get_rank() == 0:
                _write(options.out, rows)
        finally:
            dist.destroy_process_group()
    except InputError as error:
        print(f"error: {error}", file=sys.stderr)
        sys.exit(2)


@one_call()
def measure_gradients(file: str, sizes: Sequence[int] | None, repeats: int) -> str:
    """Time the gradients of a plain PyTorch loop, fit both forms of `compute.time_s`, and return them as YAML."""
    from scipy.optimize import nnls

    from .problems.build import DTYPES
    from .problems.device import device_name, device_named, suggesting_cpu, tf32_allowed
    from .problems.sampling.samples import samples_of
    from .problems.work import time_gradient
    from .scenario.sources import load

    scenario = load(file)
    problem = scenario.problem
    if problem is None or problem.data is None:
        raise InputError(f"{file}: has no model with data, so there are no gradients to time")
    counts = sorted({*(sizes or (max(2, round(max(8, *scenario.batch_sizes) * 2.0**n)) for n in range(-2, 4)))})
    if len(counts) < 2 or min(*counts, repeats) < 1:
        raise InputError("--batch-sizes needs at least two different values; they and --repeats must be at least 1")
    problem.require_samples()
    samples = samples_of(problem.data, DTYPES[scenario.precision], device_named(scenario.device))
    loss = problem.loss_function()
    autocast = getattr(torch, problem.autocast) if problem.autocast else None
    precision = tf32_allowed() if scenario.precision == "tf32" else nullcontext()
    with precision, suggesting_cpu(samples.device):
        times = np.array([time_gradient(problem.built(), loss, samples, n, repeats, autocast) for n in counts])
    terms = np.column_stack([1 / times, counts / times])
    fixed_s, sample_s = fitted = nnls(terms, np.ones(len(counts)))[0]
    lines = [
        f"# {device_name(samples.device)}, {torch.get_num_threads()} threads; without the optimizer's step",
        *(f"# batch of {count}: {seconds:.3g} s" for count, seconds in zip(counts, times, strict=True)),
        f"compute:\n  time_s: {{fixed_s: {fixed_s:.3e}, per_sample_s: {sample_s:.3e}}}{_fit_error(terms @ fitted)}",
    ]
    if abs(terms @ fitted - 1).max() > 0.2:
        lines.append("# Poor fit: measure on an idle machine, with more --repeats and with --batch-sizes near yours.")
    try:
        rates = [problem.gradient_flops(count) for count in counts] / times
    except InputError as error:
        return "\n".join([*lines, f"# {error}"])
    rate = (rates**2).sum() / rates.sum()
    return "\n".join([*lines, f"# time_s: {{flops_per_s: {rate:.3e}, efficiency: 1}}{_fit_error(rates / rate)}"])


def _fit_error(ratios: np.ndarray) -> str:
    return f"  # off by up to {abs(ratios - 1).max():.0%}"


def measure_operations(sizes: Sequence[int], repeats: int, backend: str = "gloo") -> Iterator[Timing]:
    """Yield repeated timings of each operation. All ranks must call this, but only rank 0's timings are valid.

    - request: an 8-byte message, timed as half of a round trip between ranks 0 and 1.
    - point_to_point: a vector sent one way. It is acknowledged with a request, whose time is subtracted.
    - after_idle: the same for the largest vector, after the connection has been idle.
    - allreduce: timed from the moment when the last rank starts it.
    """
    device = _local_gpu() if backend == "nccl" else torch.device("cpu")
    workers = dist.get_world_size()
    request = torch.zeros(1, dtype=torch.float64, device=device)
    requests: list[float] = []
    for _ in range(repeats):
        requests.append(_round_trip_s(request, request) / 2)
        yield Timing("request", workers, 8, requests[-1])
    for size in sizes:
        vector = torch.zeros(max(1, size // 8), dtype=torch.float64, device=device)
        for _ in range(repeats):
            yield Timing("point_to_point", workers, vector.numel() * 8, _one_way_s(vector, request, requests))
    vector = torch.zeros(max(1, max(sizes) // 8), dtype=torch.float64, device=device)
    for _ in range(max(1, repeats // 4)):
        yield Timing("after_idle", workers, vector.numel() * 8, _one_way_s(vector, request, requests, IDLE_S))
    for size in sizes:
        vector = torch.zeros(max(1, size // 4), dtype=torch.float32, device=device)
        for _ in range(repeats):
            yield Timing("allreduce", workers, vector.numel() * 4, _all_reduce_s(vector))


def _round_trip_s(message: torch.Tensor, reply: torch.Tensor, idle_s: float = 0.0) -> float:
    """Return the time, in seconds, to send one tensor from rank 0 to rank 1 and receive another in reply.

    The timed round trip follows a warm-up round trip and a pause of `idle_s`.
    """
    rank = dist.get_rank()
    begun_s = 0.0
    for silence_s in (0.0, idle_s):
        if rank == 0:
            time.sleep(silence_s)
            begun_s = time.perf_counter()
            dist.send(message, 1)
            dist.recv(reply, 1)
        elif rank == 1:
            dist.recv(message, 0)
            dist.send(reply, 0)
        _synchronize(message)
    return time.perf_counter() - begun_s


def _one_way_s(vector: torch.Tensor, request: torch.Tensor, requests: list[float], idle_s: float = 0.0) -> float:
    """Return the one-way time of `vector` in seconds: a round trip, minus the median time of the reply."""
    return max(_round_trip_s(vector, request, idle_s) - median(requests), MIN_S)


def _all_reduce_s(vector: torch.Tensor) -> float:
    """Return the time of an all-reduce in seconds, from when the last rank starts: the minimum over all ranks."""
    dist.barrier()
    begun_s = time.perf_counter()
    dist.all_reduce(vector)
    _synchronize(vector)
    shortest = torch.tensor([time.perf_counter() - begun_s], dtype=torch.float64, device=vector.device)
    dist.all_reduce(shortest, op=dist.ReduceOp.MIN)
    return float(shortest)


def _local_gpu() -> torch.device:
    """Return the GPU of this rank. Raises InputError if it has none, because NCCL needs one for each rank."""
    rank = int(os.environ.get("LOCAL_RANK", 0))
    gpus = torch.cuda.device_count()
    if rank >= gpus:
        raise InputError(
            f"--backend nccl: local rank {rank} needs a separate GPU, but only {gpus} are visible; use gloo"
        )
    return torch.device("cuda", rank)


def _synchronize(vector: torch.Tensor) -> None:
    """Wait until a GPU has finished its work."""
    if vector.is_cuda:
        torch.cuda.synchronize(vector.device)


def _write(path: Path, rows: Sequence[Timing]) -> None:
    lines = [",".join(Timing._fields), *(f"{o},{w},{n},{s:.9g}" for o, w, n, s in rows)]
    write_text(path, "\n".join(lines) + "\n")


def _check_options(options: argparse.Namespace) -> None:
    if "RANK" not in os.environ or "WORLD_SIZE" not in os.environ:
        raise InputError("run it under torchrun: torchrun --nproc-per-node 4 -m gossim.measure --out times.csv")
    if int(os.environ["WORLD_SIZE"]) < 2:
        raise InputError("there is only one process, so there is nothing to measure; use --nproc-per-node 2 or more")
    if options.repeats < 1 or min(options.sizes) < 8:
        raise InputError("--repeats must be at least 1, and each of --sizes at least 8 bytes")
    if not options.out.parent.is_dir():
        raise InputError(f"--out {options.out}: there is no folder {options.out.parent}")
    require_suffix(options.out, ".csv")
    reject_special_file(options.out)


def size_bytes(text: str) -> int:
    """Parse a size such as `1000`, `1e3` or `1kB` as a number of bytes. Raises ValueError."""
    size = float(in_unit(text, "B"))
    if not size.is_integer():
        raise ValueError(text)
    return int(size)


def _build_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m gossim.measure", description=(__doc__ or "").partition("\n")[0])
    mode = parser.add_mutually_exclusive_group(required=True)
    mode.add_argument("--scenario", metavar="FILE", help="time the gradients of this scenario's model")
    mode.add_argument(
        "--out", type=Path, metavar="FILE", help="time the network, and write this CSV file for gossim calibrate"
    )
    parser.add_argument(
        "--sizes", type=size_bytes, nargs="+", default=list(SIZES), metavar="BYTES", help="the message sizes to measure"
    )
    parser.add_argument(
        "--batch-sizes",
        type=int,
        nargs="+",
        metavar="N",
        help="the batch sizes to time (default: six around the scenario's)",
    )
    parser.add_argument("--repeats", type=int, default=20, metavar="N", help="how often to repeat each measurement")
    parser.add_argument("--backend", choices=["gloo", "nccl"], default="gloo", help="the torch.distributed backend")
    return parser


if __name__ == "__main__":
    measure_cluster()
