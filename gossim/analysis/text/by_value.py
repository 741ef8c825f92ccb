"""The answer of a sweep. A varied run gets the same, and in addition what only its probes show."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cache

from ...formatting import counted, joined_names, listed
from ...scenario.overrides import split_path
from ..comparisons.blocks import arms_by_key, blocks_of
from ..comparisons.coarse_probes import coarse_probes
from ..comparisons.pair import Pair
from ..comparisons.sweeps import main_measure
from ..comparisons.varied import VariedRun
from ..measures.durations import UNEQUAL
from ..measures.records import SweepData
from . import remarks
from .causes import describe_shares
from .converged import SET_A_TARGET, wrong_values
from .equal_work import OMITTED_AVERAGE, about_equal_time, omitted_averages
from .notes import notes
from .scores import Row, RunScores, Scores, conditions_in_words, rows_of
from .sentences import further_sentences, why_untimed
from .trend import MAX_SENTENCES, Step, followed_pairs, headline
from .value_table import ValueTable, value_table


class ValueAnswer:
    """The parts of the answer of a sweep, or of a varied `run`.

    Attributes:
        blocks: The scores of each block. All have the same measure.
        steps: Each block with the pair that the headline follows.
    """

    def __init__(self, results: SweepData, run: VariedRun | None = None):
        self.results = results
        self.run = run
        measure = main_measure(results)
        self._sources = {}
        for block in blocks_of(results):
            self._sources[Scores(block.tasks, measure, block.entrants, block.conditions)] = block
        self.blocks = list(self._sources)
        self.steps = followed_pairs(self.blocks)
        self._run_scores = cache(self._scores_in_run)

    def headline(self) -> list[str]:
        if not any(math.isfinite(row.median(row.scores.measure)) for row in rows_of(self.blocks)):
            return ["No arm has a usable result."]
        premises = [] if self.blocks[0].is_timed else self._by_value(lambda step: why_untimed(step.scores.comparison))
        lines = [*premises, *headline(self.blocks, self.steps), *self._by_value(lambda step: wrong_values(step.scores))]

        converged = sum(len(scores.comparison.converged(scores.measure)) for scores in self.blocks)
        return [*lines, SET_A_TARGET] if converged > 1 else lines

    def remarks(self, errors_follow: bool = False) -> Iterator[str]:
        """Yield what may undermine or explain the headline. With `errors_follow`, errors are not quoted."""
        yield from self._unfinished()
        yield from remarks.too_few_seeds(self.blocks)
        yield from self._coarse_probes()
        if self.run:
            yield from self._of_run(lambda scores, pair: about_equal_time(scores.comparison, pair, scores.quoted))
            yield from self._of_run(remarks.worse_own_models)
            yield from self._of_run(remarks.slow_single)
        yield from self._omitted_averages()

        yield from self._of_pairs(_better_third)
        yield from self._of_pairs(remarks.first_to_end)
        yield from self._of_pairs(remarks.unequal_probes)
        yield from self._of_pairs(lambda scores, pair: remarks.silence(scores, *sorted(pair.names)))
        yield from self._differences()
        yield from self._by_value(lambda step: remarks.pooled_data(step.scores))
        yield from self._by_value(lambda step: remarks.unconfirmed(step.scores))

        if (idlest := remarks.most_idle(self.blocks)) and idlest.conduct.time_shares:
            yield self._with_conditions(
                f"{_name(idlest)} spends {describe_shares(idlest.conduct.time_shares)}.", [idlest.scores]
            )
        yield from self._diagnosis(errors_follow)
        if self.run:
            yield from further_sentences(self.run.comparison)

    def warnings(self) -> list[str]:
        """Return the remarks that also concern a script that reads only the table of a sweep."""
        if not self.blocks:
            return []
        return [*self._coarse_probes(), *self._unaffected_arms(), *self._omitted_averages(), *self._diagnosis(False)]

    def _diagnosis(self, errors_follow: bool) -> Iterator[str]:
        """Yield each kind of finding once, and the first error of the points that could not start."""
        for kind, (first, *others) in remarks.rows_by_finding(self.blocks).items():
            by_arm: dict[str, list[Scores]] = {}
            for row in others:
                by_arm.setdefault(_name(row), []).append(row.scores)
            names = [self._with_conditions(name, blocks) for name, blocks in by_arm.items()]
            yield remarks.diagnosis(kind, first, first.full_name, joined_names(names), errors_follow)

        unstarted = [error for name, error in self.results.errors.items() if name not in self.results.conduct]
        if unstarted and not errors_follow:
            yield f"{counted(len(unstarted), 'point')} could not start: {unstarted[0]}"

    def table(self, width: int) -> ValueTable:
        return value_table(self.results.sweep, self.steps, width)

    def notes(self, table: ValueTable) -> Iterator[str]:
        if self.run:
            time_words = self.run.comparison.results.time_words
        else:
            time_words = "steps" if self.results.sweep.time_unit == "steps" else "simulated time"
        yield " ".join(filter(None, [table.note, *self._unaffected_arms()]))
        yield from notes(self.blocks, table.columns, time_words)

    def pair_in_run(self, arms: Iterable[str]) -> list[str]:
        """Return the headline's two variants, at the varied conditions that have the most of some variants."""
        assert self.run is not None
        wanted = set(arms)
        variants = {step: self.run.variants_in(self._sources[step.scores]) for step in self.steps if step.pair}
        best = max(variants, key=lambda step: len(wanted.intersection(variants[step].values())), default=None)
        return [variants[best][name] for name in best.pair.names] if best and best.pair else []

    def _unfinished(self) -> Iterator[str]:
        sweep = self.results.sweep
        tasks = len(sweep.scenario.arms) * sweep.scenario.repeats
        finished = (self.results.table.groupby(list(sweep.keys), dropna=False).size() == tasks).sum()
        if finished < len(sweep.points):
            yield f"Tasks are missing at {len(sweep.points) - finished:,} of {counted(len(sweep.points), 'point')}."

    def _coarse_probes(self) -> Iterator[str]:
        """Warn of the probes at the fastest value that needs it, whose settings serve all."""
        timed = [scores for scores in self.blocks if scores.is_timed and scores.order]
        timed.sort(key=lambda scores: scores.median(scores.order[0], scores.measure))
        if warning := next(filter(None, (coarse_probes(each.scenario, each.runs, each.order) for each in timed)), None):
            yield warning

    def _omitted_averages(self) -> Iterator[str]:
        if self.blocks[0].is_timed:
            return
        if self.run:
            yield from self._of_run(_omitted_averages)
        elif arms := [_name(row) for row in rows_of(self.blocks) if row.conduct.has_long_average]:
            yield f"{OMITTED_AVERAGE}, which would add over {UNEQUAL - 1:.0%} to some of those of {listed(arms)}."

    def _differences(self) -> Iterable[str]:
        """Name the settings in which the headline's arms differ. They are the same at all values, so one suffices."""
        paths = [split_path(key, self.results.scenario.arms) for key in self.results.sweep.keys]
        varied = [path[2:] if path[0] == "arms" else path for path in paths]
        by_arms: dict[frozenset[str], Iterable[str]] = {}
        for scores, pair in self.steps:
            if pair:
                by_arms.setdefault(
                    frozenset(map(scores.quoted, pair.names)), remarks.settings_that_differ(scores, pair, varied)
                )
        return dict.fromkeys(sentence for sentences in by_arms.values() for sentence in sentences)

    def _unaffected_arms(self) -> Iterator[str]:
        """Name the arms that a shared condition does not change, because they stand beside its values."""
        sweep = self.results.sweep
        for key, affected in arms_by_key(sweep).items():
            is_condition = key in self.blocks[0].conditions and not key.startswith("arms.")
            if is_condition and affected and (others := [arm for arm in sweep.scenario.arms if arm not in affected]):
                yield f"The values of {key} do not apply to {listed(others)}: an arm keeps its own setting."

    def _by_value(self, describe: Callable[[Step], Iterable[str]]) -> list[str]:
        """Return the distinct remarks on all blocks, each with the conditions under which it holds."""
        blocks_by_remark: dict[str, list[Scores]] = {}
        for step in self.steps:
            if remark := " ".join(describe(step)):
                blocks_by_remark.setdefault(remark, []).append(step.scores)

        found = list(blocks_by_remark.items())
        sentences = [self._with_conditions(remark, blocks) for remark, blocks in found[:MAX_SENTENCES]]
        if others := [scores for _, blocks in found[MAX_SENTENCES:] for scores in blocks]:
            sentences.append(f"Similar remarks apply with {conditions_in_words(others)}.")
        return sentences

    def _of_pairs(self, describe: Callable[[Scores, Pair], Iterable[str]]) -> list[str]:
        return self._by_value(lambda step: describe(step.scores, step.pair) if step.pair else ())

    def _of_run(self, describe: Callable[[RunScores, Pair], Iterable[str]]) -> list[str]:
        """Like `_of_pairs`, for remarks that need the probes or the manifest of a varied run."""

        def describe_in_run(scores: Scores, pair: Pair) -> Iterable[str]:
            run_scores, variants = self._run_scores(scores)
            in_run = run_scores.pair(*(variants[name] for name in pair.names))
            return describe(run_scores, in_run) if in_run and math.isfinite(in_run.winner_median) else ()

        return self._of_pairs(describe_in_run)

    def _scores_in_run(self, scores: Scores) -> tuple[RunScores, dict[str, str]]:
        assert self.run is not None
        block = self._sources[scores]
        variants = self.run.variants_in(block)
        entrants = {variants[name]: entrant for name, entrant in block.entrants.items()}
        return RunScores(self.run.comparison_in(block), scores.measure, entrants), variants

    def _with_conditions(self, text: str, blocks: Sequence[Scores]) -> str:
        """Add to a sentence or a name the conditions of some blocks, unless these are all."""
        if len(blocks) == len(self.blocks):
            return text
        where = conditions_in_words(blocks)
        return f"{text[:-1]} (with {where})." if text.endswith(".") else f"{text} with {where}"


def _name(row: Row) -> str:
    return row.scores.quoted(row.name)


def _better_third(scores: Scores, pair: Pair) -> Iterator[str]:
    if (best := scores.better_third(pair)) and math.isfinite(scores.median(best, scores.measure)):
        yield f"Another arm has the best median: {scores.quoted(best)}."


def _omitted_averages(scores: RunScores, _: Pair) -> Iterable[str]:
    if not scores.has_unequal_durations:
        return ()
    return omitted_averages(scores.comparison, scores.order, scores.final, scores.quoted)
