"""The rules of the methods that wait for the neighbours' messages, and of the weights with which they mix."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ..cluster.topology import WeightUse
from ..timing.nodes.traits import Trait
from ..timing.nodes.worker import methods_with
from ..timing.settings import Settings
from ..timing.state.calls import Call
from ._objection import Declarations, Objection, Options, may_fail, unless_detected

GOSSIP_METHODS = methods_with(Trait.WAITS_FOR_ROUND)
TOLERATE_FAILURES = "gosgd_push, and adpsgd or dpsgd with a timeout_s, continue without failed workers"


def declared_weight_use(algorithm: Declarations) -> WeightUse | None:
    """Return `uses_weights`, or None if only the base class of all algorithms sets it."""
    return algorithm.uses_weights if sum("uses_weights" in vars(base) for base in type(algorithm).__mro__) > 1 else None


def round_rules(
    options: Options, algorithm: Declarations, settings: Settings, keeps_mean: bool = False
) -> Iterator[Objection]:
    """The rules of waiting for the neighbours' messages. With `keeps_mean`, the lost ones do not change the mean."""
    if settings.workers == 1:
        return
    if options["timeout_s"] is None:
        if settings.loses_messages and not algorithm.all_messages:
            yield from unless_detected(
                settings,
                "waits for each message of its neighbours: if messages can be lost, it must have a timeout_s to go on "
                "without them, or network.resend must be true",
            )
        if settings.faults and not algorithm.all_up:
            rule = "must have a timeout_s if workers can fail: a neighbour's message may never arrive"
            yield from unless_detected(settings, rule)
    yield from (Objection(text, "warn") for text in _round_cautions(algorithm, settings, keeps_mean))


def _round_cautions(algorithm: Declarations, settings: Settings, keeps_mean: bool) -> list[str]:
    """Return what goes wrong if rounds continue without a message."""
    cautions = []
    if settings.loses_messages and not keeps_mean:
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


def _cuts_keep_mean(options: Options, algorithm: Declarations, settings: Settings) -> bool:
    """Return whether `w.gossip` loses messages only in both directions of a link, whose ends keep equal weights.

    A cut must last for the whole run. At its start or its end, a round can lose the message of only one direction.
    """
    if settings.network is None or not settings.loses_messages or settings.loses_at_random:
        return False
    if any(cut.from_s > 0 or cut.until_s < settings.end_s for cut in settings.network.partitions):
        return False
    if algorithm.weighted or options["weights"] is not None:
        return False

    topology = settings.topology
    if topology.unfit_to_average(undirected=True):
        return False
    return topology.unfit_weights(settings.workers, "average", undirected=True) is None


def gossip_rules(options: Options, algorithm: Declarations, settings: Settings) -> Iterator[Objection]:
    yield from round_rules(options, algorithm, settings, _cuts_keep_mean(options, algorithm, settings))
    aggregate = options["aggregate"]
    if options["weights"] is not None or settings.workers == 1:
        return
    if aggregate is None or aggregate.is_weighted:
        yield from weight_rules(options, algorithm, settings)
        yield from _push_sum_by_gossip(algorithm, settings)
    elif not aggregate.keeps_any_of(settings.workers):
        rule = f"would discard all {settings.workers} workers; lower trim"
        yield Objection(f"aggregate = {aggregate.name}: {rule}", "reject")
    elif reason := settings.topology.unfit_weights(settings.workers, "none"):
        yield Objection(f"aggregate = {aggregate.name}: {reason}", "reject")


def mix_rules(options: Options, algorithm: Declarations, settings: Settings) -> Iterator[Objection]:
    yield from round_rules(options, algorithm, settings)
    if options["weights"] is None:
        yield from weight_rules(options, algorithm, settings)


def weight_rules(options: Options, algorithm: Declarations, settings: Settings) -> Iterator[Objection]:
    """Averaging by the topology's weights must preserve the mean."""
    use = declared_weight_use(algorithm) or "average"
    if reason := settings.topology.unfit_weights(settings.workers, use, algorithm.undirected):
        yield Objection(reason, "reject")
    elif settings.workers > 1 and use in ("average", "convex") and (reason := settings.topology.unfit_to_average()):
        yield Objection(reason, "strict")


def _push_sum_by_gossip(algorithm: Declarations, settings: Settings) -> Iterator[Objection]:
    topology = settings.topology
    has_its_weights = topology.gives_weights or getattr(topology, "mixing", None) == "push_sum"
    if algorithm.uses_weights == "push_sum" and not has_its_weights and topology.unfit_to_average():
        rule = "needs weights whose columns sum to 1, but `w.gossip` uses those of the topology"
        yield Objection(f"{rule}; set topology.mixing: push_sum", "strict")


def rounds_with_group(settings: Settings, calls: Sequence[Call]) -> Iterator[Objection]:
    has_deadline = any(call.method == "group" and call.options["timeout_s"] is not None for call in calls)
    if settings.loses_messages and has_deadline and any(call.method in GOSSIP_METHODS for call in calls):
        rule = "timeout_s also closes the global average, which a worker can miss after waiting for lost messages"
        yield Objection(rule, "warn")

    # A recovered worker would wait for its neighbours, while they wait for it at the barrier.
    has_both = any(call.method == "group" for call in calls) and any(call.method in GOSSIP_METHODS for call in calls)
    if has_both and not has_deadline and may_fail(settings) and settings.heartbeat_timeout_s is not None:
        yield Objection("gossips between all-reduces, so it must have a timeout_s if workers can fail", "strict")
