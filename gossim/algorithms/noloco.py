from __future__ import annotations

from collections.abc import Generator
from typing import Any, Literal

from gossim.algorithms import Algorithm, NoCompression, Process, Quantization, Vector, Worker, computed_once, shared_rng
from gossim.schema import Fraction01, GroupSize, NonNegative, Period, Timeout


class NoLoCo(Algorithm):
    """NoLoCo: a variant of DiLoCo in which each worker synchronizes with one random partner instead of with all
    workers.

        algorithm: {name: noloco, period: 10}

    Use it for DiLoCo-style training in which no step involves all workers. Any two workers must be able to communicate.

    Each worker i has slow parameters φ_i, fast parameters θ_i, and an outer momentum δ_i. Let H = `period`, α =
    `outer_momentum`, β = `outer_rate` and γ = `consensus_rate`. Each mean is taken over the two workers of a pair:

        θ_i ← H optimizer steps from φ_i
        Δ_i = θ_i − φ_i
        δ_i ← α δ_i + β mean(Δ) + γ (mean(φ) − φ_i)
        φ_i ← φ_i + δ_i;  θ_i ← φ_i

    Pairs are redrawn in every round; if M is odd, one worker has no partner. The key `group_size` allows larger groups
    than pairs. With `timeout_s`, a failed partner is skipped. `topology` is ignored.

    Invariant: with one group of all workers and γ = 0, NoLoCo equals `diloco` with outer learning rate β and momentum
    α.
    Cost: two parameter vectors to each partner every H steps. A worker waits only for its partners.
    Evidence: official code read. gensyn-ai/noloco (a1b4a42) has the same outer step. The defaults H = 50, α = 0.5 and
    β = γ = 0.7 are those of its configuration `c4_noloco_mean_100m_8`.
    Differences: equation 2 of the paper has the opposite sign of γ; gossim follows the code.
    Source: Kolehmainen et al. 2025, arXiv:2506.10911.

    Attributes:
        period: The number H of local steps between two outer steps. You can also give it in epochs, as in `2 epochs`.
        outer_momentum: The momentum factor α of the outer step.
        outer_rate: The learning rate β with which the outer step applies the group's mean update.
        consensus_rate: The rate γ at which the outer step moves a worker's slow parameters φ towards the mean of its
            group.
        group_size: The number of workers in each random group; 2 gives pairs.
    """

    family = "local steps"
    waits_for = "its partner, every few steps"
    joins_every_round = True
    has_own_state = True
    sends_parameters = True
    composite_messages = "sends two vectors in each message"

    name: Literal["noloco"] = "noloco"
    period: Period = 50
    outer_momentum: Fraction01 = 0.5
    outer_rate: NonNegative = 0.7
    consensus_rate: NonNegative = 0.7
    group_size: GroupSize = 2
    compression: Quantization = NoCompression()
    timeout_s: Timeout | None = None

    def worker(self, w: Worker) -> Process:
        anchor = w.x  # φ
        velocity = w.zeros()  # δ
        while True:
            yield from w.local_steps(self.period)
            velocity = self.outer_momentum * velocity + (yield from self.outer_step(w, anchor))
            anchor += velocity
            w.x = anchor
            w.round += 1

    def outer_step(self, w: Worker, anchor: Vector) -> Generator[Any, Any, Vector]:
        """Exchange Δ and φ with the partners, and return β mean(Δ) + γ (mean(φ) − φ). Use `yield from`."""
        partners = computed_once(partners_of, w.seed, w.workers, self.group_size, w.round)[w.index]
        sent = [w.x - anchor, anchor]
        if not w.alone:
            sent = [w.compress(vector, self.compression) for vector in sent]
        for partner in partners:
            w.send(partner, *sent, round=w.round)
        received = yield from w.mix(self.timeout_s, dict.fromkeys(partners, 1.0))
        pairs = [sent, *(message.vectors for _, message in received)]
        mean_change = sum(pair[0] for pair in pairs) / len(pairs)
        mean_anchor = sum(pair[1] for pair in pairs) / len(pairs)
        step: Vector = self.outer_rate * mean_change + self.consensus_rate * (mean_anchor - sent[1])
        return step


def partners_of(seed: int, workers: int, group_size: int, round: int) -> tuple[tuple[int, ...], ...]:
    """Return the partners of each worker in a round."""
    order = shared_rng(seed, "matching", round).permutation(workers).tolist()
    partners: list[list[int]] = [[] for _ in order]
    for start in range(0, workers, group_size):
        group = order[start : start + group_size]
        for member in group:
            partners[member] = sorted(other for other in group if other != member)
    return tuple(map(tuple, partners))
