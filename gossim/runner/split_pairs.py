"""Run one arm with one seed in several processes together.

Each process runs the whole clock, and computes the gradients of its own workers.
"""

from __future__ import annotations

from typing import Any

import numpy as np

from ..errors import InputError, told
from ..execute.divided import RowExchange
from ..problems.threads import one_thread
from ..profiling import Stopwatch, Unwatched
from ..scenario.scenario import Scenario
from ..tables.parts import RecordedTables
from .away_pairs import AwayPair
from .checkpoint import Checkpoint, Checkpoints
from .elsewhere import Home
from .identity import Identity
from .pair import PairRunner, Watcher, numeric, planes_of
from .pair_processes import Work
from .ranks import Ranks
from .recording import PairRecord


def take_part(away: AwayPair, exchange: RowExchange) -> None:
    """Run this process's part of an arm with a seed. The first process records the results and the status."""
    refused = runner = None
    try:
        away.home.enter()
        scenario = Scenario.parse(away.work.scenario)
        planes = planes_of(scenario, away.work.executor, away.work.gradients, exchange=exchange)
        identity = Identity.of(scenario, away.work.gradients, away.work.executor)
        away.home.refuse_other(identity, numeric(planes).device)
        runner = PairRunner(scenario, planes)
    except Exception as error:  # a user's module may raise anything
        refused = str(error) if isinstance(error, InputError) else told(error)
    if any(exchange.all(refused)) or runner is None:
        return
    name, seed = away.key
    entry = {"arm": name, "seed": seed, "status": "failed"}
    try:
        with one_thread():
            runner.run(PairRecord(name, seed), entry, _Unwatched(), SplitCheckpoints(exchange))
    except InputError:  # the first process reports it
        return


class SplitRunner:
    """Runs arms with a seed in all processes of torchrun together. This is the first of them.

    Args:
        ranks: The processes.
        work: The work that all processes have in common.
        home: The settings of this process that the others take over.
        watch: The stopwatch of the run.
    """

    def __init__(self, ranks: Ranks, work: Work, home: Home, watch: Stopwatch | Unwatched):
        self.ranks, self.work, self.home, self.watch = ranks, work, home, watch
        self.scenario = Scenario.parse(work.scenario)

    def run(self, record: PairRecord, entry: dict[str, Any], progress: Watcher, saved: Checkpoints | None) -> None:
        """Do as `PairRunner.run` does. Raises InputError also if another process cannot take part."""
        exchange = self.ranks.together(take_part, AwayPair(self.work, self.home, (entry["arm"], entry["seed"])))
        if refusal := next(filter(None, exchange.all(None)), None):
            raise InputError(refusal)
        watch = self.watch if isinstance(self.watch, Stopwatch) else None
        planes = planes_of(self.scenario, self.work.executor, self.work.gradients, watch, exchange)
        with one_thread():
            PairRunner(self.scenario, planes, self.watch).run(
                record, entry, progress, SplitCheckpoints(exchange, saved)
            )


class _Unwatched:
    """Ignores progress. Only the first process shows it."""

    def resumed(self, time_s: float, gradient_steps: int, seconds: float) -> None: ...
    def advance(self, time_s: float, gradient_steps: int) -> None: ...


class SplitCheckpoints:
    """The checkpoints of an arm with a seed that several processes run together.

    The first process stores them, in `own`. They have the same content as those of a single process, so any number of
    processes can continue from them.
    """

    def __init__(self, exchange: RowExchange, own: Checkpoints | None = None):
        self.exchange, self.own = exchange, own

    def load(self) -> Checkpoint | None:
        """Return the last checkpoint, or None. Only the first process gets its parameters and tables."""
        found = self.own.load() if self.own else None
        bare = found and found._replace(values=np.zeros((0, 0)), probed=RecordedTables((), {}))
        common: Checkpoint | None = self.exchange.all(bare)[0]
        return found or common

    def is_due(self) -> bool:
        """Return whether the next checkpoint is due. The first process decides."""
        due: bool = self.exchange.all(self.own is not None and self.own.is_due())[0]
        return due

    def save(self, checkpoint: Checkpoint) -> None:
        """Store `checkpoint`, in the first process."""
        if self.own:
            self.own.save(checkpoint)

    def clear(self) -> None:
        """Delete the checkpoint, in the first process."""
        if self.own:
            self.own.clear()
