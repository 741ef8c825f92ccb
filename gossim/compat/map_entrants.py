"""The entrants and searches of gossim 0.5 to 0.12, with which a map that one of these releases began continues."""

from __future__ import annotations

from ..analysis.controls.arms import ControlRules
from ..analysis.final_average import average_over_links
from ..decide.map.entrants import (
    GOSSIP,
    Builder,
    Entrant,
    Entrants,
    entrants_of,
    latency_of_average_s,
    probability_axis,
)
from ..decide.study.axes import Axis, Grid
from ..scenario.overrides import Sections
from ..scenario.scenario import Scenario
from .controls import ControlRules010, ControlRules011, ControlRules012, ControlRules06

UNEQUAL_TUNING = "in this older map, only qg_dsgdm adds a momentum, and the searches are too short to rely on a winner"


class _Builder011(Builder):
    """Times a single average, gives gossip no failure detector, and lets `adpsgd` wait for three steps."""

    def __init__(self, scenario: Scenario, rules: type[ControlRules]):
        super().__init__(scenario, rules)
        self.average_s = average_over_links(self.cluster).time_s
        self.timeouts.exchange_s = self.average_s
        self.latency_s = latency_of_average_s(self.cluster)

    def detector(self, synchronous: Sections) -> Sections:
        return {}

    def rounds_need_timeout(self) -> bool:
        return bool(self.cluster.faults) or self.cluster.loses_messages

    def asking(self, synchronous: Sections, interval: int) -> list[tuple[Sections, Axis]]:
        can_fail = self.rounds_need_timeout() or bool(synchronous.get("faults"))
        pull: Sections = {"name": "gosgd_pull"}
        if can_fail:
            pull["timeout_s"] = self.timeouts.idle_reply_s
        return [
            (pull, probability_axis("algorithm.pull_probability", interval)),
            ({"name": "adpsgd"}, self._axis("algorithm.local_steps", interval, 1, can_fail)),
        ]


class _Builder09(_Builder011):
    """Has no `gosgd_pull`, tunes no momentum, and passes over the axes once."""

    def asynchronous(self, synchronous: Sections) -> dict[str, Entrant]:
        return {name: each for name, each in super().asynchronous(synchronous).items() if name != "gosgd_pull"}

    def _with_own_momentum(self, arm: Sections, grid: Grid) -> Entrant:
        return Entrant(GOSSIP, arm, grid)

    def _entrant(self, family: str, arm: Sections, axes: list[Axis]) -> Entrant:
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
    """These differ from the current entrants only on a replayed network."""
    entrants = entrants_of(cluster, ControlRules012)._replace(revision=2)
    if cluster.network and cluster.network.changes:
        entrants.notes.append(ControlRules012.CAVEAT)
    return entrants
