"""Warnings about settings that have no effect."""

from __future__ import annotations

import math
from collections.abc import Iterator
from contextlib import suppress

from ...algorithms._base import groups_of, is_built_in, standard_parameter
from ...base.errors import InputError
from ...base.files import trust
from ...base.validation.violations import Violation
from ...timing.state.calls import has_only_gossip_rounds
from ..arm import Arm
from ..compared import Compared
from ..unused import rules
from .by_arm import arms_phrase, in_arms


def absent_workers(scenario: Compared) -> Iterator[Violation]:
    """Warn about workers that a shared rule lists but no arm has. Each arm applies the rule to the workers it has."""
    max_workers = max(arm.workers for arm in scenario.arms.values())
    for path, rule in rules(scenario):
        for index, worker in enumerate(rule.workers or ()):
            if worker >= max_workers:
                yield Violation((*path, "workers", str(index)), worker, "no arm has that worker")


def equal_starts(arm: Arm) -> Iterator[Violation]:
    """Warn if the workers should draw their own initial weights, but the model has the same ones for every seed."""
    problem = arm.problem
    if not (problem and problem.start == "independent" and arm.workers > 1 and trust.current_trust().imports):
        return

    with suppress(InputError):  # the run reports it
        first = [parameter.detach().clone() for parameter in problem.built(0).parameters()]
        second = [parameter.detach().clone() for parameter in problem.built(1).parameters()]
        if all(one.equal(other) for one, other in zip(first, second, strict=False)):
            rule = (
                "has no effect, because the model has the same initial weights for every seed, as a module object has; "
                "give problem.model a function or a class that builds the module"
            )
            yield Violation(("problem", "start"), "independent", rule)


def without_effect(arm: Arm) -> Iterator[Violation]:
    """Yield the settings that have no effect in this arm, each with the reason."""
    yield from _faults_after_end(arm)

    network = arm.network
    if network is not None and network.efficiency != 1 and not network.is_bandwidth_limited:
        rule = "has no effect, because no bandwidth is limited"
        yield Violation(("network", "efficiency"), network.efficiency, rule)
    if network is not None and network.resend and not (network.loss_rate or network.partitions):
        yield Violation(("network", "resend"), True, "has no effect, because no message is lost")
    if network is not None and network.noise and arm.problem is None:
        rule = "has no effect without a problem, because it changes no times"
        yield Violation(("network", "noise"), network.noise, rule)

    optimizer = arm.optimizer
    if optimizer is not None and optimizer.schedule_speed != 1 and not optimizer.has_schedule_in_steps:
        rule = "has no effect, because no schedule is given in steps"
        yield Violation(("optimizer", "schedule_speed"), optimizer.schedule_speed, rule)

    algorithm = arm.algorithm
    for key, rule in algorithm.without_effect().items():
        yield Violation(("algorithm", key), getattr(algorithm, key), f"has no effect, {rule}")
    size = standard_parameter(algorithm, "group_size", 0)
    if size > arm.workers > 1:
        rule = f"is more than the {arm.workers} workers, so they all form one group"
        yield Violation(("algorithm", "group_size"), size, rule)


def _faults_after_end(arm: Arm) -> Iterator[Violation]:
    """Warn about faults and partitions that begin after the run has stopped."""
    end_s = math.inf if arm.until.time_s is None else arm.until.time_s
    start_times_s: dict[tuple[str, ...], tuple[object, float]] = {}
    for number, fault in enumerate(arm.faults):
        # An empty `workers` means a shared fault that applies to none of this arm's workers.
        if fault.rate or not fault.count(arm.workers):
            continue
        path = "faults", str(number), fault.schedule_key
        stated = getattr(fault, fault.schedule_key)
        starts_s = [outage.down_s for outage, _ in fault.scheduled(arm.workers)]
        if starts_s:
            start_times_s[path] = stated, min(starts_s)
        else:
            yield Violation(path, stated, "has no outage of these workers in the run")

    for number, partition in enumerate(arm.network.partitions if arm.network else ()):
        start_times_s["network", "partitions", str(number), "from_s"] = partition.from_s, partition.from_s

    for key, (stated, time_s) in start_times_s.items():
        if time_s >= end_s:
            yield Violation(key, stated, f"never happens, because the run ends at {end_s:g} s")


def surplus_prices(scenario: Compared) -> Iterator[Violation]:
    """Warn about per-worker prices and power values for workers that no arm has."""
    max_workers = max(arm.workers for arm in scenario.arms.values())
    hourly = scenario.prices.worker_per_hour if scenario.prices else None
    for path, values in ((("prices", "worker_per_hour"), hourly), (("watts",), scenario.watts)):
        if isinstance(values, tuple) and len(values) > max_workers:
            yield Violation(
                path, list(values), f"only the first {max_workers} are used, because no arm has more workers"
            )


def restart_warnings(scenario: Compared) -> Iterator[Violation]:
    """Warn if `restart` is set for algorithms that do not use it."""
    others = [name for name, arm in scenario.arms.items() if arm.restart and not arm.algorithm.uses_restart()]
    if others:
        rule = f"has no effect in {arms_phrase(others)}; it is for allreduce, local_sgd and diloco without a timeout_s"
        yield Violation(("restart",), None, rule)


def idle_detector(scenario: Compared) -> Iterator[Violation]:
    arms = [arm for arm in scenario.arms.values() if arm.heartbeat_timeout_s]
    if arms and not any(arm.has_outages for arm in arms):
        rule = "has no effect without faults or partitions; it detects neither slow workers nor random losses"
        yield Violation(("heartbeat_timeout_s",), arms[0].heartbeat_timeout_s, rule)


def gossip_timeout_s(arm: Arm) -> float | None:
    """Return the `timeout_s` of a built-in algorithm that waits only in rounds of gossip."""
    algorithm = arm.algorithm
    timeout_s: float | None = getattr(algorithm, "timeout_s", None)
    if timeout_s is None or arm.workers == 1 or not is_built_in(type(algorithm)):
        return None
    return timeout_s if has_only_gossip_rounds(algorithm._expected_methods(arm)) else None


def idle_timeouts(scenario: Compared) -> Iterator[Violation]:
    """Warn about timeouts in rounds of gossip, unless some arm needs one for the same algorithm."""
    unreliable = [arm for arm in scenario.arms.values() if arm.faults or arm.loses_messages]
    needed = {part.algorithm.name for arm in unreliable for part in arm.parts}

    def check(arm: Arm) -> Iterator[Violation]:
        algorithm = arm.algorithm
        timeout_s = gossip_timeout_s(arm)
        if algorithm.name not in needed and timeout_s is not None:
            rule = "has no effect in the simulation, because no worker can fail and no message can be lost"
            yield Violation(("algorithm", "timeout_s"), timeout_s, f"{rule}; in rounds of gossip, it is not a deadline")

    return in_arms(scenario, check)


def may_regroup(arm: Arm) -> bool:
    """Return whether a failure may make an all-reduce of this arm form a new process group."""
    if not arm.faults or arm.workers == 1 or arm.can_restart or arm.times_of:
        return False
    if groups := groups_of(arm.algorithm, arm):
        return not all(group.collective.servers for group in groups)
    return "all_mean" in arm.algorithm._expected_methods(arm)


def idle_regrouping(scenario: Compared) -> Iterator[Violation]:
    arms = [arm for arm in scenario.arms.values() if arm.regroup_s]
    if arms and not any(arm.faults for arm in arms):
        yield Violation(("regroup_s",), arms[0].regroup_s, "has no effect without faults")
    elif arms and all(is_built_in(type(arm.algorithm)) and not may_regroup(arm) for arm in arms):
        rule = "affects no arm except controls; it needs an all-reduce without a parameter server, restart or times_of"
        yield Violation(("regroup_s",), arms[0].regroup_s, rule)
