"""Map which of gossip, local SGD and well-run synchronous SGD is soonest, over a grid of scenario values.

Each cell is the scenario with other values of some keys. Trial seeds choose the best setting of each family, and other
seeds decide between the families. Cells do not depend on each other, so a grid can be extended.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import FIRST_COMPLETED, BrokenExecutor, Future, wait
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import pandas as pd

from ...errors import InputError, ProcessLost
from ...estimates.limits import require_feasible
from ...files.atomic import delete, delete_drafts, make_folder, write_text
from ...files.guards import path_errors, reject_symlinks, require_replaceable, require_writable
from ...files.lock import locked
from ...formatting import listed
from ...problems.scoring.metrics import part_of
from ...process.call_cache import one_call
from ...runner.plan import plan_run
from ...runner.progress import NoProgress
from ...runner.scheduler import POLL_S, PROCESS_DIED, open_backend
from ...runner.simulate import Job
from ...runner.task import Resources, Task
from ...runner.tuning.pruning import IDENTITY_KEYS
from ...runner.tuning.search import trial_criteria
from ...scenario.scenario import Scenario
from ...tables.frames import escape_formulas
from ...tables.run_directory import TRIALS
from . import rules_0_3
from .contest import Contest, cell_row
from .entrants import Entrants, entrants_of
from .grid import ALONE, FACTORS, SLOWDOWN, Cell, Grid, cell_scenario, cell_sections, default_grid, without_slowdown
from .record import RECORD, Record, Unfinished, read_record
from .stored_run import store_run
from .words import place_words

TABLE = "map.csv"

Outcome = tuple[dict[str, Any], list[str]]
"""The row of a cell, and its warnings."""


class Work(NamedTuple):
    """What an unfinished cell needs, and the number of `jobs` that the machine allows for cells like it."""

    cell: Cell
    task: Task
    entrants: Entrants
    record: Record
    jobs: int


class Ended(NamedTuple):
    """The end of the work on a cell, with the exception that stopped it, if any."""

    raised: BaseException | None = None


def soonest_map(
    scenario: Scenario,
    out: Path,
    *,
    factors: Sequence[float] = FACTORS,
    bandwidths: Sequence[float] = (),
    **options: Any,
) -> tuple[pd.DataFrame, list[str]]:
    """Like `map_of_grid`, for the `default_grid` with these slowdowns and bandwidths in bytes per second."""
    return map_of_grid(scenario, out, default_grid(scenario, factors, bandwidths), **options)


@one_call()
def map_of_grid(
    scenario: Scenario,
    out: Path,
    grid: Grid,
    *,
    seeds: int = 10,
    force: bool = False,
    limits: bool = True,
    jobs: int | None = 1,
    on_cell: Callable[[str], None] = lambda text: None,
    on_table: Callable[[pd.DataFrame], None] = lambda table: None,
) -> tuple[pd.DataFrame, list[str]]:
    """Run every cell of the map, or resume it, and write `map.csv`, which marks it as complete.

    Args:
        scenario: The problem and the cluster. Its arms are replaced.
        out: The directory of the map. Each cell has a folder in its folder `cells`.
        grid: The cells.
        seeds: The largest number of seeds that decide a cell.
        force: Whether to run finished cells again.
        limits: Whether to reject runs that are too large for this machine.
        jobs: The number of processes. Each computes one cell at a time.
        on_cell: Receives a line of text before each cell that is computed.
        on_table: Receives the table before it is written, for example to draw it in the folder `figures`.

    Returns:
        The table, with one row per cell, and warnings.

    Raises:
        InputError: If a cell or `out` cannot be used. Nothing is written in that case.
    """
    if type(seeds) is not int or seeds < 1:
        raise InputError(f"seeds = {seeds!r}: must be an integer >= 1")
    cells = {cell.name: cell for cell in grid.cells}
    folders = {name: out / "cells" / name for name in cells}
    records = {name: folder / TRIALS if grid.stores_runs else folder for name, folder in folders.items()}
    _require_usable(out, [*folders.values(), *records.values()], force)
    if limits:
        for cell in cells.values():
            require_feasible(without_slowdown(scenario, cell), stored=True)
    clusters = {name: cell_scenario(scenario, cell) for name, cell in cells.items()}
    earlier = [] if force else _cells_of_0_3(folders, records)
    todo = []
    for name, cell in cells.items():
        record = None if force or name in earlier else read_record(records[name], clusters[name])
        if name not in earlier and not (record and _is_finished(record, clusters[name], seeds)):
            todo.append(_prepare(cell, clusters[name], record, seeds, limits, jobs))

    numbers = {name: number for number, name in enumerate(cells, 1)}

    def announce(cell: Cell) -> None:
        on_cell(f"cell {numbers[cell.name]} of {len(cells)}: {place_words(cell.values)}")

    with path_errors(out):
        make_folder(out / "cells")
    with locked(out):
        if force:
            delete(out / TABLE, out / "figures" / "map.png", out / "figures" / "map.svg", *folders.values())
        _compute(todo, records, seeds, limits, announce)
        outcomes = {}
        for name, cell in cells.items():
            if name in earlier:
                announce(cell)
                data = cell_sections(scenario, cell) | {"repeats": seeds}
                options = {"force": False, "limits": limits, "jobs": jobs}
                outcomes[name] = rules_0_3.run_cell(data, cell.values[SLOWDOWN], folders[name], **options)
            else:
                outcomes[name] = _outcome(records[name], clusters[name], seeds)
                if grid.stores_runs:
                    on_start = partial(on_cell, f"storing the runs of cell {numbers[name]} of {len(cells)}")
                    store_run(clusters[name], folders[name], limits, jobs, on_start)
        table = _table(grid, outcomes)
        with path_errors(out):
            delete_drafts(out, out / "figures")
        on_table(table)
        with path_errors(out):
            write_text(out / TABLE, escape_formulas(table).to_csv(index=False, lineterminator="\n"), lasting=True)
    return table, _located_warnings(cells, outcomes)


def _require_usable(out: Path, folders: Sequence[Path], force: bool) -> None:
    require_writable(out)
    reject_symlinks(out / "cells", out / "figures", *folders)
    with path_errors(out):
        if out.is_dir() and any(out.iterdir()) and not (out / "cells").is_dir():
            raise InputError(f"{out}: holds other files and no map; choose another directory with --out")
    if force:
        require_replaceable(out, out / "figures", *folders)


def _cells_of_0_3(folders: Mapping[str, Path], records: Mapping[str, Path]) -> list[str]:
    """Return the cells that follow the rules of gossim 0.3: if it began one, all that no later version has begun."""
    if not any(map(rules_0_3.is_begun, folders.values())):
        return []
    return [name for name, folder in records.items() if not (folder / RECORD).exists()]


def _row(record: Record, cluster: Scenario, seeds: int) -> dict[str, Any]:
    return cell_row(record, partial(record.times, resolution_s=cluster.probe.every_s), seeds)


def _is_finished(record: Record, cluster: Scenario, seeds: int) -> bool:
    try:
        _row(record, cluster, seeds)
    except Unfinished:
        return False
    return True


def _prepare(cell: Cell, cluster: Scenario, record: Record | None, seeds: int, limits: bool, jobs: int | None) -> Work:
    """Check that a cell can run, and write nothing. Raises InputError."""
    try:
        store, _ = plan_run(cluster, None, force=False, limits=limits, jobs=1).prepare(NoProgress())
        entrants = entrants_of(cluster)
        arms = {name: entrants.sections(settings[0]) for name, settings in entrants.first.items()}
        largest = plan_run(entrants.scenario(arms, repeats=seeds), None, force=False, limits=limits, jobs=jobs)
        _, allowed = largest.prepare(NoProgress())
    except InputError as error:
        raise InputError(f"the cell ({place_words(cell.values)}): {error}") from None
    header = {key: store.manifest[key] for key in IDENTITY_KEYS if key in store.manifest}
    if record is None or (record.header.get("device"), record.names) != (header["device"], list(entrants.first)):
        record = Record(header, list(entrants.first), list(entrants.notes))
    return Work(cell, Task(cluster, store.identity, ALONE, cluster.seed), entrants, record, allowed)


def _compute(
    todo: Sequence[Work], folders: Mapping[str, Path], seeds: int, limits: bool, announce: Callable[[Cell], None]
) -> None:
    """Complete the records of these cells. Each cell uses one process, because its trials are computed as a batch."""
    if not todo:
        return
    jobs = min(len(todo), *(work.jobs for work in todo))
    waiting = iter(todo)
    running: set[Future[Ended]] = set()
    with open_backend(None, jobs, any(work.task.identity.device == "cuda" for work in todo)) as backend:
        try:
            while True:
                for work in itertools.islice(waiting, jobs - len(running)):
                    announce(work.cell)
                    run = partial(_run_cell, work.entrants, work.record, folders[work.cell.name], seeds, limits)
                    running.add(backend.start_work(run, work.task, Resources(), NoProgress()))
                if not running:
                    return
                backend.poll()
                done, running = wait(running, POLL_S, FIRST_COMPLETED)
                for future in done:
                    if raised := future.result().raised:
                        raise raised
        except BaseException as error:
            backend.cancel()
            if isinstance(error, BrokenExecutor):
                raise ProcessLost(PROCESS_DIED) from None
            raise


def _run_cell(entrants: Entrants, record: Record, folder: Path, seeds: int, limits: bool, job: Job) -> Ended:
    try:
        Contest(job.task.scenario, entrants, record, folder, limits).run(seeds)
    except Exception as error:  # a user's code may raise anything
        return Ended(error)
    return Ended()


def _outcome(folder: Path, cluster: Scenario, seeds: int) -> Outcome:
    record = read_record(folder, cluster)
    assert record is not None
    _, target = trial_criteria(cluster)
    notes = list(record.notes)
    if part_of(next(iter(target))) == "test" and cluster.problem and cluster.problem.data:
        notes.append(
            "the families were tuned on test data, so the times are optimistic; add --set problem.data.validation=0.2"
        )
    if any(0 in finalist.times_s for finalist in record.finalists.values()):
        notes.append("the target is met before any training in some seeds; choose a stricter one")
    return _row(record, cluster, seeds), notes


def _table(grid: Grid, outcomes: Mapping[str, Outcome]) -> pd.DataFrame:
    rows = pd.DataFrame([outcomes[cell.name][0] for cell in grid.cells]).astype({"seeds_needed": "Int64"})
    added = ["lead_at_least", "rivals", "within", "seeds"]  # last, so that the other columns keep their places
    return pd.concat([pd.DataFrame(grid.table()), rows.drop(columns=added), rows[added]], axis="columns")


def _located_warnings(cells: Mapping[str, Cell], outcomes: Mapping[str, Outcome]) -> list[str]:
    """Return each warning once, with the cells to which it applies unless these are all."""
    affected: dict[str, list[Cell]] = {}
    for name, (_, notes) in outcomes.items():
        for note in dict.fromkeys(notes):
            affected.setdefault(note, []).append(cells[name])
    everywhere = list(cells.values())
    return [note if at == everywhere else f"{_where(at, everywhere)}: {note}" for note, at in affected.items()]


def _where(some: Sequence[Cell], cells: Sequence[Cell]) -> str:
    """Name some of the cells, if possible by one value that only they have."""
    for key, value in some[0].values.items():
        if [cell for cell in cells if cell.values[key] == value] == some:
            return f"({place_words({key: value})})"
    return listed([f"({place_words(cell.values)})" for cell in some])
