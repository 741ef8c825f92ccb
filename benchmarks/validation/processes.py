"""Compare gossim with real, local processes. Measurements of the same processes calibrate its network.

On a single machine, links are copies in memory, and an all-reduce of four processes uses them in a different way than a
single message does. So messages and collectives have separate `network` sections, which are the same for all cases and
seeds.
"""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from statistics import mean, median
from typing import Any

from gossim.cluster.calibration import fit, network_section
from gossim.cluster.collectives.standard import COLLECTIVES
from gossim.readers.network.message_times import read_times

from .cases import CASES, ROUNDS, SEEDS, UNTIL_S, WORKERS, arm_for
from .recorded import ROOT
from .row import TOTAL, WAITING, Row
from .simulation import in_rounds, in_time

LONGEST_S = 300.0
QUANTITIES = {"steps": TOTAL, "sent": TOTAL, "total": TOTAL, "alpha": TOTAL}
"""The quantities with the goal of totals. All others have that of waiting times and staleness."""


def rows() -> Iterator[Row]:
    """Run the processes, and then yield every comparison for each case and seed."""
    with tempfile.TemporaryDirectory() as folder:
        run_workers(Path(folder))
        ranks = [json.loads((Path(folder) / f"{rank}.json").read_text()) for rank in range(WORKERS)]
        times = read_times(str(Path(folder) / "times.csv")).content
    of_messages = {case: seconds for case, seconds in times.items() if case.operation != "allreduce"}
    of_collectives = {case: seconds for case, seconds in times.items() if case.operation == "allreduce"}
    messages = network_section(fit(of_messages))
    collectives = network_section(fit(of_collectives, COLLECTIVES["gloo"](name="gloo")))
    for name in CASES:
        for seed in SEEDS:
            seen = [rank[f"{name}/{seed}"] for rank in ranks]
            arm = arm_for(name, collectives if name in ROUNDS else messages)
            real = of_rounds(seen) if name in ROUNDS else of_pairs(seen, name == "pull")
            found = in_rounds(arm, seed, ROUNDS[name]) if name in ROUNDS else in_time(arm, seed)
            for quantity, value in real.items():
                goal = QUANTITIES.get(quantity, WAITING)
                yield Row("local processes", f"{name}, seed {seed}", quantity, value, found[quantity], goal)


def run_workers(folder: Path) -> None:
    """Run the processes until they end. If anything fails, they are stopped.

    Raises:
        RuntimeError: If they fail. The message has their output.
    """
    run = [sys.executable, "-m", "torch.distributed.run", "--nproc-per-node", str(WORKERS)]
    command = [*run, "-m", "benchmarks.validation.worker", "--out", str(folder)]
    environment = {**os.environ, "OMP_NUM_THREADS": "1", "PYTHONPATH": os.pathsep.join([str(ROOT), *sys.path])}
    pipes: Any = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
    process = subprocess.Popen(command, cwd=ROOT, env=environment, start_new_session=True, **pipes)
    try:
        printed, _ = process.communicate(timeout=LONGEST_S)
    finally:
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGTERM)  # torchrun then ends its processes, which are in other sessions
            try:
                process.wait(10)
            except subprocess.TimeoutExpired:
                os.killpg(process.pid, signal.SIGKILL)
    if process.returncode:
        raise RuntimeError(f"the processes ended with status {process.returncode}:\n{printed[-4000:]}")


def of_rounds(seen: list[dict[str, Any]]) -> dict[str, float]:
    """Return the quantities of an algorithm with rounds, from the records of all ranks."""
    total_s = max(rank["ended"][-1] for rank in seen)
    rounds = range(len(seen[0]["ended"]))
    over = [max(rank["ended"][k] for rank in seen) - max(rank["arrived"][k] for rank in seen) for k in rounds]
    waiting = [1 - rank["computing_s"] / total_s for rank in seen]
    return {"total": total_s, "coll": median(over), "wait": mean(waiting[:-1]), "wait_slow": waiting[-1]}


def of_pairs(seen: list[dict[str, Any]], pulls: bool) -> dict[str, float]:
    """Return the quantities of push or pull, from the records of all ranks. With push, there is no waiting time."""
    waiting = [1 - rank["computing_s"] / UNTIL_S for rank in seen]
    ages = [age for rank in seen for age in rank["ages"]]
    found = {name: float(sum(rank[name] for rank in seen)) for name in ("steps", "sent", "alpha")}
    return {**found, "stale_s": mean(ages), **({"wait": mean(waiting[:-1])} if pulls else {})}
