"""The time from the call of `gossim.run` until the first step of a custom model, on one core of a CPU.

    python -m benchmarks.start [CHECKOUT ...]    by default this checkout

Each measurement has its own process, and leaves out the import of PyTorch. It also counts the calls of the factory.
"""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
import time
from contextlib import suppress
from pathlib import Path
from typing import Any
from unittest.mock import patch

ROOT = Path(__file__).parents[1]

TEXT = {"vocabulary": 8192, "length": 128}
PROBLEMS: dict[str, dict[str, Any]] = {
    "ResNet-14": {
        "model": {"name": "networks:resnet", "stages": 3},
        "data": {"name": "networks:images", "channels": 3, "side": 32},
        "batch_size": 32,
    },
    "transformer, 29M": {
        "model": {"name": "networks:Decoder", "layers": 8, "width": 512, **TEXT},
        "data": {"name": "networks:tokens", **TEXT},
        "batch_size": 8,
    },
}


class Started(BaseException):
    """Ends a run at its first step."""


def measure(name: str, out: str | None) -> str:
    """Start a run with the gossim that this process imports, and return its cell of the table."""
    import torch  # noqa: F401

    import gossim
    from gossim.numeric.planes import TrainingPlane
    from gossim.problems.models._factory import Factory

    scenario = {
        "workers": 4,
        "repeats": 1,
        "until": {"steps": 4},
        "problem": PROBLEMS[name],
        "optimizer": {"learning_rate": 0.01, "momentum": 0.9},
        "arms": ["allreduce"],
    }
    with (
        patch.object(Factory, "network", autospec=True, side_effect=Factory.network) as factory,
        patch.object(TrainingPlane, "run", side_effect=Started),
        suppress(Started),
    ):
        begun_s = time.perf_counter()
        gossim.run(scenario, out, device="cpu", quiet=True, jobs=1)
    return f"{time.perf_counter() - begun_s:.1f} s, {factory.call_count} builds"


def measured_in(checkout: Path, name: str, is_stored: bool) -> str:
    environment = os.environ | {"PYTHONPATH": str(checkout), "OMP_NUM_THREADS": "1"}
    with tempfile.TemporaryDirectory() as folder:
        out = str(Path(folder, "run")) if is_stored else ""
        command = [sys.executable, __file__, "--measure", name, out]
        return subprocess.run(command, env=environment, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


def main() -> None:
    if sys.argv[1:2] == ["--measure"]:
        print(measure(sys.argv[2], sys.argv[3] or None))
        return

    print("| model | checkout | without a directory | with one |")
    print("|---|---|--:|--:|")
    for name in PROBLEMS:
        for checkout in [Path(path).resolve() for path in sys.argv[1:]] or [ROOT]:
            cells = [measured_in(checkout, name, is_stored) for is_stored in (False, True)]
            print(f"| {name} | {checkout.name} | {' | '.join(cells)} |", flush=True)


if __name__ == "__main__":
    main()
