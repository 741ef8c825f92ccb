"""The map adds seeds only to close cells, and its repeated looks keep false winners and false bounds below 5%."""

from __future__ import annotations

import math
from types import SimpleNamespace

import numpy as np
import pytest

from gossim.analysis.measures.censored import Times
from gossim.decide.map.cells import table_of
from gossim.decide.map.decision import decide, decided_row, looks
from gossim.decide.map.entrants import FAMILIES, GOSSIP, LOCAL, SYNC
from gossim.decide.map.grid import Cell, Grid
from gossim.decide.map.words import outcome_lines, speedup_lines


def source(seconds, every_s=0.0, until_s=math.inf):
    return lambda name, count: Times(np.asarray(seconds[name], dtype=float)[:count], every_s, until_s)


def drawn(random, medians, spreads, every_s, until_s, seeds):
    """Return lognormal times with an effect of the seed in common, rounded up to probes and cut off at `until_s`."""
    noise = np.array(spreads)[:, None] * random.standard_normal((3, seeds)) + 0.1 * random.standard_normal(seeds)
    seconds = np.ceil(np.array(medians)[:, None] * np.exp(noise) / every_s) * every_s
    return source(dict(zip(FAMILIES, np.where(seconds > until_s, math.inf, seconds), strict=True)), every_s, until_s)


def words(seconds, most, **options):
    controls = [name for name in seconds if name not in FAMILIES]
    return outcome_lines(SimpleNamespace(**decided_row(FAMILIES, controls, source(seconds, **options), most)))


@pytest.mark.parametrize(("most", "counts"), [(1, [1]), (9, [9]), (10, [5, 10]), (20, [5, 10, 20]), (25, [6, 12, 25])])
def test_the_seeds_double(most, counts):
    assert looks(most) == counts


def test_a_slow_family_drops_out_while_close_ones_get_all_seeds():
    swing = np.resize([1.5, 1 / 1.5], 20)
    found = decide(FAMILIES, source({GOSSIP: 10 * swing, LOCAL: 10 / swing, SYNC: 100 * swing}), 20)
    assert found.seeds == {GOSSIP: 20, LOCAL: 20, SYNC: 5}
    assert {found.leader, *found.rivals} == {GOSSIP, LOCAL}


def test_the_words_of_each_outcome():
    base = np.linspace(9, 11, 10)
    wobble = np.resize([1.01, 0.99], 10)
    missed = np.full(10, math.inf)
    assert words({GOSSIP: base, LOCAL: 2 * base, SYNC: 3 * base}, 10) == [GOSSIP, "2.0× faster"]
    assert words({GOSSIP: base, LOCAL: 2 * base, SYNC: 3 * base, "one_worker": base}, 10)[1] == "2.0× faster *"
    assert words({GOSSIP: 3 * base, LOCAL: base * wobble, SYNC: base}, 10)[:2] == ["local SGD or", SYNC]
    # The median of the first five is 9.44, and 30 / 9.44 = 3.18 is a lower bound.
    assert words({GOSSIP: missed, LOCAL: missed, SYNC: base}, 10, until_s=30) == [SYNC, ">3.1× faster"]
    assert words(dict.fromkeys(FAMILIES, missed), 10, until_s=30) == ["target", "not reached"]
    assert words({GOSSIP: base, LOCAL: 2 * base, SYNC: 3 * base}, 2) == ["all three", "not significant"]


def test_a_family_whose_runs_ended_early_bounds_the_lead():
    """Gossip's runs end at twice the winner's time, as with `until.gradient_steps`, so it may beat local SGD."""
    seconds = {GOSSIP: np.full(5, math.inf), LOCAL: np.full(5, 100), SYNC: np.full(5, 10)}
    assert words(seconds, 5, until_s=20) == [SYNC, ">2.0× faster"]


def test_a_cell_in_which_all_miss_has_no_rivals_and_no_lead():
    row = decided_row(FAMILIES, [], source(dict.fromkeys(FAMILIES, np.full(5, math.inf)), until_s=30), 5)
    assert not row["rivals"]
    assert math.isnan(row["lead_at_least"])


CASES = {
    "all equal": ((10, 10, 10), (0.15, 0.15, 0.15), 0.25, math.inf),
    "two equal": ((10, 10, 20), (0.15, 0.15, 0.15), 0.25, math.inf),
    "unequal spreads": ((10, 10, 20), (0.03, 0.4, 0.15), 0.25, math.inf),
    "coarse probes": ((10, 10, 10), (0.05, 0.15, 0.1), 2.0, math.inf),
    "misses": ((10, 10, 20), (0.3, 0.3, 0.3), 0.25, 13.0),
    "slightly better": ((10, 10.3, 10.3), (0.15, 0.15, 0.15), 0.25, math.inf),
}


@pytest.mark.slow
@pytest.mark.parametrize("most", [10, 40])
@pytest.mark.parametrize("case", CASES)
def test_false_winners_and_false_bounds_are_rare(case, most):
    medians, *rest = CASES[case]
    true_s = dict(zip(FAMILIES, medians, strict=True))
    random = np.random.default_rng(most)
    cells = 1000
    false_winners = 0
    false_bounds = 0
    for _ in range(cells):
        found = decide(FAMILIES, drawn(random, medians, *rest, most), most)
        leader_s = true_s[found.leader]
        is_best = all(leader_s < time_s for name, time_s in true_s.items() if name != found.leader)
        false_winners += not found.rivals and not is_best
        false_bounds += any(abs(math.log(true_s[name] / leader_s)) > math.log(found.within) for name in found.rivals)
    print(f"{case}, {most} seeds: {false_winners / cells:.1%} false winners, {false_bounds / cells:.1%} false bounds")
    assert false_winners / cells <= 0.05
    assert false_bounds / cells <= 0.05


@pytest.mark.parametrize(
    ("medians", "left_out", "lines"),
    [
        ((10, 12, 32), "", ["gossip 3.2×", "local SGD 2.7×"]),
        ((20, math.inf, 10), "", ["gossip 0.5×", "local SGD: not reached"]),
        ((10, 12, math.inf), "", ["gossip 10 s", "local SGD 12 s", "sync.: not reached"]),
        ((10, 20, 40), "gossip synchronous", ["gossip† 4.0×", "local SGD 2.0×", "over synchronous†"]),
    ],
)
def test_a_cell_gives_the_speedups_over_synchronous_sgd_and_not_over_the_runner_up(medians, left_out, lines):
    seconds = {family: time_s * np.linspace(0.98, 1.02, 5) for family, time_s in zip(FAMILIES, medians, strict=True)}
    row = decided_row(FAMILIES, [], source(seconds, until_s=100), 5)
    row |= dict.fromkeys(left_out.split(), "its settings, without the slow workers")
    table = table_of(Grid({"workers": "workers"}, [Cell("only", {"workers": 8})]), {"only": row})
    assert speedup_lines(next(table.itertuples())) == lines
