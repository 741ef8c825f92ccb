"""Find the rules under which a stored search continues: one of `tune`, or the trials of `--controls`."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

from ..analysis.comparisons.conditions import base_name
from ..controls.arms import with_controls
from ..controls.batches import shortened_schedule
from ..controls.fairness import CONDITIONS
from ..controls.names import CONTROLS, SYNC_ACCUMULATE, SYNC_BALANCED, SYNC_NESTEROV
from ..controls.timeouts import HEARTBEAT
from ..errors import InputError
from ..files.json_files import read_mapping
from ..runner.tuning.rounds import LEADERS, SCREENING
from ..scenario.overrides import get_path
from ..scenario.scenario import Scenario
from ..scenario.sources import Source
from ..tables.own_files import TRIALS
from ..tables.run_directory import RunDirectory
from .controls import (
    ControlRules010,
    ControlRules011,
    ControlRules012,
    ControlRules03,
    ControlRules05,
    ControlRules06,
    ControlRules09,
)
from .releases import is_up_to
from .stored_form import first_stored_scenario, form_of_search

EARLIER_RULES = (
    ControlRules012,
    ControlRules011,
    ControlRules010,
    ControlRules09,
    ControlRules06,
    ControlRules05,
    ControlRules03,
)


class StoredSearch:
    """The rules of the search in the directory `out`. Without a stored search, they are the current ones.

    Attributes:
        avoids_unused_settings: See `Search`.
        tunes_all_rates: Whether a search over other keys also tunes the rates of the user's arms, if it has controls.
        ranks_final_errors: Whether plain averaging without a target is tuned by its final error.
    """

    UNTUNED_RATES = (
        "an earlier gossim began this search, so its baselines are older: it tunes their learning rates, but not that "
        "of {}; for a fair comparison, pass --force or another --out"
    )

    def __init__(self, out: str | Path | None):
        self.out = None if out is None else Path(out)
        version = self.out and _version_of_trials(self.out)
        self.avoids_unused_settings = is_up_to(version, (0, 6))
        self.tunes_all_rates = not is_up_to(version, (0, 9))
        self.ranks_final_errors = is_up_to(version, (0, 15))

    def form(self, source: Source, build: Callable[[Source], Scenario], options: Any) -> Source:
        return form_of_search(source, self.out, build, options)

    def with_controls(self, scenario: Scenario) -> tuple[Scenario, list[str]]:
        """Return the scenario with the controls of the latest release that has the stored ones, and warnings."""
        controlled, notes = with_controls(scenario)
        stored = None if self.out is None else first_stored_scenario(self.out, f"{SCREENING}1", f"{LEADERS}1")
        if stored is None or _controls_in(stored) == _controls_in(controlled):
            return controlled, notes

        before, now = (each.model_dump(mode="json", include={*CONDITIONS, HEARTBEAT}) for each in (stored, scenario))
        if before != now:  # the stored controls are for other conditions
            return controlled, notes

        for rules in EARLIER_RULES:
            earlier, earlier_notes = with_controls(scenario, rules)
            if _controls_in(stored) == _controls_in(earlier):
                return earlier, [*earlier_notes, *rules.caveats(scenario)]
        return controlled, notes


def _version_of_trials(out: Path) -> object:
    for pattern in (f"{TRIALS}/1/manifest.json", f"{TRIALS}/{SCREENING}1*/screening.json"):
        for file in out.glob(pattern):
            with suppress(InputError):
                header = read_mapping(RunDirectory(file.parent).checked_path(file.name))
                return get_path(header, "versions.gossim")
    return None


def _controls_in(scenario: Scenario) -> dict[str, list[object]]:
    """Return the settings of each control that releases differ in."""
    controls: dict[str, list[object]] = {}
    for trial, arm in scenario.arms.items():
        name = base_name(trial)
        if name in CONTROLS:
            controls[name] = [arm.algorithm, arm.workers, arm.heartbeat_timeout_s]
            if name == SYNC_BALANCED:
                controls[name].append(arm.batch_sizes)
            if name in (SYNC_ACCUMULATE, SYNC_NESTEROV):
                controls[name] += [arm.until, shortened_schedule(arm, 1)]
    return controls
