"""Compare algorithms on a cluster: find a target, tune each candidate, and evaluate it on held-out seeds."""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Mapping
from contextlib import nullcontext, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd

from ..analysis.summary import per_seed
from ..cluster.prices import of_all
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
from ..tables.run_directory import RunDirectory
from ..units import readable_bytes
from .answer import Answer, Outcome
from .candidates import (
    BASELINE,
    LEARNING_RATE,
    ROUNDS,
    Candidate,
    Sections,
    candidates,
    round_2_digits,
    steps_per_s,
    timing_scenario,
    timing_totals,
)
from .question import Question, matrix_machines
from .run_length import MIN_PERIODS, StepLog, rounds_for_log
from .short_runs import RunLength, ShortRuns, can_shorten, period_of, settled_step_s, with_lengths
from .standings import BySeed, spent_to_target

PILOT_ROUNDS, PILOT_FACTORS = 400, (0.003, 0.01, 0.03, 0.1, 0.3, 1, 3, 10, 30)
"""Steps per worker in the pilot run, and its learning rates as multiples of the scenario's learning rate.

The pilot is an all-reduce run that determines the target and the range of learning rates for tuning.
"""

TARGET_PROGRESS = 0.95
"""The default target lies this fraction of the way from the initial loss to the pilot's best loss."""

FACTORS, TRIAL_SEEDS = (1 / 16, 1 / 8, 1 / 4, 1 / 2, 1, 2, 4), 2
"""The tuning budget per candidate: learning rates as multiples of the pilot's best one, and seeds per value."""

MAX_TIME_FACTOR, MAX_STEPS_FACTOR, PROBES = 3, 12, 150
"""Limits on a candidate's time and steps, as multiples of what all-reduce needs, and the number of probes per run."""

PILOT_RUNS = 100
"""The approximate cost of one answer, in runs of PILOT_ROUNDS steps per worker."""

MAX_LOG_ERROR = 0.05
"""If the step times replayed in training deviate from the log by more than this fraction, the whole log is used."""


@dataclass
class Advisor:
    """Answer a question by running simulations. Repeating a question in the same directory resumes interrupted runs.

    Attributes:
        question: The cluster and the training problem.
        out: The output directory.
        seeds: The number of seeds of the final runs.
        minutes: The time budget. If training would take longer, the answer is based on a timing-only simulation.
        jobs: The number of parallel runs; None for one per core.
        force: Whether to overwrite stored runs.
        bars: Creates the progress display for a scenario.
        on_stage: Called with a description of each stage when it starts.
        may_reduce_seeds: Whether timing-only runs of a large cluster may use fewer than `seeds` seeds.
    """

    question: Question
    out: Path
    seeds: int = 5
    minutes: float = 10.0
    jobs: int | None = None
    force: bool = False
    bars: Bars | None = None
    on_stage: Callable[[str], None] = lambda stage: None
    may_reduce_seeds: bool = False

    def answer(self, what_if: Mapping[str, Any]) -> Answer:
        """Return the answer for the cluster and, if `what_if` has changes, for the changed cluster.

        If a key of `what_if` ends in `*`, its value multiplies the current one.
        """
        sections, assumed = self.question.sections, self.question.assumed
        arms, candidate_notes = candidates(sections, self.question.reduction_s_per_byte)
        cluster = Scenario.parse(timing_scenario(sections, _arms(arms), PILOT_ROUNDS), "advise")
        cases = {"run": sections} | ({"what_if": _apply_changes(sections, cluster, what_if)} if what_if else {})
        Scenario.parse(timing_scenario(cases.get("what_if", sections), _arms(arms), 1), "--what-if")
        _reject_renumbering(sections, cases.get("what_if", sections))
        assumed += [
            *candidate_notes,
            *cluster.warnings,
            *(self._describe_change(*change) for change in what_if.items()),
        ]
        if not what_if and (self.out / "what_if").exists():
            assumed.append(f"what_if/ and what_if.yaml in {self.out} belong to an earlier question.")
        if self._can_train(cluster, len(cases)):
            pilot = self._pilot(sections, arms[BASELINE])
            outcomes = [self._training_outcome(name, case, arms, *pilot) for name, case in cases.items()]
        else:
            outcomes = self._timing_outcomes(cases, arms)
        for outcome in outcomes:
            notes_by_arm = {
                entry["arm"]: (entry.get("warnings") or [entry.get("error")])[0]
                for entry in outcome.results.manifest["runs"]
                if entry.get("warnings") or entry.get("error")
            }
            assumed += [f"{arm}: {note}" for arm, note in notes_by_arm.items()]
        assumed.append(
            "Communication intervals were derived from step and link times; they were not tuned. "
            "All-reduce does not overlap communication with computation."
        )
        return Answer(
            {name: candidate.label for name, candidate in arms.items()}, list(dict.fromkeys(assumed)), *outcomes
        )

    def _describe_change(self, key: str, value: Any) -> str:
        note, machines = f"The change: {key}={short(value)}", self.question.machines
        if rule := re.match(r"compute\.stragglers\.\d+", key):
            workers = get_path(self.question.sections, f"{rule[0]}.workers") or []
            note += "".join(f", for machine {machines[n]} of the log" for n in workers if n < len(machines))
        if key.rstrip("*") == "workers":
            note += "; this also changes the global batch size"
        return f"{note}."

    def _can_train(self, cluster: Scenario, cases: int) -> bool:
        """Return whether there is a model whose training fits the time budget, and note the assumptions."""
        arm, assumed = cluster.arms[BASELINE], self.question.assumed
        if arm.problem is None or not arm.measures("train_loss"):
            return False
        model_bytes, model = parameter_bytes(arm), short(arm.problem.model.model_dump(mode="json"))
        work_s = cases * PILOT_RUNS * cost(arm, dim=model_bytes * 8 // arm.number_bits).work_s
        if (minutes := work_s / 60 / (self.jobs or cores())) > self.minutes:
            assumed.append(
                f"{model} was not trained, which would take about {minutes:,.0f} minutes on this machine. Raise "
                f"--minutes, or give a smaller stand-in with --model and --model-size {message_bytes(arm)}."
            )
            return False
        if message_bytes(arm) != model_bytes:
            sizes = readable_bytes(model_bytes), readable_bytes(message_bytes(arm))
            assumed.append(
                f"{model} ({sizes[0]}) stands in for your model ({sizes[1]}), which may converge differently."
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

    def _timing_outcomes(self, cases: dict[str, Sections], candidates: dict[str, Candidate]) -> list[Outcome]:
        """Measure each candidate's time, cost and energy per step in timing-only simulations of these cases."""
        self.question.assumed.append(
            "Nothing was trained: algorithms that communicate less often may need many more steps. Dropped "
            "gradients do not count as steps."
        )
        arms = {name: arm for name, arm in _arms(candidates).items() if "workers" not in arm}
        min_rounds, plans = _min_rounds(candidates), {}
        for name, sections in cases.items():
            has_length = get_path(sections, "until.gradient_steps") or self._holds_full_length_run(name)
            if not has_length and can_shorten(cluster := _cluster(sections, arms)):
                plans[name] = ShortRuns(cluster, min_rounds)
        seeds = self.seeds  # the same in all cases, because they are compared seed by seed
        if self.may_reduce_seeds and plans:
            seeds = min(plan.seeds(self.seeds) for plan in plans.values())
        outcomes = []
        for name, sections in cases.items():
            self.on_stage(f"running a timing-only simulation{' for --what-if' * (name != 'run')}")
            if name in plans:
                outcomes.append(self._short_outcome(name, sections, arms, plans[name], seeds))
                continue
            at_least = max(min_rounds, int(get_path(sections, "until.gradient_steps") or 0) // sections["workers"])
            rates = steps_per_s(sections, arms, at_least)
            rounds, covering = self._cover_log(sections, arms, at_least, seeds)
            outcomes.append(self._timing_outcome(name, sections, covering, rounds, rates, seeds))
        return outcomes

    def _holds_full_length_run(self, name: str) -> bool:
        """Return whether a run of gossim 0.2.0, which never shortened runs, is stored there and is to be reused."""
        with suppress(InputError):
            return not self.force and RunDirectory(self.out / name).manifest()["versions"]["gossim"].startswith("0.2.")
        return False

    def _timing_outcome(
        self, name: str, sections: Sections, arms: dict[str, Sections], rounds: int, rates: pd.Series, seeds: int
    ) -> Outcome:
        """Run the arms for `rounds`, unless they have their own `until`. `rates` estimates their steps per second."""
        steps = {arm: get_path(arms[arm], "until.gradient_steps") or rounds * sections["workers"] for arm in arms}
        probed = {arm: arms[arm] | {"probe": {"every_s": round_2_digits(steps[arm] / rates[arm] / 50)}} for arm in arms}
        data = timing_scenario(sections, probed, rounds, seeds)
        results = self._run(name, data, gradients=False)
        self._write(name, data)
        runs = per_seed(results)
        useful = runs["arm"].map(steps) if sections.get("restart") else runs["gradient_steps"]  # without repeated steps
        per_worker = useful / sections["workers"]
        spent = {
            key: (runs[key] / per_worker).groupby(runs["arm"], sort=False).agg(list).to_dict()
            for key in _cost_columns(results)
        }
        return Outcome(results, spent, {})

    def _short_outcome(
        self, name: str, sections: Sections, arms: dict[str, Sections], plan: ShortRuns, seeds: int
    ) -> Outcome:
        """Measure the arms in the short runs of `plan`, and note their lengths and errors."""
        workers, algorithms = plan.workers, {arm: arms[arm]["algorithm"] for arm in arms}
        lengths = {arm: plan.length(algorithm, seeds) for arm, algorithm in algorithms.items()}
        # Shorter runs come first, to choose the probe intervals. For pairwise gossip and gossip on a ring, which have
        # a start-up phase, they also show how much the result depends on the length.
        controls = {arm: plan.length(algorithms[arm], seeds, 0.5) for arm in arms if "local_steps" in algorithms[arm]}
        controls = {arm: length for arm, length in controls.items() if length.rounds < 0.75 * lengths[arm].rounds}
        first = {arm: RunLength(2 * period_of(algorithm) + 1) for arm, algorithm in algorithms.items()} | controls
        rates = steps_per_s(sections, with_lengths(arms, first, workers))
        listed = ", ".join(f"{arm} {length.rounds:,}" for arm, length in lengths.items())
        self.on_stage(f"short runs for {workers:,} workers, with {seeds} seeds; steps per worker: {listed}")
        rounds = lengths[BASELINE].rounds
        outcome = self._timing_outcome(name, sections, with_lengths(arms, lengths, workers), rounds, rates, seeds)
        changes = {arm: abs(workers / rates[arm] / outcome.times[arm][0] - 1) for arm in controls}
        notes = [f"With {workers:,} workers, the runs are kept short: {seeds} seeds; steps per worker: {listed}."]
        if min(length.rounds for length in lengths.values()) < plan.full_rounds:
            notes[0] += (
                f" For {plan.full_rounds:,} steps per worker with every algorithm, pass --set "
                f"until.gradient_steps={plan.full_rounds * workers}."
            )
        if plan.log:
            error = max(0.001, *(length.log_error for length in lengths.values()))
            notes.append(f"The replayed steps represent the whole log within about {error:.1%}.")
        if "dpsgd" in arms and (note := _settle_ring(outcome, "dpsgd")):
            notes.append(note)
            changes.pop("dpsgd", None)
        listed = " and ".join(f"{change:.1%} for {arm}" for arm, change in changes.items())
        effect = f": with runs about half as long, the time per step differs by {listed}" if changes else ""
        notes.append(f"The confidence intervals do not include the effect of the run length{effect}.")
        self.question.assumed += [note if name == "run" else f"With the change: {note}" for note in notes]
        return outcome

    def _cover_log(
        self, sections: Sections, arms: dict[str, Sections], at_least: int, seeds: int
    ) -> tuple[int, dict[str, Sections]]:
        """Return the steps per worker that represent the whole log, and the arms, set to run for a multiple of that."""
        rounds, notes = rounds_for_log(_cluster(sections, arms), at_least, seeds)
        self.question.assumed += notes
        if rounds == at_least:
            return rounds, arms

        def steps(arm: Sections) -> int:
            per_round = arm.get("workers", sections["workers"]) - arm["algorithm"].get("backup", 0)
            return int(rounds * per_round * math.ceil(MIN_PERIODS * arm["algorithm"].get("period", 1) / rounds))

        return rounds, {name: arm | {"until": {"gradient_steps": steps(arm)}} for name, arm in arms.items()}

    def _totals_over_log(self, sections: Sections, arms: dict[str, Candidate], steps: float) -> pd.DataFrame | None:
        """Return each arm's totals over the whole log, or None if training for about `steps` represents the log."""
        cluster = _cluster(sections, _arms(arms))
        if not isinstance(cluster.compute.time_s, Replay):
            return None
        log, trained = StepLog(cluster.compute.time_s, cluster.workers), math.ceil(steps / cluster.workers)
        if max(map(log.error, (trained, MAX_TIME_FACTOR * trained, _min_rounds(arms)))) <= MAX_LOG_ERROR:
            return None
        self.question.assumed.append(
            f"Training takes only about {trained:,} steps per worker, which do not represent the log's stalls and slow "
            "steps. Times and costs are therefore the steps to the target, multiplied by each algorithm's mean per "
            "step over the whole log. The curves and the written scenario show the short runs."
        )
        rounds, covering = self._cover_log(sections, _arms(arms), _min_rounds(arms), seeds=1)
        return timing_totals(sections, covering, rounds)

    def _pilot(self, sections: Sections, baseline: Candidate) -> tuple[Sections, float, float]:
        """Return the target, the learning rate with which all-reduce reaches it first, and the steps that it needs."""
        self.on_stage("finding a target and the range of learning rates")
        rates = {
            f"rate {rate:g}": rate
            for rate in (round_2_digits(np.mean(get_path(sections, LEARNING_RATE)) * f) for f in PILOT_FACTORS)
        }
        arms = {name: baseline.arm | {"optimizer": {"learning_rate": rate}} for name, rate in rates.items()}
        data = timing_scenario(sections, arms, PILOT_ROUNDS, TRIAL_SEEDS) | {
            "seed": sections.get("seed", 0) + self.seeds
        }
        data["until"] = sections.get("until") or data["until"]
        timing = run(data | {"arms": {BASELINE: baseline.arm}, "repeats": 1}, gradients=False, quiet=True)
        try:
            results = self._run(
                "pilot", data | {"probe": {"every_s": round_2_digits(timing.probes["time_s"].max() / 80)}}
            )
        except RunError as error:  # the largest learning rates are expected to diverge
            if error.results is None or not (error.results.summary()["finished"] == TRIAL_SEEDS).any():
                raise
            results = error.results
        target = sections.get("target") or self._target(results)
        with_target = Results(**vars(results) | {"scenario": _with_target(results.scenario, target)})
        steps = {
            arm: float(np.mean(by_seed)) for arm, by_seed in spent_to_target(with_target, "gradient_steps").items()
        }
        if not (reached := {arm: count for arm, count in steps.items() if count > 0}):
            raise InputError(
                f"target = {short(target)}: all-reduce either meets it before training, or misses it at every "
                f"learning rate until {short(data['until'])}; choose another with --set target…, or a longer run with "
                "--set until.gradient_steps=…"
            )
        best = min(reached, key=reached.__getitem__)
        return target, rates[best], reached[best]

    def _target(self, pilot: Results) -> Sections:
        """Derive a target loss from the pilot run."""
        loss = "validation_loss" if "validation_loss" in pilot.probes else "train_loss"
        first = pilot.probes.groupby(["arm", "seed"])[loss].first().min()
        best = pilot.probes.groupby(["arm", "seed"])[loss].min().groupby("arm").max().min()
        goal = float(f"{first - TARGET_PROGRESS * (first - best):.3g}")
        self.question.assumed.append(
            f"The target is a {loss.replace('_', ' ')} of {goal:g}: {TARGET_PROGRESS:.0%} of the way from "
            f"{first:.3g} to {best:.3g}, the best loss of all-reduce in "
            f"{pilot.probes['gradient_steps'].max():,} steps. A different target may change the ranking."
        )
        return {loss: goal}

    def _training_outcome(
        self, name: str, sections: Sections, arms: dict[str, Candidate], target: Sections, rate: float, steps: float
    ) -> Outcome:
        """Tune each candidate's learning rate, and measure its time, cost and energy to the target."""
        self.on_stage(
            f"tuning {len(arms)} algorithms{' for --what-if' * (name != 'run')}, then evaluating them on new seeds"
        )
        arm_sections, log_totals = _arms(arms), self._totals_over_log(sections, arms, steps)
        speeds = (
            steps_per_s(sections, arm_sections, _min_rounds(arms)) if log_totals is None else log_totals["steps_per_s"]
        )
        for arm, speed in speeds.items():
            end_s = round_2_digits(min(MAX_TIME_FACTOR * steps / speeds[BASELINE], MAX_STEPS_FACTOR * steps / speed))
            until = {"time_s": end_s} if log_totals is None else {"gradient_steps": math.ceil(end_s * speed)}
            arm_sections[arm] |= {"until": until, "probe": {"every_s": round_2_digits(end_s / PROBES)}}
        shared = {
            "until": arm_sections[BASELINE]["until"],
            "probe": (sections.get("probe") or {}) | arm_sections[BASELINE]["probe"],
        }
        data = sections | shared | {"target": target, "repeats": self.seeds, "arms": arm_sections}
        grid = [round_2_digits(rate * factor) for factor in FACTORS]
        tuned = tune(
            data,
            {LEARNING_RATE: grid},
            self.out / name,
            seeds=TRIAL_SEEDS,
            prune=True,
            force=self.force,
            progress=self.bars,
            jobs=self.jobs,
            quiet=True,
            figures=False,
            strict=False,
        )
        rates = {arm: values[LEARNING_RATE] for arm, values in tuned.chosen.items()}
        tuned_arms = {arm: arm_sections[arm] | {"optimizer": {"learning_rate": rates[arm]}} for arm in arm_sections}
        self._write(name, data | {"arms": tuned_arms})
        optimizer = tuned.results.scenario.to_data()["optimizer"]["name"]
        assumed = self.question.assumed
        assumed += [
            f"Each algorithm was tuned over {len(grid)} learning rates for {optimizer}, from {grid[0]:g} to "
            f"{grid[-1]:g}, on {TRIAL_SEEDS} separate seeds.",
            "The evaluated model is the mean of the workers' parameters.",
            *(
                warning if name == "run" or warning in assumed else f"With the change: {warning}"
                for warning in tuned.warnings
            ),
        ]
        spent = {key: _to_target(tuned.results, key, log_totals) for key in _cost_columns(tuned.results)}
        return Outcome(tuned.results, spent, rates)

    def _write(self, name: str, data: Sections) -> None:
        note = "# Run this from the directory in which `gossim advise` ran: paths and modules are relative to it.\n"
        write_text(
            self.out / ("scenario.yaml" if name == "run" else f"{name}.yaml"), note + yaml12.write(plain_copy(data))
        )


def _cluster(sections: Sections, arms: dict[str, Sections]) -> Settings:
    return Scenario.parse(timing_scenario(sections, arms, 1), "advise").arms[BASELINE]


def _settle_ring(outcome: Outcome, arm: str) -> str | None:
    """If the ring of `arm` has not settled, add the waiting that it would settle to, and return a note for the user."""
    results, measured_s = outcome.results, list(outcome.times[arm])
    settled_s = [settled_step_s(results.of_run("workers", arm, seed)) for seed in results.scenario.seeds]
    if not any(settled_s):
        return None
    settings = results.scenario.arms[arm]
    waiting_s = np.array([(new or old) - old for new, old in zip(settled_s, measured_s, strict=True)])
    per_hour = {
        "time_s": 3600,
        "cost": of_all(settings.prices.worker_per_hour, settings.workers) if settings.prices else 0,
        "energy_kwh": of_all(settings.watts or 0, settings.workers) / 1000,
    }
    for key, spent in outcome.spent.items():
        outcome.spent[key] = {**spent, arm: (spent[arm] + waiting_s * per_hour[key] / 3600).tolist()}
    return (
        f"{arm} is listed with the time per step of its slowest worker, to which a ring slows down in a long run. In "
        f"these runs and their curves, most workers are still ahead, and the mean is {np.mean(measured_s):.3g} s."
    )


def _to_target(results: Results, column: str, log_totals: pd.DataFrame | None) -> BySeed:
    """Return the value of `column` at the target, by arm and seed.

    With `log_totals`, this is the number of steps to the target multiplied by the mean per step over the whole log.
    """
    if log_totals is None:
        return spent_to_target(results, column)
    per_step, steps = log_totals[column] / log_totals["gradient_steps"], spent_to_target(results, "gradient_steps")
    return {arm: [count * per_step[arm] for count in by_seed] for arm, by_seed in steps.items()}


def _reject_renumbering(sections: Sections, changed: Sections) -> None:
    """Raise InputError if changing the matrices would assign one machine's step times to another."""
    before, after = matrix_machines(sections), matrix_machines(changed)
    if any(old != new and new in before for old, new in zip(before, after, strict=False)):
        raise InputError(
            f"--what-if: would reorder the machines from {', '.join(before)} to {', '.join(after)}; "
            "list them in the same order in all matrices"
        )


def _with_target(scenario: Scenario, target: Sections) -> Scenario:
    """Return the scenario with a target. A target on test data is moved to the validation data, if there are any."""
    stated = scenario.override({"target": target}, "advise")
    if stated.target and part_of(stated.target.measure) == "test" and scenario.measures("validation_loss"):
        return scenario.override({"target": {on_part("validation", stated.target.measure): stated.target.goal}})
    return stated


def _apply_changes(sections: Sections, cluster: Scenario, changes: Mapping[str, Any]) -> Sections:
    """Return a copy of `sections` with the changes of `--what-if`. Raises InputError."""
    changed, resolved, factors = plain_copy(sections), cluster.to_data(), []
    _require_matching_step_time(resolved["compute"]["time_s"], changes)
    for key, value in changes.items():
        if key == "compute.time_s*" and isinstance(resolved["compute"]["time_s"], dict):  # a log, or a distribution
            if type(value) not in (int, float) or not value > 0:
                raise InputError(f"--what-if {key}={value}: must be a number > 0, such as 0.5")
            factors.append(value)
            continue
        if key.partition(".")[0] in ("arms", "target", "until", "seed", "repeats"):
            raise InputError(f"--what-if {key}: must be the same with and without the change")
        if key.endswith("*"):
            old = get_path(resolved, key := key[:-1].strip())
            if old is None:
                raise InputError(f"--what-if {key}*={value}: the scenario has no value of that name")
            if not all(type(number) in (int, float) for number in [value, *(old if isinstance(old, list) else [old])]):
                raise InputError(f"--what-if {key}*={value}: only numbers can be multiplied; the value is {short(old)}")
            value = np.multiply(old, value)
        set_path(changed, key, value, "--what-if")
    if type(changed["workers"]) is int:  # drop the placeholder straggler rules of removed workers
        rules = changed["compute"].get("stragglers", [])
        rules += [{"workers": list(range(changed["workers"])), "factor": factor} for factor in factors]
        removed = [{"workers": [n], "factor": 1} for n in range(changed["workers"], sections["workers"])]
        changed["compute"]["stragglers"] = [rule for rule in rules if rule not in removed]
        changed |= {"unused": "warn"} if removed else {}
    return changed


def _require_matching_step_time(time_s: Any, changes: Mapping[str, Any]) -> None:
    """Raise InputError if a change alters the work per step but would leave the step time unchanged."""
    known = {*time_s} if isinstance(time_s, dict) else set()
    if "flops_per_s" in known or any(key.startswith("compute.time_s") for key in changes):
        return
    for key in changes:
        if key.startswith("problem.model") or (key.startswith("problem.batch_size") and "per_sample_s" not in known):
            raise InputError(
                f"--what-if {key.rstrip('*')}: the step times would stay the same; specify how they change, "
                "as in --what-if 'compute.time_s*=2'"
            )


def _arms(arms: dict[str, Candidate]) -> dict[str, Sections]:
    return {name: dict(candidate.arm) for name, candidate in arms.items()}


def _min_rounds(arms: dict[str, Candidate]) -> int:
    """Return the steps per worker that let every arm communicate at least 20 times and stop after an exchange."""
    return 1 + max(ROUNDS, 20 * max(candidate.arm["algorithm"].get("period", 1) for candidate in arms.values()))


def _cost_columns(results: Results) -> list[str]:
    return [column for column in ("time_s", "cost", "energy_kwh") if column in results.probes]
