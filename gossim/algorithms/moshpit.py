from __future__ import annotations

from typing import Literal

from gossim.algorithms import (
    Algorithm,
    AnyCollective,
    NoCompression,
    Process,
    Quantization,
    RingCollective,
    Settings,
    Worker,
    computed_once,
    shared_rng,
)
from gossim.schema import GroupSize, Period, Probability, Timeout


class Moshpit(Algorithm):
    """Moshpit SGD: every τ steps, each worker averages within a small group that changes in every round.

        algorithm: {name: moshpit, group_size: 2}

    Use it when the workers are too many or too unreliable for one all-reduce. If workers can fail, set `timeout_s`, so
    that a group continues without a failed worker.

    The workers are placed on a d-dimensional grid with the side length g = `group_size`. The dimension d is the
    smallest for which the grid has at least M cells. In each round, the workers take τ = `period` steps. They then
    average along one axis of the grid, in groups of up to g workers. Round r uses the axis r mod d. If M = g^d, then d
    rounds of averaging, with no training between them, compute the exact mean. `timeout_s` excludes failed workers from
    an average.

    - With `cells: in_order`, the workers fill the grid in order. Compared with a random placement, this often needs
      fewer rounds to bring all workers to their mean.
    - With `cells: random`, each worker gets a different random cell, as in the paper. The cells are drawn once per
      seed.

    Invariant: averaging preserves the mean of all x_m.
    Cost: one collective among g workers every τ steps.
    Evidence: official code run. With the same cells and the same workers sitting out, the iterates match the averager
    of yandex-research/moshpit-sgd (949b60b).
    Differences: for 512, 768 and 900 workers on a 32 × 32 grid, the official results show that averaging needs 8.2, 6
    and 5 rounds to reach a variance of 1e-9. With `cells: in_order`, gossim needs 2, 2 and 6 rounds. Forming groups
    through a distributed hash table is not simulated.
    Source: Ryabinin et al. 2021, arXiv:2103.03239.

    Attributes:
        group_size: The side g of the grid, which is the maximum number of workers in a group.
        period: The number τ of local steps between two averages. You can also give it in epochs, as in `2 epochs`.
        cells: How the workers are placed on the grid: `in_order` puts the m-th worker in the m-th cell, and `random`
            draws distinct cells once per seed.
        sit_out_probability: The probability that a worker skips the average of a round. It still takes its steps, and
            nobody waits for it.
    """

    family = "groups"
    waits_for = "its group"
    joins_every_round = True
    sends_parameters = True

    name: Literal["moshpit"] = "moshpit"
    group_size: GroupSize
    period: Period = 1
    cells: Literal["in_order", "random"] = "in_order"
    sit_out_probability: Probability = 0.0
    collective: AnyCollective = RingCollective()
    compression: Quantization = NoCompression()
    timeout_s: Timeout | None = None

    def worker(self, w: Worker) -> Process:
        while True:
            group = yield from w.group(
                self.collective, members=self.members(w), timeout_s=self.timeout_s, compression=self.compression
            )
            yield from w.local_steps(self.period, group=group)
            w.x = yield from w.all_mean(w.x, group=group, keeps_rest=True)
            if self.sit_out_probability:  # the same members rarely meet again
                group.disband()
            w.round += 1

    def members(self, w: Worker) -> list[int]:
        """Return the group of this worker in its current round."""
        digits = 1
        while self.group_size**digits < w.workers:
            digits += 1
        stride = self.group_size ** (w.round % digits)
        if self.cells == "random":
            lines = computed_once(_random_lines, w.seed, w.workers, self.group_size, digits)
            line = list(lines[w.round % digits][w.index])
        else:
            first = w.index - w.index // stride % self.group_size * stride
            line = list(range(first, min(w.workers, first + self.group_size * stride), stride))
        if not self.sit_out_probability:
            return line
        draws = computed_once(_draws, w.seed, w.workers, w.round)
        present = [member for member in line if draws[member] >= self.sit_out_probability]
        return present if w.index in present else [w.index]

    def unfit(self, settings: Settings) -> str | None:
        if settings.faults and settings.workers > self.group_size and self.timeout_s is None:
            return "must have a timeout_s if workers can fail: a recovering worker joins a later group than before"
        return None


def _random_lines(seed: int, workers: int, side: int, digits: int) -> tuple[tuple[tuple[int, ...], ...], ...]:
    """Return, for each axis of the grid and each worker, the workers on its line along that axis."""
    cells = shared_rng(seed, "cells").choice(side**digits, workers, replace=False).tolist()
    by_axis = []
    for stride in (side**digit for digit in range(digits)):
        firsts = [cell - cell // stride % side * stride for cell in cells]
        lines: dict[int, list[int]] = {}
        for worker, first in enumerate(firsts):
            lines.setdefault(first, []).append(worker)
        by_axis.append(tuple(tuple(lines[first]) for first in firsts))
    return tuple(by_axis)


def _draws(seed: int, workers: int, round: int) -> tuple[float, ...]:
    """Return the uniform number that decides, for each worker, whether it sits out this round."""
    return tuple(shared_rng(seed, "sitting_out", round).random(workers).tolist())
