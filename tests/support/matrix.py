"""Every built-in algorithm on ordinary clusters: whether it trains, and what gossim says beforehand.

python tests/support/matrix.py [NAME…]   # writes these rows, or all, of the table in docs/reference/api/tolerance.md
"""

from __future__ import annotations

import logging
import re
import sys
import textwrap
from functools import cache
from pathlib import Path
from typing import NamedTuple

import yaml

import gossim
from gossim.algorithms import ALGORITHMS

PAGE = Path(__file__).parents[2] / "docs" / "reference" / "api" / "tolerance.md"
BEGIN = "<!-- written by tests/support/matrix.py -->"
END = "<!-- end of the table -->"

NAMES = sorted(set(ALGORITHMS) - {"sgd"})

BASE = {
    "workers": 8,
    "until": {"gradient_steps": 3200},
    "problem": {"model": {"name": "quadratic", "spectrum": [1, 0.5], "start": [5, 5], "gradient_noise": 0.01}},
    "optimizer": {"learning_rate": 0.05},
    "compute": {"time_s": {"distribution": "lognorm", "s": 0.2, "scale": 1}},
    "network": {"latency_s": 0.01, "bandwidth_bytes_per_s": None},
    "probe": {"every_s": 100},
    "dtype": "float64",
    "device": "cpu",
}
"""All workers have the same quadratic, so even those that never communicate solve it."""

SOLVED = 0.12
"""A hundredth of the initial loss."""

CONDITIONS = yaml.safe_load("""
healthy: {}
ring: {topology: ring}
two workers: {workers: 2, compute: {time_s: 1}}
latency: {network: {latency_s: 1, bandwidth_bytes_per_s: null}}
slow links: {network: {latency_s: 0.01, bandwidth_bytes_per_s: 16, sharing: fair}}
straggler: {compute: {time_s: {distribution: lognorm, s: 0.2, scale: 1}, stragglers: [{workers: [7], factor: 3}]}}
crash: {topology: ring, faults: [{name: crash, workers: [2], at_s: 6.5}]}
detected crash: {topology: ring, faults: [{name: crash, workers: [2], at_s: 6.5}], heartbeat_timeout_s: 5}
crash and return: {faults: [{name: crash, workers: [2], at_s: 6.5, back_after_s: 50, parameters: kept}]}
lost messages: {network: {latency_s: 0.01, bandwidth_bytes_per_s: null, loss: 0.1}}
directed graph: {topology: static_exponential}
changing graph: {topology: {name: base_k, degree: 1}, compute: {time_s: 1}}
""")

SHOWN = ("straggler", "crash", "detected crash", "lost messages", "directed graph", "changing graph")


class Outcome(NamedTuple):
    """`remedy` is the key that an error asked for, and that the run then had."""

    is_rejected: bool = False
    trains: bool = False
    is_warned: bool = False
    ignores_graph: bool = False
    remedy: str = ""
    time_s: float = 0.0
    findings: tuple[str, ...] = ()


def example(name):
    """Return the line of YAML in an algorithm's docstring, with short periods."""
    line = re.search(r" *algorithm:.*?\n\n", ALGORITHMS[name].__doc__, re.DOTALL)[0]
    settings = yaml.safe_load(textwrap.dedent(line))["algorithm"]
    return {key: min(value, 4) if "period" in key and type(value) is int else value for key, value in settings.items()}


REMEDIES = {"timeout_s": 5}
HARMLESS = "has no effect|simulated one by one|defaults for omitted keys"


@cache
def outcome(name, condition):
    """Run an algorithm under a condition, with the remedies that gossim's errors ask for."""
    algorithm = example(name)
    asked = []
    while True:
        try:
            return _run(algorithm, CONDITIONS[condition])._replace(remedy=", ".join(asked))
        except (gossim.InputError, gossim.RunError) as error:
            keys = [key for key in REMEDIES if key not in asked and key in ALGORITHMS[name].model_fields]
            key = next((key for key in keys if key in str(error)), None)
            if key is None:
                return Outcome(is_rejected=True)
            asked.append(key)
            algorithm = algorithm | {key: REMEDIES[key]}


def _run(algorithm, condition):
    scenario = gossim.load(BASE | condition | {"arms": {"arm": {"algorithm": algorithm}}})
    try:
        results = gossim.run(scenario, quiet=True)
    except gossim.RunError as error:
        results = error.results
        if results.manifest["runs"][0]["status"] != "diverged":
            raise
    last = results.probes.iloc[-1]
    is_complete = results.manifest["runs"][0]["status"] == "complete"
    return Outcome(
        trains=is_complete and last["train_loss"] < SOLVED and last["consensus_distance"] < 1,
        is_warned=any(not re.search(HARMLESS, warning) for warning in scenario.warnings),
        ignores_graph=not scenario.arms["arm"].algorithm.sends_along_topology(),
        time_s=last["time_s"],
        findings=tuple(results.diagnosis()["kind"]),
    )


def cell(name, condition):
    """Return a cell of the table in the manual."""
    found = outcome(name, condition)
    if found.is_rejected:
        return "rejected"
    if not found.trains:
        return "**no**"
    if condition == "straggler":
        return f"{found.time_s / outcome('sgd', 'healthy').time_s:.1f}×"
    if condition.endswith("graph") and found.ignores_graph:
        return "–"
    return ("warned" if found.is_warned else "yes") + (f" ({found.remedy})" if found.remedy else "")


def cells_of_page():
    """Return the cells of the table in the manual, by algorithm and condition."""
    table = PAGE.read_text(encoding="utf-8").partition(BEGIN)[2].partition(END)[0]
    rows = re.findall(r"^\| `(\w+)` \| (.*) \|$", table, re.MULTILINE)
    return {name: dict(zip(SHOWN, cells.split(" | "), strict=True)) for name, cells in rows}


if __name__ == "__main__":
    logging.getLogger("gossim").setLevel(logging.ERROR)
    lines = [f"| algorithm | {' | '.join(SHOWN)} |", "|---" * (len(SHOWN) + 1) + "|"]
    before, _, rest = PAGE.read_text(encoding="utf-8").partition(BEGIN)
    table, _, after = rest.partition(END)
    rows = {line.split("`")[1]: line for line in table.splitlines() if line.startswith("| `")}
    for name in sys.argv[1:] or NAMES:
        rows[name] = f"| `{name}` | {' | '.join(cell(name, condition) for condition in SHOWN)} |"
        print(rows[name], flush=True)
    lines += [rows[name] for name in NAMES]
    PAGE.write_text("\n".join([before + BEGIN, "", *lines, "", END + after]), encoding="utf-8")
