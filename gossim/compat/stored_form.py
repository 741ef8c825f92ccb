"""Recognize a directory that the same command began when its scenario had an earlier form.

The command's own changes are applied to each earlier form. Only if the result equals what the directory stores does
that form replace the current one. No code that the directory names is imported.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

from ..analysis.comparisons.conditions import base_name
from ..controls.fairness import CONDITIONS
from ..errors import InputError
from ..files.trust import Trust, trusting
from ..runner.stored.sweep_directory import SweepDirectory
from ..runner.tuning.search import Search
from ..scenario.inputs.value_hashes import ATTRIBUTE, source_of
from ..scenario.scenario import Scenario, load
from ..scenario.sources import Source
from ..scenario.sweep import Sweep
from ..scenario.user_objects import unstored_fields
from ..scenario.warnings import log_warnings
from ..tables.own_files import SCENARIO, TRIALS
from ..tables.run_directory import RunDirectory
from .forms import earlier_forms

UNTRUSTED = Trust(imports=False, files=False)


def form_of_run(source: Source, out: str | Path | None, build: Callable[[Source], Scenario]) -> Source:
    """Return the earlier form of `source` from which `build` makes the run in `out`, or else `source` itself."""
    return _stored_form(source, out, lambda form, path: _stored_scenario(path) == build(form))


def form_of_search(source: Source, out: str | Path | None, build: Callable[[Source], Scenario], options: Any) -> Source:
    """Like `form_of_run`, for the first trials of `tune` with these `TuneOptions`."""
    if options.controls or options.prune:
        return form_of_trials(source, out, build)

    def is_stored(form: Source, path: Path) -> bool:
        stored = _stored_scenario(path / TRIALS / "1")
        search = Search(build(form), options.over, options.seeds, options.metric)
        return stored == search.trial(search.first)

    return _stored_form(source, out, is_stored)


def form_of_trials(source: Source, out: str | Path | None, build: Callable[[Source], Scenario]) -> Source:
    """Like `form_of_run`, for a search with controls or pruning, whose stored arms have other learning rates."""

    def is_stored(form: Source, path: Path) -> bool:
        stored = _stored_scenario(path) if (path / SCENARIO).exists() else first_stored_scenario(path, "screening_1")
        scenario = build(form)
        if stored is None or any(getattr(stored, name) != getattr(scenario, name) for name in CONDITIONS):
            return False
        algorithms = [(base_name(name), arm.algorithm.model_dump()) for name, arm in stored.arms.items()]
        tried = {name for name, _ in algorithms} & scenario.arms.keys()
        return all((name, scenario.arms[name].algorithm.model_dump()) in algorithms for name in tried)

    return _stored_form(source, out, is_stored)


def form_of_sweep(source: Source, out: str | Path | None, build: Callable[[Source], Sweep]) -> Source:
    """Like `form_of_run`, for a sweep."""

    def is_stored(form: Source, path: Path) -> bool:
        with trusting(UNTRUSTED):
            stored = SweepDirectory(path).sweep()
        return [point.scenario for point in stored.points] == [point.scenario for point in build(form).points]

    return _stored_form(source, out, is_stored)


def first_stored_scenario(out: Path, *folders: str) -> Scenario | None:
    """Return the scenario of the first trials in `out`, full or in one of these `folders`, or else that of its run."""
    for path in (*(out / TRIALS / folder for folder in folders), out / TRIALS / "1", out):
        with suppress(InputError):  # the command reports what is wrong with the directory
            return _stored_scenario(path)
    return None


def with_stored_names(scenario: Scenario, out: str | Path | None) -> Scenario:
    """Return the scenario with the plain name in each arm whose excluded fields are inputs of the run in `out`.

    Earlier releases named an algorithm object by its class alone, although it had fields with `exclude=True`.
    """
    if out is None or not any(map(unstored_fields, scenario._objects.values())):
        return scenario
    try:
        manifest = RunDirectory(Path(out)).begun or {}
    except InputError:  # the command itself reports a damaged run
        return scenario

    stored = set(map(source_of, manifest.get("inputs", ())))
    arms = dict(scenario.arms)
    for name, given in scenario._objects.items():
        if any(f"{name}{ATTRIBUTE}{field}" in stored for field in unstored_fields(given)):
            algorithm = arms[name].algorithm.model_copy(update={"name": given.name})
            algorithm.model_fields_set.update(unstored_fields(given))
            arms[name] = arms[name].model_copy(update={"algorithm": algorithm})
    return scenario.model_copy(update={"arms": arms})


def _stored_scenario(path: Path) -> Scenario:
    with trusting(UNTRUSTED):
        return load(RunDirectory(path).checked_path(SCENARIO))


def _stored_form(source: Source, out: str | Path | None, is_stored: Callable[[Source, Path], bool]) -> Source:
    """Return the earlier form that `out` stores, with a warning, unless the current form gives the same."""
    if out is None:
        return source

    def matches(form: Source) -> bool:
        try:
            return is_stored(form, Path(out))
        except InputError:  # the command reports what concerns the current form or the directory
            return False

    form = next((form for form in earlier_forms(source) if matches(form.source)), None)
    if form is None or matches(source):
        return source
    began = f"{out}: was begun with the scenario {form.name} of gossim {form.version}, which has changed since"
    advice = "for the current form, choose another directory with --out or replace this one with --force"
    log_warnings([f"{began}; continuing with the stored scenario, so these results are of the earlier form; {advice}"])
    return form.source
