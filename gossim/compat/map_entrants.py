"""The entrants and searches of gossim 0.5 to 0.12, with which a map that one of these releases began continues."""

from __future__ import annotations

from collections.abc import Sequence

from ..controls.arms import ControlRules
from ..decide.map.cells import CELLS, MapRules
from ..decide.map.contest import SEARCH
from ..decide.map.entrants import (
    GOSSIP,
    Builder,
    Entrants,
    TunableArm,
    entrants_of,
    latency_of_average_s,
    probability_axis,
)
from ..decide.study.axes import Axis, Grid
from ..decide.study.store import ASKED, ENVIRONMENT, Store
from ..estimates.average_cost import average_over_links
from ..scenario.default_probes import even_interval_s
from ..scenario.overrides import ScenarioDict, get_path
from ..scenario.scenario import Scenario
from ..tables.own_files import TRIALS
from .controls import ControlRules010, ControlRules011, ControlRules012, ControlRules05, ControlRules06
from .releases import Release, is_up_to
from .sampling_0_8 import LAST_WITH_REPLACEMENT, with_earlier_sampling

UNEQUAL_TUNING = "in this older map, only qg_dsgdm adds a momentum, and the searches are too short to rely on a winner"

LAST_WITH_EVEN_PROBES = (0, 18)


def with_even_probes(scenario: Scenario) -> Scenario:
    """Return the scenario with the evenly spaced probes that a map had if it stated no interval."""
    probe = {"every_s": even_interval_s(scenario)} | scenario.written()["probe"]
    return scenario._with_sections({"probe": probe}, "the map", alone=False)


class StoredMapRules(MapRules):
    """The rules with which the stored cells began. If all requested cells are new, the map's other cells decide."""

    def __init__(self, scenario: Scenario, store: Store, folders: Sequence[str]):
        self._store = store
        if self._began_up_to(LAST_WITH_REPLACEMENT, folders):
            scenario = scenario._with_sections(with_earlier_sampling(scenario.written()), "the map", alone=False)

        others = [f"{CELLS}/{path.name}{end}" for path in store.path.glob(f"{CELLS}/*") for end in ("", f"/{TRIALS}")]
        if self._began_up_to(LAST_WITH_EVEN_PROBES, others):
            scenario = with_even_probes(scenario)
        super().__init__(scenario, store, folders)

        # An entry records its search from 0.10 on, and the search has a revision from 0.11 on.
        entries = store.recorded(folders, ASKED) or store.recorded(others, ASKED)
        self._searches = [asked.get(SEARCH) for asked in entries if isinstance(asked, dict)]
        self._revisions = [get_path(search, "revision") for search in self._searches]

    def _began_up_to(self, release: Release, folders: Sequence[str]) -> bool:
        versions = self._store.recorded(folders, f"{ENVIRONMENT}.versions.gossim")
        return any(is_up_to(version, release) for version in versions)

    def entrants(self, folder: str, cluster: Scenario) -> tuple[Scenario, Entrants]:
        if None in self._searches:
            rules = ControlRules05 if self._began_up_to((0, 5), [folder]) else ControlRules06
            return cluster, earlier_entrants(cluster, rules)
        if None in self._revisions:
            return cluster, entrants_of_0_10(cluster)
        if 1 in self._revisions and not cluster.heartbeat_timeout_s:
            return cluster, entrants_of_0_11(cluster)
        return super().entrants(folder, cluster)

    def entrants_on(self, cluster: Scenario) -> Entrants:
        return entrants_of_0_12(cluster) if 2 in self._revisions else super().entrants_on(cluster)


class _Builder011(Builder):
    """Times a single average, gives gossip no failure detector, and lets `adpsgd` wait for three steps."""

    def __init__(self, scenario: Scenario, rules: type[ControlRules]):
        super().__init__(scenario, rules)
        self.average_s = average_over_links(self.cluster).time_s
        self.timeouts.exchange_s = self.average_s
        self.latency_s = latency_of_average_s(self.cluster)

    def detector(self, synchronous: ScenarioDict) -> ScenarioDict:
        return {}

    def rounds_need_timeout(self) -> bool:
        return bool(self.cluster.faults) or self.cluster.loses_messages

    def asking(self, synchronous: ScenarioDict, interval: int) -> list[tuple[ScenarioDict, Axis]]:
        can_fail = self.rounds_need_timeout() or bool(synchronous.get("faults"))
        pull: ScenarioDict = {"name": "gosgd_pull"}
        if can_fail:
            pull["timeout_s"] = self.timeouts.idle_reply_s
        return [
            (pull, probability_axis("algorithm.pull_probability", interval)),
            ({"name": "adpsgd"}, self._axis("algorithm.local_steps", interval, 1, can_fail)),
        ]


class _Builder09(_Builder011):
    """Has no `gosgd_pull`, tunes no momentum, and passes over the axes once."""

    def asynchronous(self, synchronous: ScenarioDict) -> dict[str, TunableArm]:
        return {name: each for name, each in super().asynchronous(synchronous).items() if name != "gosgd_pull"}

    def _with_own_momentum(self, arm: ScenarioDict, grid: Grid) -> TunableArm:
        return TunableArm(GOSSIP, arm, grid)

    def _entrant(self, family: str, arm: ScenarioDict, axes: list[Axis]) -> TunableArm:
        entrant = super()._entrant(family, arm, axes)
        return entrant._replace(grid=Grid(entrant.grid.rate, axes, []))


def earlier_entrants(cluster: Scenario, rules: type[ControlRules06]) -> Entrants:
    entrants = entrants_of(cluster, rules, _Builder09)
    return entrants._replace(notes=[*entrants.notes, rules.CAVEAT, UNEQUAL_TUNING], trial_seeds=2, revision=0)


def entrants_of_0_10(cluster: Scenario) -> Entrants:
    entrants = entrants_of(cluster, ControlRules010, _Builder011)
    return entrants._replace(notes=[*entrants.notes, ControlRules010.CAVEAT], revision=0)


def entrants_of_0_11(cluster: Scenario) -> Entrants:
    """On most reliable clusters, these are the current entrants, and need no caveat."""
    entrants = entrants_of(cluster, ControlRules011, _Builder011)._replace(revision=1)
    if entrants.by_name != entrants_of(cluster).by_name:
        entrants.notes.append(ControlRules011.CAVEAT)
    return entrants


def entrants_of_0_12(cluster: Scenario) -> Entrants:
    entrants = entrants_of(cluster, ControlRules012)._replace(revision=2)
    entrants.notes.extend(ControlRules012.caveats(cluster))
    return entrants
