"""One experiment has one result: alone, as a point of a sweep, as an arm of `vary`, and after an interruption."""

from __future__ import annotations

from contextlib import suppress

import pandas as pd

import gossim
from support.drawing import no_figures
from support.drawn_scenarios import drawn_experiment
from support.interrupted import Stopped
from support.registry import ALL_TABLES


def compare_routes(random, folder):
    """Draw an experiment, require the same tables from every route, and return the routes that accept it."""
    data, key, values = drawn_experiment(random)
    try:
        scenarios = [gossim.load(data).override({key: value}) for value in values]
        alone = [_run(scenario) for scenario in scenarios]
    except gossim.InputError:
        return []

    with no_figures():
        swept = gossim.sweep(data, {key: values}, folder / "sweep", jobs=1, quiet=True)
    for point, expected in zip(swept.sweep.points, alone, strict=True):
        _assert_same(gossim.Results.open(folder / "sweep" / "points" / point.name), "arm", expected, f"sweep of {key}")
    routes = ["sweep"]

    if not key.startswith("target"):  # all arms share the target
        varied = _run(data, vary={key: values})
        for arm, expected in zip(varied.scenario.arms, alone, strict=True):
            _assert_same(varied, arm, expected, f"vary of {key}")
        routes.append("vary")

    halfway_s = alone[0].probes["time_s"].max() / 2
    with suppress(KeyboardInterrupt):
        _run(scenarios[0], out=folder / "run", checkpoint_every_s=0, progress=Stopped(0, halfway_s))
    _assert_same(_run(scenarios[0], out=folder / "run"), "arm", alone[0], "interrupted run")
    return [*routes, "interrupted"]


def _run(scenario, **options):
    try:
        return gossim.run(scenario, quiet=True, jobs=1, figures=False, **options)
    except gossim.RunError as error:
        return error.results


def _assert_same(results, arm, expected, route):
    statuses = [entry["status"] for entry in results.manifest["runs"] if entry["arm"] == arm]
    assert statuses == [entry["status"] for entry in expected.manifest["runs"]], route
    for name in ALL_TABLES:
        table = getattr(results, name)
        rows = table[table["arm"] == arm].drop(columns="arm").reset_index(drop=True)
        own = getattr(expected, name).drop(columns="arm")
        pd.testing.assert_frame_equal(rows, own, check_exact=True, obj=f"{route}: {name}")
