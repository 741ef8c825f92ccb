"""List the results that differ between an earlier commit and this checkout.

    python -m tools.changed_results COMMIT [ALGORITHM ...]

Each algorithm trains a quadratic on unequal data in each of the `SITUATIONS`. A line shows the new loss, steps and
bytes as multiples of the old ones. It begins with WORSE if the loss has risen by the factor `WORSE`, or if the scenario
no longer runs. Explain each such line by an independent loop, or mend it. All algorithms take about five minutes.
"""

from __future__ import annotations

import argparse
import json
import logging
import os
import subprocess
import sys
import tempfile
from collections.abc import Collection, Iterator
from pathlib import Path
from typing import Any

import numpy as np

import gossim
from gossim.algorithms import ALGORITHMS

Section = dict[str, Any]

Outcome = dict[str, float] | str
"""The final value of each of the `MEASURES`, or an error."""

ROOT = Path(__file__).parents[1]
WORSE = 1.5
MEASURES = {"loss": "train_loss", "steps": "gradient_steps", "bytes": "bytes_sent"}

DILOCO = {"name": "diloco", "period": 10, "outer": {"learning_rate": 0.7, "momentum": 0.9, "nesterov": True}}
VARIANTS: dict[str, Section] = {
    "allreduce/backup": {"name": "allreduce", "backup": 1},
    "allreduce/tree": {"name": "allreduce", "collective": "tree"},
    "diloco/damped": DILOCO | {"outer": {"learning_rate": 0.3}, "clients_per_round": 1},
    "diloco/fragments": DILOCO | {"fragments": 2, "overlap_steps": 1, "mix": 0.5},
    "diloco/long": DILOCO,
    "diloco/server": DILOCO | {"clients_per_round": 4},
    "hierarchical/pairs": {"name": "hierarchical", "group_size": 2, "push_probability": 0.4},
    "local_sgd/server": {"name": "local_sgd", "period": 10, "clients_per_round": 2},
    "local_sgd/timeout": {"name": "local_sgd", "period": 10, "timeout_s": 0.5},
    "slowmo/local": {"name": "slowmo", "base": "local_sgd", "period": 10, "slow_rate": 0.7, "slow_momentum": 0.9},
}
"""Parameters with which an algorithm runs other code than as an entrant of the ranking."""

PLAIN: Section = {
    "workers": 4,
    "until": {"time_s": 14},
    "problem": {"model": {"name": "quadratic", "dim": 4, "optimum": {"distribution": "norm", "loc": 3, "scale": 0.1}}},
    "optimizer": {"learning_rate": 0.006},
    "compute": {"time_s": 0.1},
    "network": {"latency_s": 0.005, "bandwidth_bytes_per_s": 1e6},
    "probe": {"every_s": 100, "recovery": False},
    "dtype": "float64",
}
DETECTOR: Section = {"heartbeat_timeout_s": 0.2}
PARTITION = {"groups": [[0, 1], [2, 3]], "from_s": 5, "until_s": 8}
SCHEDULE = {"name": "warmup", "over_steps": 20, "then": {"name": "milestones", "at_steps": [80], "factor": 0.1}}
TINY_START = {"name": "warmup", "over_steps": 20, "start_factor": 1e-10}

OVERLAPPING = [
    {"name": "crash", "workers": [0], "at_s": 0.55, "back_after_s": 8.7, "parameters": "kept"},
    {"name": "crash", "workers": [1], "at_s": 8.55, "back_after_s": 3, "parameters": "fetched"},
]
"""The site with all the work is down when the stale one returns."""


def straggler(factor: float) -> Section:
    return {"compute": PLAIN["compute"] | {"stragglers": [{"workers": [0], "factor": factor}]}}


def crash(workers: list[int], at_s: float, **keys: Any) -> Section:
    return DETECTOR | {"faults": [{"name": "crash", "workers": workers, "at_s": at_s, **keys}]}


SITUATIONS: dict[str, Section] = {
    "calm": {},
    "straggler": straggler(3),
    "101 steps": straggler(3) | {"until": {"steps": 101}},
    "warm-up and drop": {"optimizer": PLAIN["optimizer"] | {"schedule": SCHEDULE}},
    "warm-up from 1e-10": {"optimizer": PLAIN["optimizer"] | {"schedule": TINY_START}, "dtype": "float32"},
    "crash": crash([3], 0.55),
    "late return, kept": crash([3], 0.55, back_after_s=8.7, parameters="kept"),
    "late return, reset": crash([3], 0.55, back_after_s=8.7, parameters="reset"),
    "late return, fetched": crash([3], 0.55, back_after_s=8.7, parameters="fetched"),
    "return in a round": straggler(1.3) | crash([3], 0.55, back_after_s=8.7, parameters="kept"),
    "outage of all": crash([0, 1, 2, 3], 5.55, back_after_s=0.001, parameters="kept"),
    "overlapping outages": DETECTOR | {"workers": 2, "faults": OVERLAPPING},
    "partition": DETECTOR | {"network": PLAIN["network"] | {"partitions": [PARTITION]}},
    "lost messages": {"network": PLAIN["network"] | {"loss": 0.05}},
}


def arms(names: Collection[str]) -> dict[str, Section]:
    """Return an arm for each of these algorithms, and one for each of their variants."""
    from gossim.decide.ranking.entrants import built_in  # the earlier commit also imports this file, and may lack it

    found: dict[str, Section] = {}
    for name in names:
        entrant = built_in()[name]
        found[name] = {key: entrant[key] for key in ("algorithm", "topology") if key in entrant}
    return found | {label: {"algorithm": each} for label, each in VARIANTS.items() if each["name"] in names}


def scenarios(names: Collection[str]) -> dict[str, Section]:
    """Return a scenario for each arm and situation. An algorithm gets a timeout if it is rejected without one."""
    found = {}
    for label, arm in sorted(arms(names).items()):
        with_timeout = arm | {"algorithm": arm["algorithm"] | {"timeout_s": 1}}
        for situation, changes in SITUATIONS.items():
            scenario = PLAIN | changes | {"arms": {"arm": arm}}
            try:
                gossim.load(scenario)
            except gossim.InputError:
                scenario["arms"] = {"arm": with_timeout}
            found[f"{label}: {situation}"] = scenario
    return found


def outcome(scenario: Section) -> Outcome:
    try:
        results = gossim.run(scenario, quiet=True, jobs=1, figures=False, device="cpu")
    except Exception as error:  # a commit may lack the algorithm or a key, or have a bug
        return "refused" if isinstance(error, gossim.InputError) else type(error).__name__
    last = results.probes.iloc[-1]
    return {measure: float(last[column]) for measure, column in MEASURES.items()}


def outcomes(cases: dict[str, Section]) -> dict[str, Outcome]:
    return {case: outcome(scenario) for case, scenario in cases.items()}


def print_outcomes() -> None:
    """Read scenarios from the standard input, and print their outcomes. Both are JSON."""
    logging.disable(logging.WARNING)
    print(json.dumps(outcomes(json.load(sys.stdin))))


def outcomes_at(commit: str, cases: dict[str, Section]) -> dict[str, Outcome]:
    """Run scenarios in another process, which imports the package of a commit."""
    archive = subprocess.check_output(["git", "archive", commit, "gossim", "scenarios"], cwd=ROOT)
    command = [sys.executable, "-c", "from tools.changed_results import print_outcomes; print_outcomes()"]
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run(["tar", "x"], input=archive, cwd=folder, check=True)
        environment = os.environ | {"PYTHONPATH": os.pathsep.join([folder, str(ROOT)])}
        output = subprocess.check_output(command, input=json.dumps(cases), text=True, cwd=folder, env=environment)
    found: dict[str, Outcome] = json.loads(output)
    return found


def has_changed(old: Outcome, new: Outcome) -> bool:
    if isinstance(old, str) or isinstance(new, str):
        return old != new
    return not np.allclose(list(old.values()), list(new.values()), rtol=1e-9, atol=0, equal_nan=True)


def is_worse(old: Outcome, new: Outcome) -> bool:
    if isinstance(old, str) or not np.isfinite(old["loss"]):
        return False
    return isinstance(new, str) or not new["loss"] <= WORSE * old["loss"]  # a loss of NaN is worse too


def describe_change(old: Outcome, new: Outcome) -> str:
    if isinstance(old, str) or isinstance(new, str):
        return " -> ".join(each if isinstance(each, str) else "runs" for each in (old, new))
    return ", ".join(f"{measure} {new[measure] / old[measure]:.2f}" for measure in MEASURES if old[measure])


def report(old: dict[str, Outcome], new: dict[str, Outcome]) -> Iterator[str]:
    """Yield a line for each result that has changed, and then the totals."""
    changed = [case for case in new if has_changed(old[case], new[case])]
    worse = [case for case in changed if is_worse(old[case], new[case])]
    for case in changed:
        mark = "WORSE" if case in worse else ""
        yield f"{mark:5} {case}: {describe_change(old[case], new[case])}"

    errors = {case: each for case, each in new.items() if isinstance(each, str)}
    failed = [case for case, error in errors.items() if error != "refused"]
    for case in failed:
        yield f"ERROR {case}: {errors[case]}"

    totals = f"{len(changed)} of {len(new)} results have changed, and {len(worse)} are worse."
    yield f"{totals} Scenarios that are refused: {len(errors) - len(failed)}. Other errors: {len(failed)}."


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("commit")
    parser.add_argument("algorithms", nargs="*", metavar="algorithm", help="default: all")
    arguments = parser.parse_args()
    if unknown := set(arguments.algorithms) - set(ALGORITHMS):
        parser.error(f"unknown algorithms: {', '.join(sorted(unknown))}; `gossim list` names the known ones")

    logging.disable(logging.WARNING)
    cases = scenarios(arguments.algorithms or list(ALGORITHMS))
    old = outcomes_at(arguments.commit, cases)
    print("\n".join(report(old, outcomes(cases))))


if __name__ == "__main__":
    main()
