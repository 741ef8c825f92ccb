"""Let the gossim of several checkouts take turns at the work of `benchmarks.work`."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from benchmarks import work


def serving(checkout: Path, command: Sequence[str] = (work.__file__,)) -> subprocess.Popen[str]:
    """Start a process that does the work with the gossim of a checkout."""
    environment = os.environ | {"PYTHONPATH": str(checkout), "OMP_NUM_THREADS": "1"}
    return subprocess.Popen(
        [sys.executable, *command], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=environment
    )


def simulated_per_s(process: Any, name: str) -> float:
    print(name, file=process.stdin, flush=True)
    return float(process.stdout.readline())
