"""What gossim computes of an arm's topology."""

from __future__ import annotations

from gossim.cluster.topology import spectral
from gossim.plots.predicted.graphs import contact


def eigenvalues(arm, seed=0):
    """Return those of the mixing matrix, in ascending order. Raises ValueError unless it is symmetric."""
    return spectral.spectrum(arm.topology.build(arm.workers, seed).mixing())


def second_modulus_of(arm):
    return spectral.second_modulus(arm.topology.build(arm.workers, 0).mixing())


def contact_probabilities(arm):
    return contact(arm.topology.build(arm.workers, 0))


def acid_constants(arm, rate):
    return spectral.acceleration(arm.topology.build(arm.workers, 0), rate)
