"""What the rules of all versions have in common, and what the directory and the page ask of them."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any, NamedTuple, Self

from ...errors import InputError
from ...scenario.arm import Arm
from ...scenario.overrides import Sections, plain_copy, set_path
from ...scenario.scenario import Scenario
from .score import SCORE, Score, Scores, Stored

ALONE = {"alone": {"algorithm": {"name": "sgd"}}}

Entry = tuple[str, str]
"""A benchmark and an entrant."""

Asked = Mapping[Entry, bool]
"""The entries of one command, and for each whether it runs in full whatever its screening shows."""


class Stage(NamedTuple):
    """Entries that can run side by side, and the `key` of the result that each gets."""

    key: str
    entries: list[Entry]


@dataclass(frozen=True)
class BaseRules(ABC):
    """The rules of a ranking, as its directory stores them.

    Attributes:
        benchmarks: The scenario of each benchmark, without arms. Its stored key is `tasks`.
        trial_seeds: The number of seeds on which each trial runs.
        request: The `size` and the `changes` from which the rules were made.
        controls: The arms of the controls, by benchmark and name.
    """

    benchmarks: dict[str, Sections]
    trial_seeds: int
    request: Sections = field(default_factory=dict)
    controls: dict[str, dict[str, Sections]] = field(default_factory=dict)

    @classmethod
    def from_stored(cls, stored: Mapping[str, Any]) -> Self:
        """Return the rules in a `rules.json`. Raises TypeError if it has other keys."""
        return cls(**{"benchmarks" if key == "tasks" else key: value for key, value in stored.items()})

    def to_stored(self) -> dict[str, Any]:
        """Return the content of `rules.json`."""
        return {"tasks" if key == "benchmarks" else key: value for key, value in asdict(self).items()}

    @abstractmethod
    def entries(self, benchmark: str, entrants: Mapping[str, Sections] | None) -> dict[str, Sections]:
        """Return the arms that run on a benchmark: its controls and the `entrants`, or by default the algorithms."""

    @abstractmethod
    def scenario(self, benchmark: str, name: str, arm: Sections) -> Sections:
        """Return the scenario that runs one entrant on one benchmark, before its values are chosen."""

    def is_screened(self, name: str) -> bool:
        """Return whether the screening decides if an entrant that is not named runs in full."""
        return False

    def finalists_among(self, screenings: Scores) -> list[str]:
        """Return the entrants that the screening on a benchmark selects."""
        return []

    def not_entered(self, benchmark: str) -> Sequence[str]:
        """Return the algorithms that run on a benchmark only if they are named."""
        return []

    def ablations(self, benchmark: str) -> Mapping[str, str]:
        """Return the benchmarks that differ from this one in a single cause, and the words for that cause."""
        return {}

    def trivial_baseline(self, benchmark: str) -> str:
        """Say what a trivial predictor scores on the measure of a benchmark's target, if that is known."""
        return ""

    def next_stage(self, asked: Asked, stored: Stored) -> Stage | None:
        """Return what to run next, or None if the ranking is complete."""
        entries = [(benchmark, name) for benchmark, name in asked if name not in stored[SCORE][benchmark]]
        return Stage(SCORE, entries) if entries else None

    @abstractmethod
    def run(self, key: str, benchmark: str, name: str, arm: Sections, folder: Path, earlier: Scores) -> Score:
        """Compute the result `key` of an entry. `earlier` has its other results, and it may write into `folder`."""

    @abstractmethod
    def warnings(self) -> list[str]:
        """Return what the command says before it starts."""

    @abstractmethod
    def description(self) -> list[str]:
        """Describe the tuning and the evaluation, in paragraphs."""

    @abstractmethod
    def work_s(self, benchmark: str, arm: Arm, seeds: int, in_full: bool) -> float:
        """Estimate the processor time of an entry."""


def benchmark_scenario(name: str, shared: Sections, *overrides: Mapping[str, Any]) -> Sections:
    """Return the scenario of a benchmark, without arms. Raises InputError if the overrides of `--set` break it."""
    data: Sections = plain_copy(shared)
    for values in overrides:
        for key, value in values.items():
            set_path(data, key, plain_copy(value), "--set")
    checked = Scenario.parse({"probe": {"every_s": 1}} | data | {"arms": ALONE}, f"benchmark {name}")
    if not (checked.target and checked.until.gradient_steps and checked.repeats > 1):
        raise InputError("--set: a ranking needs a target, until.gradient_steps and at least 2 repeats")
    return data
