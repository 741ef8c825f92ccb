"""What a cell has computed so far, and its folder."""

from __future__ import annotations

import json
import math
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

from ...analysis.significance import Times
from ...errors import InputError
from ...files.atomic import delete_drafts, make_folder, write_text
from ...files.json_files import damaged, read_mapping
from ...runner.manifest import stale_weights
from ...runner.task import Identity, list_changes, warn_of_another_gossim
from ...scenario.scenario import Scenario
from ...tables.run_directory import SCENARIO, RunDirectory
from .entrants import SYNC, Setting

RECORD = "cell.json"


class Finalist(NamedTuple):
    """The tuned arm of a family or a control.

    Attributes:
        setting: Its setting.
        description: Its algorithm and values in words.
        trial_s: Its mean time in the trials.
        times_s: Its time to the model in each seed so far, which is infinite for a miss.
        missed_until_s: For each of these seeds that missed, the time until which that is certain. Otherwise infinite.
    """

    setting: Setting
    description: str
    trial_s: float
    times_s: list[float]
    missed_until_s: list[float]


class Unfinished(Exception):
    """A record lacks what was asked of it."""


@dataclass
class Record:
    """The state of a cell.

    Attributes:
        header: The device, inputs and versions, as in the manifest of a run.
        names: The families and controls that compete.
        notes: Warnings about the cell.
        finalists: Those of `names` that have been tuned.
    """

    header: dict[str, Any]
    names: list[str]
    notes: list[str]
    finalists: dict[str, Finalist] = field(default_factory=dict)

    def times(self, name: str, seeds: int, resolution_s: float) -> Times:
        """Return the times of a finalist in the first seeds. Raises Unfinished if they have not run."""
        finalist = self.finalists.get(name)
        if finalist is None or len(finalist.times_s) < seeds:
            raise Unfinished
        return Times(finalist.times_s[:seeds], resolution_s, min(finalist.missed_until_s[:seeds], default=math.inf))

    def write(self, path: Path, finalists: Scenario) -> None:
        """Store the record in the folder `path`, with the scenario of its finalists."""
        stored = self.header | {"names": self.names, "notes": self.notes}
        stored["finalists"] = {name: finalist._asdict() for name, finalist in self.finalists.items()}
        make_folder(path)
        delete_drafts(path)
        write_text(path / SCENARIO, finalists.to_yaml(), lasting=True)
        write_text(path / RECORD, json.dumps(stored, indent=2) + "\n", lasting=True)


def read_record(path: Path, cluster: Scenario) -> Record | None:
    """Return the record in the folder `path`, if there is one. Raises InputError if it is that of another scenario."""
    folder = RunDirectory(path)
    file = folder.checked_path(RECORD)
    if not file.exists():
        return None
    header = read_mapping(file)
    try:
        finalists = {name: _finalist(**stored) for name, stored in header.pop("finalists").items()}
        record = Record(header, [*map(str, header.pop("names"))], [*map(str, header.pop("notes"))], finalists)
    except (ValueError, TypeError, KeyError, AttributeError, OverflowError):
        raise damaged(file, "it has no valid names, notes and finalists") from None
    if SYNC not in record.names:
        raise damaged(file, f"its names lack {SYNC}")
    changes = _cluster_changes(Identity.of(cluster), Identity.stored(folder, header))
    if changes := changes or stale_weights(path, header, cluster):
        raise InputError(
            f"{path}: holds a cell of another map; replace it with --force or choose another with --out; "
            f"the requested map differs: {list_changes(changes)}"
        )
    warn_of_another_gossim(path, header)
    return record


def _cluster_changes(requested: Identity, stored: Identity) -> list[str]:
    """Describe how two identities differ, apart from what the map chooses itself."""

    def shared(identity: Identity) -> Identity:
        sections = {key: value for key, value in identity.scenario.items() if key not in ("arms", "repeats", "unused")}
        return identity._replace(scenario=sections)

    return shared(requested).changes(shared(stored))


def _finalist(setting: Any, description: Any, trial_s: Any, times_s: Any, missed_until_s: Any) -> Finalist:
    entrant, interval, rate_step, without_slow, backup = setting
    parsed = Setting(str(entrant), int(interval), int(rate_step), bool(without_slow), int(backup))
    return Finalist(parsed, str(description), float(trial_s), [*map(float, times_s)], [*map(float, missed_until_s)])
