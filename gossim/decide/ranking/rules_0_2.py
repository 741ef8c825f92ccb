"""The rules under which gossim 0.2 started a ranking, and under which such a ranking continues.

They have no controls and no final average, and tune only the learning rate. Each entrant has a tuned run in the folder
`BENCHMARK/ENTRANT`.
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from ...analysis.comparison import spent_to_target
from ...analysis.controls.synchronous import with_timeout
from ...errors import InputError, RunError, error_summary
from ...estimates.cost import cost
from ...estimates.recorded_values import values_budget_of
from ...formatting import round_significant
from ...runner.run import run
from ...runner.tune import tune
from ...runner.tuning.search import NoValueWorks
from ...scenario.arm import Arm
from ...scenario.overrides import LEARNING_RATE, Sections, get_path, plain_copy
from ...scenario.scenario import Scenario
from ...scenario.yaml_file import read_scenario
from .base import Asked, Stage, benchmark_scenario
from .entrants import TUNE, built_in
from .rules_0_3 import Rules03
from .score import AT_TARGET, Score, Stored
from .trials import incompatibility

FACTORS = [2.0**power for power in range(-4, 5)]
"""The tuning grid, as multiples of the entrant's learning rate."""

PROBES = 64
"""The number of probes per run."""

TIMEOUT_S = 1.0
"""The timeout of entrants where workers fail."""

MAX_S_PER_STEP = 1.0
"""The mean time per step above which a run is cut off as stuck."""

FLAWS = "there are no controls, the final average is free, and the entrants do not have equal optimizers"


class Rules02(Rules03):
    """These rules consist of `benchmarks` and `trial_seeds` alone."""

    @classmethod
    def of(cls, size: str, changes: Mapping[str, Any]) -> Rules02:
        config = read_scenario(Path(__file__).with_name("benchmarks_0_2.yaml"))
        of_size = config["sizes"][size]
        benchmarks = {
            name: benchmark_scenario(name, config["shared"], of_size["set"], own, changes)
            for name, own in config["tasks"].items()
        }
        return cls(benchmarks, of_size["trial_seeds"])

    def _retuning(self, asked: Asked, stored: Stored) -> Stage | None:
        return None

    def entries(self, benchmark: str, entrants: Mapping[str, Sections] | None) -> dict[str, Sections]:
        if entrants is None:
            return {name: arm for name, arm in built_in().items() if not self.predates(name)}
        for name, arm in entrants.items():
            if TUNE in arm:
                raise InputError(f"{name}: a ranking of gossim 0.2 cannot have `{TUNE}`; start a new one with --out")
        return dict(entrants)

    def scenario(self, benchmark: str, name: str, arm: Sections) -> Sections:
        data = plain_copy(self.benchmarks[benchmark])
        arm = plain_copy(arm)
        data["optimizer"] |= arm.pop("optimizer", {})
        if data.get("faults"):
            arm["algorithm"] = with_timeout(arm["algorithm"], TIMEOUT_S)
        data["until"].setdefault("time_s", data["until"]["gradient_steps"] * MAX_S_PER_STEP)
        return {**data, "probe": {"every_s": data["until"]["time_s"] / PROBES}, "arms": {name: arm}}

    @values_budget_of(0)
    def score(self, benchmark: str, name: str, arm: Sections, folder: Path, first: Score | None = None) -> Score:
        data = self.scenario(benchmark, name, arm)
        if arm.get("workers") == 1 and get_path(data, "problem.data.partition"):
            return Score(data, {}, [], ["A single worker would have access to all workers' data."])
        try:
            seed = data.get("seed", 0) + data["repeats"]
            once = Scenario.parse(data | {"repeats": 1, "seed": seed})
            timing = run(once, gradients=once.arms[name].algorithm.reads_values(), quiet=True)
        except (InputError, RunError) as error:
            return Score(data, {}, [], [incompatibility(data) or error_summary(error)])
        data["probe"] = {"every_s": round_significant(timing.probes["time_s"].max() / PROBES, 2)}
        grid = {LEARNING_RATE: [get_path(data, LEARNING_RATE) * factor for factor in FACTORS]}
        try:
            tuned = tune(
                data, grid, folder, seeds=self.trial_seeds, prune=True, quiet=True, figures=False, strict=False
            )
        except NoValueWorks as error:
            return Score(data, {}, [], [str(error)])
        results = tuned.results
        data["optimizer"]["learning_rate"] = tuned.chosen[name][LEARNING_RATE]
        assert results.scenario.target is not None
        columns = ["time_s", results.scenario.target.measure]
        runs = results.manifest["runs"]
        spent = {column: spent_to_target(results, column)[name] for column in AT_TARGET}
        curves = [probes[columns].to_numpy().T.tolist() for _, probes in results.probes.groupby("seed")]
        errors = [entry["error"] for entry in runs if "error" in entry]
        return Score(data, spent, curves, [*tuned.warnings, *runs[0].get("warnings", []), *errors])

    def warnings(self) -> list[str]:
        return [f"this ranking continues under the rules of gossim 0.2: {FLAWS}; a new --out gets the current rules"]

    def description(self) -> list[str]:
        return [
            f"This ranking has the rules of gossim 0.2, which can mislead: {FLAWS}.",
            f"Only the learning rate is tuned, over {len(FACTORS)} values on {self.trial_seeds} seeds, by the time to "
            "the target on validation data. The best rate runs on held-out seeds.",
        ]

    def work_s(self, benchmark: str, arm: Arm, seeds: int, in_full: bool) -> float:
        return cost(arm).work_s * (len(FACTORS) * self.trial_seeds + seeds)
