"""Compare a simulation in one process with the same in two processes of torchrun: `python -m benchmarks.split`.

The simulation is `gosgd_cnn` with 32 workers. The first table counts what the processes send each other; `python -m
benchmarks.split counts` prints only that. Then both are timed in turns, with one thread per process, without imports
and preparations. Nothing else should use the cores meanwhile.
"""

from __future__ import annotations

import os
import statistics
import subprocess
import sys
import time
from typing import Any

import torch
import torch.distributed as dist
from rich.console import Console
from rich.table import Table

from benchmarks.arms import arm_of
from gossim.numeric.partitioning import Division
from gossim.numeric.planes import TrainingFactory
from gossim.runner.backends.torchrun import ProcessGroup
from gossim.scenario.arm import Arm
from gossim.scenario.derived import message_bytes, parameter_bytes, steps_limit, window_size
from gossim.tables.probe_rows import Observations
from gossim.timing.world import World

WORKERS, STEPS, REPETITIONS = 32, 20, 2
CNN = {"model": {"name": "gosgd_cnn"}, "data": {"name": "mnist5k"}, "batch_size": 20}
ARMS: dict[str, dict[str, Any]] = {
    "gosgd_push, p = 0.02": {},
    "gosgd_push, p = 0.4": {"algorithm": {"name": "gosgd_push", "push_probability": 0.4}},
    "dpsgd, ring": {"algorithm": {"name": "dpsgd"}, "topology": {"name": "ring"}},
    "local_sgd, period 10": {"algorithm": {"name": "local_sgd", "period": 10}},
    "allreduce": {"algorithm": {"name": "allreduce"}},
}


def arm_with(arm: dict[str, Any], steps: int) -> Arm:
    """Return an arm in which each worker takes about `steps` steps."""
    return arm_of(CNN, WORKERS, {"gradient_steps": WORKERS * steps}, **arm)


def windows(arm: Arm) -> Any:
    world = World(arm, arm.algorithm, 0, message_bytes(arm), steps_limit(arm))
    return world.event_loop(*window_size(arm.workers, parameter_bytes(arm)))


def counted(arm: Arm, ranks: int) -> tuple[float, float, int]:
    """Return the megabytes and messages between processes per 100 gradients, and the most rows that a process holds."""
    division, sent, messages = Division(arm.workers, ranks), 0, 0
    for window in windows(arm):
        division.divide(window)
        sent += sum(len(transfer.source_slots) for transfer in division.transfers.values())
        messages += len(division.transfers)
    hundreds = (steps_limit(arm) or 0) / 100
    return sent * parameter_bytes(arm) / 1e6 / hundreds, messages / hundreds, max(b.slots for b in division.slot_tables)


def simulate(arm: Arm, exchange: ProcessGroup | None) -> float:
    """Return the seconds from the first window to the end, including probes."""
    plane = TrainingFactory({"arm": arm}, "batched", None, exchange).plane(arm, 0, Observations("arm", 0))
    if exchange:
        exchange.all(None)  # so that all processes begin together
    began = time.perf_counter()
    with plane.run_context():
        for window in windows(arm):
            plane.run(window)
    return time.perf_counter() - began


def measured_s(ranks: int) -> float:
    """Return the same for `ranks` processes of torchrun."""
    torchrun = [sys.executable, "-m", "torch.distributed.run", "--nproc-per-node", str(ranks)]
    environment = {**os.environ, "OMP_NUM_THREADS": "1"}
    command = [*torchrun, "-m", "benchmarks.split"]
    return float(subprocess.run(command, check=True, capture_output=True, text=True, env=environment).stdout)


def take_part() -> None:
    """Run the part of one process of torchrun. The first process prints the seconds."""
    torch.set_num_threads(1)
    store, rank, ranks = next(iter(dist.rendezvous("env://")))
    seconds = simulate(arm_with({}, STEPS), ProcessGroup(store, rank, ranks) if ranks > 1 else None)
    if rank == 0:
        print(seconds)


def main() -> None:
    table = Table("algorithm", "processes", "MB between them\nper 100 gradients", "messages", "most rows\nof a process")
    for name, sections in ARMS.items():
        arm = arm_with(sections, 100)
        for ranks in (1, 2, 4):
            megabytes, messages, rows = counted(arm, ranks)
            table.add_row(name if ranks == 1 else "", f"{ranks}", f"{megabytes:.0f}", f"{messages:.1f}", f"{rows}")
    Console(width=110).print(table)
    if "counts" in sys.argv:
        return
    pairs = [(measured_s(1), measured_s(2)) for _ in range(REPETITIONS)]
    for one_s, two_s in pairs:
        print(f"one process {one_s:.1f} s, two {two_s:.1f} s: {one_s / two_s:.2f} times as fast")
    print(f"median {statistics.median(one_s / two_s for one_s, two_s in pairs):.2f}")


if __name__ == "__main__":
    take_part() if "TORCHELASTIC_RUN_ID" in os.environ else main()
