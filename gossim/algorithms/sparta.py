from __future__ import annotations

from typing import ClassVar, Literal

from ..rng import Purpose, key
from ..schema.fields import SomeProbability
from ..settings import Settings
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._compression import RandomK, RandomKFunction
from ._families import WithCollective


@declare(Capability.FAST)
class SPARTA(WithCollective):
    """SPARTA: after every step, all workers average a small random subset of their parameters.

        algorithm: {name: sparta, fraction: 0.05}

    Use it when bandwidth is scarce but latency is low, because every step still has a collective of all workers.

    Each step is:

        x_m ← x_m − η ∇L^m(x_m)
        x_m ← (1/M) Σ_j x_j    (on the selected coordinates only)

    Each step selects a new random fraction p = `fraction` of the coordinates, the same for all workers.

    Invariant: averaging preserves the mean of all x_m. With p = 1, this is `local_sgd` with period 1.
    Cost per step: one collective on ⌈pd⌉ of the d coordinates.
    Evidence: official code read. exo-explore/gym has the same update and the same default, p = 0.005.
    Differences: the official code selects each coordinate independently, so their number varies.
    Source: the public code of exo-explore/gym.
    """

    family: ClassVar[str] = "local steps"
    sends_parameters: ClassVar[bool] = True
    composite_messages: ClassVar[str] = "sends only some coordinates"
    name: Literal["sparta"] = "sparta"
    fraction: SomeProbability = 0.005

    def check_size(self, settings: Settings, size_bytes: int) -> None:
        super().check_size(settings, RandomK(fraction=self.fraction).size_bytes(size_bytes, settings.number_bits))

    def worker(self, w: Worker) -> Process:
        group = w.allreduce(self.averaging, timeout_s=self.timeout_s)
        seed = key(w.context.seed, Purpose.COMPRESSION, w.workers)  # shared stream; 0 to M − 1 are per worker
        while True:
            round_ = group.enter(w)
            yield from w.local_steps(1)
            part = RandomKFunction(self.fraction, seed, round_.number)
            sent = w.draft(w.row)
            w.apply(sent, part, (sent,))
            self.compression.compress(w, sent, part)
            mean = yield group.arrive(round_, w, w.draft(sent), size_bytes=self.compression.sent_bytes(w, part))
            w.combine(w.row, (1.0, w.row), (1.0, mean), (-1.0, sent))
            w.drop(mean)
            w.drop(sent)
