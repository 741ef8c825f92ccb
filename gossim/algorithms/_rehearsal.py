"""Find the calls that an algorithm makes, by running one worker against a stand-in on which no call takes time.

The rules of these calls can then reject a scenario before any work. A rehearsal is short, so it may miss a late branch;
the first real call of each method is checked again. Code that is not self-contained is never rehearsed, because that
could have an effect. No result of a run depends on a rehearsal.
"""

from __future__ import annotations

import inspect
import math
import sys
from collections.abc import Generator, Mapping
from contextlib import suppress
from functools import cached_property
from types import SimpleNamespace
from typing import Any, NamedTuple

from ..cluster.topology import Complete
from ..program import NoProgram
from ..rng import PeerRandom
from ..schema.periods import periods_in_epochs
from ..settings import Settings
from ..sim.core.clock import Clock
from ..sim.nodes.checked_worker import EVENT_METHODS, GENERATOR_METHODS, find_missing_yield_from, options_of
from ..sim.nodes.traits import Trait
from ..sim.nodes.worker import Worker, methods_with
from ..sim.state.inspection import is_self_contained, methods_used
from ..sim.vectors.leases import Leases
from ..sim.vectors.values import Scalar, Value, Vector

MAX_CALLS = 40
MAX_WORKERS = 256
"""A rehearsal ends after this many calls. It pretends to have at most this many workers, which keeps it quick."""

EPOCH_STEPS = 12
"""The steps of a period that is given in epochs, which only the data could tell."""

MAX_CACHED = 1024


class Call(NamedTuple):
    """A call of a method of a worker or a server, with the arguments that its rules depend on."""

    method: str
    options: Mapping[str, Any]


class Rehearsal(NamedTuple):
    """The distinct `calls` of an algorithm.

    With `averages_every_gradient`, all it did was to pass each gradient to a group, and take a step with the mean.
    """

    calls: tuple[Call, ...] = ()
    averages_every_gradient: bool = False


_rehearsals: dict[tuple[type, str, int], Rehearsal] = {}


def rehearse(algorithm: Any, settings: Settings) -> Rehearsal:
    """Return the calls that a worker and the server make at the start of a run."""
    kind: type = type(algorithm)
    if not is_self_contained(kind) or find_missing_yield_from(kind):  # the latter might never end
        return Rehearsal()
    workers = min(settings.workers, MAX_WORKERS)
    key = kind, repr(algorithm), workers
    if key in _rehearsals:
        return _rehearsals[key]
    algorithm = algorithm.model_copy(update={name: EPOCH_STEPS for name, _, _ in periods_in_epochs(algorithm)})
    worker = _StandIn(algorithm, settings, workers)
    worker.play(algorithm.worker)
    server = _StandIn(algorithm, settings, workers)
    if hasattr(algorithm, "serve") and algorithm.servers_among(workers):
        server.play(algorithm.serve)
    rehearsal = Rehearsal((*worker.calls, *server.calls), worker.averages_every_gradient())
    if "settings" not in methods_used(kind):
        if len(_rehearsals) >= MAX_CACHED:
            _rehearsals.clear()
        _rehearsals[key] = rehearsal
    return rehearsal


class _Over(BaseException):
    """Ends a rehearsal. An algorithm's `except Exception` does not catch it."""


class _Event:
    """An event that has occurred, with a `value`."""

    processed = triggered = True

    def __init__(self, value: Any = None):
        self.value = value

    def __or__(self, other: Any) -> _Event:
        return self

    __and__ = __or__


class _Pending(_Event):
    """A gradient that is finished when it is tested for the third time."""

    tests = 0

    @property
    def is_done(self) -> bool:
        self.tests += 1
        return self.tests > 2

    def __iter__(self) -> Generator[Any, Any, Any]:
        return _returning(self.value)


def _returning(value: Any) -> Generator[Any, Any, Any]:
    return value
    yield


class _StandIn:
    """Worker 0, or the server. It has one neighbour, and every wait ends at once."""

    index = 0
    round = 0
    steps = 0
    gradients = 1
    version = 0
    now_s = 0.0
    seed = 0
    dim = 1
    samples = 1
    counts_for = 1.0
    learning_rate = 1.0
    mean_gradient_s = 1.0
    output = None
    request = None

    def __init__(self, algorithm: Any, settings: Settings, workers: int):
        self.calls: list[Call] = []
        self.workers = workers
        self.alone = workers == 1
        self.alpha = 1 / workers if algorithm.weighted else None
        self.rng = PeerRandom(0, 0)
        self.shapes = {"x": (1,)}
        self._settings = settings
        self._leases = Leases(NoProgram(), Clock(), 0, dict, False)
        self._made: list[tuple[str, Any, Any]] = []  # each call's method, first argument and result
        self._sites: set[tuple[Any, int]] = set()
        self._states: dict[Any, Any] = {}
        self.x = self.zeros()

    def play(self, code: Any) -> None:
        """Run a generator method of the algorithm until it ends, fails, or has made enough calls."""
        with suppress(Exception, _Over):  # the run reports a real error, and the stand-in lacks the low-level methods
            process = code(self)
            value = None
            for _ in range(MAX_CALLS):
                value = getattr(process.send(value), "value", None)

    def averages_every_gradient(self) -> bool:
        made = [each for each in self._made if each[0] not in ("group", "checkpoint", "log", "print")]
        rounds = list(zip(made[::3], made[1::3], made[2::3], strict=False))
        groups = [call.options for call in self.calls if call.method == "group"]
        if len(rounds) < 2 or len(groups) != 1 or groups[0]["members"] is not None or groups[0]["size"] is not None:
            return False
        return self.x.terms == () and all(
            (computed[0], averaged[0], stepped[0]) == ("compute_gradient", "all_mean", "step")
            and computed[1] is None
            and averaged[1] is computed[2]
            and stepped[1] is averaged[2]
            for computed, averaged, stepped in rounds
        )

    @cached_property
    def settings(self) -> Settings:
        return self._settings.model_copy(update={"problem": None})  # so that nothing builds the model

    @cached_property
    def context(self) -> Any:
        """What the helpers of `gossim.algorithms` need to compute sizes."""
        return SimpleNamespace(settings=self.settings, message_bytes=2**20)

    @cached_property
    def topology(self) -> Any:
        return Complete().build(min(self.workers, 2), 0)

    def zeros(self) -> Vector:
        return Vector(self._leases, ())

    def state(self, kind: Any) -> Any:
        if kind not in self._states:
            self._states[kind] = kind(self)
        return self._states[kind]

    def __getattr__(self, name: str) -> Any:
        is_of_server = name in ("invite", "keep_inviting")
        if not (is_of_server or inspect.isfunction(getattr(Worker, name, None))):
            raise AttributeError(name)

        def method(*arguments: Any, **options: Any) -> Any:
            if is_of_server:
                named = {"count": arguments[0], "by_samples": False, "timeout_s": None}
                self.calls.append(Call(name, named | {key: options[key] for key in named if key in options}))
                raise _Over
            return self._call(name, sys._getframe(1), arguments, options)

        return method

    def _call(self, name: str, caller: Any, arguments: tuple[Any, ...], options: dict[str, Any]) -> Any:
        if len(self._made) >= MAX_CALLS:
            raise _Over
        if (caller.f_code, caller.f_lasti) not in self._sites:
            self._sites.add((caller.f_code, caller.f_lasti))
            self.calls.append(Call(name, options_of(name, caller, arguments, options)))
        result = self._result(name, arguments, options)
        self._made.append((name, arguments[0] if arguments else options.get("at"), result))
        if name == "compute_gradient" and not options.get("wait", True):
            return _Pending(result)
        if name in GENERATOR_METHODS or name == "checkpoint":
            return _returning(result)
        return _Event(result) if name in EVENT_METHODS else result

    def _result(self, name: str, arguments: tuple[Any, ...], options: dict[str, Any]) -> Any:
        """Return a result with which the algorithm goes on to communicate."""
        peers = [] if self.alone else [1]
        if name in ("compute_gradient", "local_steps", "local_steps_until"):
            self.steps += arguments[0] if name == "local_steps" and arguments and arguments[0] else 1
        if name == "local_steps" and not arguments and options.get("count") is None:
            raise _Over
        if name in methods_with(Trait.AVERAGES):
            self.round += name in methods_with(Trait.WAITS_FOR_ROUND)
            values = [self._like(value) for value in arguments]
            return values[0] if len(values) == 1 else tuple(values)
        if name == "read":
            return math.inf if len(arguments) == 1 else (math.inf,) * len(arguments)
        if name == "group":
            return _Group()
        if name in ("ask", "pull", "invitation"):
            vectors = (self.zeros(),)
            return SimpleNamespace(vectors=vectors, note=None, alpha=self.alpha, sender=1, reply=lambda *_: None)
        if name == "optimizer_on":
            return SimpleNamespace(x=self.zeros(), step=lambda *_, **__: None)
        if name == "compressor":
            return _Compressor()
        results = {
            "checkpoint": arguments,
            "compute_gradient": self.zeros(),
            "compress": self.zeros(),
            "loss": Scalar.constant(self._leases, 0.0),
            "neighbours": peers,
            "random_peers": peers,
            "random_peer": None if self.alone else 1,
            "weights": dict.fromkeys(peers, 0.5),
            "server": self.workers,
            "size_of": 1,
            "schedule_factor": 1.0,
            **dict.fromkeys(("local_steps_until", "compute_unless_newer"), True),
            **{method: [] for method in ("receive", "mix", "gather", "gathered")},
        }
        return results.get(name)

    def _like(self, value: Any) -> Value:
        return self.zeros() if isinstance(value, Vector) else Scalar.constant(self._leases, 1.0)


class _Group:
    is_closed = False

    def enter(self) -> int:
        return 0

    def contribute(self, gradient: Vector) -> Generator[Any, Any, None]:
        return _returning(None)

    def disband(self) -> None:
        pass


class _Compressor:
    def __call__(self, vector: Vector) -> Vector:
        return vector

    def take_back(self) -> None:
        pass
