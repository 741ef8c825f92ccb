"""Run the points of a sweep that are not done yet, on all cores."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from contextlib import closing, nullcontext
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pandas as pd

from ..errors import InputError, RunError
from ..estimates.limits import refuse_impossible_points
from ..files.one_call import one_call
from ..results import SweepResults
from ..scenario.cautions import log_warnings
from ..scenario.scenario import Scenario
from ..scenario.sweep import Point, Sweep
from ..scenario.yaml_file import read
from ..signals import undisturbed
from .away_points import ended_away
from .cores import cores
from .elsewhere import Elsewhere
from .identity import refuse_other_process
from .input_hashes import inputs
from .process_pool import prepare
from .progress import NoSweepProgress, SweepProgress
from .ray_cluster import reached, refuse_unusable
from .sweep_directory import SweepDirectory
from .sweep_points import PointTask, ended_tasks


@one_call()
def sweep(
    scenario: Sweep | Scenario | Mapping[str, Any] | str | Path,
    over: Mapping[str, list[Any]] | None = None,
    out: str | Path | None = None,
    *,
    jobs: int | None = None,
    force: bool = False,
    progress: SweepProgress | None = None,
    limits: bool = True,
    part: tuple[int, int] | None = None,
    cluster: str | Elsewhere | None = None,
) -> SweepResults:
    """Run a scenario at every point of its `sweep:`, or of the grid `over`.

    Points that are already done in `out` are not run again, unless a file that the scenario names, one of your modules
    or a version has changed. After Ctrl-C, finished points are kept.

    Args:
        scenario: A sweep, a scenario, or the path of a file.
        over: The values to try for each dotted key, instead of the scenario's `sweep:`.
        out: The sweep directory. If None, nothing is kept.
        jobs: How many points run at the same time; by default one per core.
        force: Whether to run all points again.
        progress: Called during the sweep.
        limits: Whether to refuse points that need more memory than this machine has, or more than some 10¹⁰ events.
        part: `(i, n)` runs part i of n of the points, numbered from 1, without figures. `gossim.runner.merge` joins the
            parts.
        cluster: `auto` or the address of a Ray cluster on which the points run, instead of processes here.

    Returns:
        The table, and in `errors` the error of each failed point by its `name`.

    Raises:
        ScenarioError: If a point is not a valid scenario. Nothing has run then.
        InputError: If `out` or an option cannot be used. Nothing has run then.
        RunError: If the figures cannot be written. The table is complete.
    """
    if isinstance(scenario, str | Path):
        data, source = read(scenario), str(scenario)
        described = Sweep.parse(data if over is None else {**data, "sweep": dict(over)}, source)
    elif isinstance(scenario, Scenario | Mapping):
        data = scenario.written() if isinstance(scenario, Scenario) else scenario
        described = Sweep.parse({**data, **({} if over is None else {"sweep": dict(over)})})
    else:
        described = scenario
    if described is not scenario:  # a given sweep has already shown its warnings
        log_warnings(described.warnings)
    if jobs is not None and (type(jobs) is not int or jobs < 1):
        raise InputError(f"jobs = {jobs}: must be a whole number >= 1")
    refuse_unusable(cluster, jobs)
    if part is not None and not (all(type(each) is int for each in part) and 1 <= part[0] <= part[1]):
        raise InputError(f"part = {part}: must be two whole numbers (i, n) with 1 <= i <= n")
    points = described.points if part is None else described.part(*part)
    if limits and points:
        refuse_impossible_points(points)
    with nullcontext(out) if out is not None else TemporaryDirectory(prefix="gossim-") as folder:
        store = SweepDirectory(Path(folder))
        with reached(cluster) as elsewhere, store.begin(described):
            where = elsewhere or jobs or cores()
            results = _run(described, points, store, where, (force, limits), progress or NoSweepProgress())
            if out is not None and part is None:
                draw(results, store)
    return results


def draw(results: SweepResults, store: SweepDirectory) -> None:
    """Write the figures of a sweep.

    Raises:
        RunError: If they cannot be written.
    """
    from ..plots.figure_files import write_figures

    try:
        write_figures(results.plot(), store.figures, home=store.figures)
    except InputError as error:
        raise RunError(f"the figures could not be written: {error}; the table is complete") from None


def _run(
    described: Sweep,
    points: Sequence[Point],
    store: SweepDirectory,
    where: int | Elsewhere,
    how: tuple[bool, bool],
    progress: SweepProgress,
) -> SweepResults:
    """Run the points that are not done, in `where` processes here or elsewhere.

    `how` says whether to run all points again, and whether to refuse those that do not fit into memory.
    """
    force, limits = how
    errors: dict[str, str] = {}
    todo: dict[str, PointTask] = {}
    table = _Table(described, store)
    for point in points:
        error = None if force else store.done(point)
        if error is None:
            todo[point.name] = PointTask(point.scenario.to_data(), str(store.run_directory(point).path), force, limits)
        else:
            table.rows[point.name] = store.rows(point, error)
            errors |= {point.name: error} if error else {}
    named = {point.name: point for point in points}
    if isinstance(where, int):
        where = min(where, len(todo) or 1)
        if where > 1:
            prepare(any(arm.problem for name in todo for arm in named[name].scenario.arms.values()))
    unchecked = isinstance(where, int) and where > 1
    progress.begin(len(points), len(table.rows))
    table.write()
    try:
        tasks = ended_tasks(todo, where) if isinstance(where, int) else ended_away(where, todo, named)
        with closing(tasks) as batches:
            for batch in batches:
                for name, error in batch.items():
                    unchecked = unchecked and not _is_checked(named[name], store)
                    table.rows[name] = store.rows(named[name], error)
                    errors |= {name: error} if error else {}
                    progress.point(named[name], error)
                table.write_if_due()
    finally:
        with undisturbed():
            written = table.write()
    return SweepResults(described, written, errors)


def _is_checked(point: Point, store: SweepDirectory) -> bool:
    """Return whether a point that another process ran used code of yours. Raises InputError if it is another here."""
    if not point.scenario.own_code():
        return False
    try:
        found = store.run_directory(point).manifest()["inputs"]
    except InputError:  # it could not start
        return False
    refuse_other_process(inputs(point.scenario), found)
    return True


class _Table:
    """The table of a sweep as it grows. It is written again and again, in at most a tenth of the time."""

    def __init__(self, sweep: Sweep, store: SweepDirectory):
        self.sweep, self.store = sweep, store
        self.rows: dict[str, list[dict[str, Any]]] = {}
        self.written = 0
        self.due_s = 0.0

    def write(self) -> pd.DataFrame:
        begun_s = time.monotonic()
        table = self.store.write(self.sweep, self.rows)
        self.written, ended_s = len(self.rows), time.monotonic()
        self.due_s = ended_s + 9 * (ended_s - begun_s)
        return table

    def write_if_due(self) -> None:
        if len(self.rows) > self.written and time.monotonic() >= self.due_s:
            self.write()
