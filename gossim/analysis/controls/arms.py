"""The controls of a comparison: arms that show whether a task needs communication, and how fast synchronous SGD can be.

They are derived from the shared sections of a scenario, and are ordinary arms with reserved names.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

import numpy as np

from ...errors import InputError, RunError, error_summary
from ...files.trust import trusting
from ...formatting import round_significant
from ...scenario.arm import Arm
from ...scenario.compared import unlike
from ...scenario.overrides import LEARNING_RATE, Sections, plain_copy
from ...scenario.scenario import Scenario
from ...settings import Settings
from .subcluster import fast_subcluster
from .synchronous import best_allreduce, best_backup, fast_workers, fastest_worker

NO_COMMUNICATION = "no_communication"
ONE_WORKER = "one_worker"
SYNC_BEST = "sync_best"
SYNC_BACKUP = "sync_backup"
SYNC_WITHOUT_SLOW = "sync_without_slow"

WITHOUT_COMMUNICATION = (NO_COMMUNICATION, ONE_WORKER)
SYNCHRONOUS = (SYNC_BEST, SYNC_BACKUP, SYNC_WITHOUT_SLOW)
CONTROLS = (*WITHOUT_COMMUNICATION, *SYNCHRONOUS)


RATE_FACTORS = (0.5, 0.7, 1.0, 1.4, 2.0)
"""The first grid of learning rates, relative to an arm's own. It is twice as high for the synchronous controls."""

WORTH_BACKUPS = 1.1
"""Without straggler rules, backup workers are a control only if they raise the throughput by this factor."""

CONDITIONS = ("workers", "compute", "network", "faults", "byzantine", "problem", "optimizer", "until")
"""The sections that must be equal for a fair comparison with the controls, apart from the learning rate."""


class Controls(NamedTuple):
    """The `arms` to add to a scenario, by name, with untuned learning rates, and `notes` on their limits."""

    arms: dict[str, Sections]
    notes: list[str]


def control_arms(scenario: Scenario) -> Controls:
    """Derive the controls of a scenario. One that cannot run is left out with a note.

    Raises:
        InputError: If the scenario has a single worker, or a model without gradients.
    """
    if scenario.workers == 1:
        raise InputError("workers = 1: the controls need at least 2 workers in the shared sections")
    if scenario.problem and not scenario.problem.model.learns:
        raise InputError(f"problem.model = {scenario.problem.model.name}: the controls need a model with gradients")
    controls = Controls({}, list(_fairness_notes(scenario)))
    alone: Sections = {"algorithm": {"name": "sgd"}}
    cluster = _parsed(scenario, alone)
    sound: Sections = {"byzantine": []} if cluster.byzantine else {}  # one worker sends nothing
    reduction = max(getattr(arm.algorithm, "reduction_s_per_byte", 0) for arm in scenario.arms.values())
    fixed: Sections = {"reduction_s_per_byte": reduction} if reduction else {}

    def with_backups() -> Sections | None:
        backup = best_backup(cluster, **fixed)
        if not cluster.compute.stragglers and backup.gain < WORTH_BACKUPS:
            return None
        return {"algorithm": best_allreduce(cluster, backup=backup.workers, **fixed)}

    def without_slow() -> Sections | None:
        members = fast_workers(cluster)
        if members is None:
            return None
        fast = fast_subcluster(cluster, members, None)
        return fast | {"algorithm": best_allreduce(_parsed(scenario, fast | alone), **fixed)}

    builders: dict[str, Callable[[], Sections | None]] = {
        NO_COMMUNICATION: lambda: alone,
        ONE_WORKER: lambda: _one_fast_worker(cluster, controls.notes) | alone | sound,
        SYNC_BEST: lambda: {"algorithm": best_allreduce(cluster, **fixed)},
        SYNC_BACKUP: with_backups,
        SYNC_WITHOUT_SLOW: without_slow,
    }
    for name, build in builders.items():
        try:
            sections = build()
            if sections:
                sections = sections | _one_rate(cluster)
                with trusting(scenario.trust):
                    require_same_objective(cluster, _parsed(scenario, sections))
                controls.arms[name] = sections
        except (InputError, RunError) as error:
            controls.notes.append(f"the control {name} is left out: {error_summary(error)}")
    return controls


def require_same_objective(cluster: Settings, control: Settings) -> None:
    """Raise InputError if a control would be scored on another objective than the whole cluster."""
    mismatch = unlike("train_loss", [("the cluster", cluster), ("this arm", control)])
    if mismatch:
        raise InputError(f"it would minimize another loss ({mismatch})")


def with_controls(scenario: Scenario) -> tuple[Scenario, list[str]]:
    """Return the scenario with its controls as further arms, and the notes on them. Raises InputError."""
    if taken := [name for name in scenario.arms if name in CONTROLS]:
        raise InputError(f"arms.{taken[0]}: is the name of a control; rename the arm, or run without --controls")
    arms, notes = control_arms(scenario)
    data = scenario.written()
    with trusting(scenario.trust):
        return Scenario.parse(data | {"arms": data["arms"] | arms}, "the scenario with its controls"), notes


def reject_with_controls(**options: object) -> None:
    """Raise InputError if one of these options of `run` is set."""
    remedies = {
        "vary": "the controls depend on the cluster, so run each value with --set",
        "cluster": "their trials run on this machine, so use `gossim tune --controls`, also under torchrun",
    }
    for name in filter(options.get, options):
        remedy = remedies.get(name, "the controls are chosen and tuned in a simulation of the scenario's links")
        raise InputError(f"--controls: cannot be combined with --{name.replace('_', '-')}: {remedy}")


def rate_grids(scenario: Scenario, names: Iterable[str], over: Mapping[str, Any]) -> dict[str, list[float]]:
    """Return the first grid of learning rates for each of these arms, by dotted key.

    It is the shared grid of `over` if that has several numbers, and otherwise lies around the arm's rate. An arm that
    has a grid in `over` keeps it.

    Raises:
        InputError: If an arm has no positive learning rate.
    """
    shared = plain_copy(over.get(LEARNING_RATE))
    is_usable = (
        isinstance(shared, list | tuple) and len(shared) > 1 and all(isinstance(rate, int | float) for rate in shared)
    )
    grids = {}
    for name in names:
        key = f"arms.{name}.{LEARNING_RATE}"
        optimizer = scenario.arms[name].optimizer
        rate = float(np.mean(optimizer.learning_rate)) * (1 + (name in SYNCHRONOUS)) if optimizer else 0
        if not (rate or is_usable):
            raise InputError(f"{key}: must be above 0, because the rates to try are multiples of it")
        grids[key] = over.get(
            key, shared if is_usable else [round_significant(rate * factor, 2) for factor in RATE_FACTORS]
        )
    return grids


def describe_control(arm: Arm, with_rate: bool = True) -> str:
    """Describe the algorithm of a control, its workers and its learning rate, with the names of their keys."""
    parameters = arm.algorithm.model_dump(mode="json", exclude_defaults=True)
    if collective := getattr(arm.algorithm, "collective", None):
        parameters["collective"] = collective.name
    parameters["workers"] = arm.workers
    if with_rate and arm.optimizer:
        parameters["learning_rate"] = arm.optimizer.learning_rate
    return ", ".join([arm.algorithm.name, *(f"{key} = {value}" for key, value in parameters.items())])


def unequal_sections(arm: Settings, other: Settings) -> list[str]:
    """Return the `CONDITIONS` in which two arms differ."""

    def condition(settings: Settings, name: str) -> object:
        section = getattr(settings, name)
        return section.model_dump(exclude={"learning_rate"}) if section and name == "optimizer" else section

    return [name for name in CONDITIONS if condition(arm, name) != condition(other, name)]


def _parsed(scenario: Scenario, sections: Sections) -> Arm:
    with trusting(scenario.trust):
        data = scenario.written() | {"arms": {"control": sections}}
        return Scenario.parse(data, "the controls", alone=False).arms["control"]


def _one_rate(cluster: Settings) -> Sections:
    """Return the section that replaces a learning rate for each worker by their mean."""
    rates = cluster.optimizer.learning_rate if cluster.optimizer else None
    return {"optimizer": {"learning_rate": float(np.mean(rates))}} if isinstance(rates, tuple) else {}


def _fairness_notes(scenario: Scenario) -> Iterable[str]:
    """Yield a note for each way in which the controls do not face the same conditions as the arms."""
    unequal = {name: unequal_sections(arm, scenario) for name, arm in scenario.arms.items() if arm.workers > 1}
    for section in CONDITIONS:
        if others := [name for name, sections in unequal.items() if section in sections]:
            yield f"the controls use the shared `{section}`, which differs in {', '.join(others)}"
    data = scenario.problem and scenario.problem.data
    if data and data.partition.name != "iid":
        yield f"the data are not IID, but the controls with fewer workers, such as {ONE_WORKER}, still get all of them"


def _one_fast_worker(cluster: Settings, notes: list[str]) -> Sections:
    """Return the sections for the fastest worker alone, or for worker 0 if files would have to be rewritten."""
    best = fastest_worker(cluster)
    assert cluster.network is not None
    links = {"latency_s": 0.0, "bandwidth_bytes_per_s": None, "places": None, "partitions": ()}
    unconnected = cluster.model_copy(update={"network": cluster.network.model_copy(update=links)})  # it sends nothing
    with suppress(InputError):
        return fast_subcluster(unconnected, [best], None)
    notes.append(f"{ONE_WORKER} is worker 0, although worker {best} is faster or fails less: files number the workers")
    return fast_subcluster(unconnected, [0], None)
