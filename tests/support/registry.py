"""Everything that a scenario can name, by its name. Tests that loop over these tables also cover what is added."""

from __future__ import annotations

from gossim.algorithms import ALGORITHMS
from gossim.algorithms._compression import COMPRESSIONS
from gossim.cluster.collectives.standard import COLLECTIVES
from gossim.cluster.compute.stragglers import STRAGGLERS
from gossim.cluster.durations import DISTRIBUTIONS
from gossim.cluster.faults import FAULTS
from gossim.cluster.network.message_loss import LOSSES
from gossim.cluster.topology import TOPOLOGIES
from gossim.cluster.topology.mixing import MIXING
from gossim.optimizers import OPTIMIZERS, SCHEDULES
from gossim.plots import FIGURES
from gossim.plots.comparable import COMPARED
from gossim.problems import DATA, MODELS
from gossim.problems.partition import PARTITIONS
from gossim.tables.columns import DERIVED, LATER, OPTIONAL
from gossim.tables.columns import TABLES as ALL_TABLES
from gossim.timing.network.network import SHARING
from gossim.timing.settings import Settings

TABLES = {name: columns for name, columns in ALL_TABLES.items() if name not in OPTIONAL}
"""Those of which every run has a file."""

USUAL_FIGURES = set(FIGURES) - {
    *("gradient_gap", "metrics", "loss_by_cost", "own_models", "class_counts", "running_average"),
    *("mean_error", "pairwise_distances", "eigenmodes", "contraction", "values", "measures", "logs"),
    *("shares", "sites", "sweep", "trends"),
}
"""The figures of a run that was asked for no more. The run itself draws all but `worker_distances`."""

__all__ = [
    "ALGORITHMS",
    "ALL_TABLES",
    "COLLECTIVES",
    "COMPARED",
    "COMPRESSIONS",
    "DATA",
    "DERIVED",
    "DISTRIBUTIONS",
    "FAULTS",
    "FIGURES",
    "LATER",
    "LOSSES",
    "MIXING",
    "MODELS",
    "OPTIMIZERS",
    "PARTITIONS",
    "SCHEDULES",
    "SHARING",
    "STRAGGLERS",
    "TABLES",
    "TOPOLOGIES",
    "USUAL_FIGURES",
]

LIMITS = tuple(key for key in Settings.model_fields["until"].annotation.model_fields if key != "target")
