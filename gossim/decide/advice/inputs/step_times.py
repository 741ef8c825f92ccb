"""The step times of a request, from logs and profiler traces."""

from __future__ import annotations

from collections.abc import Mapping

import numpy as np

from ....base.errors import InputError
from ....base.formatting import counted, join_truncated, readable_time
from ....base.validation.quantities import step_seconds
from ....base.validation.violations import violations
from ....cluster.network.places import Places
from ....readers.formats import Content
from ....readers.profilers.kineto import WITH_COMMUNICATION, read_kineto
from ....readers.profilers.steps import by_rank
from ....readers.read_report import ReadReport, numbered, step_statistics
from ....readers.step_logs.by_worker import Steps
from ....readers.step_logs.options import LogChoices
from ....readers.step_logs.outliers import cleaned
from ....readers.step_logs.read import read_machine_times
from ....scenario.overrides import ScenarioDict, get_path
from .links import NetworkInput
from .options import Options
from .request import MAX_LISTED, AdviceRequest

PREFIX_STEPS = 100
"""The number of steps that count as the beginning of a log."""

PREFIX_TOLERANCE = 0.1
"""The fraction by which the mean of the beginning may differ from that of the whole log."""

Logs = dict[str, np.ndarray]


def set_steps(request: AdviceRequest, options: Options, files: Mapping[str, set[Content]], links: NetworkInput) -> None:
    """Read the step times in `files`, which map to their contents, and assign their machines to the workers."""
    logs, hosts = _read(request, options.log_choices(), files)
    workers = _set_workers(request, options, len(logs), links)
    links.use_tests(workers)
    named_hosts = list(filter(None, hosts.values()))
    if len(set(named_hosts)) < len(named_hosts):
        request.assumed.append("Ranks on one host do not share its bandwidth: each has the whole of it.")

    is_shared = options.independent or len(logs) == 1
    names = list(logs)
    if not is_shared:
        names = links.in_matrix_order(_sort_by_place(request, names), hosts, next(iter(files)))
        request.machines = names
    logs = {name: logs[name] for name in names}
    request.has_step_log = True
    request.understood.facts["step times"] = describe_step_times(logs, is_shared, options)

    if options.independent:
        section = _empirical_section(request, logs)
    else:
        section = _replay_section(request, _shuffle_if_atypical(request, logs), is_shared)
    request.set("compute.time_s", section)


def _empirical_section(request: AdviceRequest, logs: Logs) -> ScenarioDict:
    """Add the pooled step times to the request as a file, and return the section that draws from it."""
    lines = ["seconds\n"]
    for times in logs.values():
        lines += [f"{seconds!r}\n" for seconds in times.tolist()]
    file = request.add_file("steps", "".join(lines))

    request.assumed.append(
        "Each step time is drawn at random from the log, and is assumed to contain no communication."
    )
    return {"distribution": "empirical", "file": file, "column": "seconds"}


def _replay_section(request: AdviceRequest, logs: Logs, is_shared: bool) -> ScenarioDict:
    """Add the `logs`, which are in worker order, to the request as a file, and return the section that replays it."""
    lines = ["rank,seconds\n"]
    for rank, times in enumerate(logs.values()):
        lines += [f"{rank},{seconds!r}\n" for seconds in times.tolist()]
    file = request.add_file("steps", "".join(lines))

    names = list(logs)[:MAX_LISTED]
    if is_shared:
        means = f"Their mean is {logs[names[0]].mean():.3g} s."
    else:
        by_worker = [f"{numbered(rank, name)}: {logs[name].mean():.3g} s" for rank, name in enumerate(names)]
        means = f"Their means by worker: {', '.join(by_worker)}."
    request.assumed.append(
        f"The step times are replayed cyclically, and are assumed to contain no communication. {means}"
    )
    return {"replay": file, "worker": "none" if is_shared else "rank", "column": "seconds"}


def _read(
    request: AdviceRequest, choices: LogChoices, files: Mapping[str, set[Content]]
) -> tuple[Logs, dict[str, str]]:
    """Return the step times and the host of each machine."""
    if any(Content.PROFILE in contents for contents in files.values()):
        return _read_profiles(request, choices, list(files)), {}

    seconds, hosts, reports, _ = read_machine_times(list(files), choices)
    request.understood.files += reports
    return seconds, hosts


def _read_profiles(request: AdviceRequest, choices: LogChoices, files: list[str]) -> Logs:
    """Return the step times of each rank in traces of PyTorch's profiler."""
    unused = [key for key in choices.stated() if key not in ("warm_up", "drop_above", "subtract")]
    if unused:
        raise InputError(f"{choices.format_hint.name(unused[0])}: does not apply to traces of PyTorch's profiler")

    profiles = by_rank([read_kineto(file) for file in files])
    report = ReadReport(join_truncated(files), "traces of PyTorch's profiler")
    report.used = [f"{counted(len(profile.steps), 'step')} of rank {profile.rank}" for profile in profiles]
    report.warnings = [warning for profile in profiles for warning in profile.warnings]
    ranks = max(profile.world_size or 0 for profile in profiles)
    if 1 < len(profiles) < ranks:
        report.warn(f"only {len(profiles)} of {ranks} ranks have a trace")
    request.understood.files.append(report)

    times = {str(profile.rank): np.array([step.seconds for step in profile.steps]) for profile in profiles}
    if choices.subtract is not None:
        setting = f"{choices.format_hint.name('subtract')} {choices.subtract}"
        communication_s = step_seconds(choices.subtract, setting)
        times = {rank: seconds - communication_s for rank, seconds in times.items()}
        if min(map(min, times.values())) <= 0:
            raise InputError(f"{setting}: must be shorter than every step of the traces")
        report.used.append(f"{readable_time(communication_s)} of communication, subtracted from each step")
        report.warnings = [warning for warning in report.warnings if WITH_COMMUNICATION not in warning]

    steps = {rank: Steps.consecutive(seconds) for rank, seconds in times.items()}
    return cleaned(steps, choices, report)


def _set_workers(request: AdviceRequest, options: Options, logged: int, links: NetworkInput) -> object:
    """Set and return the number of workers. Raises InputError if it does not fit the `logged` number."""
    sections = request.sections
    format_hint = options.format_hint
    if sections.get("workers"):
        workers = sections["workers"]
    elif logged > 1:
        workers = logged
    else:
        workers = request.workers_in_places() or links.workers()

    if workers is None:
        need = f"the log has the steps of one worker; state for how many it stands, as with {format_hint('workers', 8)}"
        raise InputError("\n  ".join([need, *request.understood.warnings]))
    is_allowed = type(workers) is not int or (workers < logged and sections.get("unused") == "warn")
    if logged not in (1, workers) and not options.independent and not is_allowed:
        raise InputError(
            f"the log has {logged} workers, but {workers} are asked for; "
            f"{format_hint('workers', logged)} replays each one's "
            f"steps, and {format_hint('independent')} draws the steps of all {workers} from the whole log"
        )

    sections["workers"] = workers
    return workers


def describe_step_times(logs: Logs, is_shared: bool, options: Options) -> list[str]:
    """Return a summary line, and the median and tail of each worker, or of the slowest if there are many."""
    if options.independent:
        summary = "drawn at random from the log, for each worker and step"
        logs = {"": np.concatenate([*logs.values()])}
    elif is_shared:
        summary = "one log stands for all workers, which are slow in the same steps"
    elif len(logs) > MAX_LISTED:
        summary = f"replayed from the log; the slowest {MAX_LISTED} workers are listed"
    else:
        summary = "replayed from the log"

    slowest = set(sorted(logs, key=lambda name: -logs[name].mean())[:MAX_LISTED])
    lines = [summary]
    if is_shared and not options.independent:
        lines.append(f"{options.format_hint('independent')} makes them slow in different steps")
    for number, (name, times) in enumerate(logs.items()):
        if name in slowest:
            who = "every worker" if is_shared else f"worker {numbered(number, name)}"
            lines.append(f"{who}: {step_statistics(times)}")
    return lines


def _shuffle_if_atypical(request: AdviceRequest, logs: Logs) -> Logs:
    """Reorder logs whose beginning is atypical, because a short run replays only that."""
    if all(abs(log[:PREFIX_STEPS].mean() / log.mean() - 1) <= PREFIX_TOLERANCE for log in logs.values()):
        return logs
    request.assumed.append(
        "The beginning of the log differs from the rest, so its steps are shuffled evenly: slow phases become "
        "isolated slow steps."
    )

    # The multiples of the golden ratio, modulo 1, are evenly spread, so every prefix samples the whole log.
    golden = (5**0.5 - 1) / 2
    shuffled = {}
    for name, log in logs.items():
        positions = np.arange(len(log)) * golden % 1
        shuffled[name] = log[positions.argsort().argsort()]
    return shuffled


def _sort_by_place(request: AdviceRequest, names: list[str]) -> list[str]:
    """Assign the machines to the places in the order given, and return them in the worker order of `Places`."""
    places = get_path(request.sections, "network.places")
    order = list(Places.model_fields)
    if not isinstance(places, dict) or violations(Places, places) or sum(places.values()) != len(names):
        return names

    worker_places = [place for place, count in places.items() for _ in range(int(count))]
    place_of = dict(zip(names, worker_places, strict=True))
    names = sorted(names, key=lambda name: order.index(place_of[name]))
    request.understood.facts["machines"] = [", ".join(f"{name} in {place_of[name]}" for name in names[:MAX_LISTED])]
    return names
