"""Find the rules under which a stored ranking continues. One of gossim 0.2, 0.3 or 0.4 can only be shown."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import numpy as np

from ..analysis.measures.censored import median
from ..decide.ranking.benchmarks import alone, benchmark_scenario
from ..decide.ranking.directory import RULES, named_entrants, other_rules, results_in, rules_in, stored_rules
from ..decide.ranking.findings import format_time, places
from ..decide.ranking.page import PAGE, format_chosen, write_page
from ..decide.ranking.rules import Rules
from ..decide.study.score import SCORE, SCREENING, Score, Scores, order
from ..decide.study.store import Store
from ..errors import InputError
from ..files.json_files import damaged, read_mapping
from ..scenario.inputs.input_hashes import changed_inputs, inputs
from ..scenario.overrides import ScenarioDict, plain_copy
from ..scenario.scenario import Scenario
from ..scenario.yaml_file import read_scenario
from .controls import ControlRules010, ControlRules011, ControlRules012, ControlRules06
from .earlier_work import finish_move, kept_beside, set_aside, shown_as_decided
from .releases import Release, is_up_to, rules_of
from .sampling_0_8 import LAST_WITH_REPLACEMENT, with_earlier_sampling

CONTROL_RULES: dict[Release, type[ControlRules012]] = {
    (0, 9): ControlRules06,
    (0, 10): ControlRules010,
    (0, 11): ControlRules011,
    (0, 12): ControlRules012,
}

ALGORITHMS_0_3 = (
    "acid adpsgd allreduce async_local_sgd choco d2 decentlam decoupled_diloco demo diloco downpour dpsgd eager_sgd "
    "easgd el_oracle epidemic exact_diffusion extra fedasync fedbuff gosgd_pull gosgd_push gossip_pga gossipgrad "
    "gradient_tracking hierarchical hop local_sgd moshpit noloco osgp prague qg_dsgdm relay_sgd rennala ringleader "
    "ringmaster sgp shatter slowmo sparta ssp swift"
)
"""The default entrants of gossim 0.2 and 0.3, apart from `sgd`."""

LEADERS = 10
"""The number of leading entrants of a benchmark that gossim 0.3 tuned a second time."""

DESCRIPTIONS = {
    "0.2": [
        "These rules can mislead: there are no controls, the final average is free, and the algorithms do not have "
        "equal optimizers.",
        "Only the learning rate was tuned, over 9 values, by the time to the target on validation data. The best rate "
        "ran on held-out seeds.",
    ],
    "0.3": [
        "These rules can mislead: the default targets are reached early in training, there are only eight workers, and "
        "all-reduce has no Nesterov momentum, and no overlap where workers fail.",
        "Every algorithm got 30 trials on validation data, for its main parameter, its momentum and its learning rate. "
        "The chosen values ran on held-out seeds. A time includes one final average, unless a node holds the model.",
    ],
    "0.4": [
        "These rules can mislead: the default task cannot use more than 16 workers, a probe inside a round favours "
        "local steps, and adpsgd and acid did not preserve the mean when two requests crossed.",
        "All algorithms were screened on one seed. The best two of each family, the controls and named algorithms were "
        "tuned in full on validation data, and ran on held-out seeds. A time includes one final average, unless a node "
        "holds the model.",
    ],
}


@dataclass(frozen=True)
class EarlierRules(Rules):
    """The stored rules of an earlier release, which can describe a ranking but not run one."""

    retuning: dict[str, list[str]] = field(default_factory=dict)

    def warnings(self) -> list[str]:
        return [shown_as_decided("ranking", self.version)]

    def description(self) -> list[str]:
        return DESCRIPTIONS[self.version]

    def not_entered(self, benchmark: str) -> Sequence[str]:
        return list(self.plans[benchmark]["only_if_named"])

    def remarks(self, benchmark: str) -> list[str]:
        return self.retuning.get(benchmark, [])


class ContinuedRules(Rules):
    """The stored rules of a release that had other controls."""

    @property
    def control_rules(self) -> type[ControlRules012]:
        rules = rules_of(self.version, CONTROL_RULES)
        assert rules is not None
        return rules

    def warnings(self) -> list[str]:
        caveats = {caveat for data in self.benchmarks.values() for caveat in self.control_rules.caveats(alone(data))}
        # `--force` replaces the scores of a ranking, but keeps its rules.
        return [*super().warnings(), *(caveat.replace("--force or ", "") for caveat in caveats)]


def _continued(rules: Rules) -> Rules:
    if rules_of(rules.version, CONTROL_RULES) is None:
        return rules
    if is_up_to(rules.version, LAST_WITH_REPLACEMENT):
        benchmarks = {name: with_earlier_sampling(data) for name, data in rules.benchmarks.items()}
        rules = replace(rules, benchmarks=benchmarks)
    return ContinuedRules.from_stored(rules.to_stored())


def stored_ranking(out: Path, size: str, changes: Mapping[str, Any]) -> Rules | EarlierRanking:
    """Return the rules for `out`, or its ranking if that cannot continue. Raises InputError if it has other rules."""
    finish_move(out)
    stored = stored_rules(out)
    if not stored or "version" in stored:
        return _continued(rules_in(out, size, changes))

    if stored.keys() == {"tasks", "trial_seeds"}:
        is_requested = stored["tasks"] == _benchmarks_of_0_2(size, changes)
    else:
        is_requested = stored.get("request") == {"size": size, "changes": plain_copy(changes)}
    if not is_requested:
        raise other_rules(out)
    return EarlierRanking(out, stored)


def _benchmarks_of_0_2(size: str, changes: Mapping[str, Any]) -> dict[str, ScenarioDict]:
    config = read_scenario(Path(__file__).with_name("benchmarks_0_2.yaml"))
    shared = config["sizes"][size]["set"]
    return {
        name: benchmark_scenario(name, config["shared"], shared, own, changes) for name, own in config["tasks"].items()
    }


class EarlierRanking:
    """The `rules` and the `results` in the directory of an earlier release."""

    def __init__(self, out: Path, stored: Mapping[str, Any]):
        self.out = out
        self._stored = stored
        if "families" in stored:
            self.release = "0.4"
        elif "request" in stored:
            self.release = "0.3"
        else:
            self.release = "0.2"

        try:
            benchmarks = stored["tasks"]
            kept = {key: stored[key] for key in ("families", "plans", "baselines") if key in stored}
            plans = {name: {"ablations": {}, "only_if_named": [], "audited": 0} for name in benchmarks}
            controls = {name: stored.get("controls", {}).get(name, {}) for name in benchmarks}
            rules = EarlierRules(
                benchmarks, stored["trial_seeds"], self.release, {}, controls, **{"plans": plans} | kept
            )
        except (KeyError, TypeError, AttributeError):
            raise damaged(out / RULES, "it has no valid benchmarks") from None
        store = Store(out, _cannot_run)
        self._files = {
            entry: read_mapping(out / entry[0] / f"{entry[1]}.json") for entry in store.entries_in(benchmarks)
        }
        self.results = results_in(store, list(benchmarks))
        self.rules = replace(rules, retuning={name: self._add_retuning(name) for name in benchmarks})

    def _add_retuning(self, benchmark: str) -> list[str]:
        """Add the result of a second tuning to the notes of each entrant, and return what these show together."""
        scores = self.results[SCORE][benchmark]
        retuned = {}
        for name, score in scores.items():
            if stored := self._files[benchmark, name].get("retuned"):
                retuned[name] = Score(**stored)
                score.notes.append(f"Tuned again: {format_time(retuned[name])}, with {format_chosen(retuned[name])}.")
        return list(effect_of_retuning(scores, retuned))

    @property
    def unscored(self) -> int:
        """The number of entries that have been started, but lack a result."""
        unscored = (stored for stored in self._files.values() if SCORE not in stored)
        return sum(SCREENING not in stored or "in_full" in stored for stored in unscored)

    def answers(self, arguments: Sequence[str]) -> bool:
        """Return whether it has everything that the command with these entrants asks for. Raises InputError."""
        entrants = named_entrants(self.rules, arguments)
        for benchmark, controls in self.rules.controls.items():
            if any(name not in self.results[SCORE][benchmark] for name in (*controls, *entrants)):
                return False
            if not all(self._is_same(benchmark, name, arm) for name, arm in entrants.items()):
                return False
            if not arguments and not self._has_default_entrants(benchmark):
                return False
        return True

    def _has_default_entrants(self, benchmark: str) -> bool:
        scores = self.results[SCORE][benchmark]
        if self.release != "0.4":
            return scores.keys() >= set(self._stored.get("finalists", {}).get(benchmark, ALGORITHMS_0_3.split()))
        screenings = self.results[SCREENING][benchmark]
        is_screened = screenings.keys() >= self.rules.families.keys() - set(self.rules.not_entered(benchmark))
        return is_screened and not self.unscored and scores.keys() >= set(self.rules.finalists_among(screenings))

    def _is_same(self, benchmark: str, name: str, arm: ScenarioDict) -> bool:
        asked = self._files[benchmark, name].get("asked", {})
        if asked.get("arm") != plain_copy(arm):
            return False
        if not asked.get("inputs"):
            return True
        try:
            data = self._files[benchmark, name][SCORE]["scenario"] | {"arms": {name: {"algorithm": arm["algorithm"]}}}
            return not changed_inputs(asked["inputs"], inputs(Scenario.parse(data)))
        except InputError:  # it cannot run on this benchmark, so the others decide
            return True

    def write_page(self) -> None:
        """Write the page, unless that of its release is still there."""
        if not (self.out / PAGE).exists():
            write_page(self.out, self.rules, self.results, self.unscored)

    @property
    def warning_if_replaced(self) -> str:
        return kept_beside(self.out, "ranking", self.release)

    def set_aside(self) -> None:
        self.write_page()
        set_aside(self.out, self.release)


def _cannot_run(cell: str) -> Any:
    raise NotImplementedError("the work of an earlier release is only read")


def effect_of_retuning(scores: Scores, retuned: Scores) -> Iterator[str]:
    """Yield a sentence on how the leaders moved when they were tuned again, if they were."""
    moved = moves(scores, retuned)
    if not moved:
        return
    before = {name: median(scores[name].times_s) for name in moved}
    after = {name: median(retuned[name].times_s) for name in moved}
    soonest = min(after, key=after.__getitem__)
    change = max((abs(after[name] / before[name] - 1) for name in moved if before[name]), default=0)
    most = f"by up to {change:.0%}" if change < math.inf else "and one does not reach the target"
    yield (
        f"When the first {len(moved)} are tuned again on other seeds, {soonest} has the "
        f"lowest median. Their medians change {most}, and their places among each other change by "
        f"{np.mean([*moved.values()]):.1f} on average and by at most {max(moved.values())}."
    )


def moves(scores: Scores, retuned: Scores) -> Mapping[str, int]:
    """Return by how many places each of the leaders moves among them when all are tuned again."""
    leaders = []
    for name in list(places(order(scores)))[:LEADERS]:
        if name not in retuned or not retuned[name].spent:
            break
        leaders.append(name)
    if len(leaders) < 2:
        return {}
    before = places(order({name: scores[name] for name in leaders}))
    after = places(order({name: retuned[name] for name in leaders}))
    return {name: abs(after.get(name, len(leaders)) - before[name]) for name in leaders}
