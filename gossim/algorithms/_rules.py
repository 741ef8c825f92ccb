"""The rules of the methods that an algorithm calls: the scenarios under which a call cannot work, or may mislead.

They apply to every algorithm alike. A run checks them at each call, and validation for the calls of a preview.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from typing import Any, Literal

from ..base.errors import InputError, RunError
from ..cluster.byzantine import most_faulty
from ..optimizers import OptimizerSettings
from ..optimizers.base import common_factor
from ..optimizers.schedules import Scheduler
from ..timing.inspection.capabilities import is_strict
from ..timing.nodes.group import BACKWARD_SHARE
from ..timing.settings import Settings
from ..timing.settings.work_limit import work_limits
from ..timing.state.calls import Call
from ._compression import Compression, LowRank
from ._group_rules import all_mean_rules, group_rules
from ._objection import LOSES_EVERY_MESSAGE, Declarations, Objection, Options, may_fail, unless_detected
from ._preview import is_built_in
from ._round_rules import GOSSIP_METHODS, gossip_rules, mix_rules, round_rules, rounds_with_group, weight_rules

NEEDS_REPLY_TIMEOUT = "must have a timeout_s if workers can fail or messages can be lost: a reply may never arrive"
NO_NOISE_IN_COLLECTIVES = "uses an all-reduce, in whose partial sums noise is not modelled; set it to 0 in this arm"


def objections(algorithm: Declarations, settings: Settings, calls: Sequence[Call]) -> list[Objection]:
    """Return the objections to an algorithm that makes these calls, without repetitions, as `reject` or `warn`."""
    methods = {call.method for call in calls}
    collected = [*_requirements(algorithm, settings, methods), *_unused_fields(algorithm, settings, methods)]
    for call in calls:
        if call.method in RULES:
            collected += RULES[call.method](call.options, algorithm, settings)
    collected += _of_messages(algorithm, settings, calls)
    collected += rounds_with_group(settings, calls)
    is_rejected = is_strict(algorithm) or any(map(is_built_in, type(algorithm).__mro__))
    settled = {}
    for objection in collected:
        if objection.kind == "strict" and is_rejected:
            objection = objection._replace(kind="reject")
        elif objection.kind == "strict":
            objection = objection._replace(text=f"{objection.text} (a built-in algorithm is rejected)", kind="warn")
        settled[objection.text] = objection
    return list(settled.values())


def compressions(algorithm: Declarations) -> list[Compression]:
    """Return the algorithm's fields that compress."""
    return [value for _, value in algorithm if isinstance(value, Compression) and not value.is_identity]


# What a class says that it needs.


def _requirements(algorithm: Declarations, settings: Settings, methods: set[str]) -> Iterator[Objection]:
    """Enforce the attributes `all_up`, `all_messages`, `static` and `undirected`."""
    if settings.workers == 1:
        return
    topology = settings.topology
    if algorithm.all_up and settings.faults:
        reason = algorithm.cannot_skip or "needs every worker"
        yield Objection(f"{reason}, so it does not work if workers fail", "strict")
    if algorithm.all_messages and settings.loses_messages:
        reason = algorithm.cannot_skip or "needs every message"
        rule = "so a timeout_s does not help: if messages can be lost, network.resend must be true"
        yield Objection(f"{reason}, {rule}", "strict")
    if not (algorithm.static or algorithm.undirected) or not algorithm.sends_along_topology():
        return
    if algorithm.static and not topology.is_static:
        rule = "changes from round to round, but this algorithm needs a fixed graph"
        yield Objection(f"the topology '{topology.name}' {rule}", "strict")
    sends_one_way = bool(methods & {*GOSSIP_METHODS, "push", "send", "spread", "tell"}) and "ask" not in methods
    if algorithm.undirected and topology.is_directed and (sends_one_way or not topology.carries_replies):
        rule = "is directed, but this algorithm needs links in both directions"
        yield Objection(f"the topology '{topology.name}' {rule}", "strict")


def _unused_fields(algorithm: Declarations, settings: Settings, methods: set[str]) -> Iterator[Objection]:
    share = getattr(algorithm, "backward_share", BACKWARD_SHARE)
    lacks_buckets = getattr(algorithm, "buckets", 0) is None and "group" in methods
    if share != BACKWARD_SHARE and lacks_buckets:
        yield Objection("has no effect, because there are no buckets", "warn", ("algorithm", "backward_share"), share)
    is_low_rank = any(isinstance(each, LowRank) for each in compressions(algorithm))
    if is_low_rank and getattr(algorithm, "error_feedback", None) == 0 and settings.workers > 1:
        yield Objection("error_feedback is 0, so low_rank discards its error; PowerSGD feeds all of it back", "warn")


# Requests.


def _ask_rules(options: Options, algorithm: Declarations, settings: Settings) -> Iterator[Objection]:
    if options["timeout_s"] is not None or options.get("reliable") or not options["is_awaited"]:
        return
    if algorithm.all_messages and (algorithm.servers or algorithm.all_up):  # a server never fails
        return
    if not (settings.loses_messages or may_fail(settings)):
        return
    if algorithm.servers:  # the failure detector monitors only workers
        yield Objection(NEEDS_REPLY_TIMEOUT, "strict")
    else:
        yield from unless_detected(settings, NEEDS_REPLY_TIMEOUT)


def _invite_rules(options: Options, algorithm: Declarations, settings: Settings) -> Iterator[Objection]:
    count = options["count"]
    problem = settings.problem
    if options["by_samples"] and not (problem and problem.weighting == "samples"):
        rule = "needs problem.weighting: samples, which is the loss that it minimizes"
        yield Objection(f"client_sampling = by_samples: {rule}", "reject")
    if count is not None and count > settings.workers and not options["by_samples"]:
        rule = f"must be at most the number of workers, {settings.workers}"
    elif settings.faults and options["timeout_s"] is None:
        rule = "needs a timeout_s if workers can fail: a client's update may never arrive"
    elif problem and problem.starts_differ:
        rule = "clients train from the server's model, so all workers need the same start"
    elif settings.network and settings.network.loss_rate == 1:
        rule = LOSES_EVERY_MESSAGE
    else:
        return
    yield Objection(rule if count is None else f"clients_per_round = {count}: {rule}", "reject")


# Schedules.


COMPARED_STEPS = 100


def _past_factor_rules(options: Options, algorithm: Declarations, settings: Settings) -> Iterator[Objection]:
    optimizer = settings.optimizer
    if optimizer is None:
        return
    for number, group in enumerate(optimizer.groups):
        schedule = group.schedule
        if schedule is None or schedule == optimizer.schedule:
            continue
        rule = f"'{algorithm.name}' scales its momentum by one learning rate, so all groups need optimizer.schedule"
        path = ("optimizer", "groups", number, "schedule")
        if not isinstance(schedule, Scheduler):
            yield Objection(f"{rule}; remove this key", "reject", path, schedule.name)
        elif _differs_within_run(schedule, optimizer, settings):
            advice = "give the scheduler no absolute floor such as `eta_min`, and no function for each group"
            yield Objection(f"{rule}; {advice}", "reject", path, schedule.name)


def _differs_within_run(schedule: Scheduler, optimizer: OptimizerSettings, settings: Settings) -> bool:
    """Compare a group's schedule with the optimizer's at some steps. Without a limit on work, only the run can tell."""
    steps = min(work_limits(settings).values(), default=0) // settings.workers
    with suppress(InputError, RunError):  # the run reports a scheduler that fails
        for step in range(0, steps, max(1, steps // COMPARED_STEPS)):
            if math.isnan(common_factor([schedule.at(step, 0), optimizer.schedule.at(step, 0)])):
                return True
    return False


# Noise and faulty workers, which are defined only for whole vectors.


def _of_messages(algorithm: Declarations, settings: Settings, calls: Sequence[Call]) -> Iterator[Objection]:
    kind: Literal["reject", "strict"] = "reject"
    parts = [call.options.get("part") for call in calls if call.method in ("all_mean", "compressor")]
    given = [call.options["compression"] for call in calls if call.options.get("compression") is not None]
    reason = ""
    if compressions(algorithm):
        reason = "compresses its messages"
    elif any(not getattr(each, "is_identity", False) for each in given):
        reason = "compresses its messages"
        kind = "strict"
    elif any(getattr(part, "parts", 1) > 1 for part in parts):
        reason = "sends fragments"

    if most_faulty(settings.byzantine, settings.workers) and (why := reason or algorithm.composite_messages):
        for number, rule in enumerate(settings.byzantine):
            if not rule.is_linear and rule.count(settings.workers):
                advice = "so it cannot be given an arbitrary vector to send; use sign_flipped or scaled"
                yield Objection(f"'{algorithm.name}' {why}, {advice}", kind, ("byzantine", number, "name"), rule.name)

    if not settings.link_noise:
        return
    path = ("network", "noise")
    if any(call.method in ("group", "all_mean") for call in calls):
        yield Objection(f"'{algorithm.name}' {NO_NOISE_IN_COLLECTIVES}", "reject", path, settings.link_noise)
    elif reason:
        rule_text = "but noise is defined only for vectors that are sent whole; set it to 0 in this arm"
        yield Objection(f"'{algorithm.name}' {reason}, {rule_text}", kind, path, settings.link_noise)


RULES: dict[str, Callable[[Options, Any, Settings], Iterator[Objection]]] = {
    "gossip": gossip_rules,
    "mix": mix_rules,
    "gather": round_rules,
    "gathered": round_rules,
    "weights": weight_rules,
    "ask": _ask_rules,
    "pull": _ask_rules,
    "all_mean": all_mean_rules,
    "group": group_rules,
    "invite": _invite_rules,
    "keep_inviting": _invite_rules,
    "past_schedule_factor": _past_factor_rules,
}
"""The rules of each method, as a function of its arguments by name."""
