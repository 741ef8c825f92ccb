"""Run the slow cases that a release must pass, one folder of tests at a time: `make release-check`.

A folder that has passed at the present commit is not run again, unless the checkout has uncommitted changes. Neither is
it after a commit that only changes the tests of other folders, so repairing a test repeats one part.
"""

from __future__ import annotations

import hashlib
import os
import subprocess
import sys
from collections import Counter
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Annotated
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


def run_part(files: list[Path], report: Path, jobs: str) -> bool:
    """Run the cases of some files, write pytest's report, and return whether they have passed."""
    options = ["-n", jobs, "--dist", "loadfile", "-ra", "-m", MARKERS, f"--junitxml={report}"]
    return subprocess.run([sys.executable, "-m", "pytest", *options, *files], check=False).returncode in (0, NO_TESTS)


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


def main(
    root: Annotated[Path, typer.Argument(help="The folder whose tests to run.")] = Path("tests"),
    jobs: Annotated[str, typer.Option(help="The number of processes, or auto.")] = "auto",
) -> None:
    """Run the parts that have not passed yet, and print one line for all of them."""
    parts = parts_in(Path(os.path.relpath(root)))
    if not parts:
        sys.exit(f"{root}: is not a folder with tests")
    commit = git("rev-parse", "--short=12", "HEAD")
    is_clean = not git("status", "--porcelain")

    counts: Counter[str] = Counter()
    failed = []
    for folder, files in parts.items():
        record = record_of(folder)
        if is_clean and record.exists():
            print(f"{folder}: has passed with these files", flush=True)
            counts += outcomes(record)
            continue

        print(f"{folder}:", flush=True)
        with TemporaryDirectory() as scratch:
            report = Path(scratch, "report.xml")
            if not run_part(files, report, jobs):
                failed.append(str(folder))
            elif is_clean:
                record.parent.mkdir(parents=True, exist_ok=True)
                record.with_suffix(".new").write_bytes(report.read_bytes())
                record.with_suffix(".new").replace(record)
            counts += outcomes(report)

    checked = commit if is_clean else f"{commit} with changes"
    cases = f"{counts['passed']} passed, {counts['failed']} failed, {counts['skipped']} skipped"
    to_repeat = f"; to repeat: {', '.join(failed)}" if failed else ""
    print(f"{root} at {checked}: {len(parts) - len(failed)} of {len(parts)} parts hold; {cases}{to_repeat}")
    sys.exit(bool(failed))


if __name__ == "__main__":
    typer.run(main)
