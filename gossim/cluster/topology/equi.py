"""EquiTopo: graphs of random shifts, on which the rate of consensus does not depend on the number of workers.

The shift u has the matrix A(u), with which worker i gives the weight (M − 1)/M to worker i + u modulo M.
Source: Song et al. 2022, arXiv:2210.07881, as defined by the authors' public code (kexinjinnn/EquiTopo).
"""

from __future__ import annotations

import math
from functools import lru_cache
from typing import Any, ClassVar, Literal

import numpy as np

from ...base.errors import RunError
from ...base.limits import DRAWN_SHIFTS
from ...base.rng import Purpose, stream
from ...base.validation.fields import Count, SomeProbability, scalar_or_per_worker
from ...readers.matrices.entries import SparseMatrix
from .base import CACHED_ROUNDS, Topology, TopologySettings
from .by_matrices import ByMatrices, Fixed
from .given_weights import HOW_TO_SPLIT
from .mixing import with_diagonal

Shifts = scalar_or_per_worker(Count)


class OfShifts(TopologySettings):
    """A topology of `shifts`: a list, or the number to draw for each seed from 1 to M − 1, with replacement."""

    is_random: ClassVar[bool] = True
    shifts: Shifts | None = None  # type: ignore[valid-type]
    directed: bool = True

    @property
    def is_directed(self) -> bool:
        return self.directed

    def multi_worker_incompatibility(self, workers: int) -> str | None:
        if isinstance(self.shifts, int) and self.shifts > DRAWN_SHIFTS.maximum:
            return DRAWN_SHIFTS.exceeded(self.shifts)
        if not isinstance(self.shifts, tuple):
            return None
        if not self.shifts or max(self.shifts) >= workers:
            return f"needs at least one shift, and all must be below the number of workers, {workers}"
        count = math.gcd(workers, *self.shifts)
        return f"the {workers} workers form {count} disconnected components; {HOW_TO_SPLIT}" if count > 1 else None

    def shifts_of(self, workers: int, seed: int) -> np.ndarray:
        """Return the shifts of a seed. Raises RunError if they do not connect the workers."""
        if self.shifts is None or workers == 1:
            return np.arange(1, workers)
        if isinstance(self.shifts, tuple):
            return np.array(self.shifts)
        shifts = stream(seed, Purpose.TOPOLOGY).integers(1, workers, self.shifts)
        count = math.gcd(workers, *shifts.tolist())
        if count > 1:
            raise RunError(
                f"the topology '{self.name}' drawn with seed {seed} has {count} disconnected components; "
                "more shifts or another seed may connect them"
            )
        return shifts


class EquiStatic(OfShifts):
    """A fixed graph that is built from a few shifts. The shift u links each worker i to worker i + u, modulo M.

    Each shift has its own mixing matrix, in which worker i gives its own value the weight 1/M. The remaining weight
    goes to worker i + u. W is the mean of these matrices.

    Source: Song et al. 2022, arXiv:2210.07881, D-EquiStatic and U-EquiStatic.

    Attributes:
        directed: Whether the links are one-way. If false, the matrix is (W + Wᵀ)/2.
        shifts: A list of shifts, or the number of random shifts. Random shifts are drawn from 1 to M − 1 with
            replacement, once per seed.
    """

    example: ClassVar[dict[str, Any]] = {"shifts": 9}
    name: Literal["equi_static"] = "equi_static"
    shifts: Shifts  # type: ignore[valid-type]

    def mean_degree(self, workers: int) -> float:
        if isinstance(self.shifts, tuple):
            shifts: tuple[int, ...] = self.shifts
            return len({sign * shift % workers for shift in shifts for sign in (1, 1 if self.directed else -1)})
        others = max(workers - 1, 1)
        return float(others * (1 - (1 - 1 / others) ** (self.shifts * (1 if self.directed else 2))))

    def build(self, workers: int, seed: int) -> Topology:
        shifts = self.shifts_of(workers, seed)
        shifts, counts = np.unique(shifts if self.directed else np.append(shifts, workers - shifts), return_counts=True)
        receivers = np.tile(np.arange(workers), len(shifts))
        senders = (receivers + np.repeat(shifts, workers)) % workers
        weights = np.repeat(counts / counts.sum() * (1 - 1 / workers), workers)
        return Fixed(self, seed, [with_diagonal(workers, receivers, senders, weights)])


class EquiDyn(OfShifts):
    """Each round draws a random shift u, and each worker i averages with worker i + u, modulo M.

    The mixing matrix is W = (1 − η) I + η A(u), with η = `weight`. In A(u), a worker gives the weight (M − 1)/M to its
    partner.

    With `directed: false`, the workers average in pairs. gossim goes through the workers in order, starting at a random
    one. It pairs worker i with worker i + u if both are still free. Some workers remain without a partner.
    Source: Song et al. 2022, arXiv:2210.07881, OD-EquiDyn and OU-EquiDyn.

    Attributes:
        shifts: The allowed shifts. Give a list of shifts, or an integer k to draw k shifts at random once per seed. By
            default, all shifts from 1 to M − 1 are allowed.
        directed: Whether each worker i receives from worker i + u. If false, the workers average in pairs.
        weight: The weight η of the shift's matrix A(u) in W = (1 − η) I + η A(u).
    """

    name: Literal["equi_dyn"] = "equi_dyn"
    weight: SomeProbability = 0.5

    @property
    def is_static(self) -> bool:
        return False

    def mean_degree(self, workers: int) -> float:
        return min(1, workers - 1)

    def build(self, workers: int, seed: int) -> Topology:
        return RandomShift(self, workers, seed)


class RandomShift(ByMatrices):
    """The shift of each round. It depends only on the seed and the round."""

    spectrum_of: ClassVar[str] = "√E[WᵀW]"
    settings: EquiDyn

    def __init__(self, settings: EquiDyn, workers: int, seed: int):
        super().__init__(settings, workers, seed)
        self.shifts = settings.shifts_of(workers, seed)
        self.weight = settings.weight * (1 - 1 / workers)
        self._mixing = lru_cache(maxsize=CACHED_ROUNDS)(self._draw)

    def entries(self, round: int = 0) -> SparseMatrix:
        return self._mixing(round)

    def _draw(self, round: int) -> SparseMatrix:
        receivers = senders = np.arange(0)
        if self.workers > 1:
            random = stream(self.seed, Purpose.TOPOLOGY, round)
            receivers, senders = self._links(int(random.choice(self.shifts)), int(random.integers(self.workers)))
        return with_diagonal(self.workers, receivers, senders, np.full(len(receivers), self.weight))

    def _links(self, shift: int, start: int) -> tuple[np.ndarray, np.ndarray]:
        """Return the receivers and the senders of a round."""
        workers = np.roll(np.arange(self.workers), -start)
        if self.settings.directed:
            return workers, (workers + shift) % self.workers
        partners: dict[int, int] = {}
        for i in workers.tolist():
            j = (i + shift) % self.workers
            if i not in partners and j not in partners:
                partners[i], partners[j] = j, i
        return np.array(list(partners)), np.array(list(partners.values()))

    def spectral_gap(self) -> float:
        """Return 1 − √ρ, where a round multiplies Σ ‖x_i − x̄‖² by at most ρ in expectation.

        E[WᵀW] is circulant. Its eigenvalues are the mean over the shifts of 1 − 2w(1 − w) p (1 − cos(2πku/M)), where w
        is the weight of a link, and p the share of the workers that receive a message.
        """
        if self.workers == 1:
            return 1.0
        linked = [len(self._links(shift, 0)[0]) / self.workers for shift in self.shifts.tolist()]
        shares = np.bincount(self.shifts, linked, minlength=self.workers) / len(self.shifts)
        slowest = (shares.sum() - np.fft.fft(shares).real[1:]).min()
        return 1 - math.sqrt(max(0.0, 1 - 2 * self.weight * (1 - self.weight) * slowest))
