"""Warnings about a graph or mixing weights that do not work, or that the algorithms do not use."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence

from ...algorithms._aggregation import Aggregate
from ...algorithms._base import is_built_in, known_weight_use
from ...base.validation.violations import Violation
from ...cluster.topology import Complete
from ...timing.core.summary import Observed
from ..arm import Arm
from ..compared import Compared

ONLY_LINKS = "has no effect, because the algorithm uses only the links"


def weight_warnings(arm: Arm) -> Iterator[Violation]:
    """Warn about mixing weights that prevent consensus, and about a `mixing` rule that the algorithm ignores."""
    if not arm.algorithm.sends_along_topology():
        return
    for rule in arm.topology.weight_warnings(arm.workers):
        yield Violation(("topology",), None, rule)

    aggregate = getattr(arm.algorithm, "aggregate", None)
    ignores_weights = isinstance(aggregate, Aggregate) and not aggregate.is_weighted
    weight_use = "none" if ignores_weights else known_weight_use(arm.algorithm)
    if weight_use and arm.workers > 1:
        mixing = arm.topology.ignored_mixing(weight_use)
        if mixing:
            yield Violation(("topology", "mixing"), mixing, ONLY_LINKS)


def topology_warnings(scenario: Compared) -> Iterator[Violation]:
    built_in = {name: arm.algorithm for name, arm in scenario.arms.items() if is_built_in(type(arm.algorithm))}
    ignoring = [name for name, algorithm in built_in.items() if not algorithm.sends_along_topology()]
    return _unused_topologies(scenario, ignoring)


def observed_warnings(scenario: Compared, by_arm: Mapping[str, Sequence[Observed]]) -> list[str]:
    """Return the warnings about a graph or weights that the tasks did not use, except those shown before the run."""
    ignoring = [name for name, tasks in by_arm.items() if not any(task.used_graph for task in tasks)]
    already_shown = list(topology_warnings(scenario))
    warnings = [warning for warning in _unused_topologies(scenario, ignoring) if warning not in already_shown]

    for name, tasks in by_arm.items():
        arm = scenario.arms[name]
        if name in ignoring or known_weight_use(arm.algorithm) or any(task.used_weights for task in tasks):
            continue
        if arm.topology.gives_weights or arm.topology.ignored_mixing("none"):
            warnings.append(Violation(("arms", name, "topology"), arm.topology.name, f"its mixing matrix {ONLY_LINKS}"))
    return list(dict.fromkeys(map(str, warnings)))


def _unused_topologies(scenario: Compared, ignoring: Collection[str]) -> Iterator[Violation]:
    """Warn about each topology that none of its arms uses. `ignoring` names the arms that use no topology."""
    arms = scenario.arms
    paths = {name: ("arms", name) if arm.topology != scenario.topology else () for name, arm in arms.items()}
    used_paths = {path for name, path in paths.items() if name not in ignoring}
    for name, path in paths.items():
        topology = arms[name].topology
        if path not in used_paths and topology != Complete():
            subject = "the algorithm does" if path else "the algorithms do"
            yield Violation((*path, "topology"), topology.name, f"has no effect, because {subject} not use it")
