"""Keep the subclasses of built-in algorithms working, which earlier releases wrote on rows and on family classes.

A subclass gets the former bases of its algorithm, so it finds their methods. If it replaces `worker`, it keeps the
rules of the built-in algorithm. If it wraps `w.gradient`, `w.compute` or `w.step`, these still see every step, as rows.
If it overrides anything else that the built-in algorithm no longer calls, the run fails and says so.
"""

from __future__ import annotations

import inspect
import types
from functools import cache, wraps
from typing import Any, ClassVar

from ..algorithms._base import Algorithm, is_built_in, samples_clients
from ..algorithms.dpsgd import DPSGD
from ..errors import RunError
from ..process.user_code import members_of
from ..settings import Settings
from ..sim.inspection.capabilities import is_strict
from ..sim.inspection.code import code_objects, functions_used, methods_used
from ..sim.nodes.worker import Worker
from ..sim.vectors.values import Vector
from .compressing import Compressing, WithErrorFeedback
from .families import (
    BetweenExchanges,
    BiasCorrected,
    InRounds,
    LocalStepsWithServer,
    Overlapping,
    WithCollective,
    WithServer,
)

FORMER_BASES: dict[tuple[type, ...], str] = {
    (Compressing,): "acid",
    (BetweenExchanges,): "event_triggered",
    (BetweenExchanges, Compressing): "adpsgd epidemic gosgd_pull gosgd_push swift",
    (BetweenExchanges, InRounds): (
        "choco decentlam dpsgd el_oracle gossipgrad gradient_tracking hop osgp qg_dsgdm relay_sgd sgp shatter"
    ),
    (BetweenExchanges, InRounds, WithCollective): "gossip_pga slowmo",
    (BetweenExchanges, WithCollective): "hierarchical",
    (BiasCorrected,): "d2 exact_diffusion extra",
    (InRounds,): "noloco",
    (WithCollective,): "demo dynamic_averaging moshpit prague sparta",
    (WithErrorFeedback,): "decoupled_diloco",
    (WithErrorFeedback, WithCollective): "eager_sgd",
    (WithErrorFeedback, Overlapping): "allreduce diloco local_sgd",
    (Compressing, WithServer): "easgd",
    (WithErrorFeedback, WithServer): "downpour rennala ringleader ringmaster ssp",
    (Compressing, LocalStepsWithServer): "fedasync",
    (WithErrorFeedback, LocalStepsWithServer): "async_local_sgd fedbuff",
}

FORMER_MEMBERS = (
    "averaging broadcast compresses corrected_steps draws_by_samples exchange_with exchanges_of fragment gathers "
    "last_step laziness mean_of_round merge overlap run_server samples_clients sends_change steps_until sums_factors "
    "take_part train_as_client unfit_matrix uploaded _relay _sent_bytes"
)
"""What the built-in algorithms used to call on themselves."""

FORMER_MEMBER_OF = {"acid": "move", "adpsgd": "move", "diloco": "local_steps", "local_sgd": "local_steps"}
"""The same, for names that have another meaning in other algorithms."""

LATER_HELPERS = {
    "acid": "one_step ask_neighbour",
    "adpsgd": "step_with",
    "allreduce": "one_step",
    "d2": "average check_graph",
    "decoupled_diloco": "apply_fragments outer_step",
    "diloco": "outer_step as_client one_round",
    "dpsgd": "combine_then_adapt average further_rounds",
    "easgd": "published_step elastic_update",
    "epidemic": "exchange",
    "extra": "one_round",
    "fedasync": "with_reply when_invited",
    "fedbuff": "with_reply when_invited",
    "hop": "averaging_step",
    "local_sgd": "train as_client one_round",
    "noloco": "outer_step",
    "relay_sgd": "relay",
    "rennala": "send_gradient without_server",
    "ringmaster": "send_gradient",
    "scaffold": "when_invited",
    "shatter": "copies_by_receiver exchange",
    "swift": "averaging_step broadcast",
}
"""The helpers of built-in algorithms whose names an earlier subclass may have used for something else."""

ROUNDS = "gossip_rounds"
"""The key of `dpsgd` since gossim 0.18, whose name an earlier subclass may have used too."""

HOOKS = ("gradient", "compute", "step")

ON_VECTORS = ("dynamic_averaging", "event_triggered", "gradient_tracking", "scaffold")
"""These passed vectors to `w.step` in earlier releases too."""


def give_former_bases(cls: type[Algorithm]) -> None:
    """Replace each built-in algorithm among the bases of a new class by its subclass with the former bases."""
    bases = [_former(base) if is_built_in(base) else base for base in cls.__bases__]
    if issubclass(cls, DPSGD) and ROUNDS in _overridden(cls) and not issubclass(cls, _WithoutRounds):
        last = max(index for index, base in enumerate(bases) if issubclass(base, DPSGD))
        bases.insert(last + 1, _WithoutRounds)
    cls.__bases__ = tuple(bases)


class _WithoutRounds(DPSGD):
    """Removes the key, so that pydantic does not take a subclass's method of its name for its default."""

    gossip_rounds: ClassVar[int]  # type: ignore[misc]


def _redefines_rounds(algorithm: Algorithm) -> bool:
    """Return whether a subclass of D-PSGD has its own `gossip_rounds`, which the built-in code must then ignore."""
    if not isinstance(algorithm, DPSGD):
        return False
    field = type(algorithm).model_fields.get(ROUNDS)
    return field is None or field.exclude_if is not DPSGD.model_fields[ROUNDS].exclude_if


def _further_rounds(algorithm: DPSGD, w: Any) -> Any:
    return () if _redefines_rounds(algorithm) else DPSGD.further_rounds(algorithm, w)


def _uses_rounds(algorithm: DPSGD) -> bool:
    """Return whether a subclass of D-PSGD keeps the built-in `worker`, or names what carries out its rounds."""
    cls = type(algorithm)
    if "worker" not in _overridden(cls):
        return True
    codes = (code for function in functions_used(cls) for code in code_objects(function.__code__))
    return any({ROUNDS, "further_rounds", "combine_then_adapt", "worker"} & {*code.co_names} for code in codes)


def _averages_in_a_row(algorithm: DPSGD) -> int:
    return algorithm.gossip_rounds if not _redefines_rounds(algorithm) and _uses_rounds(algorithm) else 1


def _ignored_rounds(algorithm: DPSGD) -> dict[str, str]:
    if _redefines_rounds(algorithm) or algorithm.gossip_rounds == 1 or _uses_rounds(algorithm):
        return {}
    return {ROUNDS: "because this class replaces `worker`, and does not use it"}


@cache
def _former(built_in: Any) -> type:
    name = built_in.model_fields["name"].default
    families = next((bases for bases, names in FORMER_BASES.items() if name in names.split()), ())
    _adapt_worker(next(base for base in built_in.__mro__ if "worker" in vars(base)))

    def plain(self: Algorithm) -> Any:
        """Return the built-in algorithm with the same hyperparameters."""
        keys = built_in.model_fields.keys() - ({ROUNDS} if _redefines_rounds(self) else set())
        return built_in.model_construct(**{key: getattr(self, key) for key in keys})

    def unfit(self: Any, settings: Settings) -> str | None:
        if samples_clients(plain(self), settings.workers) and not samples_clients(self, settings.workers):
            rule = "this class overrides worker without calling `w.invitation`, so its workers would ignore the server"
            return f"clients_per_round = {self.clients_per_round}: {rule}"
        if settings.workers > 1 and "unfit_topology" in _overridden(type(self)):
            return self.unfit_topology(settings) or built_in.unfit(self, settings)
        inherited = () if is_strict(self) else plain(self)._objections(settings)
        reasons = (objection.text for objection in inherited if objection.kind == "reject")
        return built_in.unfit(self, settings) or next(reasons, None)

    def cautions(self: Any, settings: Settings) -> list[str]:
        inherited = () if is_strict(self) else plain(self)._objections(settings)
        return [*built_in.cautions(self, settings), *(each.text for each in inherited if each.path == ("algorithm",))]

    def missing(self: Any, member: str) -> Any:
        if member in FORMER_MEMBERS.split():
            raise AttributeError(f"'{name}' no longer has the helper `{member}`; `gossim new {name}` copies its file")
        return built_in.__getattr__(self, member)

    members = {
        "__getattr__": missing,
        "__module__": __name__,
        "__doc__": built_in.__doc__,
        "sends_parameters": built_in.sends_parameters,
        "brings_back": name in ("allreduce", "demo"),
        "clips_mean": name == "allreduce",
        "samples_clients": lambda self, workers: samples_clients(plain(self), workers),
        "unfit": unfit,
        "cautions": cautions,
        "_calls": lambda self, settings: plain(self)._calls(settings),
        **{method: getattr(built_in, method) for method in ("peers_each", "uses_restart", "without_effect")},
    }
    if name in ("allreduce", "diloco", "eager_sgd", "local_sgd"):
        members["attaches_compressor"] = True
    if built_in is DPSGD:
        members["further_rounds"] = _further_rounds
        members["averages_in_a_row"] = _averages_in_a_row
        members["without_effect"] = _ignored_rounds
    return types.new_class(built_in.__name__, (built_in, *families), {}, lambda namespace: namespace.update(members))


def _overridden(cls: type) -> set[str]:
    """Return the names that the user's classes among the bases define."""
    bases = [base for base in cls.__mro__ if not base.__module__.startswith(("gossim.", "pydantic"))]
    return {name for base in bases for name in members_of(base)}


@cache
def _adapt_worker(built_in: Any) -> None:
    """Let the `worker` of a built-in algorithm notice if a subclass calls it, with a worker that it has wrapped."""
    worker = built_in.worker
    name = built_in.model_fields["name"].default
    former = {*FORMER_MEMBERS.split(), FORMER_MEMBER_OF.get(name, "")} - set(dir(built_in))

    @wraps(worker)
    def adapted(self: Algorithm, w: Any) -> Any:
        if is_built_in(type(self)):
            return worker(self, w)
        wrapped = {
            each for each in {*vars(w), *_overridden(type(w))} if inspect.isfunction(getattr(Worker, each, None))
        }
        wrapped = {each for each in wrapped if not each.startswith("__")}
        unused = (former & _overridden(type(self))) | (wrapped - {*HOOKS, "count_step"} - methods_used(built_in))
        if unused:
            raise RunError(
                f"the algorithm '{self.name}' overrides `{min(unused)}`, which '{name}' no longer calls; "
                f"`gossim new {name}` copies its file, in which the change can be made"
            )
        algorithm = _with_own_helpers(self, built_in, w)
        return worker(algorithm, _ThroughRows(w) if wrapped & {*HOOKS} and name not in ON_VECTORS else w)

    built_in.worker = adapted
    if "serve" in vars(built_in):
        _adapt_server(built_in)


def _adapt_server(built_in: Any) -> None:
    serve = built_in.serve

    @wraps(serve)
    def adapted(self: Algorithm, server: Any) -> Any:
        yield from serve(_with_own_helpers(self, built_in, server), server)

    built_in.serve = adapted


def _with_own_helpers(algorithm: Algorithm, built_in: Any, node: Any) -> Any:
    """Return the algorithm as the code of its built-in base must see it, and warn if that hides one of its members."""
    name = built_in.model_fields["name"].default
    helpers = set(LATER_HELPERS.get(name, "").split())
    if _redefines_rounds(algorithm):
        node.warn(f"'{name}' ignores `{ROUNDS}` of the algorithm '{algorithm.name}', because that class redefines it")
    taken = helpers & {*_overridden(type(algorithm)), *type(algorithm).model_fields}
    if not taken or is_built_in(type(algorithm)):
        return algorithm
    node.warn(
        f"`{min(taken)}` of the algorithm '{algorithm.name}' does not replace the helper of '{name}' that has this "
        f"name; to change that helper, edit the copy that `gossim new {name}` makes"
    )
    return _WithOwnHelpers(algorithm, built_in, helpers)


class _WithOwnHelpers:
    """An algorithm whose `helpers` are those of its built-in base, although it uses their names for something else."""

    def __init__(self, algorithm: Algorithm, built_in: type, helpers: set[str]):
        self._algorithm = algorithm
        vars(self).update({name: types.MethodType(getattr(built_in, name), self) for name in helpers})
        if _redefines_rounds(algorithm):
            self.gossip_rounds = 1

    def __getattr__(self, name: str) -> Any:
        return getattr(self._algorithm, name)


class _ThroughRows:
    """A worker whose gradients and steps go through the methods on rows that a subclass has wrapped."""

    def __init__(self, wrapper: Any):
        worker = wrapper.context.steps.workers[wrapper.index]
        worker.hooks = wrapper
        vars(self).update(_wrapper=wrapper, _worker=worker)

    def step(self, gradient: Vector, scale: float = 1.0) -> None:
        worker = self._worker
        row = worker.draft(gradient)
        counting = vars(worker).get("count_step")
        worker.count_step = lambda: None  # a step with a row would count once more
        try:
            self._wrapper.step(row, **({} if scale == 1 else {"scale": scale}))
        finally:
            del worker.count_step
            if counting is not None:
                worker.count_step = counting

    def __getattr__(self, name: str) -> Any:
        return getattr(self._wrapper, name)

    def __setattr__(self, name: str, value: Any) -> None:
        setattr(self._worker, name, value)
