"""Warnings about settings that are allowed, but probably not intended."""

from __future__ import annotations

import logging
import math
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from pydantic import BaseModel

from ..algorithms._base import built_in_parameter
from ..cluster.durations import Empirical
from ..cluster.faults import Availability, Crash
from ..cluster.replay import Replay
from ..cluster.topology import Complete
from ..cluster.work_time import ByOperations
from ..errors import MANY
from ..files import trust
from ..problems.data._base import ReadSpec
from ..problems.metrics import MaskedMetric
from ..readers.from_file import FromFile
from ..schema.violations import Violation
from .arm import Arm
from .compared import Compared
from .unused import choosing_nobody, rules, unused_settings


def scenario_warnings(scenario: Compared) -> list[Violation]:
    """Return the warnings, each once, in the order of the scenario's keys."""
    found: dict[str, Violation] = {}
    for problem in (
        *unused_settings([scenario]),
        *choosing_nobody(scenario),
        *_numbers(scenario),
        *(_in_arms(scenario, _files) if trust.current_trust().files else ()),
        *_in_arms(scenario, _without_effect),
        *_in_arms(scenario, _buckets),
        *_in_arms(scenario, _counted),
        *_unpaid(scenario),
        *_restarts(scenario),
        *_topologies(scenario),
        *_replays(scenario),
        *_arrays(scenario),
        *_target(scenario),
        *_losses(scenario),
        *_token_metrics(scenario),
    ):
        found.setdefault(str(problem), problem)
    return list(found.values())


def log_warnings(warnings: list[str]) -> None:
    """Log warnings as `gossim`. By default, Python prints them on the standard error stream."""
    for warning in warnings:
        logging.getLogger("gossim").warning("%s", warning)


def _token_metrics(scenario: Compared) -> Iterator[Violation]:
    """Warn if arms with different losses may compute a token metric over different positions."""
    problems = [arm.problem for arm in scenario.arms.values() if arm.problem]
    masked = [metric for each in problems for metric in each.measured_metrics if isinstance(metric, MaskedMetric)]
    for metric in masked:
        if any(each.loss != metric.loss and metric.column in each.measures for each in problems):
            rule = (
                f"differs between arms, so {metric.column} is comparable only if the losses ignore the same positions"
            )
            yield Violation(("problem", "loss"), None, rule)


def _numbers(scenario: Compared) -> Iterator[Violation]:
    """Return rules that no arm uses completely. Each arm uses the parts for its own workers."""
    most = max(arm.workers for arm in scenario.arms.values())
    for path, rule in rules(scenario):
        for place, worker in enumerate(rule.workers or ()):
            if worker >= most:
                yield Violation((*path, "workers", str(place)), worker, "no arm has that worker")


def _in_arms(scenario: Compared, found_in: Callable[[Arm], Iterator[Violation]]) -> Iterator[Violation]:
    """Return what is found in arms, once each, with the names of the arms unless it is in all.

    An algorithm stands in its own arm.
    """
    told: dict[tuple[tuple[str, ...], Any, str], list[str]] = {}
    for name, arm in scenario.arms.items():
        for problem in found_in(arm):
            path = ("arms", name, *problem.path) if problem.path[0] == "algorithm" else problem.path
            told.setdefault((path, problem.value, problem.rule), []).append(name)
    for (path, value, rule), arms in told.items():
        where = "" if len(arms) == len(scenario.arms) or path[0] == "arms" else f", in {_arms(arms)}"
        yield Violation(path, value, rule + where)


def _files(section: Any, path: tuple[str, ...] = ()) -> Iterator[Violation]:
    """Return what was assumed, or is doubtful, in the files that a section and those in it name."""
    if isinstance(section, FromFile | Empirical):
        yield from (Violation(path, None, note) for note in dict.fromkeys(section.read().notes))
    if isinstance(section, ReadSpec):
        yield from (Violation(path, None, note) for note in section.notes())
    elif isinstance(section, BaseModel):
        for key, inner in section:
            yield from _files(inner, (*path, key))
    elif isinstance(section, tuple) and section and isinstance(section[0], BaseModel):
        for number, inner in enumerate(section):
            yield from _files(inner, (*path, str(number)))


def _without_effect(arm: Arm) -> Iterator[Violation]:
    """Return the settings without effect in this arm, each with the reason."""
    yield from _too_late(arm)
    network, algorithm = arm.network, arm.algorithm
    if network is not None and network.efficiency != 1 and not network.limited:
        rule = "has no effect, because no bandwidth is limited"
        yield Violation(("network", "efficiency"), network.efficiency, rule)
    if network is not None and network.resend and not (network.share_lost or network.partitions):
        yield Violation(("network", "resend"), True, "has no effect, because no message is lost")
    for key, rule in algorithm.without_effect().items():
        yield Violation(("algorithm", key), getattr(algorithm, key), f"has no effect, {rule}")
    size = built_in_parameter(algorithm, "group_size", 0)
    if size > arm.workers > 1:
        rule = f"is more than the {arm.workers} workers, which are all in one group"
        yield Violation(("algorithm", "group_size"), size, rule)


def _too_late(arm: Arm) -> Iterator[Violation]:
    end_s = math.inf if arm.until.time_s is None else arm.until.time_s
    for number, fault in enumerate(arm.faults):
        # Without workers, it is a shared fault of which nothing is left for an arm with fewer workers.
        if isinstance(fault, Availability) and fault.workers != () and fault.first_s(arm.workers) >= end_s:
            yield Violation(("faults", str(number), "file"), fault.file, "has no outage of these workers in the run")
    crashes = [(number, fault) for number, fault in enumerate(arm.faults) if isinstance(fault, Crash)]
    begins: dict[tuple[str, ...], float] = {("faults", str(number), "at_s"): fault.at_s for number, fault in crashes}
    for number, partition in enumerate(arm.network.partitions if arm.network else ()):
        begins["network", "partitions", str(number), "from_s"] = partition.from_s
    for path, time_s in begins.items():
        if time_s >= end_s:
            yield Violation(path, time_s, f"never happens, because the run ends at {end_s:g} s")


def _buckets(arm: Arm) -> Iterator[Violation]:
    if built_in_parameter(arm.algorithm, "buckets", None) == "ddp" and not arm.sends_a_network:
        rule = (
            "no model says which tensors a message has, so equal parts are assumed: 25 MiB each, after a first of 1 MiB"
        )
        yield Violation(("algorithm", "buckets"), "ddp", rule)


def _counted(arm: Arm) -> Iterator[Violation]:
    if isinstance(own := arm.compute.time_s, ByOperations) and not own.flops_per_sample:
        rule = "torch counts matrix products, convolutions and attention; efficiency must cover all else"
        yield Violation(("compute", "time_s", "flops_per_s"), own.flops_per_s, rule)


def _unpaid(scenario: Compared) -> Iterator[Violation]:
    most, hourly = (
        max(arm.workers for arm in scenario.arms.values()),
        scenario.prices and scenario.prices.worker_per_hour,
    )
    for path, values in ((("prices", "worker_per_hour"), hourly), (("watts",), scenario.watts)):
        if isinstance(values, tuple) and len(values) > most:
            yield Violation(path, list(values), f"only the first {most} count, because no arm has more workers")


def _restarts(scenario: Compared) -> Iterator[Violation]:
    others = [name for name, arm in scenario.arms.items() if arm.restart and not arm.algorithm.uses_restart()]
    if others:
        rule = f"has no effect in {_arms(others)}; it is for allreduce, local_sgd and diloco without a timeout_s"
        yield Violation(("restart",), None, rule)


def _topologies(scenario: Compared) -> Iterator[Violation]:
    """Return the topologies that no algorithm uses. The shared one may concern only some arms."""
    arms = scenario.arms
    places = {name: ("arms", name) if arm.topology != scenario.topology else () for name, arm in arms.items()}
    used = {place for name, place in places.items() if arms[name].algorithm.uses_topology}
    for name, place in places.items():
        topology = arms[name].topology
        if place not in used and topology != Complete():
            rule = "has no effect, because " + ("the algorithm does" if place else "the algorithms do") + " not use it"
            yield Violation((*place, "topology"), topology.name, rule)


def _replays(scenario: Compared) -> Iterator[Violation]:
    """Return recorded times that are shorter than the run and therefore repeated."""
    for arm in scenario.arms.values():
        own, until = arm.compute.time_s, arm.until
        if not isinstance(own, Replay) or own.at_end != "wrap" or until.time_s is None:
            continue
        together = {rank: float(times.sum()) for rank, times in own.recorded().items() if rank < arm.workers}
        rank = min(together, key=together.__getitem__)
        if together[rank] < until.time_s:
            rule = f"has {together[rank]:g} s of worker {rank}, and the run may last {until.time_s:g} s"
            yield Violation(("compute", "time_s", "replay"), own.file, f"{rule}; its times are repeated")


def _arrays(scenario: Compared) -> Iterator[Violation]:
    """Return the arrays in files of data that no arm reads."""
    unused: dict[str, set[str]] = {}
    for arm in scenario.arms.values():
        for file, names in (arm.problem.data.unused() if arm.problem and arm.problem.data else {}).items():
            unused[file] = unused.get(file, names) & names
    for file, names in unused.items():
        if names:
            told = ", ".join(f"'{name}'" for name in sorted(names)[:MANY])
            yield Violation(("problem", "data", "file"), file, f"has arrays that are not used: {told}")


def _target(scenario: Compared) -> Iterator[Violation]:
    for measure, goal in scenario.target or ():
        without = [name for name, arm in scenario.arms.items() if goal is not None and not arm.measures(measure)]
        if without:
            yield Violation(("target", measure), goal, f"is not measured in {_arms(without)}")


def _losses(scenario: Compared) -> Iterator[Violation]:
    if unlike := scenario.unlike("train_loss"):
        rule = f"the loss does not mean the same in all arms ({unlike}), and is not compared"
        yield Violation(("problem",), None, rule)


def _arms(names: list[str]) -> str:
    return f"arm {names[0]}" if len(names) == 1 else f"arms {', '.join(names)}"


def not_real(arms: Mapping[str, Arm]) -> list[str]:
    """Return a sentence for each part of a scenario that a real run does not follow."""
    arms = {name: arm for name, arm in arms.items() if arm.workers > 1}
    found = ["the machines' own links take the place of the scenario's latency and bandwidth"] * bool(arms)
    for name, arm in arms.items():
        collective = built_in_parameter(arm.algorithm, "collective", None)
        is_plain = collective is None or (collective.name in ("ring", "ring_events", "gloo") and collective.in_front)
        if not is_plain or built_in_parameter(arm.algorithm, "buckets", None):
            found.append(
                f"arms.{name}: the all-reduce is torch's, of whole vectors, whatever `collective` and `buckets` say"
            )
    return found
