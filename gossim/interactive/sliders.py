"""Determine which sliders apply to a scenario, and apply their values to it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from ..errors import InputError, nearest
from ..files.trust import trusting
from ..formatting import readable_bytes, round_significant
from ..problems.models._formula import Formula
from ..scenario.overrides import get_path, merged_arm, plain_copy, set_path
from ..scenario.scenario import Scenario
from .graphs import GRAPH, WEIGHTS, graph_choices, set_graph

PROBABILITIES = ("push_probability", "pull_probability")
"""The algorithm parameters that the slider `p` sets, in every arm that has one of them."""

LATENCY = "network.latency_s"
BANDWIDTH = "network.bandwidth_bytes_per_s"

RULES = ("compute.stragglers", "faults", "byzantine")
"""The lists of rules that may name workers."""

MAX_WORKERS = 64

WORKERS = (2, 3, 4, 6, 8, 12, 16, 24, 32, 48, MAX_WORKERS)
FACTORS = (1.0, 1.5, 2.0, 3.0, 5.0, 7.0, 10.0, 20.0, 50.0)
SHARES = (0.0, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0)
LATENCIES_S = (0.0, 0.0001, 0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0)
MULTIPLES = (0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 2.0, 5.0, 10.0, 20.0, 50.0, 100.0)
"""Slider values as multiples of the scenario's value."""


class Slider(NamedTuple):
    """The definition of one slider.

    Attributes:
        key: The slider's key in the `values` argument of `apply_sliders`.
        label: The label shown on the page.
        values: The selectable values, in ascending order unless it is a menu.
        start: The initial value.
    """

    key: str
    label: str
    values: tuple[float | str, ...]
    start: float | str

    @property
    def is_menu(self) -> bool:
        """Whether the values have no order, and are shown as a drop-down menu."""
        return self.key in (GRAPH, WEIGHTS)

    def labels(self) -> list[str]:
        """Return the values formatted for display, with their unit."""
        if self.is_menu:
            return [value if isinstance(value, str) else f"{value:g} on every link" for value in self.values]
        if self.key == BANDWIDTH:
            return [f"{readable_bytes(float(value))}/s" for value in self.values]
        return [f"{value:g}{' s' if self.key == LATENCY else ''}" for value in self.values]


def sliders(scenario: Scenario) -> list[Slider]:
    """Return the sliders that affect at least one arm."""
    return list(_candidate_sliders(scenario))


def apply_sliders(scenario: Scenario, values: Mapping[str, float | str], arms: Sequence[str]) -> Scenario:
    """Return the scenario with the slider `values` applied and only the selected `arms`.

    Raises:
        InputError: If no arm is selected, an arm is unknown, or a key has no slider.
        ScenarioError: If the resulting scenario is invalid.
    """
    known = {slider.key: slider for slider in sliders(scenario)}
    for key in values:
        if key not in known:
            raise InputError(f"{key}: there is no such slider{nearest(key, known)}")
    for arm in arms:
        if arm not in scenario.arms:
            raise InputError(f"arms: unknown arm '{arm}'{nearest(arm, scenario.arms)}")
    if not arms:
        raise InputError("arms: choose at least one")
    data = scenario.written()
    data["arms"] = {name: arm_data for name, arm_data in data["arms"].items() if name in arms}
    data["unused"] = "warn"  # settings may refer to workers that exist only in deselected arms
    for key, value in values.items():
        if not known[key].is_menu and (value != known[key].start or key == "workers"):
            _set_slider_value(scenario, data, key, float(value))
    if data.get("workers", scenario.workers) != scenario.workers:
        _renumber_listed_workers(data, scenario.workers)
    set_graph(scenario, data, values.get(GRAPH), values.get(WEIGHTS))
    with trusting(scenario.trust):
        return Scenario.parse(data, "these values")


def _set_slider_value(scenario: Scenario, data: dict[str, Any], key: str, value: float) -> None:
    if key != "p":
        set_path(data, key, int(value) if key == "workers" else value, "these values")
        return
    for name, arm_data in data["arms"].items():
        for parameter in PROBABILITIES:
            if hasattr(scenario.arms[name].algorithm, parameter):
                arm_data["algorithm"][parameter] = value


def _renumber_listed_workers(data: dict[str, Any], before: int) -> None:
    """Adapt the workers that rules list to the new `workers` in `data`, which was `before`.

    An arm with its own number of workers keeps the rules as they were.
    """
    resized = [data]
    for arm in data["arms"].values():
        if "workers" not in arm:
            resized.append(arm)
            continue
        merged = merged_arm({key: value for key, value in data.items() if key != "arms"}, arm)
        for key in RULES:
            if get_path(merged, key) is not None:
                set_path(arm, key, plain_copy(get_path(merged, key)), "these values")
    rules = [rule for sections in resized for key in RULES for rule in get_path(sections, key) or ()]
    listing = [rule for rule in rules if isinstance(rule, dict) and rule.get("workers")]
    listed = {int(worker) for rule in listing for worker in rule["workers"]}
    numbers = _new_numbers(listed, before, data["workers"])
    for rule in listing:
        rule["workers"] = [numbers.get(worker, worker) for worker in rule["workers"]]


def _new_numbers(listed: set[int], before: int, after: int) -> dict[int, int]:
    """Return the new number of each listed worker when there are `after` workers instead of `before`.

    The last workers remain the last, and the others keep their numbers as far as these exist. If all workers are
    listed, or more than remain, none is renumbered.
    """
    existing = sorted((worker for worker in listed if worker < before), reverse=True)
    if len(existing) == before or len(existing) > after:
        return {}
    numbers = {}
    for from_end, worker in enumerate(existing, 1):
        highest = after - from_end
        numbers[worker] = highest if worker == before - from_end else min(worker, highest)
    return numbers


def _candidate_sliders(scenario: Scenario) -> Iterator[Slider]:
    dumped = scenario.model_dump(mode="json")
    multi_worker = any(arm.workers > 1 for arm in scenario.arms.values())
    for key, (choices, start) in graph_choices(scenario).items():
        yield Slider(key, key, choices, start)
    for index, rule in enumerate(get_path(dumped, "compute.stragglers") or ()):
        key = f"compute.stragglers.{index}.factor"
        if isinstance(rule.get("factor"), float) and _is_inherited(dumped, key):
            suffix = "" if index == 0 else f" of rule {index}"
            yield _make_slider(key, f"slowdown factor{suffix}", FACTORS, rule["factor"])
    p = _gossip_probability(scenario)
    if p is not None:
        yield _make_slider("p", "p, probability of a push or pull after a step", SHARES, p)
    if multi_worker and _is_inherited(dumped, "workers") and not _lists_workers(scenario):
        yield _make_slider("workers", "workers", WORKERS, min(scenario.workers, MAX_WORKERS))
    for key, label in ((LATENCY, "latency"), (BANDWIDTH, "bandwidth")):
        value = get_path(dumped, key)
        if multi_worker and isinstance(value, float) and value < float("inf") and _is_inherited(dumped, key):
            values = LATENCIES_S if key == LATENCY else tuple(value * factor for factor in MULTIPLES)
            yield _make_slider(key, label, values, value)
    rate = get_path(dumped, "optimizer.learning_rate")
    if isinstance(rate, float) and scenario.problem is not None and _is_inherited(dumped, "optimizer.learning_rate"):
        yield _make_slider(
            "optimizer.learning_rate", "learning rate", tuple(rate * factor for factor in MULTIPLES), rate
        )


def _lists_workers(scenario: Scenario) -> bool:
    """Return whether the problem lists a point for each worker, so that no other number of workers is valid."""
    model = scenario.problem and scenario.problem.model
    return isinstance(model, Formula) and scenario.workers <= MAX_WORKERS and bool(model.unfit_workers(MAX_WORKERS + 1))


def _make_slider(key: str, label: str, values: Sequence[float], start: float) -> Slider:
    rounded = {
        round_significant(value, 6) for value in values if round_significant(value, 6) != round_significant(start, 6)
    }
    return Slider(key, label, tuple(sorted({*rounded, start})), start)


def _is_inherited(dumped: Mapping[str, Any], path: str) -> bool:
    """Return whether at least one arm uses the top-level value at `path`."""
    return any(get_path(arm, path) == get_path(dumped, path) for arm in dumped["arms"].values())


def _gossip_probability(scenario: Scenario) -> float | None:
    """Return the push or pull probability of the first multi-worker arm that has one, or None."""
    for arm in scenario.arms.values():
        for parameter in PROBABILITIES:
            value = getattr(arm.algorithm, parameter, None)
            if isinstance(value, float) and arm.workers > 1:
                return value
    return None
