"""Run the slow cases that a release must pass, in parts: `make release-check`.

Each folder of tests is a part, and runs in one process, because a single long file would leave other processes idle.

A folder that has passed at the present commit is not run again, unless the checkout has uncommitted changes. Neither is
it after a commit that only changes the tests of other folders, so repairing a test repeats one part.
"""

from __future__ import annotations

import hashlib
import os
import subprocess
import sys
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Annotated, NamedTuple
from xml.etree import ElementTree

import typer

MARKERS = "slow and release and not installs"

RECORDS = Path("runs", "release-check")
"""It has pytest's report of each part that has passed."""

NO_TESTS = 5
"""The exit status of pytest if a part has no such case."""


def git(*arguments: str) -> str:
    return subprocess.check_output(["git", *arguments], encoding="utf-8").strip()


def parts_in(root: Path) -> dict[Path, list[Path]]:
    """Return the test files below a path, by their folder."""
    parts: dict[Path, list[Path]] = {}
    for file in sorted(root.rglob("test_*.py")):
        parts.setdefault(file.parent, []).append(file)
    return parts


def record_of(folder: Path) -> Path:
    """Return the place of a part's report. It depends on all committed files, except the tests of other folders."""
    digest = hashlib.sha256()
    for line in git("ls-tree", "-r", "HEAD").splitlines():
        file = Path(line.partition("\t")[2])
        if file.parent == folder or not file.match("test_*.py"):
            digest.update(line.encode())
    return RECORDS / f"{'-'.join(folder.parts)}-{digest.hexdigest()[:12]}.xml"


def outcomes(report: Path) -> Counter[str]:
    """Count the cases in a report of pytest. It writes none if it cannot start."""
    counts: Counter[str] = Counter()
    if not report.exists():
        return counts
    for suite in ElementTree.parse(report).iter("testsuite"):
        failed = int(suite.attrib["failures"]) + int(suite.attrib["errors"])
        skipped = int(suite.attrib["skipped"])
        counts.update(passed=int(suite.attrib["tests"]) - failed - skipped, failed=failed, skipped=skipped)
    return counts


class Part(NamedTuple):
    """The result of one folder."""

    folder: Path
    holds: bool
    counts: Counter[str]


def check_part(folder: Path, files: list[Path], is_clean: bool) -> Part:
    """Run the cases of a folder unless they have passed, and print pytest's output when they end."""
    record = record_of(folder)
    if is_clean and record.exists():
        print(f"{folder}: has passed with these files", flush=True)
        return Part(folder, True, outcomes(record))

    with TemporaryDirectory() as scratch:
        report = Path(scratch, "report.xml")
        command = [sys.executable, "-m", "pytest", "-ra", "-m", MARKERS, f"--junitxml={report}", *map(str, files)]
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        print(f"{folder}:\n{done.stdout}", flush=True)

        holds = done.returncode in (0, NO_TESTS)
        if holds and is_clean:
            record.parent.mkdir(parents=True, exist_ok=True)
            record.with_suffix(".new").write_bytes(report.read_bytes())
            record.with_suffix(".new").replace(record)
        return Part(folder, holds, outcomes(report))


def main(
    root: Annotated[Path, typer.Argument(help="The folder whose tests to run.")] = Path("tests"),
    jobs: Annotated[str, typer.Option(help="The number of parts that run at once, or auto.")] = "auto",
) -> None:
    """Run the parts that have not passed yet, and print one line for all of them."""
    parts = parts_in(Path(os.path.relpath(root)))
    if not parts:
        sys.exit(f"{root}: is not a folder with tests")
    commit = git("rev-parse", "--short=12", "HEAD")
    is_clean = not git("status", "--porcelain")

    processes = os.cpu_count() if jobs == "auto" else max(1, int(jobs))
    with ThreadPoolExecutor(processes) as pool:
        results = list(pool.map(partial(check_part, is_clean=is_clean), parts, parts.values()))
    counts = sum((part.counts for part in results), Counter[str]())
    failed = [str(part.folder) for part in results if not part.holds]

    checked = commit if is_clean else f"{commit} with changes"
    cases = f"{counts['passed']} passed, {counts['failed']} failed, {counts['skipped']} skipped"
    to_repeat = f"; to repeat: {', '.join(failed)}" if failed else ""
    print(f"{root} at {checked}: {len(parts) - len(failed)} of {len(parts)} parts hold; {cases}{to_repeat}")
    sys.exit(bool(failed))


if __name__ == "__main__":
    typer.run(main)
