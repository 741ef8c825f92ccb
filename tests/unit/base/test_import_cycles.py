"""Modules import each other in one direction, also inside functions and for annotations."""

from __future__ import annotations

import grimp
import networkx as nx

RECURSIVE = [
    ("gossim.optimizers.groups", "gossim.optimizers"),  # an optimizer has groups, and a group can have an optimizer
]


def test_no_modules_import_each_other_except_where_the_concepts_are_recursive():
    imports = grimp.build_graph("gossim", cache_dir=None)
    graph = nx.DiGraph({module: imports.find_modules_directly_imported_by(module) for module in imports.modules})
    for edge in RECURSIVE:
        graph.remove_edge(*edge)
    assert [modules for modules in nx.strongly_connected_components(graph) if len(modules) > 1] == []
