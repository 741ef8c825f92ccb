"""Continue work that began before large problems had their own probes, and before schedulers followed the run."""

from __future__ import annotations

import glob
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from ..analysis.controls.arms import CONDITIONS
from ..errors import InputError
from ..files.json_files import read_mapping
from ..files.trust import Trust, trusting
from ..process.copies import is_copy
from ..scenario.defaults import AS_IN_0_7, lacks_interval
from ..scenario.overrides import get_path
from ..scenario.scenario import Scenario, load
from ..scenario.sources import Source, content_of
from ..scenario.sweep import Sweep
from ..scenario.warnings import log_warnings
from ..tables.run_directory import SCENARIO, SUCCESSOR, TRIALS, RunDirectory


def sweep_with_stored_defaults(sweep: Sweep, out: str | Path | None) -> Sweep:
    """Return a sweep with the defaults with which the sweep or the tuned sweep in `out` began."""
    form = with_stored_defaults(sweep.data, out, lambda form: [point.scenario for point in Sweep.parse(form).points])
    return sweep if form is sweep.data else Sweep.parse(form)


def with_stored_defaults(source: Source, out: str | Path | None, build: Callable[[Source], list[Scenario]]) -> Source:
    """Return `source` with the defaults of 0.7 if `out` holds one of the scenarios that `build` then makes of it."""
    stored = list(_earlier_requests(Path(out))) if out else []
    if not stored:
        return source
    with suppress(InputError):  # the command reports it
        earlier = _with_earlier_defaults(source)
        requested = build(earlier)
        is_stored = any(_agree(scenario, *request) for scenario in requested for request in stored)
        if is_stored and requested != build(source):
            defaults = "its default probes, and `optimizer.progress: own`"
            advice = "for the current defaults, choose another directory with --out or replace this one with --force"
            log_warnings([f"{out}: was begun by gossim 0.7 or earlier, and continues with {defaults}; {advice}"])
            return earlier
    return source


def _agree(scenario: Scenario, stored: Scenario, is_whole: bool) -> bool:
    if is_whole:
        return scenario == stored
    shared = {*CONDITIONS, "probe"}
    return scenario.model_dump(include=shared) == stored.model_dump(include=shared)


def _earlier_requests(out: Path) -> Iterator[tuple[Scenario, bool]]:
    """Yield the scenario of each earlier run or point, and whether it is whole. Trials have other arms and seeds."""
    numbered = out.parent.glob(f"{glob.escape(out.name)}-[0-9]*") if glob.glob(SUCCESSOR, root_dir=out) else ()
    points = (out / point for point in glob.glob("points/*", root_dir=out))
    for folder in (out, *numbered, *points):
        with suppress(InputError, OSError, ValueError, KeyError), trusting(Trust(imports=False, files=False)):
            first_trials = sorted([*folder.glob(f"{TRIALS}/1"), *folder.glob(f"{TRIALS}/screening_1*")])
            file = RunDirectory(first_trials[0] if first_trials else folder).checked_path(SCENARIO)
            if not file.is_file() or "\n  progress: " in file.read_text(encoding="utf-8"):  # a key of later versions
                continue
            request = RunDirectory(folder).checked_path(f"{TRIALS}/search.json")
            if request.exists():
                yield Scenario.parse(read_mapping(request)["scenario"]), True
            else:
                yield load(file), not first_trials


def _with_earlier_defaults(source: Source) -> Any:
    data, _ = content_of(source)
    given = source.get("optimizer") if isinstance(source, Mapping) else None
    is_stated = isinstance(given, Mapping) and "progress" in given and not isinstance(given.get("name"), str)
    if not is_stated:
        data = _without_progress(data)
    if isinstance(data, dict) and lacks_interval(data):
        data["probe"] = {**data.get("probe", {}), "every_s": AS_IN_0_7}
    return data


def _without_progress(data: Any) -> Any:
    """Remove the key `progress` that the conversion of each scheduler object has added."""
    if isinstance(data, list):
        return list(map(_without_progress, data))
    if not isinstance(data, Mapping):
        return data
    added = "progress" if is_copy(str(get_path(data, "schedule.name"))) else None
    return {key: _without_progress(value) for key, value in data.items() if key != added}
