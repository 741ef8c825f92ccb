"""What commands do besides `gossim.run` and `gossim.sweep`, and results that are made up."""

from __future__ import annotations

from collections.abc import Generator, Mapping
from typing import Any

import pandas as pd

from gossim import Results, RunError
from gossim.analysis.measures import summary
from gossim.analysis.text.summary_table import shown_table
from gossim.base.files.trust import Trust, trusting
from gossim.runner import merge as merging
from gossim.runner import tune as tuning
from gossim.runner.plan import RunOptions, plan_run
from gossim.scenario.estimates import limits
from gossim.scenario.inputs import input_hashes
from gossim.tables.frames import table
from support.registry import TABLES


def tune(scenario, over, out=None, **options):
    """Do what `gossim tune` does. What it returns has `chosen`, `trials`, `results` and `warnings`."""
    return tuning.tune(scenario, over, out, **options)


def merge(directories, out):
    """Do what `gossim merge` does, and return the results of the sweep."""
    return merging.merge(directories, out)


def hashes_of(scenario):
    """Return the `inputs` of the manifest that a run would have."""
    return input_hashes.inputs(scenario)


def estimate_of(arm):
    """Return the `events` and the `memory` by which a run may be rejected."""
    return limits.cost(arm)


def estimated_s(scenario):
    return limits.work_s(scenario)


def untrusted(files=False):
    """Within a `with` block, read scenarios as those of somebody else: without imports, and with or without files."""
    return trusting(Trust(imports=False, files=files))


def results_with(scenario, runs, **rows):
    """Return results that have these entries in their manifest, and these rows in their tables."""
    return Results(scenario, {"runs": runs}, **{name: table(name, rows.get(name, [])) for name in TABLES})


def last_probes(results):
    """Return a row for each arm and seed, as the table of a sweep has it."""
    return summary.per_seed(results)


def staleness_by(exchanges, *columns):
    return summary.staleness(exchanges, *columns)


def is_on_the_disk(results, name):
    """Return whether a table has not been read into memory."""
    return not isinstance(vars(results)[name], pd.DataFrame)


class Here:
    """A cluster that is this process. If it is `lost`, it fails after the first task."""

    slots = 1

    def __init__(self, lost: bool = False):
        self.lost = lost

    def ended(self, work: Any, given: Mapping[Any, Any], on_gpu: bool) -> Generator[dict[Any, Any], None, None]:
        for number, (name, each) in enumerate(given.items()):
            if self.lost and number == 1:
                raise RunError("lost")
            yield {}
            yield {name: work(each)}


def check_request(scenario, out):
    """Check a run against the one in `out` without moving that, as `--real` does. Raises InputError."""
    plan_run(scenario, out, RunOptions(limits=True))


def detailed_columns(results):
    """Return the headings of the table that `--details` prints."""
    return shown_table(results.summary(), results.scenario).frame().columns
