"""A verdict does not depend on names, order, direction or units, and every number of an answer can be recomputed."""

import math
import re
from itertools import combinations

import numpy as np
import pandas as pd
import pytest
from hypothesis import Phase, given, settings
from hypothesis import strategies as st
from scipy import stats

import gossim
from support.synthetic import END_S, TIME, compared_run, compared_sweep, paragraphs_of, shown

SIGNS = {TIME: 1, "test_loss": 1, "test_accuracy": -1, "steps_per_s": -1}
NUMBER = r"\d[\d,]*(?:\.\d+)?(?:e[-+]\d+)?"

every_measure = pytest.mark.parametrize("measure", SIGNS)
generators = st.integers(0, 2**32).map(np.random.default_rng)


def examples(count):
    """A smaller seed gives no simpler rows, so nothing is shrunk."""
    return settings(max_examples=count, derandomize=True, deadline=None, database=None, phases=[Phase.generate])


def drawn_arms(rng, names=("ant", "bee", "cat")):
    """Return values that give clear leads, doubtful ones and too few seeds. One arm may lack some or all values."""
    seeds = rng.choice([1, 3, 5, 6])
    noise = rng.choice([0.02, 0.3])
    arms = {name: rng.choice([10, 11, 30, 70]) * rng.lognormal(0, noise, seeds) for name in names}
    arms[rng.choice(names)][: rng.choice([0, 0, 1, seeds])] = math.nan
    return arms


def facts(pair):
    return pair.status, pair.is_significant, pair.seeds_needed, pair.seeds


def numbers(pair):
    return pytest.approx([pair.ratio, *pair.interval], nan_ok=True)


def assert_printed(text, expected):
    """Check that the numbers of a text are these, up to their last digits. Equal ones may stand only once."""
    printed = [each.replace(",", "") for each in re.findall(NUMBER, text)]
    for number, value in zip(printed * len(expected) if len(printed) == 1 else printed, expected, strict=True):
        assert float(number) == pytest.approx(value, rel=0.005, abs=0.51 * 10.0 ** -len(number.partition(".")[2])), text


@every_measure
@examples(6)
@given(generators)
def test_renaming_and_reordering_the_arms_changes_no_verdict(measure, rng):
    last = rng.choice(["cat", "sync"])
    names = {"ant": "zebra", "bee": "yak", last: f"a{last}"}
    arms = drawn_arms(rng, list(names))
    one = compared_run(arms, measure)
    other = compared_run({names[arm]: arms[arm] for arm in reversed(arms)}, measure)

    assert [names[arm] for arm in one.all_arms.order] == other.all_arms.order
    for arm in arms:
        assert names[one.all_arms.baselines.of(arm)] == other.all_arms.baselines.of(names[arm])

    (lines, table), (other_lines, other_table) = shown(one), shown(other)
    assert [re.sub(r'"(\w+)"', lambda name: f'"{names[name[1]]}"', line) for line in lines] == other_lines
    assert table.to_numpy().tolist() == other_table.to_numpy()[::-1].tolist()


@every_measure
@examples(8)
@given(generators)
def test_swapping_a_pair_inverts_its_ratio_and_its_bounds(measure, rng):
    block = compared_run(drawn_arms(rng), measure).all_arms
    for arm, other in combinations(block.arms, 2):
        pair = block.pair(arm, other)
        swapped = block.pair(other, arm)
        assert (pair.winner, facts(pair)) == (swapped.winner, facts(swapped))
        assert [swapped.ratio, *swapped.interval] == numbers(pair)

        ends = np.array(pair.interval_for(arm))[::-1]
        mirrored = 1 / ends if pair.compares_speeds else -ends
        assert swapped.interval_for(other) == pytest.approx(mirrored, nan_ok=True)

        if measure == TIME:
            speedup, at_least, at_most = 1 / np.array(block.tasks.time_ratio(arm, other))
            assert block.tasks.time_ratio(other, arm) == pytest.approx((speedup, at_most, at_least), nan_ok=True)


def without_direction(lines, words):
    """Remove the names of the measures and the signs, and replace some words."""
    text = " ".join(lines)
    text = re.sub(r"test (loss|accuracy)|(?<=[ (])-(?=\d)", "", text)
    return re.sub("lower|higher", lambda word: words.get(word[0], word[0]), text)


@pytest.mark.sample("work")
@pytest.mark.parametrize("until", [{"time_s": END_S}, {"steps": 100}], ids=["time", "work"])
@examples(6)
@given(generators)
def test_a_higher_measure_is_the_mirror_image_of_a_lower_one(until, rng):
    arms = drawn_arms(rng)
    columns = {arm: {"time_s": rng.choice([100, 300]) if "steps" in until else END_S} for arm in arms}
    rotated = dict(zip(arms, np.roll(list(arms.values()), 1, axis=0), strict=True))

    texts = []
    for measure, sign in (("test_accuracy", 1), ("test_loss", -1)):
        points = {value: {arm: sign * each[arm] for arm in each} for value, each in ((1, arms), (2, rotated))}
        run = compared_run(points[1], measure, columns, until=until)
        sweep = compared_sweep(points, measure, columns, until=until)
        lines, table = shown(run)
        cells = [cell.partition(" (")[0] for cell in table.filter(like="vs ").to_numpy().flat]
        texts.append([*lines, *cells, *paragraphs_of(run), *shown(sweep)[0]])
    assert without_direction(texts[0], {}) == without_direction(texts[1], {"lower": "higher", "higher": "lower"})


@pytest.mark.sample("3.7")
@pytest.mark.parametrize("scale", [0.125, 3.7])
@examples(10)
@given(generators)
def test_scaling_all_times_changes_no_speedup(scale, rng):
    arms = {arm: 2 * np.ceil(times / 2) for arm, times in drawn_arms(rng).items()}
    ends_s = {arm: np.nanmax([20, *times]) + 1 for arm, times in arms.items()}
    blocks = []
    for factor in (1, scale):
        columns = {arm: {"time_s": factor * end_s} for arm, end_s in ends_s.items()}
        scaled = {arm: factor * times for arm, times in arms.items()}
        blocks.append(compared_run(scaled, TIME, columns, probe={"every_s": 2 * factor}).all_arms)

    for names in combinations(arms, 2):
        pair, other = (block.pair(*names) for block in blocks)
        assert facts(pair) == facts(other)
        assert [other.ratio, *other.interval] == numbers(pair)


def log_interval(higher, lower, level):
    """Return Student's margin of the paired logarithms, around both their mean and the ratio of the medians."""
    logarithms = np.log(higher / lower)
    margin = stats.t.ppf(1 - level / 2, len(logarithms) - 1) * stats.sem(logarithms)
    centers = [logarithms.mean(), math.log(np.median(higher) / np.median(lower))]
    return np.exp([min(centers) - margin, max(centers) + margin])


def apart(rng, ratio, seeds):
    """Return two arms whose values have about this ratio. With the ratio 1, the first is as often lower as higher."""
    base = rng.uniform(20, 22, seeds) * rng.uniform(1, 3)
    return {"ant": base * ratio * np.exp(0.05 * (-1) ** np.arange(seeds) * rng.uniform(1, 2, seeds)), "sync": base}


@every_measure
@pytest.mark.parametrize("seeds", [1, 6])
@pytest.mark.parametrize("ratios", [(0.2, 0.5, 3), (2, 0.3, 4, 0.6, 3)], ids=["listed", "largest"])
@examples(2)
@given(generators)
def test_the_answer_of_a_sweep_is_recomputed(measure, seeds, ratios, rng):
    points = {value: apart(rng, ratio, seeds) for value, ratio in enumerate(ratios, 1)}
    medians = pd.DataFrame({value: pd.DataFrame(arms).median() for value, arms in points.items()}).T
    winners = (SIGNS[measure] * medians).idxmin(axis=1)
    factors = medians.max(axis=1) / medians.min(axis=1)
    is_speed = measure in (TIME, "steps_per_s")
    leads = factors if is_speed else medians.max(axis=1) - medians.min(axis=1)
    lines, table = shown(compared_sweep(points, measure))

    assert any("too few seeds" in line for line in lines) == (seeds == 1)

    claims = [re.fullmatch(r'With latency (.*?), "(\w+)" (.*?) "(\w+)"(.*?)\.( This.*)?', line) for line in lines]
    claims = [claim.groups() for claim in claims if claim]
    assert [claim[1] for claim in claims] == list(winners.unique())
    for where, winner, predicate, loser, rest, count in claims:
        values = list(winners.index[winners == winner])
        if len(ratios) > 3:
            assert count == f' This is the largest of the {len(values)} leads of "{winner}".'
            values = [leads[values].idxmax()]
        assert_printed(where, values)
        assert ("in the time to test loss 0.001" in rest) == (measure == TIME and winner == winners[1])
        if is_speed:
            assert_printed(predicate, factors[values])
        else:
            assert ("lower" if SIGNS[measure] > 0 else "higher") in predicate
            assert_printed(rest, [*medians.loc[values, winner], *medians.loc[values, loser]])

    assert_printed(" ".join(table.iloc[:, 1]), medians.to_numpy().ravel())
    assert set(table.iloc[1::2, 2]) == {"baseline"}
    for (value, arms), cell in zip(points.items(), table.iloc[::2, 2], strict=True):
        wins = winners[value] == "ant"
        if is_speed:
            interval = log_interval(*sorted(arms.values(), key=sum, reverse=True), 0.05) if seeds > 1 else []
            assert_printed(cell, [factors[value], *interval])
            assert ("faster" if wins else "slower") in cell
        elif seeds == 1:
            assert_printed(cell, [factors[value]])
            assert ("lower" if ratios[value - 1] < 1 else "higher") in cell
        else:
            low, high = map(float, re.findall(f"-?{NUMBER}", cell.replace(",", "")))
            scale = 100 if measure == "test_accuracy" else 1  # in percentage points
            assert low <= float(f"{scale * (medians.loc[value, 'ant'] - medians.loc[value, 'sync']):.2g}") <= high
            assert cell.startswith("better" if wins else "worse")


@pytest.mark.parametrize("ratio", [0.3, 1, 2.5])
@examples(2)
@given(generators)
def test_a_speedup_and_its_factors_are_recomputed(ratio, rng):
    arms = apart(rng, ratio, 6)
    arms["bee"] = 5 * arms["sync"]
    steps = {"ant": 700, "sync": 400}
    comparison = compared_run(arms, TIME, {arm: {"gradient_steps": count} for arm, count in steps.items()})
    (headline, *factors), _ = shown(comparison)

    winner, loser = sorted(steps, key=lambda arm: np.median(arms[arm]))
    best, other = np.median(arms[winner]), np.median(arms[loser])
    assert re.findall(r'"(\w+)"', headline) == [winner, loser]
    assert ("not significant" in headline) == (ratio == 1)
    assert_printed(headline, [0.001, best, other if ratio == 1 else other / best])
    factors = [sentence for sentence in factors if not sentence.startswith("For comparison")]
    assert len(factors) == (ratio != 1)
    for sentence in factors:
        assert_printed(sentence, [steps[winner] / best / (steps[loser] / other), steps[winner] / steps[loser]])

    # Two arms are compared with the baseline, so each test has half of 4%.
    pair = comparison.all_arms.against_baseline("ant")
    assert pair.interval == pytest.approx(log_interval(arms[loser], arms[winner], 0.02), rel=1e-3)


RING = {"name": "allreduce", "reduction_s_per_byte": 1e-3}
CLUSTER = {
    "workers": 4,
    "problem": {"model": {"name": "quadratic", "dim": 2, "condition_number": 2, "gradient_noise": 0.1}},
    "optimizer": {"learning_rate": 0.1},
    "compute": {"time_s": 0.1, "stragglers": [{"workers": [0], "factor": 3}]},
    "network": {"latency_s": 0.002, "bandwidth_bytes_per_s": None},
    "heartbeat_timeout_s": 0.2,
    "until": {"steps": 20},
    "probe": {"every_s": 0.5},
    "arms": {"push": {"algorithm": {"name": "gosgd_push", "push_probability": 0.5}}, "sync": {"algorithm": RING}},
}
OUTER = {"name": "crash", "workers": [1], "at_s": 0.55, "back_after_s": 1, "parameters": "kept"}
INNER = OUTER | {"at_s": 0.75, "back_after_s": 0.3}
BY_EVENTS = {"sync": {"algorithm": RING | {"collective": "ring_events"}}}
SPELLINGS = {
    "earlier_steps": ({}, {"until": {"steps": 20, "gradient_steps": 120, "time_s": 50}}),
    "earlier_time": ({"until": {"time_s": 2}}, {"until": {"steps": 500, "time_s": 2}}),
    "nested_outages": ({"faults": [OUTER]}, {"faults": [OUTER, INNER]}),
    "ring_events": ({}, {"arms": CLUSTER["arms"] | BY_EVENTS}),
}


@pytest.mark.parametrize("name", SPELLINGS)
def test_two_ways_to_state_one_thing_agree(name):
    one, other = (gossim.run(CLUSTER | sections, quiet=True, jobs=1) for sections in SPELLINGS[name])
    pd.testing.assert_frame_equal(one.summary(), other.summary())
    assert one.sentences() == other.sentences()
