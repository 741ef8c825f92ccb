"""From a question to an answer: find a target, tune each candidate with the same budget, and run it on new seeds."""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Mapping
from contextlib import nullcontext
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd

from ..analysis.summary import per_seed
from ..cluster.replay import Replay
from ..errors import InputError, RunError
from ..estimates.cost import cost
from ..estimates.machine import cores
from ..files import yaml12
from ..files.atomic import write_text
from ..problems.metrics import on_part, part_of
from ..results import Results
from ..runner.run import run
from ..runner.tune import Bars, tune
from ..scenario.derived import message_bytes, parameter_bytes
from ..scenario.overrides import get_path, plain_copy, set_path
from ..scenario.scenario import Scenario
from ..schema.violations import short
from ..settings import Settings
from ..units import readable_bytes
from .answer import Answer, Outcome
from .candidates import (
    BASELINE,
    RATE,
    ROUNDS,
    Candidate,
    Sections,
    candidates,
    clock_scenario,
    steps_per_s,
    timing_totals,
    two_digits,
)
from .question import Question, matrix_machines
from .run_length import StepLog, rounds_for_log
from .standings import BySeed, spent_to_target

PILOT_ROUNDS, PILOT_FACTORS = 400, (0.003, 0.01, 0.03, 0.1, 0.3, 1, 3, 10, 30)
"""The run of all-reduce that finds the target and the range of rates, as factors of the scenario's rate."""

PROGRESS = 0.95
"""The target is this share of the way from the first loss to the best one of that run."""

FACTORS, TRIAL_SEEDS = (1 / 16, 1 / 8, 1 / 4, 1 / 2, 1, 2, 4), 2
"""The budget of each candidate, as factors of the best rate of that run."""

LONGER, MORE_STEPS, PROBES = 3, 12, 150
"""A candidate gets this many times the time of all-reduce, but at most this many times its steps."""

PILOT_RUNS = 100
"""About how much work an answer is, in runs of PILOT_ROUNDS."""

UNREPRESENTATIVE = 0.05
"""If the step times that training replays are off by this fraction, its times are taken from the whole log instead."""

PERIODS = 100
"""A run that may end between two averages has at least this many, so that the missing last one hardly matters."""


@dataclass
class Advisor:
    """Answers a question, in the directory `out`. The same question there continues what was interrupted.

    Attributes:
        minutes: If learning would take longer, only the clock answers.
        say: Called with the name of each stage.
    """

    question: Question
    out: Path
    seeds: int = 5
    minutes: float = 10.0
    jobs: int | None = None
    force: bool = False
    bars: Bars | None = None
    say: Callable[[str], None] = lambda stage: None

    def answer(self, what_if: Mapping[str, Any]) -> Answer:
        """Return the answer, and the one for a cluster with these changes. A key that ends in * is multiplied."""
        sections, assumed = self.question.sections, self.question.assumed
        arms, without = candidates(sections, self.question.reduction_s_per_byte)
        cluster = Scenario.parse(clock_scenario(sections, _arms(arms), PILOT_ROUNDS), "advise")
        cases = {"run": sections} | ({"what_if": _changed(sections, cluster, what_if)} if what_if else {})
        Scenario.parse(clock_scenario(cases.get("what_if", sections), _arms(arms), 1), "--what-if")
        _refuse_renumbering(sections, cases.get("what_if", sections))
        assumed += [*without, *cluster.warnings, *(self._change(*each) for each in what_if.items())]
        if not what_if and (self.out / "what_if").exists():
            assumed.append(f"what_if/ and what_if.yaml in {self.out} belong to an earlier question.")
        if self._can_learn(cluster, len(cases)):
            pilot = self._pilot(sections, arms[BASELINE])
            outcomes = [self._learned(name, own, arms, *pilot) for name, own in cases.items()]
        else:
            outcomes = [self._timed(name, own, arms) for name, own in cases.items()]
        for outcome in outcomes:
            noted = {
                entry["arm"]: (entry.get("warnings") or [entry.get("error")])[0]
                for entry in outcome.results.manifest["runs"]
                if entry.get("warnings") or entry.get("error")
            }
            assumed += [f"{arm}: {note}" for arm, note in noted.items()]
        assumed.append(
            "How often each exchanges follows from the clock, untuned. All-reduce does not overlap with computing."
        )
        return Answer({name: each.words for name, each in arms.items()}, list(dict.fromkeys(assumed)), *outcomes)

    def _change(self, key: str, value: Any) -> str:
        said, machines = f"The change: {key}={short(value)}", self.question.machines
        if rule := re.match(r"compute\.stragglers\.\d+", key):
            workers = get_path(self.question.sections, f"{rule[0]}.workers") or []
            said += "".join(f", for machine {machines[n]} of the log" for n in workers if n < len(machines))
        return (
            f"{said}{'; a step of every worker then has another number of samples' * (key.rstrip('*') == 'workers')}."
        )

    def _can_learn(self, cluster: Scenario, cases: int) -> bool:
        arm, assumed = cluster.arms[BASELINE], self.question.assumed
        if arm.problem is None or not arm.measures("train_loss"):
            return False
        own_bytes, model = parameter_bytes(arm), short(arm.problem.model.model_dump(mode="json"))
        work_s = cases * PILOT_RUNS * cost(arm, dim=own_bytes * 8 // arm.number_bits).work_s
        if (minutes := work_s / 60 / (self.jobs or cores())) > self.minutes:
            assumed.append(
                f"{model} was not trained, which would take about {minutes:,.0f} minutes here. Allow that "
                f"with --minutes, "
                f"or name a smaller stand-in with --model, and --model-size {message_bytes(arm)}."
            )
            return False
        if message_bytes(arm) != own_bytes:
            sizes = readable_bytes(own_bytes), readable_bytes(message_bytes(arm))
            assumed.append(
                f"{model}, of {sizes[0]}, stands in for your model of {sizes[1]}, which may learn otherwise."
            )
        return True

    def _run(self, name: str, data: Sections, gradients: bool = True) -> Results:
        scenario = Scenario.parse(data, "advise")
        with self.bars(scenario) if self.bars else nullcontext() as bar:
            return run(
                scenario,
                self.out / name,
                gradients=gradients,
                force=self.force,
                jobs=self.jobs,
                progress=bar,
                figures=False,
                quiet=True,
            )

    def _timed(self, name: str, sections: Sections, arms: dict[str, Candidate]) -> Outcome:
        self.say(f"running the clock{' for --what-if' * (name != 'run')}")
        self.question.assumed.append(
            "Nothing was trained: workers that exchange seldom may need many more steps. Dropped "
            "gradients do not count."
        )
        several = {name: arm for name, arm in _arms(arms).items() if "workers" not in arm}
        least = max(_enough_rounds(arms), int(get_path(sections, "until.gradient_steps") or 0) // sections["workers"])
        rates = steps_per_s(sections, several, least)
        rounds, several = self._cover_log(sections, several, least, self.seeds)
        steps = {arm: get_path(several[arm], "until.gradient_steps") or rounds * sections["workers"] for arm in several}
        for arm, rate in rates.items():
            several[arm]["probe"] = {"every_s": two_digits(steps[arm] / rate / 50)}
        data = clock_scenario(sections, several, rounds, self.seeds)
        results = self._run(name, data, gradients=False)
        self._write(name, data)
        runs = per_seed(results)
        useful = runs["arm"].map(steps) if sections.get("restart") else runs["gradient_steps"]  # without repeated steps
        per_worker = useful / sections["workers"]
        spent = {
            key: (runs[key] / per_worker).groupby(runs["arm"], sort=False).agg(list).to_dict()
            for key in _spent(results)
        }
        return Outcome(results, spent, {})

    def _cover_log(
        self, sections: Sections, arms: dict[str, Sections], at_least: int, seeds: int
    ) -> tuple[int, dict[str, Sections]]:
        """Return the rounds that represent the whole log of step times, and arms that run for a multiple of them."""
        rounds, notes = rounds_for_log(_cluster(sections, arms), at_least, seeds)
        self.question.assumed += notes
        if rounds == at_least:
            return rounds, arms

        def steps(arm: Sections) -> int:
            per_round = arm.get("workers", sections["workers"]) - arm["algorithm"].get("backup", 0)
            return int(rounds * per_round * math.ceil(PERIODS * arm["algorithm"].get("period", 1) / rounds))

        return rounds, {name: arm | {"until": {"gradient_steps": steps(arm)}} for name, arm in arms.items()}

    def _whole_log(self, sections: Sections, arms: dict[str, Candidate], steps: float) -> pd.DataFrame | None:
        """Return the totals of each arm over the whole log, if training for about `steps` would misrepresent it."""
        cluster = _cluster(sections, _arms(arms))
        if not isinstance(cluster.compute.time_s, Replay):
            return None
        log, trained = StepLog(cluster.compute.time_s, cluster.workers), math.ceil(steps / cluster.workers)
        if max(map(log.error, (trained, LONGER * trained, _enough_rounds(arms)))) <= UNREPRESENTATIVE:
            return None
        self.question.assumed.append(
            f"Training takes only about {trained:,} steps per worker, which do not represent the log's stalls and slow "
            "steps. Times and costs are therefore the steps to the target, multiplied by each algorithm's mean per "
            "step over the whole log. The curves and the written scenario show the short runs."
        )
        rounds, covering = self._cover_log(sections, _arms(arms), _enough_rounds(arms), seeds=1)
        return timing_totals(sections, covering, rounds)

    def _pilot(self, sections: Sections, baseline: Candidate) -> tuple[Sections, float, float]:
        """Return the target, and the learning rate and the steps with which all-reduce meets it soonest."""
        self.say("finding a target, and the range of learning rates")
        rates = {
            f"rate {rate:g}": rate
            for rate in (two_digits(np.mean(get_path(sections, RATE)) * f) for f in PILOT_FACTORS)
        }
        arms = {name: baseline.arm | {"optimizer": {"learning_rate": rate}} for name, rate in rates.items()}
        data = clock_scenario(sections, arms, PILOT_ROUNDS, TRIAL_SEEDS) | {
            "seed": sections.get("seed", 0) + self.seeds
        }
        data["until"] = sections.get("until") or data["until"]
        clock = run(data | {"arms": {BASELINE: baseline.arm}, "repeats": 1}, gradients=False, quiet=True)
        try:
            results = self._run("pilot", data | {"probe": {"every_s": two_digits(clock.probes["time_s"].max() / 80)}})
        except RunError as error:  # some rates are meant to be too large
            if error.results is None or not (error.results.summary()["finished"] == TRIAL_SEEDS).any():
                raise
            results = error.results
        target = sections.get("target") or self._target(results)
        judged = Results(**vars(results) | {"scenario": _with_target(results.scenario, target)})
        steps = {arm: float(np.mean(own)) for arm, own in spent_to_target(judged, "gradient_steps").items()}
        if not (reached := {arm: count for arm, count in steps.items() if count > 0}):
            raise InputError(
                f"target = {short(target)}: all-reduce meets it at the start, or at no rate until "
                f"{short(data['until'])}; "
                "choose another with --set target…, or a longer run with --set until.gradient_steps=…"
            )
        best = min(reached, key=reached.__getitem__)
        return target, rates[best], reached[best]

    def _target(self, pilot: Results) -> Sections:
        loss = "validation_loss" if "validation_loss" in pilot.probes else "train_loss"
        first = pilot.probes.groupby(["arm", "seed"])[loss].first().min()
        best = pilot.probes.groupby(["arm", "seed"])[loss].min().groupby("arm").max().min()
        goal = float(f"{first - PROGRESS * (first - best):.3g}")
        self.question.assumed.append(
            f"The target is a {loss.replace('_', ' ')} of {goal:g}: {PROGRESS:.0%} of the way from {first:.3g} to "
            f"{best:.3g}, the best of all-reduce in {pilot.probes['gradient_steps'].max():,} steps. "
            f"Another may change the order."
        )
        return {loss: goal}

    def _learned(
        self, name: str, sections: Sections, arms: dict[str, Candidate], target: Sections, rate: float, steps: float
    ) -> Outcome:
        self.say(f"tuning {len(arms)} algorithms{' for --what-if' * (name != 'run')}, then running them on new seeds")
        own, whole_log = _arms(arms), self._whole_log(sections, arms, steps)
        speeds = steps_per_s(sections, own, _enough_rounds(arms)) if whole_log is None else whole_log["steps_per_s"]
        for arm, speed in speeds.items():
            end_s = two_digits(min(LONGER * steps / speeds[BASELINE], MORE_STEPS * steps / speed))
            until = {"time_s": end_s} if whole_log is None else {"gradient_steps": math.ceil(end_s * speed)}
            own[arm] |= {"until": until, "probe": {"every_s": two_digits(end_s / PROBES)}}
        shared = {"until": own[BASELINE]["until"], "probe": (sections.get("probe") or {}) | own[BASELINE]["probe"]}
        data = sections | shared | {"target": target, "repeats": self.seeds, "arms": own}
        grid = [two_digits(rate * factor) for factor in FACTORS]
        tuned = tune(
            data,
            {RATE: grid},
            self.out / name,
            seeds=TRIAL_SEEDS,
            force=self.force,
            progress=self.bars,
            jobs=self.jobs,
            quiet=True,
            figures=False,
            strict=False,
        )
        rates = {arm: values[RATE] for arm, values in tuned.chosen.items()}
        self._write(
            name, data | {"arms": {arm: own[arm] | {"optimizer": {"learning_rate": rates[arm]}} for arm in own}}
        )
        optimizer = tuned.results.scenario.to_data()["optimizer"]["name"]
        said = self.question.assumed
        said += [
            f"Each algorithm tried {len(grid)} learning rates of {optimizer}, {grid[0]:g} to "
            f"{grid[-1]:g}, on {TRIAL_SEEDS} "
            "other seeds.",
            "The model is the mean of the workers' parameters.",
            *(each if name == "run" or each in said else f"With the change: {each}" for each in tuned.warnings),
        ]
        spent = {key: _to_target(tuned.results, key, whole_log) for key in _spent(tuned.results)}
        return Outcome(tuned.results, spent, rates)

    def _write(self, name: str, data: Sections) -> None:
        note = "# Run this where `gossim advise` ran: files and modules are found from there.\n"
        write_text(
            self.out / ("scenario.yaml" if name == "run" else f"{name}.yaml"), note + yaml12.write(plain_copy(data))
        )


def _cluster(sections: Sections, arms: dict[str, Sections]) -> Settings:
    return Scenario.parse(clock_scenario(sections, arms, 1), "advise").arms[BASELINE]


def _to_target(results: Results, column: str, whole_log: pd.DataFrame | None) -> BySeed:
    """Return what each run spent to reach the target; with `whole_log`, at the mean per step of these totals."""
    if whole_log is None:
        return spent_to_target(results, column)
    per_step, steps = whole_log[column] / whole_log["gradient_steps"], spent_to_target(results, "gradient_steps")
    return {arm: [count * per_step[arm] for count in by_seed] for arm, by_seed in steps.items()}


def _refuse_renumbering(sections: Sections, changed: Sections) -> None:
    """Raise InputError if a change of the matrices would give the step times of one machine to another."""
    before, after = matrix_machines(sections), matrix_machines(changed)
    if any(old != new and new in before for old, new in zip(before, after, strict=False)):
        raise InputError(
            f"--what-if: would reorder the machines from {', '.join(before)} to {', '.join(after)}; "
            "list them in the same order in all matrices"
        )


def _with_target(scenario: Scenario, target: Sections) -> Scenario:
    """Return the scenario with a target, on validation data if it names test data and there are some."""
    stated = scenario.override({"target": target}, "advise")
    if stated.target and part_of(stated.target.measure) == "test" and scenario.measures("validation_loss"):
        return scenario.override({"target": {on_part("validation", stated.target.measure): stated.target.goal}})
    return stated


def _changed(sections: Sections, cluster: Scenario, changes: Mapping[str, Any]) -> Sections:
    changed, resolved, factors = plain_copy(sections), cluster.to_data(), []
    _refuse_free_work(resolved["compute"]["time_s"], changes)
    for key, value in changes.items():
        if key == "compute.time_s*" and isinstance(resolved["compute"]["time_s"], dict):  # a log, or a distribution
            if type(value) not in (int, float) or not value > 0:
                raise InputError(f"--what-if {key}={value}: must be a number > 0, such as 0.5")
            factors.append(value)
            continue
        if key.partition(".")[0] in ("arms", "target", "until", "seed", "repeats"):
            raise InputError(f"--what-if {key}: is the same in both answers")
        if key.endswith("*"):
            old = get_path(resolved, key := key[:-1].strip())
            if old is None:
                raise InputError(f"--what-if {key}*={value}: the scenario has no value of that name")
            if not all(type(each) in (int, float) for each in [value, *(old if isinstance(old, list) else [old])]):
                raise InputError(f"--what-if {key}*={value}: only numbers can be multiplied, and it is {short(old)}")
            value = np.multiply(old, value)
        set_path(changed, key, value, "--what-if")
    if type(changed["workers"]) is int:  # rules that only give a machine a key go with it
        rules = changed["compute"].get("stragglers", [])
        rules += [{"workers": list(range(changed["workers"])), "factor": factor} for factor in factors]
        gone = [{"workers": [n], "factor": 1} for n in range(changed["workers"], sections["workers"])]
        changed["compute"]["stragglers"] = [rule for rule in rules if rule not in gone]
        changed |= {"unused": "warn"} if gone else {}
    return changed


def _refuse_free_work(time_s: Any, changes: Mapping[str, Any]) -> None:
    """Raise InputError if a change gives a step other work, and its time would not follow."""
    known = {*time_s} if isinstance(time_s, dict) else set()
    if "flops_per_s" in known or any(key.startswith("compute.time_s") for key in changes):
        return
    for key in changes:
        if key.startswith("problem.model") or (key.startswith("problem.batch_size") and "per_sample_s" not in known):
            raise InputError(
                f"--what-if {key.rstrip('*')}: the step times would stay as they are; say how they change, "
                "as in --what-if 'compute.time_s*=2'"
            )


def _arms(arms: dict[str, Candidate]) -> dict[str, Sections]:
    return {name: dict(each.arm) for name, each in arms.items()}


def _enough_rounds(arms: dict[str, Candidate]) -> int:
    """Return the steps of a worker in which every arm exchanges at least twenty times, and ends after an exchange."""
    return 1 + max(ROUNDS, 20 * max(each.arm["algorithm"].get("period", 1) for each in arms.values()))


def _spent(results: Results) -> list[str]:
    return [column for column in ("time_s", "cost", "energy_kwh") if column in results.probes]
