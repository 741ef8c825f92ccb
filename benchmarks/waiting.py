"""What a user waits for, including imports and figures, beside a script: `python -m benchmarks.waiting`."""

from __future__ import annotations

import math
import subprocess
import sys
import time
from pathlib import Path
from tempfile import TemporaryDirectory

import numpy as np

TURNS = 3

SCRIPTS = {"straggler": "straggler_script.py", "course.yaml": "course_script.py"}
"""The scenarios of the first run and of the first exercise, each with the script that does the same."""


def waits_s(folder: str, *arguments: str) -> tuple[float, float]:
    """Return the wall time until a Python command names its overview, and until it ends."""
    command = [sys.executable, "-u", *arguments]
    began_s = time.perf_counter()
    named_s = math.nan
    with subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
        for line in process.stdout or ():
            if b"overview.png" in line:
                named_s = time.perf_counter() - began_s
    if process.returncode:
        raise subprocess.CalledProcessError(process.returncode, command)
    return named_s, time.perf_counter() - began_s


def print_table() -> None:
    print("| scenario | script, s | overview, s | end, s | overview / script | end / script |")
    for scenario, script in SCRIPTS.items():
        rows = []
        for _ in range(TURNS):
            with TemporaryDirectory() as folder:
                waits_s(folder, "-m", "gossim", "new", "course")
                _, script_s = waits_s(folder, str(Path(__file__).with_name(script)))
                named_s, ended_s = waits_s(folder, "-m", "gossim", "run", scenario)
            rows.append([script_s, named_s, ended_s, named_s / script_s, ended_s / script_s])
        print(f"| {scenario} |", *(f"{value:.1f} |" for value in np.median(rows, axis=0)), flush=True)


if __name__ == "__main__":
    print_table()
