"""Time plain averaging with both executors, in new processes, so that the import of torch counts.

python -m benchmarks.executors
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
from typing import Any

import gossim
from gossim.runner.executor_choice import is_faster_in_numpy

CLUSTER = {"compute": {"time_s": 0.1}, "network": {"latency_s": 0.001}}

SIZES = {
    "gosgd_push": [
        (8, 200_000),
        (128, 200_000),
        (1000, 100_000),
        (1000, 200_000),
        (10_000, 100_000),
        (10_000, 200_000),
    ],
    "gosgd_pull": [(128, 200_000), (1000, 100_000), (1000, 200_000)],
    "dpsgd": [(8, 400_000), (1000, 4_000_000), (10_000, 4_000_000)],
}
"""The workers and their total steps. D-PSGD has no cluster, so it runs in lockstep."""

SCRIPT = "import gossim, json, sys; gossim.run(json.loads(sys.argv[1]), executor=sys.argv[2], quiet=True)"


def processor_s(scenario: dict[str, Any], executor: str) -> float:
    before = os.times()
    command = [sys.executable, "-c", SCRIPT, json.dumps(scenario), executor]
    subprocess.run(command, check=True, env=os.environ | {"OMP_NUM_THREADS": "1"})
    after = os.times()
    return after.children_user + after.children_system - before.children_user - before.children_system


def main() -> None:
    print("| algorithm | workers | steps | NumPy [s] | PyTorch [s] | choice | choice / other |")
    print("|---|--:|--:|--:|--:|---|--:|")
    for algorithm, sizes in SIZES.items():
        for workers, steps in sizes:
            scenario = {"workers": workers, "until": {"steps": steps // workers}, "problem": "average"}
            scenario |= {"arms": [algorithm]} | ({"topology": "ring"} if algorithm == "dpsgd" else CLUSTER)
            numpy_s = processor_s(scenario, "numpy")
            torch_s = processor_s(scenario, "batched")

            is_numpy = is_faster_in_numpy(gossim.load(scenario))
            choice = "NumPy" if is_numpy else "PyTorch"
            ratio = numpy_s / torch_s if is_numpy else torch_s / numpy_s
            cells = f"{workers:,} | {steps:,} | {numpy_s:.1f} | {torch_s:.1f} | {choice} | {ratio:.2f}"
            print(f"| `{algorithm}` | {cells} |", flush=True)


if __name__ == "__main__":
    main()
