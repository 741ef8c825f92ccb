from __future__ import annotations

from functools import lru_cache
from typing import Annotated, ClassVar, Literal

from ..rng import Purpose, stream
from ..schema.bounds import Bounds
from ..schema.fields import AS_INTEGER, Fraction01, NonNegative
from ..schema.periods import Period
from ..settings import Settings
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._exchange import ParameterExchange
from ._families import InRounds


@declare(Capability.FAST | Capability.STANDARD_GROUP_SIZE)
class NoLoCo(InRounds):
    """NoLoCo: DiLoCo without an all-reduce, in which random pairs of workers take the outer step and move towards each
    other.

        algorithm: {name: noloco, period: 10}

    Use it for DiLoCo-style training in which no step involves all workers; any two workers must be able to communicate.

    With H = `period`, α = `outer_momentum`, β = `outer_rate`, γ = `consensus_rate`, and means over the pair:

        θ_i ← H optimizer steps from φ_i
        Δ_i = θ_i − φ_i
        δ_i ← α δ_i + β mean(Δ) + γ (mean(φ) − φ_i)
        φ_i ← φ_i + δ_i;  θ_i ← φ_i

    Pairs are redrawn in every round; if M is odd, one worker has no partner. `group_size: g` forms groups of g instead
    of pairs. With `timeout_s`, a failed partner is skipped. `topology` is ignored.

    Invariant: if γ = 0 and all workers form one group, this is `diloco` with outer learning rate β and momentum α.
    Cost: two parameter vectors to each partner every H steps. A worker waits only for its partners.
    Evidence: official code read. gensyn-ai/noloco (a1b4a42) has the same outer step. The defaults H = 50, α = 0.5 and
    β = γ = 0.7 are those of its configuration `c4_noloco_mean_100m_8`.
    Differences: equation 2 of the paper has the opposite sign of γ; gossim follows the code.
    Source: Kolehmainen et al. 2025, arXiv:2506.10911.
    """

    family: ClassVar[str] = "local steps"
    waits_for: ClassVar[str] = "its partner, every few steps"
    uses_topology: ClassVar[bool] = False
    sends_parameters: ClassVar[bool] = True
    composite_messages: ClassVar[str] = "sends two vectors in each message"
    name: Literal["noloco"] = "noloco"
    period: Period = 50
    outer_momentum: Fraction01 = 0.5
    outer_rate: NonNegative = 0.7
    consensus_rate: NonNegative = 0.7
    group_size: Annotated[int, Bounds("an integer >= 2", ge=2), AS_INTEGER] = 2

    def unfit_topology(self, settings: Settings) -> str | None:
        return None

    def peers_each(self, settings: Settings) -> float:
        return min(self.group_size, settings.workers) - 1

    def worker(self, w: Worker) -> Process:
        exchange = ParameterExchange(w, self)
        anchor = w.draft(w.row)
        velocity = w.draft()
        alpha = self.outer_momentum
        beta = self.outer_rate
        gamma = self.consensus_rate
        while True:
            yield from w.local_steps(self.period)
            partners = partners_of(w.context.seed, w.workers, self.group_size, w.round)[w.index]
            change = w.draft(w.row)
            w.combine(change, (1.0, w.row), (-1.0, anchor))
            sent = exchange.sent(change, anchor)
            for partner in partners:
                w.post(w.pack(partner, *sent, round=w.round), exchange.size_bytes)
            received = yield from w.mix(self.timeout_s, dict.fromkeys(partners, 1.0))
            share = 1 / (len(received) + 1)
            changes = [(beta * share, row) for row in (sent[0], *(message.rows[0] for _, message in received))]
            anchors = [(gamma * share, message.rows[1]) for _, message in received]
            w.combine(velocity, (alpha, velocity), *changes, (gamma * (share - 1), sent[1]), *anchors)
            w.use_up_all(received)
            w.drop(change)
            w.combine(anchor, (1.0, anchor), (1.0, velocity))
            w.combine(w.row, (1.0, anchor))
            w.round += 1


@lru_cache(maxsize=8)
def partners_of(seed: int, workers: int, group_size: int, round: int) -> list[list[int]]:
    """Return the partners of each worker in a round."""
    order = stream(seed, Purpose.MATCHING, round).permutation(workers).tolist()
    partners: list[list[int]] = [[] for _ in order]
    for start in range(0, workers, group_size):
        group = order[start : start + group_size]
        for member in group:
            partners[member] = sorted(other for other in group if other != member)
    return partners
