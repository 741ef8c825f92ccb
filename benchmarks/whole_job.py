"""Time whole jobs with default settings beside plain scripts: `python -m benchmarks.whole_job [JOB ...]`.

Each runs in a new process on one thread, so the processor times include the imports. They take turns, and the table has
the medians of their ratios. `--times 5` makes the jobs five times as long.
"""

from __future__ import annotations

import argparse
import os
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from statistics import median
from typing import NamedTuple

import yaml

from benchmarks.jobs import JOBS, built, scenario_of

ROOT = Path(__file__).parents[1]

PROGRAMS = {
    "script": "from benchmarks.job_script import with_script; with_script(job)",
    "gossim": "import gossim; print(gossim.run(jobs.scenario_of(job), jobs=1, figures=False))",
}


class Usage(NamedTuple):
    seconds: float
    peak_bytes: int


def command_of(name: str, trainer: str, times: int, folder: Path) -> list[str]:
    """Return the arguments of Python. For gossim's command line, this writes a scenario file."""
    if (name, trainer) != ("sensors", "gossim"):
        return ["-c", f"from benchmarks import jobs; job = jobs.built({name!r}, {times}); {PROGRAMS[trainer]}"]

    problem = {"model": "benchmarks.jobs:Recurrent", "data": "benchmarks.jobs:sensor_loaders"}
    (folder / "job.yaml").write_text(yaml.safe_dump(scenario_of(built(name, times)) | {"problem": problem}), "utf-8")
    return ["-m", "gossim", "run", "job.yaml", "--jobs", "1"]


def measured(name: str, trainer: str, times: int) -> Usage:
    """Run a job with `gossim` or with the `script`, in a new process and an empty folder."""
    search_path = os.pathsep.join(filter(None, [os.environ.get("PYTHONPATH"), str(ROOT)]))
    environment = os.environ | {"OMP_NUM_THREADS": "1", "PYTHONPATH": search_path}
    with tempfile.TemporaryDirectory() as folder:
        command = [sys.executable, *command_of(name, trainer, times, Path(folder))]
        process = subprocess.Popen(command, cwd=folder, env=environment, stdout=sys.stderr)
        _, status, usage = os.wait4(process.pid, 0)
    if status:
        sys.exit(f"{name} has failed with {trainer}")
    return Usage(usage.ru_utime + usage.ru_stime, usage.ru_maxrss * 1024)  # Linux counts in kilobytes


def print_table(names: Sequence[str] = (), times: int = 1, turns: int = 3) -> None:
    print("| job | script, s | time / script's | memory / script's |")
    for name in names or JOBS:
        pairs = [(measured(name, "script", times), measured(name, "gossim", times)) for _ in range(turns)]
        script_s = median(script.seconds for script, _ in pairs)
        time = median(own.seconds / script.seconds for script, own in pairs)
        memory = median(own.peak_bytes / script.peak_bytes for script, own in pairs)
        print(f"| `{name}` | {script_s:.1f} | {time:.2f} | {memory:.2f} |", flush=True)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("jobs", nargs="*", metavar="JOB", help=f"by default all: {', '.join(JOBS)}")
    parser.add_argument("--times", type=int, default=1)
    parser.add_argument("--turns", type=int, default=3)
    options = parser.parse_args()
    print_table(options.jobs, options.times, options.turns)
