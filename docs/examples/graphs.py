"""Run pairs.yaml on graphs and mixing matrices that are Python objects."""

import networkx as nx
import numpy as np

import gossim

shift = np.roll(np.eye(4), 1, axis=1)
base = gossim.load("pairs.yaml").override({"probe.modes": False})
for topology in (
    nx.star_graph(3),
    {"name": "edge_list", "edges": nx.path_graph(4), "mixing": "best_constant"},
    0.7 * np.eye(4) + 0.3 * shift,
    {"name": "mixing_matrix", "matrix": [(np.eye(4) + shift) / 2, (np.eye(4) + shift @ shift) / 2]},
):
    probes = gossim.run(base.override({"topology": topology})).probes
    print(probes.consensus_variance[2])
