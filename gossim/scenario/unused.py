"""Detection of settings for workers that no arm has, and of rules that select no worker.

Neither has any effect, so both indicate a mistake, such as numbering workers from 1 or a fraction that rounds to zero
workers. A shared setting is fine if at least one arm uses it.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator
from typing import Any, NamedTuple, Protocol

from ..base.validation.places import KeyPath
from ..base.validation.violations import Violation
from ..cluster.compute.replay import Replay
from ..cluster.network.bandwidth import UpDown
from ..cluster.network.latency import LatencyMatrix, Regions
from ..cluster.network.link_rates import PAIRED
from ..cluster.network.over_time import OverTime
from ..cluster.selection import Chosen
from ..timing.settings import Settings
from .compared import Compared


class RefersToWorkers(Protocol):
    """A section that refers to individual workers."""

    def describe_out_of_range(self, workers: int) -> str | None:
        """Describe a setting that refers to a worker outside 0 … workers − 1, or return None."""


class WorkerSection(NamedTuple):
    """A section that refers to individual workers, with its path.

    If it `includes_servers`, it may also refer to a server. Servers are numbered after the last worker.
    """

    path: KeyPath
    section: RefersToWorkers
    includes_servers: bool = False


def _worker_sections(settings: Settings) -> Iterator[WorkerSection]:
    network = settings.network
    if network is not None:
        if isinstance(network.latency_s, LatencyMatrix | Regions | OverTime):
            has_servers = not getattr(network.latency_s, "round_trip", False)
            yield WorkerSection(("network", "latency_s"), network.latency_s, includes_servers=has_servers)
        bandwidth = network.bandwidth_bytes_per_s
        if isinstance(bandwidth, (UpDown, OverTime, *PAIRED)):
            yield WorkerSection(("network", "bandwidth_bytes_per_s"), bandwidth, includes_servers=True)
        for number, partition in enumerate(network.partitions):
            yield WorkerSection(("network", "partitions", str(number)), partition, includes_servers=True)

    yield WorkerSection(("topology",), settings.topology)
    if isinstance(settings.compute.time_s, Replay):
        yield WorkerSection(("compute", "time_s"), settings.compute.time_s)
    for path, rule in rules(settings):
        yield WorkerSection(path, rule)


def rules(settings: Settings) -> Iterator[tuple[KeyPath, Chosen]]:
    """Yield the straggler, fault and Byzantine rules, which select workers, each with its path."""
    for number, straggler in enumerate(settings.compute.stragglers):
        yield ("compute", "stragglers", str(number)), straggler
    for number, fault in enumerate(settings.faults):
        yield ("faults", str(number)), fault
    for number, rule in enumerate(settings.byzantine):
        yield ("byzantine", str(number)), rule


class Use(NamedTuple):
    """A section, its path, and the largest number of workers among the arms that use it.

    The number is 0 if the section selects no worker.
    """

    path: KeyPath
    section: Any
    workers: int


def unused_settings(scenarios: Iterable[Compared]) -> list[Violation]:
    """Return the settings that no arm uses in any of these scenarios, which are the points of one sweep."""
    uses: dict[Hashable, Use] = {}
    for scenario in scenarios:
        shared = {named.path: named.section for named in _worker_sections(scenario)}
        for name, arm in scenario.arms.items():
            for path, section, includes_servers in _worker_sections(arm):
                workers = arm.nodes if includes_servers else arm.workers
                if isinstance(section, Chosen) and section.selects_no_worker(workers):
                    section = _as_written(shared.get(path), section)
                    workers = 0
                full_path = path if shared.get(path) == section else ("arms", name, *path)
                _record_use(uses, (path, _without_workers(section)), Use(full_path, section, workers))

    unique = {}
    for use in uses.values():
        violation = _violation(use)
        if violation is not None:
            unique[str(violation)] = violation
    return list(unique.values())


def _record_use(uses: dict[Hashable, Use], key: Hashable, use: Use) -> None:
    before = uses.get(key)
    if before is None or not before.workers:
        uses[key] = use
    elif use.workers > before.workers:
        uses[key] = before._replace(workers=use.workers)


def _without_workers(section: Any) -> Any:
    """Return a rule without its list of workers, which is shorter in an arm with fewer workers."""
    return section.model_copy(update={"workers": None}) if isinstance(section, Chosen) else section


def _as_written(shared: Any, rule: Chosen) -> Chosen:
    """Return the `shared` rule if `rule` is that rule restricted to an arm's workers; otherwise return `rule`."""
    return shared if isinstance(shared, Chosen) and _without_workers(shared) == _without_workers(rule) else rule


def _violation(use: Use) -> Violation | None:
    if isinstance(use.section, Chosen) and not use.workers:
        return _empty_selection(use.path, use.section, "any arm")
    description = use.section.describe_out_of_range(use.workers)
    if description is None:
        return None
    rule = f"{description}, and no arm has that worker: they are numbered 0 to {use.workers - 1}"
    return Violation(use.path, use.section.model_dump(mode="json", exclude_unset=True), rule)


def _empty_selection(path: KeyPath, rule: Chosen, arms: str) -> Violation:
    text = f"selects none of the workers of {arms}"
    if rule.workers is None:
        return Violation((*path, "fraction"), rule.fraction, text)
    return Violation((*path, "workers"), list(rule.workers), text)


def empty_selections(scenario: Compared) -> list[Violation]:
    """Return violations for the rules that select no worker in some arms, but not in all."""
    arms_by_rule: dict[tuple[KeyPath, Chosen], list[str]] = {}
    shared = dict(rules(scenario))
    for name, arm in scenario.arms.items():
        for path, rule in rules(arm):
            written = _as_written(shared.get(path), rule)
            is_for_others = rule.workers == () and getattr(shared.get(path), "workers", None)  # also after `vary`
            if rule.selects_no_worker(arm.workers) and not (written.workers or is_for_others):
                full_path = path if shared.get(path) == written else ("arms", name, *path)
                arms_by_rule.setdefault((full_path, written), []).append(name)

    violations = []
    for (path, rule), names in arms_by_rule.items():
        if len(names) < len(scenario.arms):
            arms = f"arm {names[0]}" if len(names) == 1 else f"arms {', '.join(names)}"
            violations.append(_empty_selection(path, rule, arms))
    return violations
