"""Let a command fail at each of its changes to a directory in turn, and compare the result of repeating it.

The changes are intercepted at the functions of `os`, so nothing here relies on how gossim writes.
"""

from __future__ import annotations

import errno
import json
import os
import re
import shutil
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from matplotlib.figure import Figure

from gossim.base.files.atomic import RECORD
from gossim.base.files.written import is_as_written
from gossim.base.process import file_audit
from gossim.decide.advice.candidates import timing_totals
from gossim.decide.advice.selection import CandidateSelector
from gossim.decide.ranking.benchmarks import benchmarks_file
from gossim.tables.columns import OPTIONAL, TABLES
from support.commands import gossim_command
from support.rankings import keep_entrants

OUT = "out"

WALL_TIME_KEYS = ("started", "ended", "resumed")
"""The keys of a manifest that may differ between two executions of a command. No other byte may."""

CHANGES = ("open", "mkdir", "replace", "rename", "unlink", "rmdir")
"""The functions of `os` with which files and folders are created, completed and deleted."""

NOBODY = 65534


def shrink_commands(patch: pytest.MonkeyPatch, benchmark: dict) -> None:
    """Give commands empty figures, few candidates and short searches. A ranking has one benchmark with these sections.

    Growing tables are written once in between, whatever the time, so that a command always makes the same changes.
    """
    all_candidates = CandidateSelector.candidates
    known_totals = {}

    def figures(*_, **__):
        return {"overview": Figure(figsize=(0.1, 0.1))}

    def benchmarks():
        config = benchmarks_file()
        changes = {"repeats": 2, "until.gradient_steps": 16, "network.bandwidth_bytes_per_s": 1000}
        kept = {key: config["sizes"]["small"]["set"][key] for key in ("optimizer.learning_rate", "compute.time_s")}
        size = {"trial_seeds": 1, "set": kept | changes | {"target": {"train_loss": 0.5, "hold_probes": 3}}}
        only = {"benchmarks": {"even": {"set": {"title": "Equal workers"}}}, "images": {}}
        return config | {"shared": config["shared"] | benchmark, "sizes": {"small": size}} | only

    def candidates(*arguments):
        return {name: one for name, one in all_candidates(*arguments).items() if name in ("allreduce", "ddp", "alone")}

    def totals(*arguments, **options):  # these simulations write nothing
        key = repr((arguments, options))
        if key not in known_totals:
            known_totals[key] = timing_totals(*arguments, **options)
        return known_totals[key].copy()

    keep_entrants(patch, "local_sgd", "sync_best")
    for name, value in {
        "plots.draw": figures,
        "results.SweepResults.plot": figures,
        "decide.map.figure.draw_map": lambda *_: figures()["overview"],
        "report.page.charts": lambda _: [],
        "report.page.animation": lambda _: None,
        "report.page.get_plotlyjs": lambda: "",
        "runner.stored.task_store.WRITE_PAUSE_FACTOR": 1e9,
        "runner.stored.task_store.SHORT_S": 1e9,
        "runner.sweep.WRITE_PAUSE_FACTOR": 1e9,
        "runner.tuning.rounds.MAX_ROUNDS": 0,
        "runner.tuning.stages.RATE_SEEDS": 1,
        "scenario.controls.synchronous.SAMPLE_STEPS": 8,
        "scenario.controls.synchronous.BUCKET_COUNTS": (4,),
        "decide.ranking.rules.benchmarks_file": benchmarks,
        "decide.study.search.MAX_ROUNDS": 0,
        "plots.comparison.draw_comparison": lambda *_: figures()["overview"],
        "decide.ranking.page.draw_chart": lambda *_: figures()["overview"],
        "decide.advice.candidates.timing_totals": totals,
        "decide.advice.selection.CandidateSelector.candidates": candidates,
        "decide.advice.training.PILOT_ROUNDS": 8,
        "decide.advice.training.EVEN_PROBES": 2,
        "decide.advice.training.FACTORS": (1,),
        "decide.advice.training.PILOT_FACTORS": (1, 1e300),
    }.items():
        patch.setattr(f"gossim.{name}", value)


@contextmanager
def before_changes(out: Path, action: Callable[[str, Path], None]) -> Iterator[None]:
    """Call `action` with the name of the function and the path before each change within `out`. It may raise."""
    is_acting = False

    def watched(name: str):
        real = getattr(os, name)

        def change(*arguments, **options):
            nonlocal is_acting
            path = Path(os.fsdecode(arguments[1 if name in ("replace", "rename") else 0])).absolute()
            is_inside = path.is_relative_to(out) or options.get("dir_fd") is not None  # as `shutil.rmtree` deletes
            has_effect = {"open": lambda: arguments[1] & os.O_CREAT, "mkdir": lambda: not path.exists()}
            if is_inside and not is_acting and has_effect.get(name, lambda: True)():
                is_acting = True
                try:
                    action(name, path)
                finally:
                    is_acting = False
            return real(*arguments, **options)

        return change

    with pytest.MonkeyPatch.context() as patch:
        # gossim takes the files that pass through `change` for inputs of a user's code. Later tests must not get them.
        patch.setattr(file_audit, "_read", file_audit._read.copy())
        patch.setattr(file_audit, "_written", file_audit._written.copy())

        for name in CHANGES:
            patch.setattr(os, name, watched(name))
        yield


def contents(out: Path) -> dict[str, bytes | None]:
    """Return the bytes of each file, and None for each folder, by relative path and without the wall times."""
    found: dict[str, bytes | None] = {}
    for path in sorted(out.rglob("*")):
        content = None if path.is_dir() else path.read_bytes()
        if content and path.name == "manifest.json":
            kept = {key: value for key, value in json.loads(content).items() if key not in WALL_TIME_KEYS}
            content = json.dumps(kept).encode()
        if path.name == RECORD:  # it also has the figures of partial results, so only its verdicts count
            content = repr(sorted(file.name for file in path.parent.iterdir() if is_as_written(file))).encode()
        found[path.relative_to(out).as_posix()] = content
    return found


def differences(one: dict[str, bytes | None], other: dict[str, bytes | None]) -> list[str]:
    return [name for name in sorted({*one, *other}) if one.get(name, "absent") != other.get(name, "absent")]


class Command:
    """A command that writes to the directory `out` in `folder`, always starting from what that holds now.

    Attributes:
        changes: The function and the path of each change that the undisturbed command makes.
        expected: The `contents` after the undisturbed command.
        status: Its exit status.
    """

    def __init__(self, folder: Path, *arguments: object):
        self.folder = folder
        self.out = folder / OUT
        self.arguments = (*arguments, "--out", OUT, "--jobs", 1, "--quiet")
        self.start = Path(tempfile.mkdtemp(dir=folder), OUT)
        _copy(self.out, self.start)
        self.changes: list[tuple[str, Path]] = []
        with before_changes(self.out, lambda *change: self.changes.append(change)):
            done = self.run()
        self.status = done.returncode
        self.errors = done.stderr
        self.expected = contents(self.out)

    def run(self):
        return gossim_command(*self.arguments, cwd=self.folder)

    def reset(self) -> None:
        _copy(self.start, self.out)

    def files_not_renamed(self) -> list[str]:
        """Return the files that did not get their name by an atomic rename, of themselves or of their folder."""
        renamed = {path for name, path in self.changes if name in ("replace", "rename")}
        files = [self.out / name for name, content in self.expected.items() if content is not None]
        files = [file for file in files if file.name != RECORD]  # a line that is cut off does no harm
        return [str(file) for file in files if renamed.isdisjoint([file, *file.parents])]

    def writes(self) -> list[int]:
        """Return the indices of the changes, except creating the temporary file of any run's table but its first.

        All tables of a run are written before any replaces its file, so these failures leave the same directory.
        """
        same = tuple(f".{name}-" for name in {*TABLES, *OPTIONAL} - {"probes"})
        return [n for n, (name, path) in enumerate(self.changes) if not (name == "open" and path.name.startswith(same))]

    def distinct_writes(self) -> list[int]:
        """Return the first and the last of the `writes` of each kind, such as the manifests of many runs."""
        by_kind: dict[tuple[str, int, str], list[int]] = {}
        for number in self.writes():
            change, path = self.changes[number]
            stem = re.split(r"[\d-]", path.name)[0]
            by_kind.setdefault((change, len(path.parts), stem), []).append(number)
        return sorted({number for numbers in by_kind.values() for number in (numbers[0], numbers[-1])})

    def fail_at(self, number: int, how: str) -> None:
        """Run the command with a failure at its change `number`, check what it reports, and check its repetition.

        Args:
            number: The index of the change.
            how: `once` fails only this change, and `full` also all later ones except deletions. `killed` leaves the
                directory as it is before this change.
        """
        self.reset()
        killed = self.start.with_name("killed")
        seen: list[tuple[str, Path]] = []

        def act(name: str, path: Path) -> None:
            seen.append((name, path))
            is_due = len(seen) == number + 1
            if is_due and how == "killed":
                _copy(self.out, killed)
            if is_due or (how != "once" and len(seen) > number and name not in ("unlink", "rmdir")):
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

        with before_changes(self.out, act):
            done = self.run()
        where = f"{how} at change {number}, {seen[number : number + 1]}"
        assert len(seen) > number, where
        if how == "killed":
            _copy(killed, self.out)
        else:
            self._check_report(done, os.strerror(errno.ENOSPC), where)
        self.check_repetition(where)

    def fail_above(self, size_bytes: int) -> None:
        """Like `fail_at`, but the operating system stops each write in the middle if the file gets too large."""
        import resource

        self.reset()
        limits = resource.getrlimit(resource.RLIMIT_FSIZE)
        resource.setrlimit(resource.RLIMIT_FSIZE, (size_bytes, limits[1]))
        try:
            done = self.run()
        finally:
            resource.setrlimit(resource.RLIMIT_FSIZE, limits)
        self._check_report(done, os.strerror(errno.EFBIG), f"above {size_bytes} bytes")
        self.check_repetition(f"above {size_bytes} bytes")

    def _check_report(self, done, cause: str, where: str) -> None:
        """Check that the command has named the directory and the cause, unless it has written all results anyway."""
        told = " ".join(done.stderr.split())
        if done.returncode == self.status and (not self.status or cause not in told):
            lost = [name for name in differences(contents(self.out), self.expected) if not name.endswith(".lock")]
            assert not lost, f"{where}: reported no failure, but {lost} differ"
            return
        assert done.returncode in (1, 2), f"{where}: {told}"
        assert re.search(f"{OUT}\\S*: cannot be \\w+: .*{cause}", told), f"{where}: {told}"
        assert "[Errno" not in told, f"{where}: {told}"

    def check_repetition(self, where: str = "") -> None:
        done = self.run()
        assert done.returncode == self.status, f"{where}: {done.stderr}"
        assert differences(contents(self.out), self.expected) == [], where


def _copy(source: Path, target: Path) -> None:
    shutil.rmtree(target, ignore_errors=True)
    if source.exists():
        shutil.copytree(source, target)


@contextmanager
def read_only(folder: Path, home: Path) -> Iterator[None]:
    """Make `folder` read-only. Permissions do not bind root, who therefore acts as an ordinary owner of `home`."""
    is_root = os.geteuid() == 0
    folder.chmod(0o555)
    if is_root:
        for path in (home, *home.rglob("*")):
            os.chown(path, NOBODY, -1)
        os.seteuid(NOBODY)
    try:
        yield
    finally:
        if is_root:
            os.seteuid(0)
        folder.chmod(0o755)
