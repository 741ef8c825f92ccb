"""Run a scenario: every arm with every seed."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import nullcontext
from pathlib import Path
from typing import Any

from ..analysis.trackers import require_trackers, write_logs
from ..errors import InputError, RunError
from ..estimates.limits import affordable_jobs, default_jobs, likely_device, require_feasible
from ..process.call_cache import one_call
from ..profiling import Stopwatch, Unwatched
from ..results import Results
from ..scenario.scenario import Scenario, load
from ..scenario.typed_code import reject_redefined_classes
from ..scenario.vary import vary_arms
from ..scenario.warnings import log_warnings, not_real
from ..tables.run_directory import RunDirectory
from .backends.processes import preload_packages
from .figures import draw_run
from .manifest import stored_state, task_errors
from .progress import NoProgress, Progress
from .scheduler import AnyCluster, check_executor, collect, open_executor
from .task import CHECKPOINT_EVERY_S, Identity, Resources
from .task_store import TaskStore, check_arms


@one_call()
def run(
    scenario: Scenario | Mapping[str, Any] | str | Path,
    out: str | Path | None = None,
    *,
    vary: Mapping[str, Sequence[Any]] | None = None,
    device: str | None = None,
    force: bool = False,
    executor: str = "batched",
    gradients: bool = True,
    progress: Progress | None = None,
    stopwatch: Stopwatch | None = None,
    limits: bool = True,
    jobs: int | None = 1,
    checkpoint_every_s: float = CHECKPOINT_EVERY_S,
    log: Sequence[str] = (),
    cluster: AnyCluster = None,
    figures: bool = True,
    quiet: bool = False,
    real: bool = False,
    verify: bool = False,
    times_of: str | Path | None = None,
) -> Results:
    """Run a scenario. If `out` holds the same run, it is returned if it is complete, and continued otherwise.

    Args:
        scenario: The scenario, a dictionary, or the path of a file. Modules that it names are imported.
        out: The run directory. If None, nothing is written.
        vary: Values by dotted key, `{"workers": [4, 8]}`. Every arm runs once for each combination.
        device: `auto`, `cpu` or `cuda`, instead of the scenario's device.
        force: Whether to start again, whatever run is in `out`.
        executor: `batched`, or `reference`, which is slow and simple and gives the same results.
        gradients: If false, only the clock runs, as with `problem: none`.
        progress: Called during the run.
        stopwatch: A `gossim.profiling.Stopwatch` that measures where the wall time goes.
        limits: Whether to refuse a run that needs more memory than this machine has, or more than some 10¹⁰ events.
        jobs: The number of processes; None chooses it. A script then needs `if __name__ == "__main__":`.
        checkpoint_every_s: The wall time, in seconds, after which each arm and seed saves its state. This needs `out`.
        log: Trackers, `tensorboard`, `wandb` and `csv`, for which scalars are written to the folder `logs` in `out`.
        cluster: `auto`, the address of a Ray cluster, or your own `Cluster`, instead of processes here.
        figures: Whether `out` gets figures.
        quiet: Whether not to log the scenario's warnings.
        real: Whether each worker is a process, in real time. A script then needs the same line as for `jobs`.
        verify: Whether to replay a real run, and compare its parameters.
        times_of: The directory of a real run, whose times each arm takes from the arm of the same name.
    """
    check_executor(cluster, jobs)
    directory = _directory(out, log, checkpoint_every_s)
    watch, progress = stopwatch or Unwatched(), progress or NoProgress()
    with watch.share("preparing"):
        settings = _with_times_of(_settings(scenario, vary, device, quiet), times_of, directory)
        identity = Identity.of(settings, gradients, "real" if real else executor)
        if identity.executor == "real" or verify:
            cluster = _real_processes(settings, identity, cluster, jobs, verify, quiet)
    if (results := _stored(directory, settings, identity, force)) is None:
        with watch.share("preparing"):
            resources = Resources(checkpoint_every_s=checkpoint_every_s, stopwatch=stopwatch)
            store, jobs = _prepare(settings, identity, directory, resources, cluster, jobs, limits, progress)
        results = _collect(store, cluster, jobs, force, progress)
    _write(results, directory, figures, log, watch)
    return _checked(results, out, verify)


def _stored(directory: RunDirectory | None, settings: Scenario, identity: Identity, force: bool) -> Results | None:
    if directory and not force and stored_state(directory, settings, identity) == "finished":
        return Results.of(directory.read(imports=True))
    return None


def _write(
    results: Results, directory: RunDirectory | None, figures: bool, log: Sequence[str], watch: Stopwatch | Unwatched
) -> None:
    if directory and figures:
        with watch.share("writing"):
            draw_run(results, directory)
    if directory and log:
        write_logs(results, log, directory)


def _checked(results: Results, out: str | Path | None, verify: bool) -> Results:
    """Return the results, unless a task failed, or was to be verified and was not."""
    if errors := task_errors(results.manifest):
        raise RunError(errors, results)
    arms = results.scenario.arms
    if verify and any("verified" not in each and arms[each["arm"]].problem for each in results.manifest["runs"]):
        raise InputError(f"{out}: ran without --verify, so its program was not kept; --force runs it again")
    return results


def _with_times_of(scenario: Scenario, times_of: str | Path | None, out: RunDirectory | None) -> Scenario:
    """Return the scenario with the times of a real run, if one is named. Raises InputError."""
    if times_of is None:
        return scenario
    real = Path(times_of)
    if RunDirectory(real).manifest().get("executor") != "real":
        raise InputError(f"--times-of {real}: is a simulation; `gossim run --real` measures times")
    if out and out.path.resolve() == real.resolve():
        raise InputError(f"--times-of {real}: the simulation would replace it; choose another directory with --out")
    data = scenario.written()
    arms = {
        name: {**arm, "times_of": {"file": str(real / "times.parquet"), "arm": name}}
        for name, arm in data["arms"].items()
    }
    return Scenario.parse({**data, "arms": arms}, f"--times-of {real}")


def _real_processes(
    settings: Scenario, identity: Identity, cluster: AnyCluster, jobs: int | None, verify: bool, quiet: bool
) -> AnyCluster:
    if identity.executor != "real":
        raise InputError("--verify: checks a real run, and needs --real")
    from .backends.real import RealProcesses  # imports torch

    processes = cluster or RealProcesses(verify)
    if not isinstance(processes, RealProcesses) or jobs not in (None, 1):
        raise InputError("--real: has a process for each worker, and takes neither --jobs nor --cluster")
    processes.check(settings, identity.with_gradients)
    log_warnings([] if quiet else not_real(settings.arms))
    return processes


def _directory(out: str | Path | None, log: Sequence[str], checkpoint_every_s: float) -> RunDirectory | None:
    """Check the options that concern the run directory, and return it."""
    if not checkpoint_every_s >= 0:
        raise InputError(f"checkpoint_every_s = {checkpoint_every_s!r}: must be a number of seconds >= 0")
    require_trackers(log)
    if log and out is None:
        raise InputError(f"log = {log!r}: needs `out`, the run directory in which it is written")
    return usable_directory(out)


def usable_directory(out: str | Path | None) -> RunDirectory | None:
    """Return the run directory, if there is to be one. Raises InputError if it cannot be used."""
    directory = None if out is None else RunDirectory(Path(out))
    if directory:
        directory.require_usable()
    return directory


def _settings(scenario: Any, vary: Mapping[str, Sequence[Any]] | None, device: str | None, quiet: bool) -> Scenario:
    """Return the scenario to run. Running it means trusting it."""
    settings = scenario.trusted() if isinstance(scenario, Scenario) else load(scenario)
    settings = vary_arms(settings, vary) if vary else settings
    log_warnings([] if quiet else settings.warnings)
    return settings if device is None else settings.override({"device": device})


def _prepare(
    settings: Scenario,
    identity: Identity,
    directory: RunDirectory | None,
    resources: Resources,
    cluster: AnyCluster,
    jobs: int | None,
    limits: bool,
    progress: Progress,
) -> tuple[TaskStore, int]:
    """Refuse everything that can be refused, and return the store of the tasks and the number of processes."""
    if limits:
        require_feasible(settings, identity.with_gradients, directory is not None)
    count = 1 if cluster else jobs or default_jobs(settings, identity.with_gradients, likely_device(settings))
    count = min(count, len(settings.arms) * settings.repeats)
    if limits and count > 1 and (most := affordable_jobs(settings, identity.with_gradients, count)) < count:
        progress.warn(f"{most} at a time instead of {count}: memory is too small for more")
        count = most
    if count > 1:
        reject_redefined_classes(settings)
        preload_packages(identity.with_gradients)
    device = check_arms(
        settings, identity, limits, directory is not None, cluster is not None and identity.executor != "real"
    )
    return TaskStore(settings, identity, device, directory, resources), 1 if device[0] == "cuda" and not jobs else count


def _collect(store: TaskStore, cluster: AnyCluster, jobs: int, force: bool, progress: Progress) -> Results:
    """Run what is missing. A RunError or KeyboardInterrupt has the `results` until then."""
    directory, on_gpu = store.directory, store.identity.device == "cuda"
    with open_executor(cluster, jobs, on_gpu) as executor, directory.reserved() if directory else nullcontext():
        if directory and not force:  # another run may have started meanwhile
            state = stored_state(directory, store.scenario, store.identity)
            if state == "finished":
                return Results.of(directory.read(imports=True))
            store.resumes = state == "unfinished"
        try:
            collect([store], executor, progress, _raise_error)
        except (RunError, KeyboardInterrupt) as error:
            vars(error)["results"] = store.results()
            raise
    return store.results()


def _raise_error(store: TaskStore) -> None:
    if store.error:
        raise store.error
