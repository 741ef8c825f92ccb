"""The base class of all algorithms."""

from __future__ import annotations

from typing import Any, ClassVar

from pydantic import model_validator

from ..cluster.topology import WeightUse
from ..schema.fields import Frozen
from ..schema.periods import reject_keys_for_epochs
from ..settings import Settings
from ..sim.network.message import Message
from ..sim.nodes.rpc import Reply
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import STANDARD_FIELDS, capabilities_of
from ..sim.state.protocols import Process
from ._inspection import methods_used


class Algorithm(Frozen):
    """A distributed training algorithm. Its fields are the hyperparameters that a scenario sets.

    The `name` of a built-in algorithm is a `Literal` with a default. A custom class does not define one: its name is
    its import path, `package.module:Class`.

    To handle requests, define a method and pass its name to `ask`: `w.ask(peer, "average", [w.x])` calls
    `average(self, other, message, reply)` when the message reaches the node `other`.

    The class attributes below describe the algorithm. Optional guarantees that speed up its runs are declared with
    `gossim.algorithms.declare`.

    Attributes:
        weighted: Whether workers carry mixing weights α. They start at 1/M and always sum to 1, including weight that
            is in flight or lost.
        counts_samples: Whether it supports `problem.weighting: samples`, where each worker has the weight
            `w.counts_for`.
        one_rate: Why all workers need the same learning rate, as a phrase that follows the algorithm's name in an error
            message. Empty if the rates may differ.
        clips_mean: Whether `optimizer.clip_norm` applies to the row that is passed to `step`, such as the mean of all
            gradients. If not, it applies to each worker's gradient.
        own_epochs: Whether a period in epochs is proportional to each worker's number of samples, as in FedAvg. If not,
            it is the same number of steps for all workers.
        one_start: Why all workers must start at the same parameters, as a phrase like `one_rate`. Empty if it mixes
            the workers' parameters, so that each may have its own start, as in plain averaging.
        composite_messages: How its messages differ from one complete vector, as a phrase like `one_rate`, or empty.
            If they do, `byzantine` workers can only scale them.
        servers: The number of servers that it needs in addition to the workers.
        brings_back: Whether it restores the parameters of a recovering worker itself, regardless of the fault's
            `parameters` setting.
        family: The group under which `gossim list` shows it.
        waits_for: The nodes that a worker waits for, as shown by `gossim list`.
        all_up: Whether it requires that no worker fails. Like `all_messages`, `undirected` and `static`, this is shown
            by `gossim list`, but must be enforced by `unfit`.
        all_messages: Whether it requires that every message eventually arrives.
        uses_topology: Whether workers send only along the edges of the topology. If not, the topology has no effect.
        uses_weights: What it does with a mixing matrix: `average` (x ← Wx), `convex` (the same, without negative
            weights), `push_sum`, or `none`. Weights that a scenario gives are checked for this use, or rejected. A
            class that calls `w.gossip` need not set it.
        undirected: Whether it requires an undirected topology.
        static: Whether it requires a topology that does not change over time.
    """

    weighted: ClassVar[bool] = False
    brings_back: ClassVar[bool] = False
    counts_samples: ClassVar[bool] = False
    one_rate: ClassVar[str] = ""
    clips_mean: ClassVar[bool] = False
    own_epochs: ClassVar[bool] = False
    one_start: ClassVar[str] = ""
    composite_messages: ClassVar[str] = ""
    servers: ClassVar[int] = 0
    family: ClassVar[str] = ""
    waits_for: ClassVar[str] = "nobody"
    all_up: ClassVar[bool] = False
    all_messages: ClassVar[bool] = False
    uses_topology: ClassVar[bool] = True
    uses_weights: ClassVar[WeightUse] = "none"
    undirected: ClassVar[bool] = False
    static: ClassVar[bool] = False
    name: str = ""

    @model_validator(mode="before")
    @classmethod
    def _default_name_is_import_path(cls, data: Any) -> Any:
        if isinstance(data, dict) and "name" not in data and not cls.model_fields["name"].default:
            return {"name": f"{cls.__module__}:{cls.__qualname__}", **data}
        return data

    @model_validator(mode="before")
    @classmethod
    def _epochs_are_values(cls, data: Any) -> Any:
        if isinstance(data, dict) and cls.model_config.get("extra") == "forbid":
            reject_keys_for_epochs(cls, data)
        return data

    def _why_frozen(self, name: str) -> str:
        return f"{super()._why_frozen(name)}. All workers share the algorithm, so keep their state in local variables"

    def unfit(self, settings: Settings) -> str | None:
        """Return why the algorithm is incompatible with these settings, or None if it is compatible.

        A scenario for which this returns a message is rejected before it runs.
        """
        return None

    def check_size(self, settings: Settings, size_bytes: int) -> None:
        """Raise InputError if the hyperparameters are incompatible with a parameter vector of `size_bytes`."""

    def peers_each(self, settings: Settings) -> float:
        """Return the number of neighbours to which a worker sends per round, or 0 if there are no such rounds."""
        return 0.0

    def servers_among(self, workers: int) -> int:
        """Return the number of servers in a cluster with this many workers. A single worker needs none."""
        return self.servers if workers > 1 else 0

    def training_at_once(self, workers: int) -> float:
        """Return the mean number of workers that train in a round. It is below `workers` if some sit out."""
        return workers

    def steps_counted_together(self) -> int:
        """Return how many gradients are computed before any counts as a step. A step limit cannot stop a run sooner."""
        return 1

    def uses_restart(self) -> bool:
        """Return whether the scenario's `restart` applies. If not, the algorithm handles failures itself."""
        return False

    def sends_along_topology(self) -> bool:
        """Return whether the topology has an effect with these hyperparameters. By default, this is `uses_topology`."""
        return self.uses_topology

    def agrees_after_rounds(self, settings: Settings) -> bool:
        """Return whether all workers take the same parameters after every few local steps. Figures then say so."""
        return False

    def discards_by_design(self) -> bool:
        """Return whether it is meant to drop late updates, as with `backup`. The diagnosis then accepts that."""
        return bool(getattr(self, "backup", 0))

    def reads_values(self) -> bool:
        """Return whether values may decide what happens, so that the timing cannot be simulated without gradients.

        By default, this is whether the code calls `w.read`. Override it if that depends on a hyperparameter.
        """
        return "read" in methods_used(type(self))

    def weight_use(self) -> WeightUse:
        """Return `uses_weights`, or `average` if the class does not set it and calls `w.gossip` or `w.weights`."""
        is_declared = any("uses_weights" in vars(base) for base in type(self).__mro__ if base is not Algorithm)
        if not is_declared and methods_used(type(self)) & {"gossip", "weights"}:
            return "average"
        return self.uses_weights

    def without_effect(self) -> dict[str, str]:
        """Return the fields that are set but have no effect, each with a reason that starts with `because`."""
        return {}

    def cautions(self, settings: Settings) -> list[str]:
        """Return warnings about settings under which the algorithm runs, but may not do what is expected."""
        return []

    @classmethod
    def requirements(cls) -> list[str]:
        """Return the algorithm's requirements on a cluster, one phrase each."""
        needs = {
            "a server": cls.servers > 0,
            "all workers up": cls.all_up,
            "every message": cls.all_messages,
            "an undirected graph": cls.undirected,
            "a graph that does not change": cls.static,
        }
        return [need for need, needed in needs.items() if needed]

    def worker(self, w: Worker) -> Process:
        """Run one worker from start to end. Subclasses implement this as a generator that calls methods of `w`."""
        raise NotImplementedError

    def give_half(self, other: Worker, message: Message | None, reply: Reply) -> None:
        """Reply with x and half of α. This handles `w.pull`, and the request of a recovering worker for parameters."""
        reply(other.row, alpha=other.halved(), version=other.version)


def standard_parameter(algorithm: Algorithm, name: str, otherwise: Any) -> Any:
    """Return the field `name` if the algorithm declares that it has the standard meaning, and `otherwise` if not.

    A user-defined algorithm may use the same name for something else.
    """
    return getattr(algorithm, name, otherwise) if STANDARD_FIELDS[name] in capabilities_of(algorithm) else otherwise
