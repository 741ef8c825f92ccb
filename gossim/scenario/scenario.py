"""The scenario: a YAML file as immutable, validated values, with every default written out."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from os import PathLike
from pathlib import Path
from typing import Any

from pydantic import PrivateAttr

from ..errors import ScenarioError
from ..files import yaml12
from ..files.schema_version import RULE, other_version
from ..files.trust import OWN, Trust, current_trust, trusting
from ..problems.metrics import Measure
from ..process.call_cache import one_call
from ..schema.violations import Violation, shown_name, violations
from ..settings import Settings, Target
from .arm import Arm
from .compared import Compared
from .overrides import difference, get_path, merged_arm, plain_copy, reject_misspelled_arms, set_path
from .shared import ARM_RULE, Shared, names_an_arm
from .unused import unused_settings
from .user_objects import with_names
from .warnings import scenario_warnings
from .yaml_file import read_scenario


class Scenario(Compared):
    """What to compare: shared settings, arms, and the seeds `seed`, `seed + 1`, …, which all arms use."""

    _written: dict[str, Any] = PrivateAttr(default_factory=dict)
    _trust: Trust = PrivateAttr(default=OWN)

    def __eq__(self, other: object) -> bool:
        """Return whether both describe the same runs, however they are written."""
        return isinstance(other, Scenario) and self.to_data() == other.to_data()

    __hash__ = None  # type: ignore[assignment]

    @property
    def seeds(self) -> range:
        """The seeds of all repetitions, in order."""
        return range(self.seed, self.seed + self.repeats)

    @property
    def warnings(self) -> list[str]:
        """Settings that are valid but probably not intended, as `path = value: what follows from it`."""
        with trusting(self._trust):
            return [str(warning) for warning in scenario_warnings(self)]

    @classmethod
    @one_call()
    def parse(cls, data: Any, source: str = "scenario", alone: bool = True) -> Scenario:
        """Return the scenario that a mapping describes.

        Args:
            data: The content of a scenario file.
            source: Its name in messages.
            alone: Whether settings that no arm uses are an error. In a sweep, another point may use them.

        Raises:
            ScenarioError: With all errors in it.
        """
        _require_scenario_data(data, source)
        data = with_names(data)
        shared, merged = _shared_and_arms(data, source)
        scenario = cls.model_validate({**shared, "arms": merged})
        if twice := scenario._of_two_kinds():
            raise ScenarioError(source, [twice])
        if current_trust().files and (unlike := scenario._target_unlike()):
            raise ScenarioError(source, [unlike])
        if len({arm.prices.currency for arm in scenario.arms.values() if arm.prices}) > 1:
            raise ScenarioError(source, ["prices.currency: must be the same in all arms"])
        scenario._written, scenario._trust = plain_copy(data), current_trust()
        if alone and current_trust().files and scenario.unused == "refuse" and (idle := unused_settings([scenario])):
            raise ScenarioError(source, idle)
        return scenario

    def to_data(self) -> dict[str, Any]:
        """Return the mapping from which `parse` makes this scenario again: every default, and for each arm what
        differs.
        """
        dumped = self.model_dump(mode="json")
        arms = dumped.pop("arms")
        data = {key: dumped.pop(key) for key in Shared.__annotations__} | dumped
        data["arms"] = {
            name: {"algorithm": arm.pop("algorithm"), **difference(arm, data)} for name, arm in arms.items()
        }
        return data

    def written(self) -> dict[str, Any]:
        """Return the mapping from which this scenario was parsed, without defaults."""
        return plain_copy(self._written)

    def to_yaml(self) -> str:
        """Return `to_data` as the text of a file. Running that file gives the same results."""
        return yaml12.write(self.to_data())

    def override(self, changes: Mapping[str, Any], source: str = "override") -> Scenario:
        """Return this scenario with other values, such as `{"workers": 16, "problem.batch_size": 32}`.

        This is the same as changing them in the file: an arm keeps its own values, and inherited ones change with their
        source. A change that affects no arm is refused. Raises ScenarioError.
        """
        data = self.written()
        for path, value in with_names(changes).items():
            set_path(data, path, value, source)
        reject_misspelled_arms(data, changes, source)
        with trusting(self._trust):
            changed = Scenario.parse(data, source)
        idle = changed._kept_out(self, changes)
        if idle:
            rule = "has no effect: every arm has its own"
            raise ScenarioError(source, [Violation((path,), changes[path], rule) for path in idle])
        return changed

    def _kept_out(self, before: Scenario, paths: Iterable[str]) -> list[str]:
        """Return those of the `paths` that have changed in the shared sections, but in no arm."""
        dumped, old = self.model_dump(mode="json"), before.model_dump(mode="json")
        arms = [(arm, old["arms"].get(name)) for name, arm in dumped["arms"].items()]
        return [
            path
            for path in paths
            if path.partition(".")[0] in Settings.model_fields
            and get_path(dumped, path) != get_path(old, path)
            and all(was is not None and get_path(arm, path) == get_path(was, path) for arm, was in arms)
        ]

    @property
    def trust(self) -> Trust:
        """Whether the files and modules that it names may be used."""
        return self._trust

    @property
    def measured(self) -> dict[str, Measure]:
        """What is measured of the parameters in any arm, by column of `probes`."""
        found: dict[str, Measure] = {}
        for arm in self.arms.values():
            found = {**arm.probed_measures, **found}
        return found

    @property
    def metric_columns(self) -> list[str]:
        """The columns of `probes` that only some runs have, in the order of arms and metrics."""
        return _beyond_the_usual([*arm.probed_measures, *arm.accounts] for arm in self.arms.values())

    @property
    def currency(self) -> str:
        return next((arm.prices.currency for arm in self.arms.values() if arm.prices), "")

    @property
    def own_columns(self) -> list[str]:
        """The same for the table `own_models`."""
        return _beyond_the_usual(arm.custom_measures for arm in self.arms.values())

    def _of_two_kinds(self) -> Violation | None:
        """Return a metric whose column has another unit, or another better direction, in a different arm."""
        for name, arm in self.arms.items():
            for place, metric in enumerate(arm.problem.measured_metrics if arm.problem else ()):
                if metric.measure != self.measured[metric.column]:
                    rule = f"{metric.column} has another unit, or is better another way, in another arm"
                    return Violation(("arms", name, "problem", "metrics", str(place)), metric.name, rule)
        return None

    def _target_unlike(self) -> Violation | None:
        """Return the target if it is of different losses or data sets in different arms."""
        if self.target is None or not (unlike := self.unlike(self.target.measure)):
            return None
        rule = f"does not mean the same in all arms ({unlike}); choose a measure that does"
        return Violation(("target", self.target.measure), self.target.goal, rule)

    @property
    def imports(self) -> bool:
        """Whether modules that it names may be imported. They may not if it was opened with a run directory."""
        return self._trust.imports

    def trusted(self, imports: bool = True) -> Scenario:
        """Return the scenario after reading the files that it names and, with `imports`, importing its algorithms.

        Raises:
            ScenarioError: If a file or an algorithm does not fit the scenario.
        """
        wanted = Trust(imports=imports)
        if self._trust in (wanted, OWN):
            return self
        with trusting(wanted):
            return Scenario.parse(self.written(), "scenario")

    def own_code(self) -> list[str]:
        """Return the names `package.module:name` that running it imports: algorithms, models, data sets, losses and
        metrics.
        """
        named = {arm.algorithm.name for arm in self.arms.values()}
        for arm in self.arms.values():
            if arm.problem:
                named |= {arm.problem.model.name, arm.problem.data.name if arm.problem.data else ""}
                named |= {arm.problem.loss or "", *(metric.name for metric in arm.problem.measured_metrics)}
        return sorted(name for name in named if ":" in name)


def _beyond_the_usual(of_arms: Iterable[Iterable[str]]) -> list[str]:
    return list(dict.fromkeys(column for own in of_arms for column in own if column not in Target.model_fields))


def load(path: str | Path | Mapping[str, Any]) -> Scenario:
    """Read a scenario from a file. If it names your own algorithms, these are imported, which runs their code.

    Args:
        path: A YAML file, the name of a scenario that comes with gossim, or what a file would hold, as a dictionary.

    Raises:
        ScenarioError: If the scenario is invalid, with all errors in it.
    """
    return Scenario.parse(read_scenario(path), str(path)) if isinstance(path, str | PathLike) else Scenario.parse(path)


def _require_scenario_data(data: Any, source: str) -> None:
    """Raise ScenarioError if the data are not a scenario of this version."""
    if not isinstance(data, Mapping):
        raise ScenarioError(source, ["must be a mapping of keys to values, as `title: ...` makes one"])
    if (version := other_version(data)) is not None:  # keys may mean something else there
        raise ScenarioError(source, [Violation(("schema_version",), version, RULE)])
    if "sweep" in data:
        raise ScenarioError(source, ["sweep: describes many runs; use `gossim sweep`, or gossim.sweep in Python"])


def _shared_and_arms(data: Mapping[str, Any], source: str) -> tuple[dict[str, Any], dict[str, dict[str, Any]]]:
    """Return the shared sections of `data`, and every arm by name with the sections that it inherits.

    Raises:
        ScenarioError: With all errors in them.
    """
    shared = {key: value for key, value in data.items() if key != "arms"}
    wrong = violations(Shared, shared)
    known = {(each.path, each.rule) for each in wrong}
    arms = data.get("arms")
    if not isinstance(arms, Mapping) or not arms:
        shown = arms if "arms" in data else None
        wrong.append(Violation(("arms",), shown, "must be a mapping with at least one arm: `name: {algorithm: ...}`"))
        arms = {}
    sections = {key: value for key, value in shared.items() if key in Settings.model_fields}
    merged = {}
    for name, own in arms.items():
        if (misfit := _misfit(name, own)) is not None:
            wrong.append(misfit)
            continue
        merged[str(name)] = merged_arm(sections, own)
        # Inherited sections were checked above, so their errors are reported only once, at their own place.
        wrong += [each for each in _wrong_in(str(name), merged[str(name)]) if (each.path[2:], each.rule) not in known]
    if wrong:
        raise ScenarioError(source, wrong)
    if shared.get("trace") is not None and not any(Arm.model_validate(arm).uses_trace for arm in merged.values()):
        rule = "is not used: write `trace` for compute.time_s, network.bandwidth_bytes_per_s or both"
        raise ScenarioError(source, [Violation(("trace",), shared["trace"], rule)])
    return shared, merged


def _misfit(name: Any, own: Any) -> Violation | None:
    """Return why an entry of `arms` is not an arm at all, or None."""
    if not names_an_arm(name):
        return Violation(("arms", shown_name(name)), None, ARM_RULE)
    if not isinstance(own, Mapping):
        return Violation(("arms", str(name)), own, "must be a mapping with an `algorithm`")
    return None


def _wrong_in(name: str, arm: Any) -> Iterator[Violation]:
    for each in violations(Arm, arm):
        yield each._replace(path=("arms", name, *each.path))
