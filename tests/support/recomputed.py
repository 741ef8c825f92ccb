"""The quantities of a stored run, computed from its files with pandas and SciPy alone."""

import json
import math
import re

import numpy as np
import pandas as pd
from scipy import stats

ACTIVITIES = ["computing", "waiting", "sending", "down"]

SCORED_PARTS = ("train_", "test_", "suboptimality")

NUMBER = r"-?\d[\d,]*(?:\.\d+)?(?:e-\d+)?"


class Stored:
    """The files of a run, and the scenario from which it was made."""

    def __init__(self, path, scenario):
        self.path = path
        self.scenario = scenario
        self.arms = list(scenario["arms"])
        self.seeds = list(range(scenario["seed"], scenario["seed"] + scenario["repeats"]))
        self.probes = pd.read_parquet(path / "probes.parquet")
        self.workers = pd.read_parquet(path / "workers.parquet")
        self.activities = pd.read_parquet(path / "activities.parquet")
        self.timeline = pd.read_parquet(path / "timeline.parquet")
        self.entries = json.loads((path / "manifest.json").read_text(encoding="utf-8"))["runs"]

        self.target = scenario.get("target", {}).get("test_loss")
        self.loss = "test_loss" if self.target else "suboptimality"
        rules = scenario["compute"].get("stragglers", [])
        self.stragglers = [worker for rule in rules for worker in rule.get("workers", [])]
        self.outages = [(fault["at_s"], fault["at_s"] + fault["back_after_s"]) for fault in scenario.get("faults", [])]
        self.tasks = {arm: pd.DataFrame([self._task(arm, seed) for seed in self.seeds]) for arm in self.arms}

    def rows(self, table, arm, seed=None):
        """Return the rows of an arm in one seed, by default in the first."""
        frame = getattr(self, table)
        return frame[(frame["arm"] == arm) & (frame["seed"] == (self.seeds[0] if seed is None else seed))]

    def _task(self, arm, seed):
        """Return the final values of one arm in one seed."""
        probes = self.rows("probes", arm, seed)
        (entry,) = [entry for entry in self.entries if (entry["arm"], entry["seed"]) == (arm, seed)]
        spent_s = self.rows("activities", arm, seed)[[f"{activity}_s" for activity in ACTIVITIES]].sum()
        shares_of_time = probes["time_s"].diff() / probes["time_s"].max()

        task = probes.iloc[-1].drop("arm").astype(float).to_dict()
        task["steps_per_s"] = task["gradient_steps"] / task["time_s"]
        task["idle_share"] = 1 - spent_s["computing_s"] / spent_s.sum()
        own_models = entry.get("final_own_models", task)  # equal models are not scored again
        task["own_loss"] = own_models["test_loss"]
        task |= {f"own_{name}": score for name, score in own_models.items() if name.startswith(SCORED_PARTS)}
        task["own_models"] = own_models.get("workers", self.scenario["workers"])
        task["mean_consensus_distance"] = (probes["mean_consensus_distance"] * shares_of_time).sum()
        weights = entry.get("mean_weights", {})
        task["largest_alpha"] = weights.get("largest", math.nan)
        task["smallest_alpha"] = weights.get("smallest", math.nan)
        task["mean_alpha_in_flight"] = weights.get("in_flight", math.nan)
        if not self.target:
            return task

        reached = probes[probes["test_loss"] <= self.target]
        first = reached.iloc[0] if len(reached) else pd.Series(math.nan, probes.columns)
        final_average = entry.get("final_average", {"time_s": 0, "bytes_sent": 0})
        task["time_to_target_s"] = first["time_s"]
        task["steps_to_target"] = first["gradient_steps"]
        task["bytes_to_target"] = first["bytes_sent"]
        task["time_to_model_s"] = first["time_s"] + final_average["time_s"]
        task["bytes_to_model"] = first["bytes_sent"] + final_average["bytes_sent"]
        return task

    def median(self, arm, column):
        """Return the median over the seeds. A seed that misses the target counts as infinity."""
        values = self.tasks[arm][column]
        return (values.fillna(math.inf) if "_to_" in column else values).median()

    def misses(self, arm):
        return self.tasks[arm]["time_to_target_s"].isna().sum()

    def speedup(self, arm, other):
        """Return the ratio of the median times. If `other` has none, the end of its runs gives a lower bound."""
        other_s = min(self.median(other, "time_to_model_s"), self.tasks[other]["time_s"].min())
        return other_s / self.median(arm, "time_to_model_s")

    def speedup_interval(self, arm, other):
        own_s = self.tasks[arm]["time_to_model_s"]
        other_s = self.tasks[other]["time_to_model_s"]
        every_s = self.scenario["probe"]["every_s"]
        rounding_variance = ((every_s / own_s) ** 2 + (every_s / other_s) ** 2).mean() / 12
        return np.exp(self._interval(np.log(other_s / own_s), math.log(self.speedup(arm, other)), rounding_variance))

    def difference_interval(self, arm, other):
        differences = self.tasks[arm][self.loss] - self.tasks[other][self.loss]
        return self._interval(differences, self.median(arm, self.loss) - self.median(other, self.loss))

    def _interval(self, differences, estimate, least_variance=0):
        """Return Student's margin around the mean and the estimate from the medians, corrected for the other arms."""
        others = len(self.arms) - 1
        level = 0.05 if others == 1 else 0.04 / others
        error = math.sqrt(max(differences.var(), least_variance) / len(differences))
        margin = stats.t.ppf(1 - level / 2, len(differences) - 1) * error
        return min(differences.mean(), estimate) - margin, max(differences.mean(), estimate) + margin

    def counted_until_s(self, arm):
        """Return the time at which each seed reaches the target, or else ends."""
        tasks = self.tasks[arm]
        return tasks.get("time_to_target_s", tasks["time_s"]).fillna(tasks["time_s"])

    def steps_per_s(self, arm):
        """Return the throughput until the target, or of the whole run if the arm has no median time."""
        time_s = self.median(arm, "time_to_model_s")
        if time_s < math.inf:
            return self.median(arm, "steps_to_target") / time_s
        steps = self.tasks[arm]["steps_to_target"].fillna(self.tasks[arm]["gradient_steps"])
        return steps.median() / self.counted_until_s(arm).median()

    def slowdown(self, arm, worker):
        """Return how much longer a worker's finished steps take than the median of the others, in the first seed."""
        steps = self.rows("timeline", arm).query("activity == 'computing'")
        steps = steps[steps["end_s"] < self.counted_until_s(arm)[0]]
        step_s = (steps["end_s"] - steps["start_s"]).groupby(steps["worker"]).mean()
        return step_s[worker] / step_s.drop(worker).median()

    def time_shares(self, arm, by=None):
        """Return the share of each activity in all seeds together, in one row or in a row for each value of `by`."""
        rows = self.activities[self.activities["arm"] == arm]
        spent_s = rows.groupby(by or "arm")[[f"{activity}_s" for activity in ACTIVITIES]].sum()
        return spent_s.div(spent_s.sum(axis=1), axis=0).set_axis(ACTIVITIES, axis=1)

    def by_seed(self, arm, column):
        """Return a column of `probes` with a row per time and a column per seed."""
        return self.probes[self.probes["arm"] == arm].pivot(index="time_s", columns="seed", values=column).astype(float)

    def over_time(self, arm, column):
        """Return the seeds at the probes of all of them, until the first one ends. Each keeps its latest value."""
        seeds = self.by_seed(arm, column).ffill().loc[: self.tasks[arm]["time_s"].min()]
        return self._with_final_values(seeds, arm, column, "time_s")

    def _with_final_values(self, seeds, arm, column, x):
        """Append the last value of each seed, at the mean of their last `x`, if the seeds end at different ones."""
        final = self.probes[self.probes["arm"] == arm].groupby("seed").last()
        if final[x].nunique() > 1:
            seeds.loc[final[x].mean()] = final[column].to_numpy(float)
        return seeds

    def distance_over_time(self, arm):
        """Return the consensus distance. If all probes see 0 although the workers differ, the samples replace them.

        These scenarios then have a period of one interval, so each probe gets the mean of four intervals around it.
        """
        probed = self.over_time(arm, "consensus_distance")
        sampled = self.over_time(arm, "mean_consensus_distance")
        if probed.any(axis=None) or not sampled.any(axis=None):
            return probed

        means = probed.copy()
        lengths_s = np.diff(sampled.index, prepend=0)
        for probe in range(1, len(sampled)):
            window = slice(max(1, probe - 1), probe + 3)
            means.iloc[probe] = np.average(sampled.iloc[window], axis=0, weights=lengths_s[window])
        return means

    def over_count(self, arm, column, count):
        """Return the seeds at the counts of the one that gets least far, by linear interpolation."""
        curves = [self.rows("probes", arm, seed).groupby(count)[column].last() for seed in self.seeds]
        grid = min(curves, key=lambda curve: curve.index[-1]).index.to_numpy(float)
        interpolated = [np.interp(grid, curve.index.to_numpy(float), curve) for curve in curves]
        return self._with_final_values(pd.DataFrame(np.transpose(interpolated), grid), arm, column, count)

    def rate_between(self, arm, start_s, end_s):
        """Return the median steps per second in an interval, at whose ends the steps were counted."""
        rates = []
        for entry in (entry for entry in self.entries if entry["arm"] == arm):
            probed = self.rows("probes", arm, entry["seed"])[["time_s", "gradient_steps"]].to_numpy()
            steps = {round(time_s, 9): count for time_s, count in [*probed, *entry.get("steps_between_probes", [])]}
            rates.append((steps[round(end_s, 9)] - steps[round(start_s, 9)]) / (end_s - start_s))
        return np.median(rates)


def numbers_in(text):
    return re.findall(NUMBER, text)


def is_rounded_from(text, value):
    """Return whether a printed number is `value`, rounded to the digits that it shows. Three digits are enough."""
    mantissa, _, exponent = text.replace(",", "").partition("e")
    whole, _, decimals = mantissa.lstrip("-").partition(".")
    if not float(mantissa):
        return abs(value) < 0.5 * 10 ** -len(decimals) if decimals else value == 0

    last_digit = int(exponent or 0) - len(decimals) + (0 if decimals else max(0, len(whole) - 3))
    return abs(float(text.replace(",", "")) - value) <= 0.5 * 10**last_digit * (1 + 1e-9)


def assert_shows(text, expected):
    """Assert that `text` has exactly these numbers in this order, and contains the strings among them."""
    values = [value for value in expected if not isinstance(value, str)]
    words = [word for word in expected if isinstance(word, str)]
    numbers = numbers_in(text)
    assert len(numbers) == len(values), f"{text!r} should show {expected}"
    assert all(map(is_rounded_from, numbers, values)), f"{text!r} should show {expected}"
    assert all(word in text for word in words), f"{text!r} should show {expected}"
