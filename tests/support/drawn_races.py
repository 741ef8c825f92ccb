"""The law that every statistic of an answer follows from the stored tables, by the methods of the manual.

Nothing here uses gossim's analysis. It reads `probes`, `workers`, `activities` and the manifest with pandas, takes its
distributions from SciPy, and compares the result with the printed text and with the tables of `Results`.
"""

from __future__ import annotations

import itertools
import math
import re
from collections import Counter
from typing import NamedTuple

import numpy as np
from scipy import stats

import gossim
from support.drawn_scenarios import pick

RIVALS = (
    {"name": "allreduce", "backup": 1},
    {"name": "gosgd_push", "push_probability": 0.3},
    {"name": "local_sgd", "period": 5},
    {"name": "adpsgd"},
)


def drawn_race(seed):
    """Return a scenario with several seeds. Its target is reached always, sometimes or never, or it has none."""
    random = np.random.default_rng(seed)
    rivals = [RIVALS[number] for number in random.permutation(len(RIVALS))[: pick(random, (1, 2))]]
    arms = {"base": {"algorithm": "allreduce"}}
    for name, algorithm in zip(("one", "two"), rivals, strict=False):
        arms[name] = {"algorithm": algorithm, "optimizer": {"learning_rate": pick(random, (0.06, 0.08, 0.1))}}

    return {
        "seed": seed,
        "repeats": pick(random, (4, 5, 6, 7)),
        "workers": 3,
        "until": {"time_s": pick(random, (3, 4, 6))},
        "problem": {"model": {"name": "quadratic", "dim": 4, "optimum": 2.0, "gradient_noise": pick(random, (1, 3))}},
        "optimizer": {"learning_rate": 0.08},
        "compute": {
            "time_s": {"distribution": "lognorm", "s": 0.5, "scale": 0.1},
            "stragglers": [{"workers": [0], "factor": pick(random, (1.2, 3))}],
        },
        "network": {"latency_s": pick(random, (0.001, 0.02))},
        "probe": {"every_s": pick(random, (0.05, 0.25)), "final_own_models": False},
        "target": pick(random, [None, None, *({"test_loss": goal, "hold_probes": hold} for goal, hold in TARGETS)]),
        "baseline": "base",
        "arms": arms,
    }


TARGETS = (3.0, 1), (2.0, 3), (1.0, 1), (0.5, 2)


# The values of each seed.


def by_seed(results):
    """Return the last probe of each task, with its time and steps to the target, which are infinite after a miss."""
    tasks = results.probes.groupby(["arm", "seed"]).last()
    target = results.scenario.target
    if target is None:
        return tasks

    averages_s = {
        (run["arm"], run["seed"]): run.get("final_average", {}).get("time_s") for run in results.manifest["runs"]
    }
    tasks[["to_target_s", "to_model_s", "steps_to_target"]] = math.inf
    for task, probes in results.probes.groupby(["arm", "seed"]):
        is_met = (probes["test_loss"] <= target.goal).astype(int)
        is_held = is_met.rolling(target.hold_probes).sum().shift(1 - target.hold_probes) == target.hold_probes
        if is_held.any():
            first = probes[is_held].iloc[0]
            spent = first["time_s"], first["time_s"] + averages_s[task], first["gradient_steps"]
            tasks.loc[task, ["to_target_s", "to_model_s", "steps_to_target"]] = spent
    return tasks


# The tests of docs/internals/statistics.md.


class Tested(NamedTuple):
    estimate: float
    low: float
    high: float
    is_significant: bool


def quantile(level, seeds):
    return stats.t.isf(level / 2, seeds - 1)


def around_both(differences, estimate, level):
    """Return Student's interval around the mean of the differences, and around the estimate from the medians."""
    margin = quantile(level, len(differences)) * stats.sem(differences)
    centres = differences.mean(), estimate
    return min(centres) - margin, max(centres) + margin


def cut_at_zero(low, high, estimate):
    return (max(low, 0), high) if estimate > 0 else (low, min(high, 0))


def t_test(one, other, level):
    """Return whether the paired test and the medians agree on a difference."""
    test = stats.ttest_rel(one, other)
    return test.pvalue < level and test.statistic * (np.median(one) - np.median(other)) > 0


def tested_scores(one, other, level):
    estimate = np.median(one) - np.median(other)
    low, high = around_both(one - other, estimate, level)

    floor = 0.001 * max(np.median(one), np.median(other))
    is_significant = t_test(np.log(one + floor), np.log(other + floor), level)
    if is_significant != t_test(one, other, level):
        return Tested(estimate, math.nan, math.nan, is_significant)
    return Tested(estimate, *(cut_at_zero(low, high, estimate) if is_significant else (low, high)), is_significant)


def rounding(times_s, every_s):
    """Return the lowest and the highest mean logarithm of the times, before the probes have rounded them up."""
    tied = max(((time_s <= times_s) & (times_s < time_s + every_s / 2)).mean() for time_s in times_s)
    share = max(0.5, tied)
    return [np.log(times_s - part * np.minimum(every_s, times_s)).mean() for part in (share, 1 - share)]


def mean_log_ratio(one, other, every_s, level):
    """Return the mean logarithm of the ratios, its margin, and its interval before the probes have rounded it."""
    logarithms = np.log(one / other)
    mean = logarithms.mean()
    multiplier = quantile(level, len(one)) / math.sqrt(len(one))
    uniform_variance = np.mean((every_s / one) ** 2 + (every_s / other) ** 2) / 12
    margin = multiplier * math.sqrt(max(logarithms.var(ddof=1), uniform_variance))

    sampling = multiplier * logarithms.std(ddof=1)
    (one_low, one_high), (other_low, other_high) = rounding(one, every_s), rounding(other, every_s)
    low = min(mean - margin, one_low - other_high - sampling)
    high = max(mean + margin, one_high - other_low + sampling)
    return mean, margin, low, high


def tested_times(one, other, every_s, level):
    """Test the times of two arms that have reached the target in all seeds."""
    estimate = math.log(np.median(one) / np.median(other))
    mean, margin, low, high = mean_log_ratio(one, other, every_s, level)

    side = np.sign(estimate)
    probes_later = int((side * (one - other) > every_s * (1 - 1e-9)).sum())
    is_mostly_later = stats.binomtest(probes_later, len(one), alternative="greater").pvalue <= level / 2
    survives_rounding = min(side * low, side * high) >= -1e-9
    is_significant = abs(estimate) > 1e-9 and side * mean > margin and (survives_rounding or is_mostly_later)

    low, high = min(low, estimate - margin), max(high, estimate + margin)
    ends = cut_at_zero(low, high, estimate) if is_significant else (low, high)
    return Tested(*np.exp([estimate, *ends]), is_significant)


def ranks_differ(one, other, every_s, level):
    if sorted(np.isinf(times_s).sum() for times_s in (one, other)) == [0, len(one)]:
        return 2 / 4 ** len(one) <= level
    return stats.mannwhitneyu(np.round(one / every_s), np.round(other / every_s), method="exact").pvalue <= level


# Comparisons with what gossim reports.


def assert_close(what, got, expected):
    assert np.allclose(got, expected, rtol=1e-7, atol=1e-9, equal_nan=True), (what, got, expected)


def assert_shown(what, text, expected):
    """Require that a printed number is the expected one, rounded to the digits that it has."""
    digits = len(text.partition(".")[2])
    assert abs(float(text) - expected) <= 0.5001 * 10**-digits, (what, text, expected)


def assert_shown_interval(what, texts, low, high):
    """The ends of an interval may be rounded outwards."""
    for text, expected in zip(texts, (low, high), strict=True):
        assert abs(float(text) - expected) <= 1.0001 * 10 ** -len(text.partition(".")[2]), (what, texts, low, high)


NUMBER = r"(-?\d+(?:\.\d+)?)"
INTERVAL = rf"\({NUMBER}(?:–| to ){NUMBER}\)"


class Answer:
    """Checks one run. `checked` counts the kinds of statistics that it had."""

    def __init__(self, results):
        self.results = results
        self.tasks = by_seed(results)
        self.arms = list(results.scenario.arms)
        self.every_s = results.scenario.probe.every_s
        self.level = 0.05 if len(self.arms) == 2 else 0.04 / (len(self.arms) - 1)
        self.screen = str(results).replace('"', "")
        self.text = " ".join(self.screen.split())
        self.checked = Counter()

    def of(self, arm, column):
        return self.tasks.loc[arm, column].to_numpy(float)

    def row(self, arm):
        return next(line for line in self.screen.splitlines() if re.match(rf"{arm}  ", line))

    def check(self):
        self.summary()
        self.paired_means()
        self.shares_of_time()

        is_timed = self.results.scenario.target and any(
            np.median(self.of(arm, "to_model_s")) < math.inf for arm in self.arms
        )
        for arm in self.arms[1:]:
            if is_timed:
                self.times(arm)
            elif not self.results.scenario.target:
                self.scores(arm)
        if is_timed:
            self.two_factors()
        return self.checked

    def summary(self):
        summary = self.results.summary()
        tasks = self.tasks.assign(steps_per_s=self.tasks["gradient_steps"] / self.tasks["time_s"])
        last = self.results.workers.groupby(["arm", "seed", "worker"]).last().groupby(["arm", "seed"]).sum()
        tasks["idle_share"] = last["waiting_s"] / (last["busy_s"] + last["waiting_s"])

        for arm, column in itertools.product(self.arms, ("test_loss", "bytes_sent", "steps_per_s", "idle_share")):
            values = tasks.loc[arm, column].to_numpy(float)
            assert_close(
                column, summary.loc[arm, [column, f"{column}_se"]].astype(float), [values.mean(), stats.sem(values)]
            )

        for arm in self.arms if self.results.scenario.target else ():
            times_s = self.of(arm, "to_target_s")
            assert summary.loc[arm, "reached"] == np.isfinite(times_s).sum()
            if np.isfinite(times_s).all():
                assert_close("mean time", summary.loc[arm, "time_to_target_s"], times_s.mean())
                assert_close(
                    "mean time to the model", summary.loc[arm, "time_to_model_s"], self.of(arm, "to_model_s").mean()
                )

    def paired_means(self):
        for row in self.results.compare().itertuples():
            if row.measure == "test_loss":
                differences = self.of(row.first, "test_loss") - self.of(row.second, "test_loss")
                interval = stats.ttest_1samp(differences, 0).confidence_interval()
                assert_close("compare", [row.estimate, row.low, row.high], [differences.mean(), *interval])
            elif row.measure == "time_to_model_s" and row.pairs == row.seeds:
                times_s = self.of(row.second, "to_model_s"), self.of(row.first, "to_model_s")
                mean, _, low, high = mean_log_ratio(*times_s, self.every_s, 0.05)
                assert_close("compare", [row.estimate, row.low, row.high], np.exp([mean, low, high]))
                self.checked["geometric mean"] += 1

    def shares_of_time(self):
        columns = {"computing": "computing_s", "waiting": "waiting_s", "in all-reduce": "sending_s"}
        for arm, parts in re.findall(r"(?<!target, )\b(\w+) spends (\d+% of the time [^.]*)\.", self.text):
            seconds = self.results.activities.query(f"arm == '{arm}'").groupby("seed")[list(columns.values())].sum()
            for percent, name in re.findall(rf"(\d+)% (?:of the time )?({'|'.join(columns)})", parts):
                assert_shown(name, percent, 100 * (seconds[columns[name]] / seconds.sum(axis=1)).median())
                self.checked["share of time"] += 1

    def standing(self, arm, expected):
        row = self.results.standings().loc[arm]
        assert_close("standing", row[["estimate", "low", "high"]].astype(float), expected[:3])
        assert (row["outcome"] in ("better", "worse")) == expected.is_significant, (row, expected)
        self.checked["significant" if expected.is_significant else "not significant"] += 1

    def scores(self, arm):
        losses, base = self.of(arm, "test_loss"), self.of("base", "test_loss")
        expected = tested_scores(losses, base, self.level)
        self.standing(arm, expected)

        row = self.row(arm)
        word = ("better" if expected.estimate < 0 else "worse") if expected.is_significant else "n.s."
        cell = re.match(rf"{arm} +{word}(?: \([^)]*\))? +{NUMBER}", row)
        assert cell, (row, expected)
        assert_shown("median loss", cell[1], np.median(losses))
        if interval := re.search(INTERVAL, row):
            assert_shown_interval("difference", interval.groups(), expected.low, expected.high)
            self.checked["interval of a difference"] += 1

    def times(self, arm):
        times_s, base_s = self.of(arm, "to_model_s"), self.of("base", "to_model_s")
        row = self.row(arm)
        if np.median(times_s) < math.inf:
            assert_shown("median time", re.match(rf"{arm} +{NUMBER} s", row)[1], np.median(times_s))
        if 0 < np.isfinite(times_s).sum() < len(times_s):
            counted = np.isinf(times_s) if "missed" in row else np.isfinite(times_s)
            assert f"{counted.sum()}/{len(times_s)}" in row, (row, times_s)
            self.checked["missed seeds"] += 1

        if np.isfinite([times_s, base_s]).all():
            self.ratio(arm, tested_times(times_s, base_s, self.every_s, self.level))
            return

        standing = self.results.standings().loc[arm]
        assert math.isnan(standing["low"]), "an interval despite a miss"
        if sorted(np.median([times_s, base_s], axis=1) == math.inf) == [False, True]:
            is_significant = ranks_differ(times_s, base_s, self.every_s, self.level)
            faster_s = min(times_s, base_s, key=np.median)
            if not np.isfinite(faster_s).all():  # otherwise the t test may decide first
                assert (standing["outcome"] in ("better", "worse")) == is_significant, (times_s, base_s)
            assert standing["outcome"] in ("better", "worse") or not is_significant, (times_s, base_s)
            self.checked["ranks"] += 1

    def ratio(self, arm, expected):
        self.standing(arm, expected)
        row = self.row(arm)
        cell = re.search(rf"{NUMBER}× (faster|slower) {INTERVAL}", row)
        assert bool(cell) == expected.is_significant, (row, expected)
        assert expected.is_significant or "n.s." in row, (row, expected)
        if cell:
            factor, word, *ends = cell.groups()
            assert (word == "faster") == (expected.estimate < 1), (row, expected)
            power = -1 if word == "faster" else 1
            assert_shown("speedup", factor, expected.estimate**power)
            assert_shown_interval("speedup", ends, *sorted([expected.low**power, expected.high**power]))
            self.checked["interval of a ratio"] += 1

        headline = re.match(
            rf"The arm {arm} reaches test loss \S+ in {NUMBER} s, {NUMBER}× faster than base", self.text
        )
        if headline:
            assert expected.is_significant
            assert_shown("headline", headline[1], np.median(self.of(arm, "to_model_s")))
            assert_shown("headline", headline[2], 1 / expected.estimate)
            self.checked["headline"] += 1

    def two_factors(self):
        medians = self.tasks.groupby("arm")[["to_model_s", "steps_to_target"]].median()
        for over, row in self.results.speedups("base").iterrows():
            if np.isfinite([self.of(over, "to_model_s"), self.of("base", "to_model_s")]).all():
                ratios = medians.loc["base"] / medians.loc[over]
                expected = [
                    1 / ratios["to_model_s"],
                    ratios["steps_to_target"] / ratios["to_model_s"],
                    ratios["steps_to_target"],
                ]
                assert_close(
                    "two factors", row[["speedup", "throughput_ratio", "samples_ratio"]].astype(float), expected
                )
                self.checked["two factors"] += 1


def check_race(seed):
    """Raise AssertionError if a statistic of a drawn race is wrong. Returns how often each kind was checked."""
    return Answer(gossim.run(drawn_race(seed), quiet=True, jobs=1, figures=False)).check()
