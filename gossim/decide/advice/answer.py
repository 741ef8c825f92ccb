"""The advice for a cluster, as numbers, sentences, tables and files."""

from __future__ import annotations

from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pandas as pd

from ...analysis.shown_table import ShownTable
from ...analysis.significance import median
from ...deprecated import warn_deprecated
from ...files.atomic import write_text
from ...results import Results
from .candidates import Change
from .inputs.request import ADVICE_FILE, REPORT_FILE
from .inputs.summary import InputSummary
from .outcome import Outcome
from .sentences import after_training, by_step_times, change, left_out, too_few_failures
from .tables import step_table, training_table


@dataclass(repr=False)
class Answer:
    """The advice for a cluster. `print` shows it as the command does.

    Attributes:
        outcome: What decides: times to a model if the user's own model was trained, and otherwise step times.
        what_if: The same for the changed cluster, if `what_if` was given.
        with_16_bits: The same with 16-bit messages for all candidates, if those would save time.
        stand_in: The training of a stand-in model, if there was one.
        stand_in_what_if: The same on the changed cluster.
        understood: The record of how the input was read.
        assumed: The assumptions and warnings, as sentences.
        temporary_directory: The directory of the results without `out`. It is deleted with the answer.
    """

    outcome: Outcome
    what_if: Outcome | None = None
    with_16_bits: Outcome | None = None
    stand_in: Outcome | None = None
    stand_in_what_if: Outcome | None = None
    understood: InputSummary = field(default_factory=InputSummary)
    assumed: list[str] = field(default_factory=list)
    temporary_directory: Any = None

    @property
    def results(self) -> Results:
        """The recorded tables of the folder `run`: the training if there was any, or else the timing-only runs."""
        return (self.stand_in or self.outcome).results

    @property
    def reference(self) -> str:
        """The arm of the best synchronous candidate."""
        return self.outcome.reference

    @property
    def choice(self) -> str | None:
        """The arm to use or, without training the user's model, to try first. None if none reaches the target."""
        return self.outcome.choice

    @property
    def winner(self) -> str | None:
        """The arm that trains the user's own model clearly sooner than the baseline, or None."""
        outcome = self.outcome
        choice = self.choice
        if outcome.is_trained and choice and outcome.is_faster(choice, outcome.baseline):
            return choice
        return None

    @property
    def left_out(self) -> list[str]:
        """The costs that the numbers do not include."""
        return left_out(self.outcome, self.with_16_bits is not None)

    @property
    def now(self) -> Outcome:
        """Deprecated alias of `outcome`."""
        warn_deprecated("Answer.now")
        return self.outcome

    @property
    def half(self) -> Outcome | None:
        """Deprecated alias of `with_16_bits`."""
        warn_deprecated("Answer.half")
        return self.with_16_bits

    @property
    def keep(self) -> Any:
        """Deprecated alias of `temporary_directory`."""
        warn_deprecated("Answer.keep")
        return self.temporary_directory

    def frame(self) -> pd.DataFrame:
        """Return the numbers that decide, as medians over seeds, with one row per arm.

        `time_s`, `cost` and `energy_kwh` are for one step of the whole cluster or, if the user's own model was trained,
        to a model at the target. `break_even` is the time of the best synchronous candidate over that of the arm.
        """
        outcome = self.outcome
        others = {"time_16_bit_s": self.with_16_bits, "time_what_if_s": self.what_if, "time_stand_in_s": self.stand_in}
        not_synchronous = [arm for arm in outcome.order if arm not in outcome.synchronous]
        rows = {}
        for arm in outcome.synchronous + not_synchronous:
            row = {"label": outcome.label(arm), "synchronous": outcome.candidates[arm].change == Change.NONE}
            for key, spent in outcome.spent.items():
                row[key] = median(spent[arm])
            if outcome.is_trained:
                row["learning_rate"] = outcome.rates[arm]
            else:
                row["break_even"] = outcome.break_even(arm)
            row["staleness_s"] = outcome.staleness_s(arm)
            for key, other in others.items():
                if other and arm in other.times:
                    row[key] = other.time_s(arm)
            rows[arm] = row
        return pd.DataFrame.from_dict(rows, orient="index").rename_axis("arm")

    def sentences(self) -> list[str]:
        """Return the conclusions, the effects of 16-bit messages and of `what_if`, and their caveats."""
        if self.outcome.is_trained:
            sentences = after_training(self.outcome, self.with_16_bits)
        else:
            sentences = by_step_times(self.outcome, self.with_16_bits, self.stand_in)
        caveats = [too_few_failures(self.outcome)]
        if self.what_if:
            sentences.append(change(self.outcome, self.what_if))
            caveats.append(too_few_failures(self.what_if))
        sentences += filter(None, caveats)
        return list(dict.fromkeys(sentences))

    def tables(self) -> list[ShownTable]:
        """Return the table of the training, if there was any, and that of the step times, if those decide."""
        if self.outcome.is_trained:
            return [training_table(self.outcome, self.what_if, self.with_16_bits)]
        tables = []
        if self.stand_in:
            tables.append(training_table(self.stand_in, self.stand_in_what_if, is_stand_in=True))
        tables.append(step_table(self.outcome, self.what_if, self.with_16_bits))
        return tables

    def text(self) -> str:
        """Return the assumptions, the costs that are left out, and the sentences."""
        lists = {"Assumptions:": self.assumed, "Costs that are left out:": self.left_out}
        blocks = ["\n".join([title, *(f"- {line}" for line in lines)]) for title, lines in lists.items()]
        return "\n\n".join([*blocks, "\n".join(self.sentences())]) + "\n"

    def write(self, out: Path) -> None:
        """Write the advice as an HTML report, and then as text, which marks it as complete."""
        from .page import write_page

        write_page(self, out / REPORT_FILE)
        write_text(out / ADVICE_FILE, str(self), lasting=True)

    def __str__(self) -> str:
        read = [self.understood.text()] if self.understood.files or self.understood.facts else []
        tables = [f"{table.frame().to_string()}\n{table.caption}" for table in self.tables()]
        return "\n\n".join([*read, *tables, self.text()])

    def __repr__(self) -> str:
        return "\n".join(self.sentences())
