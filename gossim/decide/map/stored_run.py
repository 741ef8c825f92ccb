"""Store the tuned arms of a cell as a run, so that its folder opens like any other run directory."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from ...errors import RunError
from ...runner.manifest import finished_results
from ...runner.run import run
from ...runner.task import Identity
from ...scenario.scenario import Scenario
from ...tables.run_directory import TRIALS, RunDirectory


def store_run(cluster: Scenario, folder: Path, limits: bool, jobs: int | None, on_start: Callable[[], None]) -> None:
    """Run the finalists of a decided cell to their end, or resume that run. One with fewer seeds is replaced.

    Args:
        cluster: The scenario of the cell.
        folder: Its folder, which has its record in the folder of the trials.
        limits: Whether to reject a run that is too large for this machine.
        jobs: The number of processes.
        on_start: Called unless the run is already finished.
    """
    tuned = Identity.stored(RunDirectory(folder / TRIALS), {}).scenario
    finalists = Scenario.parse(cluster.written() | {key: tuned[key] for key in ("arms", "repeats")}, "the map")
    directory = RunDirectory(folder)
    manifest = directory.begun
    is_outdated = manifest is not None and bool(Identity.of(finalists).changes(Identity.stored(directory, manifest)))
    if manifest is None or is_outdated or manifest["status"] == "running":
        on_start()
    try:
        run(finalists, folder, force=is_outdated, limits=limits, jobs=jobs, figures=False, quiet=True)
    except RunError as error:  # a seed that diverges counts as a miss
        finished_results(error, finalists)
