"""The laws of `support/laws.py` hold on drawn scenarios, and on those that have once broken them."""

from __future__ import annotations

from pathlib import Path

import pytest
import yaml

import gossim
from support.algorithms import ALGORITHMS
from support.drawn_parts import CUSTOM
from support.law_search import BROKEN, HOLDS, check_seed, outcome_of, report, scenario_of, seeds_of
from support.laws import LAWS, Violation
from support.registry import FAULTS, LIMITS, SCHEDULES

ONCE_BROKEN = yaml.safe_load((Path(__file__).parents[1] / "data" / "broke_a_law.yaml").read_text(encoding="utf-8"))

FIXED_SEEDS = (3, 8, 12, 25)


@pytest.mark.parametrize("name", ONCE_BROKEN)
def test_a_scenario_that_has_broken_a_law_obeys_it(name, pretend):
    """An entry with an `exception` has shown that the law does not apply to it."""
    pretend.limits(setbacks=100)
    entry = ONCE_BROKEN[name]
    outcome = outcome_of(entry["law"], entry["scenario"])
    assert outcome.verdict == entry.get("exception", HOLDS), outcome


@pytest.mark.parametrize("seed", FIXED_SEEDS)
def test_the_laws_hold_on_a_fixed_seed(seed):
    verdicts, reports = check_seed(seed)
    assert not reports, "\n".join(reports)
    assert list(verdicts.values()).count(HOLDS) >= 5


@pytest.mark.slow
@pytest.mark.release
def test_the_laws_hold_on_the_seeds_of_this_version():
    applied = set()
    violations = []
    for seed in seeds_of(gossim.__version__):
        verdicts, reports = check_seed(seed)
        applied |= {law for law, verdict in verdicts.items() if verdict == HOLDS}
        violations += [f"# seed {seed}\n{text}" for text in reports]

    assert not violations, "\n".join(violations)
    assert applied == set(LAWS)


def parts_of(data):
    """Yield the names of the algorithms, faults, schedules and limits of a drawn scenario."""
    algorithm = data["arms"]["arm"]["algorithm"]
    yield "algorithm", algorithm["name"]
    yield from (("fault", fault["name"]) for fault in data.get("faults", ()))
    yield from (("limit", key) for key in data["until"])
    if schedule := data.get("optimizer", {}).get("schedule"):
        yield "schedule", schedule if schedule == "torch" else schedule["name"]


@pytest.mark.system
def test_every_algorithm_fault_schedule_and_limit_is_drawn():
    missing = {("algorithm", name) for name in (*ALGORITHMS, *CUSTOM, "phases")}
    missing |= {("fault", name) for name in FAULTS}
    missing |= {("schedule", name) for name in (*SCHEDULES, "torch")}
    missing |= {("limit", name) for name in LIMITS}
    for seed in range(2000):
        missing -= set(parts_of(scenario_of(seed)))
        if not missing:
            break
    assert not missing


def test_a_violation_is_printed_as_a_small_scenario_that_runs(monkeypatch):
    def without_stragglers(data, random):
        if data["compute"].get("stragglers"):
            raise Violation("a straggler", len(data["compute"]["stragglers"]))

    monkeypatch.setitem(LAWS, "without_stragglers", without_stragglers)
    data = next(data for data in map(scenario_of, range(100)) if "stragglers" in data["compute"])
    outcome = outcome_of("without_stragglers", data)
    assert outcome.verdict == BROKEN

    text = report("without_stragglers", data, outcome)
    shrunken = yaml.safe_load(text)
    assert text.startswith("# without_stragglers: a straggler: 1\n")
    assert shrunken["network"] == {}
    assert gossim.run(shrunken, quiet=True).manifest["status"] == "complete"
