"""A task, which is one arm with one seed, and what running it takes and gives."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from ..base.errors import RunError, error_line
from ..profiling import Stopwatch
from ..scenario.arm import Arm
from ..scenario.estimates.recorded_values import OF_TRIALS, records_values
from ..scenario.inputs.loaded_files import Loaded, loaded_now, own_packages
from ..scenario.scenario import Scenario
from ..tables.manifest import TaskEntry
from ..tables.parts import Parts, RecordedTables
from .identity import Identity

if TYPE_CHECKING:  # torch
    from ..numeric.distributed import RowExchange

CHECKPOINT_EVERY_S = 60.0


class Task(NamedTuple):
    """The arm `name` of a scenario, with a seed. Its results depend only on these and the `identity`.

    `values_budget` is the size up to which its run records the workers' parameters by default, in bytes.
    """

    scenario: Scenario
    identity: Identity
    name: str
    seed: int
    values_budget: float = OF_TRIALS

    @property
    def arm(self) -> Arm:
        return self.scenario.arms[self.name]

    @property
    def arm_index(self) -> int:
        """The index of the task's arm in the scenario."""
        return list(self.scenario.arms).index(self.name)

    @property
    def with_gradients(self) -> bool:
        """Whether it computes gradients. Otherwise it is a timing-only simulation."""
        return self.identity.with_gradients and self.arm.problem is not None

    @property
    def with_values(self) -> bool:
        """Whether it records the workers' parameters at each probe."""
        return self.with_gradients and records_values(self.scenario, self.name, self.values_budget)

    @property
    def has_timeline(self) -> bool:
        return self.seed == self.scenario.seed

    @property
    def is_trial(self) -> bool:
        """Whether it only leads to a choice, and is not diagnosed."""
        return self.values_budget <= 0

    @property
    def has_shares(self) -> bool:
        """Whether its diagnosis may measure the workers' shares. That needs a replay, so only the first seed does."""
        return self.with_gradients and self.seed == self.scenario.seed and not (self.is_trial or self.identity.real)

    def loaded(self) -> Loaded:
        """Return the record of the user's files that this process has loaded so far."""
        return loaded_now(own_packages(self.scenario)) if self.identity.loaded else {}

    def __str__(self) -> str:
        return f"arm '{self.name}', seed {self.seed}"


class Resources(NamedTuple):
    """The resources available to a task. None of them affects its results.

    Attributes:
        parts: The folder for its checkpoints and long tables.
        checkpoint_every_s: The wall time between two checkpoints.
        stopwatch: Measures where the wall time goes.
        threads: The number of torch's threads; None leaves it unchanged.
        exchange: The connection with other processes, if they run the task together with this one.
    """

    parts: Parts | None = None
    checkpoint_every_s: float = CHECKPOINT_EVERY_S
    stopwatch: Stopwatch | None = None
    threads: int | None = None
    exchange: RowExchange | None = None


class TaskResult(NamedTuple):
    """What a task has recorded, and its `entry` in the manifest.

    `raised` is the exception that stopped it early, such as Ctrl-C, `OutOfMemory` or an error in user code. If it is
    None, the task has finished, even if it diverged, and is never run again. `execution_mode` says that it ran in
    lockstep, or why it did not.
    """

    entry: TaskEntry
    recorded: RecordedTables
    raised: BaseException | None = None
    execution_mode: str | None = None


class OutOfMemory(RunError):
    """A run stopped for lack of memory. Unlike divergence, this may not recur, so the task stays unfinished."""

    @classmethod
    def caused_by(cls, error: BaseException, where: object = None) -> OutOfMemory:
        """Return the error for the user. It does not reference `error`, whose traceback keeps tensors alive."""
        prefix = f"{where}: " if where else ""
        cause = error_line(error).removesuffix(": ")
        return cls(
            f"{prefix}out of memory ({cause}). "
            "Free some memory or lower --jobs, then repeat the command: a run directory resumes from its last "
            "checkpoint. If the run still does not fit, reduce problem.batch_size, workers or the model, or use "
            "another --device"
        )
