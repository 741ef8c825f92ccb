"""The rules under which gossim 0.3 started a ranking, and under which such a ranking continues.

Every entrant runs in full, and the leaders are tuned twice. The benchmarks, controls and grids are in the directory.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from ...algorithms import ALGORITHMS
from ...analysis.controls.arms import SYNC_BEST
from ...analysis.controls.synchronous import with_timeout
from ...errors import error_summary
from ...estimates.cost import cost
from ...scenario.arm import Arm
from ...scenario.overrides import LEARNING_RATE, Sections, get_path, plain_copy
from ...scenario.scenario import Scenario
from .base import Asked, BaseRules, Stage
from .entrants import TUNE, built_in
from .score import LEADERS, RETUNED, SCORE, Score, Scores, Stored, order
from .search_0_3 import TRIALS, Grid, tuned_score
from .trials import incompatibility, rejection, with_values

MOMENTA = [0.0, 0.6, 0.9]

MOMENTUM_KEYS = {"sgd": "optimizer.momentum", "adam": "optimizer.beta1", "adamw": "optimizer.beta1"}

TIMEOUT_S = 1.0
"""The timeout of entrants where workers fail, if the synchronous control has none."""

WORK_SHARE = 0.3
"""The processor time of a tuned run, relative to the estimate for running all its trials in full, one by one."""

LATER_GRIDS: dict[str, Sections] = {
    "dynamic_averaging": {"algorithm.threshold": [0.125, 0.5, 2.0]},
    "event_triggered": {"algorithm.threshold": [0.25, 0.5, 1.0]},
    "scaffold": {"algorithm.period": [2, 4, 8]},
}
"""The grids of the algorithms that were added after gossim 0.3. They run only if they are named."""

FLAWS = (
    "the default targets are reached early in training, there are only eight workers, and all-reduce has no Nesterov "
    "momentum, and no overlap where workers fail"
)


@dataclass(frozen=True)
class Rules03(BaseRules):
    """The rules of a ranking, as its directory stores them.

    Attributes:
        grids: By algorithm, the values of its main parameter and of its own momentum, by dotted key.
        rates: By algorithm, a factor on the centre of its learning rates.
        finalists: The default entrants of each benchmark that does not have all algorithms.
        left_out: The benchmarks to which the `changes` do not apply.
    """

    grids: dict[str, Sections] = field(default_factory=dict)
    rates: dict[str, float] = field(default_factory=dict)
    finalists: dict[str, list[str]] = field(default_factory=dict)
    left_out: list[str] = field(default_factory=list)

    def predates(self, algorithm: str) -> bool:
        """Return whether these rules were stored before a built-in algorithm existed."""
        return algorithm in LATER_GRIDS and algorithm not in self.grids

    def entries(self, benchmark: str, entrants: Mapping[str, Sections] | None) -> dict[str, Sections]:
        """Return the arms that run on a benchmark: its controls and the `entrants`, or by default the algorithms."""
        if entrants is None:
            known = (name for name in ALGORITHMS if not self.predates(name))
            algorithms = [name for name in known if name != "sgd"]  # `sgd` is two controls
            names = self.finalists.get(benchmark, algorithms)
            entrants = {name: built_in()[name] for name in names}
        return self.controls[benchmark] | dict(entrants)

    def scenario(self, benchmark: str, name: str, arm: Sections) -> Sections:
        """Return the scenario that runs one entrant on one benchmark, before its values are chosen."""
        data = plain_copy(self.benchmarks[benchmark])
        arm = plain_copy(arm)
        arm.pop(TUNE, None)
        if self._is_for_sgd(benchmark, arm):
            del arm["optimizer"]
        elif get_path(arm, "optimizer.name"):  # such a section would replace the shared one, with its rate
            arm["optimizer"] = data["optimizer"] | arm["optimizer"]
        controls = self.controls[benchmark]
        if name not in controls:
            best = get_path(controls, f"{SYNC_BEST}.algorithm") or {}
            if data.get("faults"):
                arm["algorithm"] = with_timeout(arm["algorithm"], best.get("timeout_s", TIMEOUT_S))
            if "collective" in best and "collective" not in arm["algorithm"]:
                fastest = {"algorithm.collective": best["collective"]}
                if rejection(data | {"arms": {name: arm}}, fastest) is None:
                    arm = with_values(arm, fastest)
        return {**data, "arms": {name: arm}}

    def _is_for_sgd(self, benchmark: str, arm: Sections) -> bool:
        """Return whether the arm has settings for SGD, on a benchmark with a problem and an optimizer of its own."""
        return benchmark in self.finalists and "optimizer" in arm and "name" not in arm["optimizer"]

    def grid(self, benchmark: str, name: str, arm: Sections) -> Grid:
        """Return what is tuned. A value that `--set` or an entrant states is kept, except a built-in algorithm's."""
        data = self.scenario(benchmark, name, arm)
        optimizer = Scenario.parse(data).arms[name].optimizer
        assert optimizer is not None
        assert not isinstance(optimizer.learning_rate, tuple)
        algorithm = arm["algorithm"]["name"]
        stated = self._stated(benchmark, name, arm)

        grids = LATER_GRIDS if self.predates(algorithm) else self.grids
        listed = {} if name in self.controls[benchmark] else grids.get(algorithm, {})
        main, momentum = _default_axes(listed, optimizer.name)
        main = arm[TUNE] if TUNE in arm else _unless_set(main, stated, data)
        momentum = _unless_set(momentum, stated, data)
        if momentum.keys() == main.keys():
            momentum = {}
        is_heavy_ball = list(momentum.values()) == [MOMENTA] and "optimizer.beta1" not in momentum

        rate = optimizer.learning_rate
        if optimizer.name == "sgd" and get_path(stated, LEARNING_RATE) is None:
            rate *= self.rates.get(algorithm, 1)
        return Grid(rate, main, momentum, is_heavy_ball)

    def _stated(self, benchmark: str, name: str, arm: Sections) -> Sections:
        """Return the sections of an entrant whose values are kept instead of tuned."""
        stated = {}
        if not self._is_for_sgd(benchmark, arm):
            stated["optimizer"] = arm.get("optimizer")
        if arm != built_in().get(name):
            stated["algorithm"] = arm.get("algorithm")
            stated["topology"] = arm.get("topology")
        return stated

    def next_stage(self, asked: Asked, stored: Stored) -> Stage | None:
        return super().next_stage(asked, stored) or self._retuning(asked, stored)

    def _retuning(self, asked: Asked, stored: Stored) -> Stage | None:
        """Return the leaders that were asked for, and have not been tuned twice."""
        entries = []
        for benchmark, scores in stored[SCORE].items():
            for standing in order(scores)[:LEADERS]:
                entry = (benchmark, standing.arm)
                if standing.reached and standing.arm not in stored[RETUNED][benchmark] and entry in asked:
                    entries.append(entry)
        return Stage(RETUNED, entries) if entries else None

    def run(self, key: str, benchmark: str, name: str, arm: Sections, folder: Path, earlier: Scores) -> Score:
        return self.score(benchmark, name, arm, folder, earlier[SCORE] if key == RETUNED else None)

    def score(self, benchmark: str, name: str, arm: Sections, folder: Path, first: Score | None = None) -> Score:
        """Tune and evaluate an entrant. If it has a `first` score, the tuning is repeated with other seeds."""
        data = self.scenario(benchmark, name, arm)
        error = rejection(data, {})
        if error:
            return Score(data, {}, [], [incompatibility(data) or error_summary(error)])
        start = data.get("seed", 0) + data["repeats"]
        if first:
            start += self.trial_seeds
        trial_seeds = range(start, start + self.trial_seeds)
        score = tuned_score(data, self.grid(benchmark, name, arm), trial_seeds, first)
        notes = []
        if self._is_for_sgd(benchmark, arm):
            notes.append("Its optimizer settings are for SGD, and do not apply here.")
        if arm.get("workers", data["workers"]) < data["workers"] and get_path(data, "problem.data.partition"):
            notes.append("It has fewer workers, but still the data of all.")
        return score._replace(notes=list(dict.fromkeys([*score.notes, *notes])))

    def warnings(self) -> list[str]:
        reason = "it has its own problem, target and optimizer, and --set changes one of these"
        return [
            f"this ranking continues under the rules of gossim 0.3: {FLAWS}; a new --out gets the current rules",
            *(f"the benchmark {benchmark} is left out: {reason}" for benchmark in self.left_out),
        ]

    def description(self) -> list[str]:
        """Describe the tuning and the evaluation, in paragraphs."""
        return [
            f"This ranking has the rules of gossim 0.3, which can mislead: {FLAWS}.",
            f"On each benchmark, every entrant gets {TRIALS} trials on {self.trial_seeds} seeds: the values of its "
            "main parameter at one momentum, and then two other momenta, each with a grid of learning rates. A grid is "
            "widened while its best rate or main parameter lies at an edge. The time to the target on validation data "
            "decides.",
            "Other parameters are not tuned. Entrants get the collective that is fastest for all-reduce and, where "
            "workers fail, its timeout. A shorter timeout would help those that wait for a neighbour in every step.",
            "The chosen values run on held-out seeds. An entrant's time ends when its model reaches the target, and "
            "includes one final average unless a node already holds that model. So do its bytes.",
        ]

    def work_s(self, benchmark: str, arm: Arm, seeds: int, in_full: bool) -> float:
        return WORK_SHARE * cost(arm).work_s * (TRIALS * self.trial_seeds + seeds)


def _default_axes(listed: Sections, optimizer: str) -> tuple[Sections, Sections]:
    """Return the values of an algorithm's main parameter and of its momentum, each by its dotted key, or nothing.

    Args:
        listed: The algorithm's entry in `Rules.grids`: its main parameter, and then its own momentum, if it has one.
        optimizer: The name of the optimizer, whose momentum is tuned otherwise.
    """
    axes = [{key: values} for key, values in listed.items()]
    main = axes[0] if axes else {}
    if len(axes) > 1:
        return main, axes[1]
    if optimizer in MOMENTUM_KEYS:
        return main, {MOMENTUM_KEYS[optimizer]: MOMENTA}
    return main, {}


def _unless_set(axis: Sections, stated: Sections, benchmark: Sections) -> Sections:
    """Return an axis of the grid, or nothing if the entrant or the benchmark sets its key."""
    is_set = any(get_path(stated, key) is not None or get_path(benchmark, key) is not None for key in axis)
    return {} if is_set else axis
