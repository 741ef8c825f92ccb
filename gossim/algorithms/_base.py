"""What an algorithm is: its parameters, and the sequential code of one worker."""

from __future__ import annotations

from typing import Any, ClassVar

from pydantic import model_validator

from ..schema.fields import Frozen
from ..settings import Settings
from ..sim.network.message import Message
from ..sim.nodes.rpc import Reply
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import STANDARD_FIELDS, capabilities_of
from ..sim.state.protocols import Process


class Algorithm(Frozen):
    """A distributed training algorithm. Its fields are the parameters that a scenario sets.

    A built-in algorithm has a `name` that is a `Literal` with a default. A class in your own file needs none: its name
    is the path from which it is imported, `package.module:Class`.

    To let a node answer, write a method and pass its name to `ask`: `w.ask(peer, "average", [w.row])` calls
    `average(self, other, message, reply)` when the message has reached the node `other`.

    Attributes:
        weighted: Whether workers carry weights α, which start at 1/M and always sum to 1, in flight and lost included.
        counts_samples: Whether a worker can count for `w.counts_for` average ones, as `problem.weighting: samples`
            asks.
        one_rate: Why all workers must have the same learning rate, as the end of a sentence; empty if rates may differ.
        servers: The number of nodes that it needs in addition to the workers.
        brings_back: Whether it gives a recovering worker the parameters that it needs, whatever the fault says.
        family: A heading in `gossim list`.
        waits_for: Shown in `gossim list`, like the four needs below, which `unfit` must check too.
        all_up: Whether it needs all workers up.
        all_messages: Whether it needs every message to arrive in the end.
        uses_topology: Whether workers send only along the links of the topology. Otherwise it has no effect.
        undirected: Whether it needs an undirected topology.
        static: Whether it needs a topology that does not change.
    """

    weighted: ClassVar[bool] = False
    brings_back: ClassVar[bool] = False
    counts_samples: ClassVar[bool] = False
    one_rate: ClassVar[str] = ""
    servers: ClassVar[int] = 0
    family: ClassVar[str] = ""
    waits_for: ClassVar[str] = "nobody"
    all_up: ClassVar[bool] = False
    all_messages: ClassVar[bool] = False
    uses_topology: ClassVar[bool] = True
    undirected: ClassVar[bool] = False
    static: ClassVar[bool] = False
    name: str = ""

    @model_validator(mode="before")
    @classmethod
    def _default_name_is_import_path(cls, data: Any) -> Any:
        if isinstance(data, dict) and "name" not in data and not cls.model_fields["name"].default:
            return {"name": f"{cls.__module__}:{cls.__qualname__}", **data}
        return data

    def unfit(self, settings: Settings) -> str | None:
        """Return why these settings cannot run this algorithm, as a rule for the scenario, or None if they can."""
        return None

    def check_size(self, settings: Settings, size_bytes: int) -> None:
        """Raise InputError if vectors of that size cannot be sent as the parameters say."""

    def peers_each(self, settings: Settings) -> float:
        """Return to how many neighbours a worker sends in every round; 0 if there are no such rounds."""
        return 0.0

    def steps_counted_together(self) -> int:
        """Return how many gradients are computed before any counts as a step. No limit of steps ends a run sooner."""
        return 1

    def uses_restart(self) -> bool:
        """Return whether `restart` applies to it. Otherwise it treats failures in its own way."""
        return False

    def without_effect(self) -> dict[str, str]:
        """Return the parameters that are set to no effect, each with the reason: `because ...`."""
        return {}

    @classmethod
    def requirements(cls) -> list[str]:
        """Return what it needs of a cluster, one phrase each."""
        needs = {
            "a server": cls.servers > 0,
            "all workers up": cls.all_up,
            "every message": cls.all_messages,
            "an undirected graph": cls.undirected,
            "a graph that does not change": cls.static,
        }
        return [need for need, needed in needs.items() if needed]

    def worker(self, w: Worker) -> Process:
        """Do what worker `w` does, from start to end, using the methods of `gossim.sim.nodes.worker.Worker`."""
        raise NotImplementedError

    def give_half(self, other: Worker, message: Message | None, reply: Reply) -> None:
        """Answer `w.pull`, or a recovering worker that fetches its parameters, with x and half of α."""
        reply(other.row, alpha=other.halved(), version=other.version)


def built_in_parameter(algorithm: Algorithm, name: str, otherwise: Any) -> Any:
    """Return the field `name` if the algorithm declares that it has the standard meaning, and `otherwise` if not.

    A user-defined algorithm may use the same name for something else.
    """
    return getattr(algorithm, name, otherwise) if STANDARD_FIELDS[name] in capabilities_of(algorithm) else otherwise
