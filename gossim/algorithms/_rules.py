"""The rules of the methods that an algorithm calls: the scenarios under which a call cannot work, or may mislead.

They apply to every algorithm alike. A run checks them at each call, and validation for the calls of a preview.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Literal, NamedTuple

from ..base.limits import REPLAYED_MESSAGES
from ..base.validation.violations import truncated_yaml
from ..cluster.byzantine import most_faulty
from ..cluster.collectives.base import Collective, MessageCollective
from ..cluster.collectives.standard import RingCollective
from ..cluster.topology import WeightUse
from ..timing.collectives.by_messages import has_too_many_messages, suited_to
from ..timing.inspection.capabilities import is_strict
from ..timing.nodes.group import BACKWARD_SHARE, GroupOptions, gathering
from ..timing.nodes.traits import Trait
from ..timing.nodes.worker import methods_with
from ..timing.settings import Settings
from ..timing.state.context import Call
from ._compression import Compression, LowRank
from ._preview import is_built_in

if TYPE_CHECKING:
    from ._base import Algorithm

Options = Mapping[str, Any]

GOSSIP_METHODS = methods_with(Trait.WAITS_FOR_ROUND)

WAITS_FOR_ALL = "starts before the participants are known, so it cannot be combined with faults, timeout_s or backup"
TOLERATE_FAILURES = "gosgd_push, and adpsgd or dpsgd with a timeout_s, continue without failed workers"
NEEDS_REPLY_TIMEOUT = "must have a timeout_s if workers can fail or messages can be lost: a reply may never arrive"
OR_HEARTBEATS = (
    "; alternatively, set heartbeat_timeout_s in the scenario, which lets all arms continue without failed workers"
)
NO_NOISE_IN_COLLECTIVES = "uses an all-reduce, in whose partial sums noise is not modelled; set it to 0 in this arm"
LOSES_EVERY_MESSAGE = "retransmits until every message arrives, but the network loses every message"


class Objection(NamedTuple):
    """What a rule has against a scenario.

    Attributes:
        text: The reason, as a phrase about the algorithm.
        kind: `reject` if the scenario cannot run. `strict` if it cannot work, but a short algorithm in the tutorial or
            the playground may still try it; see `is_strict`. `warn` if it may mislead.
        path: The key of the arm that it concerns.
        value: The value of that key, unless it is the algorithm.
    """

    text: str
    kind: Literal["reject", "strict", "warn"]
    path: tuple[str | int, ...] = ("algorithm",)
    value: Any = None

    @property
    def keyed_text(self) -> str:
        """The text, after its key unless that is the algorithm."""
        return self.text if self.value is None else f"{'.'.join(map(str, self.path))} = {self.value}: {self.text}"


def objections(algorithm: Algorithm, settings: Settings, calls: Sequence[Call]) -> list[Objection]:
    """Return the objections to an algorithm that makes these calls, without repetitions, as `reject` or `warn`."""
    methods = {call.method for call in calls}
    collected = [*_requirements(algorithm, settings, methods), *_unused_fields(algorithm, settings, methods)]
    for call in calls:
        if call.method in RULES:
            collected += RULES[call.method](call.options, algorithm, settings)
    collected += _of_messages(algorithm, settings, calls)
    collected += _rounds_with_group(settings, calls)
    is_rejected = is_strict(algorithm) or any(map(is_built_in, type(algorithm).__mro__))
    settled = {}
    for objection in collected:
        if objection.kind == "strict" and is_rejected:
            objection = objection._replace(kind="reject")
        elif objection.kind == "strict":
            objection = objection._replace(text=f"{objection.text} (a built-in algorithm is rejected)", kind="warn")
        settled[objection.text] = objection
    return list(settled.values())


def declared_weight_use(algorithm: Algorithm) -> WeightUse | None:
    """Return `uses_weights`, or None if only the base class of all algorithms sets it."""
    return algorithm.uses_weights if sum("uses_weights" in vars(base) for base in type(algorithm).__mro__) > 1 else None


def may_fail(settings: Settings) -> bool:
    """Return whether a worker may have to continue without another one."""
    return settings.workers > 1 and bool(settings.faults)


def group_options(options: Options, settings: Settings) -> GroupOptions:
    """Return the options of a call of `group` or `all_mean`, with the ring that is the default."""
    stated = {key: options[key] for key in GroupOptions._fields if key in options}
    return GroupOptions(**stated | {"collective": suited_to(settings, options["collective"] or RingCollective())})


def _unless_detected(settings: Settings, rule: str, is_reliable: bool = False) -> Iterator[Objection]:
    """Object to a wait without a timeout, unless the failure detector ends it. That does not notice a random loss."""
    if settings.loses_at_random and not is_reliable:
        yield Objection(rule, "strict")
    elif settings.heartbeat_timeout_s is None:
        yield Objection(rule if settings.restart else rule + OR_HEARTBEATS, "strict")


def compressions(algorithm: Algorithm) -> list[Compression]:
    """Return the algorithm's fields that compress."""
    return [value for _, value in algorithm if isinstance(value, Compression) and not value.is_identity]


# What a class says that it needs.


def _requirements(algorithm: Algorithm, settings: Settings, methods: set[str]) -> Iterator[Objection]:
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


def _unused_fields(algorithm: Algorithm, settings: Settings, methods: set[str]) -> Iterator[Objection]:
    share = getattr(algorithm, "backward_share", BACKWARD_SHARE)
    lacks_buckets = getattr(algorithm, "buckets", 0) is None and "group" in methods
    if share != BACKWARD_SHARE and lacks_buckets:
        yield Objection("has no effect, because there are no buckets", "warn", ("algorithm", "backward_share"), share)
    is_low_rank = any(isinstance(each, LowRank) for each in compressions(algorithm))
    if is_low_rank and getattr(algorithm, "error_feedback", None) == 0 and settings.workers > 1:
        yield Objection("error_feedback is 0, so low_rank discards its error; PowerSGD feeds all of it back", "warn")


# Rounds.


def _round(options: Options, algorithm: Algorithm, settings: Settings) -> Iterator[Objection]:
    """The rules of waiting for the neighbours' messages."""
    if settings.workers == 1:
        return
    if options["timeout_s"] is None and options.get("skip_after_s") is None:
        if settings.loses_messages and not algorithm.all_messages:
            yield from _unless_detected(
                settings,
                "waits for each message of its neighbours: if messages can be lost, it must have a timeout_s to go on "
                "without them, or network.resend must be true",
            )
        if settings.faults and not algorithm.all_up:
            rule = "must have a timeout_s if workers can fail: a neighbour's message may never arrive"
            yield from _unless_detected(settings, rule)
    yield from (Objection(text, "warn") for text in _round_cautions(algorithm, settings))


def _round_cautions(algorithm: Algorithm, settings: Settings) -> list[str]:
    """Return what goes wrong if rounds continue without a message."""
    cautions = []
    if settings.loses_messages:
        effect = "rounds go on after a lost message, so averaging no longer preserves the mean"
        if algorithm.weighted:
            effect += ", and the lost weight makes the steps η/w grow without bound"
        cautions.append(f"{effect}; network.resend prevents this")
    if algorithm.weighted and may_fail(settings):
        cautions.append(
            "weight that is sent to a failed worker is lost, which makes the steps η/w grow until training "
            f"diverges; {TOLERATE_FAILURES}"
        )
    return cautions


def _gossip(options: Options, algorithm: Algorithm, settings: Settings) -> Iterator[Objection]:
    yield from _round(options, algorithm, settings)
    aggregate = options["aggregate"]
    if options["weights"] is not None or settings.workers == 1:
        return
    if aggregate is None or aggregate.is_weighted:
        yield from _weights(options, algorithm, settings)
        yield from _push_sum_by_gossip(algorithm, settings)
    elif not aggregate.keeps_any_of(settings.workers):
        rule = f"would discard all {settings.workers} workers; lower trim"
        yield Objection(f"aggregate = {aggregate.name}: {rule}", "reject")
    elif reason := settings.topology.unfit_weights(settings.workers, "none"):
        yield Objection(f"aggregate = {aggregate.name}: {reason}", "reject")


def _mix(options: Options, algorithm: Algorithm, settings: Settings) -> Iterator[Objection]:
    yield from _round(options, algorithm, settings)
    if options["weights"] is None:
        yield from _weights(options, algorithm, settings)


def _weights(options: Options, algorithm: Algorithm, settings: Settings) -> Iterator[Objection]:
    """Averaging by the topology's weights must preserve the mean."""
    use = declared_weight_use(algorithm) or "average"
    if reason := settings.topology.unfit_weights(settings.workers, use, algorithm.undirected):
        yield Objection(reason, "reject")
    elif settings.workers > 1 and use in ("average", "convex") and (reason := settings.topology.unfit_to_average()):
        yield Objection(reason, "strict")


def _push_sum_by_gossip(algorithm: Algorithm, settings: Settings) -> Iterator[Objection]:
    topology = settings.topology
    has_its_weights = topology.gives_weights or getattr(topology, "mixing", None) == "push_sum"
    if algorithm.uses_weights == "push_sum" and not has_its_weights and topology.unfit_to_average():
        rule = "needs weights whose columns sum to 1, but `w.gossip` uses those of the topology"
        yield Objection(f"{rule}; set topology.mixing: push_sum", "strict")


def _rounds_with_group(settings: Settings, calls: Sequence[Call]) -> Iterator[Objection]:
    has_deadline = any(call.method == "group" and call.options["timeout_s"] is not None for call in calls)
    if settings.loses_messages and has_deadline and any(call.method in GOSSIP_METHODS for call in calls):
        rule = "timeout_s also closes the global average, which a worker can miss after waiting for lost messages"
        yield Objection(rule, "warn")

    # A recovered worker would wait for its neighbours, while they wait for it at the barrier.
    has_both = any(call.method == "group" for call in calls) and any(call.method in GOSSIP_METHODS for call in calls)
    if has_both and not has_deadline and may_fail(settings) and settings.heartbeat_timeout_s is not None:
        yield Objection("gossips between all-reduces, so it must have a timeout_s if workers can fail", "strict")


# Requests.


def _ask(options: Options, algorithm: Algorithm, settings: Settings) -> Iterator[Objection]:
    if options["timeout_s"] is not None or options.get("reliable") or not options["is_awaited"]:
        return
    if algorithm.all_messages and (algorithm.servers or algorithm.all_up):  # a server never fails
        return
    if not (settings.loses_messages or may_fail(settings)):
        return
    if algorithm.servers:  # the failure detector monitors only workers
        yield Objection(NEEDS_REPLY_TIMEOUT, "strict")
    else:
        yield from _unless_detected(settings, NEEDS_REPLY_TIMEOUT)


def _invite(options: Options, algorithm: Algorithm, settings: Settings) -> Iterator[Objection]:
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


# All-reduces.


def _all_mean(options: Options, algorithm: Algorithm, settings: Settings) -> Iterator[Objection]:
    if options["group"]:
        return
    if may_fail(settings) and options["timeout_s"] is None:
        rule = "must have a timeout_s if workers can fail: `w.all_mean` would notice a failure at once"
        yield from _unless_detected(settings, rule, is_reliable=True)
    collective = group_options(options, settings).collective
    yield from _simulated_messages(options["collective"], settings)
    yield from _formula_under_replay(collective, settings)
    if not collective.in_front:
        rule = "is not supported, because each all-reduce decides what follows it"
        yield Objection(f"collective.barrier = false: {rule}", "strict")
    if reason := _unfit_group(GroupOptions(collective), settings):
        yield Objection(reason, "strict")


def _group(options: Options, algorithm: Algorithm, settings: Settings) -> Iterator[Objection]:
    group = group_options(options, settings)
    if reason := _unfit_kind(group, settings) or _unfit_aggregate(group, settings) or _unfit_group(group, settings):
        yield Objection(reason, "reject")
    yield from _simulated_messages(options["collective"], settings)
    yield from _formula_under_replay(group.collective, settings)


def _simulated_messages(stated: Collective | None, settings: Settings) -> Iterator[Objection]:
    """Say that simulated messages replace the formula of a collective."""
    network = settings.network
    if stated is None or network is None or settings.workers == 1 or suited_to(settings, stated) is stated:
        return
    note = f"the messages of the collective '{stated.name}' are simulated one by one"
    if network.loss_rate or network.partitions:
        note += ", and lost ones are resent"
    if network.has_unshared_bandwidth:
        note += "; unlike its formula, they do not share the links, so set `sharing: fair`"
    if isinstance(stated, RingCollective) and (network.has_random_delays or network.latency_changes):
        note += "; a ring suffers far more from random delays than `collective: tree`, so try that, or --controls"
    yield Objection(note, "warn")


def _formula_under_replay(used: Collective, settings: Settings) -> Iterator[Objection]:
    """Say that a collective keeps its formula under a replayed latency, and how to change that."""
    network = settings.network
    if network is None or settings.workers == 1 or not network.latency_changes or used.sends:
        return
    if not isinstance(used, MessageCollective):
        remedy = "use a collective that has `events`, such as `ring`"
    elif network.has_unshared_bandwidth:
        remedy = "set `sharing: fair`"
    elif has_too_many_messages(settings, used):
        remedy = f"set `events: true`; there may be over {REPLAYED_MESSAGES.maximum:,} of them"
    else:
        remedy = "set `events: true`"
    note = f"the collective '{used.name}' keeps its formula, and so escapes replayed delays that other messages pay"
    yield Objection(f"{note}; to simulate its messages, {remedy}", "warn")


def _unfit_kind(group: GroupOptions, settings: Settings) -> str | None:
    """Return why a group with backup workers, a trigger or random members cannot work."""
    members = settings.workers if group.members is None else len(group.members)
    if group.backup >= members:
        return f"backup = {group.backup}: must be below the number of workers, {members}"
    if group.size is not None and may_fail(settings) and group.timeout_s is None:
        return "must have a timeout_s if workers can fail: a recovering worker joins another group"
    if group.size is not None and (group.members or group.backup or group.buckets or group.error_feedback):
        return "a random group lasts for one round, so it takes no members, backup, buckets or error_feedback"
    if group.trigger is None:
        return None
    if group.trigger not in ("solo", "majority"):
        return f"trigger = {truncated_yaml(group.trigger)}: must be solo or majority"
    if group.members or group.size or group.backup or group.buckets or group.is_robust or group.weighted:
        return "a group with a trigger takes no members, size, backup, buckets, aggregate or weights"
    if may_fail(settings):
        return "keeps all workers at the same x, but a worker that fails would miss steps"
    if group.timeout_s is not None:
        return f"timeout_s = {group.timeout_s:g}: has no effect, because a round does not wait for late workers"
    if not group.collective.in_front:
        return "collective.barrier = false: is not supported, because one worker starts the round for all"
    return None


def _unfit_aggregate(group: GroupOptions, settings: Settings) -> str | None:
    aggregate = group.aggregate
    collective = group.collective
    if aggregate is None or not aggregate.is_robust:
        return None

    vectors = (settings.workers if group.members is None else len(group.members)) - group.backup
    if group.buckets is not None:
        rule = "is applied to whole gradients; remove buckets"
    elif settings.workers == 1:
        return None
    elif not (isinstance(collective, RingCollective) or collective.servers):
        rule = f"needs every vector in one place, but '{collective.name}' sums them in transit; use collective: ring, "
        rule += "which then all-gathers them, or parameter_server"
    elif settings.problem and settings.problem.weighting != "equal":
        rule = (
            f"counts all workers equally, so it cannot be combined with problem.weighting: {settings.problem.weighting}"
        )
    elif not aggregate.keeps_any_of(vectors):
        rule = f"would discard all {vectors} gradients of a round; lower trim"
    else:
        return None
    return f"aggregate = {aggregate.name}: {rule}"


def _unfit_group(group: GroupOptions, settings: Settings) -> str | None:
    """Return why an all-reduce cannot use its collective, buckets and compression, or None if it can."""
    collective = group.collective
    if group.buckets is not None and group.compresses:
        rule = "cannot be combined with compression, which needs the whole vector at once"
        return f"buckets = {truncated_yaml(group.buckets)}: {rule}"
    if group.buckets is not None and group.backup:
        rule = "starts before the participants are known, so it cannot be combined with backup"
        return f"buckets = {truncated_yaml(group.buckets)}: {rule}"

    if group.gathers and gathering(collective) is collective:
        return (
            f"compression = {group.compression.name if group.compression else 'none'}: needs collective: ring, which "
            f"can all-gather compressed vectors; '{collective.name}' sums them in transit"
        )

    if not collective.in_front and group.goes_on_without(settings):
        return f"collective.barrier = false: {WAITS_FOR_ALL}"
    if settings.network and settings.network.has_jitter_or_loss and not collective.sends:
        return (
            f"collective = {collective.name}: is an analytical model, which does not support jitter, loss or "
            "partitions; use ring_events, or one with events: true"
        )
    if settings.network and settings.network.loss_rate == 1 and settings.workers > 1:
        return LOSES_EVERY_MESSAGE
    return None


def unfit_to_send_changes(compression: Compression, timeout_s: float | None, settings: Settings) -> str | None:
    """Return why workers cannot average their compressed changes since the last mean, or None if they can."""
    if compression.is_identity or settings.workers == 1:
        return None
    if settings.problem and settings.problem.starts_differ:
        rule = "sends only changes, so all workers need the same start"
    elif settings.faults or timeout_s is not None:
        rule = "cannot be combined with faults or timeout_s: updates are relative to a mean that every worker must "
        rule += "receive"
    else:
        return None
    return f"compression = {compression.name}: {rule}"


# Noise and faulty workers, which are defined only for whole vectors.


def _of_messages(algorithm: Algorithm, settings: Settings, calls: Sequence[Call]) -> Iterator[Objection]:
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
    "gossip": _gossip,
    "mix": _mix,
    "gather": _round,
    "gathered": _round,
    "weights": _weights,
    "ask": _ask,
    "pull": _ask,
    "all_mean": _all_mean,
    "group": _group,
    "invite": _invite,
    "keep_inviting": _invite,
}
"""The rules of each method, as a function of its arguments by name."""
