"""Turn a request into an ordinary scenario with one arm and one seed, which `gossim run` can repeat."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from itertools import permutations
from typing import Any, NamedTuple

from ..algorithms import Algorithm
from ..base.errors import InputError, ScenarioError, did_you_mean
from ..base.files.trust import trusting
from ..base.formatting import round_significant
from ..base.limits import LAB_WORKERS
from ..cluster.collectives.standard import Collective
from ..scenario.arm import Arm
from ..scenario.controls.timeouts import harmless_timeout_s
from ..scenario.derived import message_bytes
from ..scenario.overrides import WORKER_RULES, ScenarioDict, get_path, merged_arm, set_path, with_absolute_indices
from ..scenario.scenario import Scenario
from ..timing.world import World
from .controls import Control
from .request import Click, Request

SOURCE = "these settings"

SLOWDOWN = 5
"""The factor by which a click slows a worker down."""

TIMEOUT_SHARE = 0.1
"""If an algorithm needs a timeout, it gets at least a round trip plus this fraction of the time between two probes."""


class Experiment(NamedTuple):
    """A scenario with one arm, and notes on what had to be changed besides the request."""

    scenario: Scenario
    notes: list[str]


def experiment_of(
    base: Scenario, name: str, controls: Sequence[Control], request: Request, custom: type[Algorithm] | None = None
) -> Experiment:
    """Apply a request to the arm `name` of a scenario.

    `custom` replaces its algorithm last, so it gets the hyperparameters with which the built-in one would run.

    Raises:
        InputError: If a control has no such value, a click names no worker, or the result is not a valid scenario.
    """
    arm = base.arms[name]
    data = _alone(base, name)
    notes = []
    if arm.workers > LAB_WORKERS.maximum and "workers" not in request.values:
        data["workers"] = LAB_WORKERS.maximum
        notes.append(f"This run has {LAB_WORKERS.maximum} of the scenario's {arm.workers:,} workers.")
    if request.seed is not None:
        data["seed"] = request.seed
    for control in controls:
        _apply_control(data, control, request.values.get(control.key, control.default))
    if data["workers"] != arm.workers:
        _renumber_listed_workers(data, arm.workers)
    for click in request.clicks:
        _apply_click(data, click)

    with trusting(base.trust):
        added = _expose_collective(data, arm) | _add_timeout(data, name, arm, request.clicks)
        if custom is not None:
            notes += _replace_algorithm(data, custom)
            name = "my_algorithm"
        notes += [note for field, note in added.items() if field in data["algorithm"]]
        return Experiment(_parsed(data, name), notes)


def can_change(base: Scenario, name: str, control: Control) -> bool:
    """Return whether any other option of a control gives a valid scenario for the arm `name`.

    For example, the number of workers cannot change if the scenario lists a bandwidth for each of them.
    """
    for option in control.options:
        if option.value == control.default:
            continue
        request = Request(lesson="", values={control.key: option.value})
        with suppress(InputError):
            experiment_of(base, name, [control], request)
            return True
    return False


def _alone(base: Scenario, name: str) -> ScenarioDict:
    """Return the sections of one arm as those of a scenario with one seed. Its algorithm is the section `algorithm`."""
    arm = base.arms[name]
    shared = with_absolute_indices(base.written())
    data = merged_arm(shared, shared.pop("arms")[name])
    data.pop("repeats", None)
    data.pop("save_models", None)
    if not arm.uses_trace:
        data.pop("trace", None)
    if arm.workers != base.workers:
        data["unused"] = "warn"  # shared settings may name workers that only other arms have
    if not isinstance(data["algorithm"], dict):
        data["algorithm"] = {"name": arm.algorithm.name}
    if not isinstance(data.get("topology"), dict) and arm.algorithm.sends_along_topology():
        data["topology"] = {"name": arm.topology.name}
    if isinstance(data.get("byzantine"), dict):
        data["byzantine"] = [data["byzantine"]]
    data["workers"] = arm.workers
    return data


def _parsed(data: ScenarioDict, name: str) -> Scenario:
    """Return the scenario whose only arm, `name`, has the sections of `data`."""
    shared = {key: value for key, value in data.items() if key != "algorithm"}
    return Scenario.parse(shared | {"arms": {name: {"algorithm": data["algorithm"]}}}, SOURCE)


def _replace_algorithm(data: ScenarioDict, custom: type[Algorithm]) -> list[str]:
    """Give `custom` the hyperparameters for which it has a field, and return a note on each other one."""
    written = data["algorithm"]
    kept = {key: value for key, value in written.items() if key in custom.model_fields}
    data["algorithm"] = kept | {"name": f"{custom.__module__}:{custom.__name__}"}
    missing = [key for key in written if key not in kept and key != "order"]  # the order is that of the code's lines
    return [f"The code has no field {key}, so it runs without this setting." for key in missing]


def _apply_control(data: ScenarioDict, control: Control, value: str) -> None:
    options = {option.value: option for option in control.options}
    if value not in options:
        raise InputError(f"{control.key} = {value:.60}: is not an option{did_you_mean(value, options)}")
    if value != control.default:
        for path, changed in options[value].changes.items():
            set_path(data, path, changed, SOURCE)


def _apply_click(data: ScenarioDict, click: Click) -> None:
    count = 2 if click.kind == "cut" else 1
    if len(set(click.workers)) != count or max(click.workers) >= data["workers"]:
        wanted = f"{'two workers' if count == 2 else 'one worker'} from 0 to {data['workers'] - 1}"
        raise InputError(f"{click.kind} {click.workers}: must be {wanted}")
    # A stopped worker returns after the end of the run. It thus keeps its weight, and a restart leaves the past alone.
    after_end_s = max(get_path(data, "until.time_s") or 1e6, click.from_s) + 1
    until_s = after_end_s if click.until_s is None else click.until_s
    interval = {"from_s": click.from_s, "until_s": until_s}
    rule: dict[str, Any]
    if click.kind == "slow":
        path = "compute.stragglers"
        rule = {"name": "temporary", "workers": click.workers, "factor": SLOWDOWN, **interval}
    elif click.kind == "stop":
        path = "faults"
        outage = {"at_s": click.from_s, "back_after_s": round(until_s - click.from_s, 12)}
        rule = {"name": "crash", "workers": click.workers, **outage, "parameters": "kept"}
    else:
        path = "network.partitions"
        rule = {"groups": [[worker] for worker in click.workers], **interval}
    set_path(data, path, [*(get_path(data, path) or ()), rule], SOURCE)


def _may_lose_messages(data: ScenarioDict) -> bool:
    return bool(get_path(data, "network.loss") or get_path(data, "network.partitions"))


def _may_lack_timeout(data: ScenarioDict, arm: Arm) -> bool:
    """Return whether messages can be missing, and the algorithm has a `timeout_s` that is not set."""
    has_outages = bool(data.get("faults")) or _may_lose_messages(data)
    return has_outages and getattr(arm.algorithm, "timeout_s", 0) is None


def _add_timeout(data: ScenarioDict, name: str, arm: Arm, clicks: Sequence[Click]) -> dict[str, str]:
    """Set `timeout_s` if the scenario is invalid without it, and return a note on that, by field."""
    if not _may_lack_timeout(data, arm):
        return {}
    with suppress(ScenarioError):
        _parsed(data, name)
        return {}

    algorithm = data["algorithm"]
    margin_s = round_significant(TIMEOUT_SHARE * (arm.probe.max_every_s or arm.probe.every_s), 1)
    algorithm["timeout_s"] = margin_s  # without any, the scenario cannot be parsed
    algorithm["timeout_s"] = _timeout_s(_parsed(data, name), clicks, margin_s)
    return {"timeout_s": f"A worker goes on without a missing message after {algorithm['timeout_s']:g} s."}


def _timeout_s(scenario: Scenario, clicks: Sequence[Click], margin_s: float) -> float:
    """Return a timeout that does not expire before a click, and that no further click changes."""
    (arm,) = scenario.arms.values()
    stated = len(arm.compute.stragglers) - sum(click.kind == "slow" for click in clicks)
    compute = arm.compute.model_copy(update={"stragglers": arm.compute.stragglers[:stated]})
    shortest_s = round_significant(_longest_round_trip_s(arm, scenario.seed) + margin_s, 3)
    return harmless_timeout_s(arm.model_copy(update={"compute": compute}), shortest_s)


def _longest_round_trip_s(arm: Arm, seed: int) -> float:
    """Return how long a reply can take if all workers share its link."""
    size_bytes = message_bytes(arm)
    network = World(arm, arm.algorithm, seed, size_bytes, with_gradients=False).network

    one_way_s = 0.0
    for link in permutations(range(arm.nodes), 2):
        transfer_s = network.links.takes_s(*link, arm.workers * size_bytes)
        one_way_s = max(one_way_s, network.message_delay_s(*link) + transfer_s)
    return 2 * one_way_s


def _expose_collective(data: ScenarioDict, arm: Arm) -> dict[str, str]:
    """Simulate an all-reduce message by message if the network can lose these, and return a note on that, by field."""
    collective = getattr(arm.algorithm, "collective", None)
    if not isinstance(collective, Collective) or not _may_lose_messages(data):
        return {}
    if collective.sends or "events" not in type(collective).model_fields:
        return {}
    written = collective.model_dump(exclude_defaults=True)
    data["algorithm"]["collective"] = {**written, "name": collective.name, "events": True}
    return {"collective": "The all-reduce is simulated message by message, and resends lost ones."}


def _renumber_listed_workers(data: ScenarioDict, before: int) -> None:
    """Adapt the workers that rules list to the new `workers` in `data`, which was `before`."""
    rules = [rule for key in WORKER_RULES for rule in get_path(data, key) or ()]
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
