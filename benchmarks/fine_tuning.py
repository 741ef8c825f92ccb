"""Time whole fine-tuning jobs beside plain scripts: `python -m benchmarks.fine_tuning [text] [images]`.

The jobs download their models. `text` needs transformers and peft, and `images` needs timm. Each process runs on one
thread. The targets for `text` are 1.35 times the script's processor time, 1.7 times its peak memory, and 20 MB on disk.
"""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

from benchmarks import fine_tuning_jobs


class Usage(NamedTuple):
    """The processor time of a process, its peak memory, and the size of the files that it has left."""

    seconds: float
    peak_bytes: int
    file_bytes: int


def measured(job: str, trainer: str) -> Usage:
    """Run a job with `gossim` or with the `script`, in a new process and an empty folder."""
    environment = os.environ | {"OMP_NUM_THREADS": "1"}
    with tempfile.TemporaryDirectory() as folder:
        process = subprocess.Popen(
            [sys.executable, fine_tuning_jobs.__file__, job, trainer], cwd=folder, env=environment
        )
        _, status, usage = os.wait4(process.pid, 0)
        if status:
            sys.exit(f"{job} has failed with {trainer}")
        file_bytes = sum(path.stat().st_size for path in Path(folder).rglob("*") if path.is_file())
    return Usage(usage.ru_utime + usage.ru_stime, usage.ru_maxrss * 1024, file_bytes)  # Linux counts in kilobytes


def main() -> None:
    for job in sys.argv[1:] or fine_tuning_jobs.JOBS:
        script = measured(job, "script")
        own = measured(job, "gossim")
        print(f"| {job} | processor time | peak memory | files |")
        for name, usage in {"plain script": script, "gossim": own}.items():
            sizes = f"{usage.peak_bytes / 1e9:.2f} GB | {usage.file_bytes / 1e6:.1f} MB"
            print(f"| {name} | {usage.seconds:.1f} s | {sizes} |")
        print(f"| ratio | {own.seconds / script.seconds:.2f} | {own.peak_bytes / script.peak_bytes:.2f} | |")


if __name__ == "__main__":
    main()
