"""Format the advice as sentences, a table and HTML."""

from __future__ import annotations

import html
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from ..analysis.shown_table import ShownTable
from ..results import Results
from ..scenario.derived import message_bytes, parameter_bytes
from .candidates import BASELINE
from .standings import BySeed, Estimate, estimate, format_3_digits, ranks, ratio


class Outcome(NamedTuple):
    """The results of all candidates on one cluster.

    Attributes:
        results: The recorded tables.
        spent: Time, cost and energy by column name: to reach the target or, if timing-only, for one step per worker.
        rates: The tuned learning rates by arm; empty for a timing-only simulation.
    """

    results: Results
    spent: dict[str, BySeed]
    rates: dict[str, float]

    @property
    def times(self) -> BySeed:
        return self.spent["time_s"]


class Answer(NamedTuple):
    """The advice for a cluster.

    Attributes:
        labels: A readable description of each arm.
        assumed: The assumptions and warnings, as sentences.
        now: The outcome for the cluster as it was described.
        what_if: The outcome for the changed cluster, if `--what-if` was given.
    """

    labels: dict[str, str]
    assumed: list[str]
    now: Outcome
    what_if: Outcome | None = None

    def sentences(self) -> list[str]:
        """Return the recommendation, the effect of `--what-if`, and a caveat if runs finished before any failure."""
        first = self._sentence(self.now)
        sentences = [f"{first[0].upper()}{first[1:]}."]
        if self.what_if:
            old, new = (next(iter(ranks(outcome.times)), None) for outcome in (self.now, self.what_if))
            sentences.append(f"With the change, {self._sentence(self.what_if)}.")
            if old and new:
                change = ratio(self.what_if.times[new], self.now.times[old])
                caveat = ", which is not significant" if change.low <= 1 <= change.high else ""
                sentences[-1] += f" The best time changes by {_percent(change)}{caveat}."
        for results in (
            outcome.results for outcome in (self.now, self.what_if) if outcome and outcome.results.scenario.faults
        ):
            if without_failure := (results.activities.groupby("seed")["down_s"].sum() == 0).sum():
                sentences.append(
                    f"The effect of failures is understated: {without_failure} of {results.scenario.repeats} seeds "
                    "finished before the first failure. Without --model, --set until.gradient_steps=… makes the runs "
                    "longer."
                )
        return list(dict.fromkeys(sentences))

    def _sentence(self, outcome: Outcome) -> str:
        times, ranked = outcome.times, ranks(outcome.times)
        if not ranked:
            return "no algorithm reaches the target in every seed"
        best, *tied = [arm for arm, rank in ranked.items() if rank == 1]
        gain = ratio(times[BASELINE], times[best]) if BASELINE in ranked else None
        if not outcome.rates:
            return self._timing_only_sentence(times, best, gain)
        result = f"reaches the target in {_duration(estimate(times[best]).mean)}"
        if "cost" in outcome.spent:
            amount = format_3_digits(estimate(outcome.spent["cost"][best]).mean)
            result += f" for {amount} {outcome.results.scenario.currency}".rstrip()
        if gain and gain.low > 1:
            result += f", {gain.mean:.{1 + (gain.mean < 1.1)}f} times as fast as all-reduce"
        arm = outcome.results.scenario.arms[BASELINE]
        prefix = (
            f"with the stand-in {arm.problem.model.name}, "
            if arm.problem and message_bytes(arm) != parameter_bytes(arm)
            else ""
        )
        if not tied:
            return f"{prefix}{self.labels[best]} is the fastest: it {result}"
        others = " and ".join(self.labels[arm] for arm in tied) if len(tied) < 3 else f"{len(tied)} others"
        sentence = f"{prefix}it is a tie: {self.labels[best]} {result}, but {others} may be as fast"
        if costs := outcome.spent.get("cost"):
            cheapest = min(tied, key=lambda arm: estimate(costs[arm]).mean)
            if (share := ratio(costs[cheapest], costs[best])).high < 1:
                sentence += f", and {self.labels[cheapest]} costs {1 - share.mean:.0%} less"
        return sentence

    def _timing_only_sentence(self, times: BySeed, best: str, gain: Estimate | None) -> str:
        step = f"a step takes {_duration(estimate(times[BASELINE]).mean)} under all-reduce"
        if not gain or gain.low <= 1:
            return f"{step}, and no other algorithm is significantly faster"
        fastest = f"{_duration(estimate(times[best]).mean)} under {self.labels[best]}"
        break_even = format_3_digits(gain.mean)
        return f"{step} and {fastest}, which pays off if it needs fewer than {break_even} times as many steps"

    def table(self) -> ShownTable:
        """Return a table with one row per algorithm, in the order of their ranks."""
        now, ranked, scenario = self.now, ranks(self.now.times), self.now.results.scenario
        units = {
            "time_s": "time [s]",
            "cost": f"cost [{scenario.currency}]".removesuffix(" []"),
            "energy_kwh": "energy [kWh]",
        }
        headings = [
            "rank",
            *(units[key] for key in now.spent),
            "learning\nrate" if now.rates else "break-even\nsteps [×]",
        ]
        rows = []
        for arm in dict.fromkeys([*ranked, *now.times]):
            last = f"{now.rates[arm]:g}" if now.rates else str(ratio(now.times[BASELINE], now.times[arm]))
            cells = [str(ranked.get(arm, "–")), *(_cell(spent[arm]) for spent in now.spent.values()), last]
            for key, spent in now.spent.items() if self.what_if else ():
                cells.append(_change(self.what_if and self.what_if.spent.get(key), spent, arm))
            rows.append((f"{arm}\n{self.labels[arm]}", [cell.replace(" (", "\n(") for cell in cells]))
        headings += [f"what if:\n{units[key].split()[0]}" for key in now.spent if self.what_if]
        measure = f"to {scenario.target.words}" if scenario.target else "for one step per worker"
        caption = (
            f"{measure}; geometric means over {scenario.repeats} seeds, with 95% confidence intervals; "
            "equal ranks are ties"
        )
        return ShownTable(caption, headings, rows)

    def html(self) -> str:
        """Return the advice as the first section of the HTML report."""
        from ..report.page import html_table

        paragraphs = "".join(f"<p><strong>{html.escape(sentence)}</strong></p>" for sentence in self.sentences())
        assumed = "".join(f"<li>{html.escape(sentence)}</li>" for sentence in self.assumed)
        table = f'<div class="wide" tabindex="0" role="region" aria-label="Advice">{html_table(self.table())}</div>'
        return f"<section><h2>Advice</h2>{paragraphs}{table}<h3>Assumptions</h3><ul>{assumed}</ul></section>"


def _cell(values: Sequence[float]) -> str:
    reached = int(np.isfinite(values).sum())
    return str(estimate(values)) if reached == len(values) else f"reached in\n{reached} of {len(values)}"


def _change(after: BySeed | None, before: BySeed, arm: str) -> str:
    if after is None:
        return "–"
    return (
        _percent(ratio(after[arm], before[arm])) if np.isfinite([after[arm], before[arm]]).all() else _cell(after[arm])
    )


def _percent(change: Estimate) -> str:
    mean, low, high = (f"{100 * (factor - 1):+z.0f}" for factor in change)
    return f"{mean}%" + (f" ({low} to {high})" if low != high else "")


def _duration(seconds: float) -> str:
    size, unit = (3600, "hours") if seconds >= 7200 else (60, "minutes") if seconds >= 300 else (1, "s")
    return f"{format_3_digits(seconds / size)} {unit}"
