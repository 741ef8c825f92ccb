"""Every output names the winner that is known by construction, by the same measure and with the same significance."""

import html
import io
import re
from typing import NamedTuple

import numpy as np
import pytest
from rich.console import Console

import gossim
from gossim.analysis.answer import compare_results
from gossim.analysis.text.screen import answer_sections
from gossim.cli.show_results import show_answer
from support.known_winners import AVERAGING_TIME, KINDS, TIME, run, variations, without_samples

pytestmark = pytest.mark.system


class Names(NamedTuple):
    """Patterns for a measure in sentences, in the screen's headings and in LaTeX, and the sign of better values."""

    words: str
    heading: str
    latex: str
    sign: int = 1


MEASURES = {
    TIME: Names("reache[sd]|time to", "time to (?:target|model)", "seconds to"),
    AVERAGING_TIME: Names("initial RMS error|averaging time", "averaging time", "mean squared"),
    "test_loss": Names("test loss", "test loss", "test loss"),
    "test_accuracy": Names("test accuracy", "test accuracy", "accur", -1),
    "mean_error": Names("error", ".*error", "mean squared"),
    "mean_consensus_distance": Names("distance", "distance mean", "distance, mean"),
    "steps_per_s": Names("gradient steps", "steps/s", "steps/s", -1),
    "useful_steps_per_s": Names("useful steps", "useful", "useful", -1),
}
VERDICT = r"(faster|slower|lower|higher) than|has the (lower|higher)"


def roles(text):
    return re.findall(r"good(?!put)|poor", text)


def number_in(cell):
    """Return the number at the start of a cell in plain text or in LaTeX, or NaN."""
    found = re.match(r"[ $≤]*(\d[\d.]*(?:e-?\d+)?)(?: ?\\times ?10\^\{(-?\d+))?", re.sub(r"\{,\}|,", "", cell))
    return float(found[1]) * 10.0 ** int(found[2] or 0) if found and " of " not in cell else np.nan


def winner(measure, good, poor):
    """Return the role with the better value. A missing value loses."""
    good, poor = np.nan_to_num(MEASURES[measure].sign * np.array([good, poor]), nan=np.inf, posinf=np.inf)
    if good == poor:
        return "tie"
    return "good" if good < poor else "poor"


class Audit:
    """The checks of one run. Each fails if its output makes no claim."""

    def __init__(self, results, measure, truth="good"):
        self.results = results
        self.measure = measure
        self.truth = truth
        self.names = MEASURES[measure]
        self.arms = list(results.scenario.arms)
        self.good = next(arm for arm in self.arms if "good" in arm)
        self.poor = next(arm for arm in self.arms if "poor" in arm)

        self.scores = compare_results(results).all_arms
        assert self.scores.measure == measure
        self.is_significant = self.scores.pair(self.good, self.poor).is_significant
        durations_s = results.summary()["time_s"]
        self.is_slower = measure == "test_loss" and durations_s[self.good] > 2 * durations_s[self.poor]

    def check_text_and_tables(self):
        self.check_headline(
            [line for part in answer_sections(compare_results(self.results), 80) for line in part.lines]
        )
        self.check_table()
        self.check_sentences(self.results.sentences())
        self.check_details()
        self.check_standings()
        self.check_speedups()
        self.check_values(self.results.summary()[self.measure])
        self.check_latex()

    def check_values(self, by_arm, measure=None):
        assert winner(measure or self.measure, by_arm[self.good], by_arm[self.poor]) == self.truth

    def check_headline(self, lines):
        line = next(line for line in lines if re.match("The arm |After ", line) and roles(line))
        assert re.search(self.names.words, line)
        if self.truth == "tie":
            assert re.search(r" (\d\S*)[a-z ]*, against \1 ", line)
        else:
            assert roles(line)[0] == "good"
        if "poor" in line and "misses it" not in line:
            assert bool(re.search(VERDICT, line)) == self.is_significant
        assert any(re.search(r"as long as| after \S+ s", line) for line in lines) == self.is_slower

    def check_table(self):
        frame = next(
            part.table
            for part in answer_sections(compare_results(self.results), 80)
            if part.table and part.table.headings[0] != "steps/s, all\nworkers before"
        ).frame()
        self.check_values(frame.filter(regex=f"^{self.names.heading}").iloc[:, 0].map(number_in))
        if self.is_slower:
            assert number_in(frame.loc[self.good, "time [s]"]) > 2 * number_in(frame.loc[self.poor, "time [s]"])

        if self.results.scenario.repeats < 3:
            assert not self.is_significant
            return
        cells = frame.filter(regex="^ ?vs ").iloc[:, 0]
        is_neutral = self.is_slower or self.measure == "mean_consensus_distance"
        win, loss = ("lower", "higher") if is_neutral else ("faster|better", "slower|worse")
        assert bool(re.search(win, cells[self.good]) or re.search(loss, cells[self.poor])) == self.is_significant
        assert not re.search(loss, cells[self.good])

    def check_sentences(self, lines):
        assert not any(re.search(r"than (that of )?other \(.* failed", line) for line in lines)
        if self.arms[0] == "other":  # the sentences compare the first arm with the others, and it never wins
            for arm in (self.good, self.poor):
                line = next(line for line in lines if arm in line and "other" in line)
                higher_wins = self.names.sign < 0 or "final test accuracy" in line  # after a missed target
                assert not re.search(f" (faster|{'higher' if higher_wins else 'lower'}) than", line)
            return

        paragraph = next(line for line in lines if self.good in line and self.poor in line)
        sentence = paragraph.split(". ")[0]
        assert re.search(self.names.words, sentence)
        assert ("as long as" in paragraph) == self.is_slower
        verdict = re.search(VERDICT, sentence)
        assert bool(verdict) == self.is_significant
        if verdict:
            values = (0, 1) if verdict[1] in ("faster", "lower") else (1, 0)
        elif "have the same" in sentence:
            values = (0, 0)
        else:
            medians = re.search(r"(\d\S*|none)(?: s)? and (\d[\d.,e-]*\d|\d|none)", sentence)
            values = map(number_in, medians.groups())
        assert winner(self.measure, **dict(zip(roles(sentence)[:2], values, strict=True))) == self.truth

    def check_details(self):
        console = Console(file=io.StringIO(), width=1000)
        show_answer(console, self.results, details=True)
        text = console.file.getvalue()
        assert not re.search(r"\b(nan|inf)\b", text)
        self.check_sentences(text.split("─")[-1].splitlines())

    def check_standings(self):
        of_first = self.results.standings()
        assert not (of_first["estimate"] == -np.inf).any() or of_first["diagnosis"].any()

        frame = self.results.standings(self.good)
        assert set(frame.loc[frame["diagnosis"].str.contains("failed"), "outcome"]) <= {"unresolved"}
        if self.truth == "good":
            assert frame.index.get_loc(self.good) < frame.index.get_loc(self.poor)

        # A target that decides nothing remains the measure of the standings, which then have no verdict.
        row = frame.loc[self.poor]
        if self.results.scenario.target and self.measure.startswith("test_"):
            assert (row["measure"], row["outcome"]) == (TIME, "unresolved")
        elif self.measure == AVERAGING_TIME:
            assert frame.equals(self.results.with_metric("mean_error").standings(self.good))
            self.check_values(frame["median"])
        else:
            assert (row["measure"], row["outcome"]) == (self.measure, "worse" if self.is_significant else "unresolved")
            self.check_values(frame["median"])

    def check_speedups(self):
        frame = self.results.speedups(self.good)[["speedup", "at_least", "at_most"]]
        assert set(frame.index) == (set(self.arms) - {self.good} if self.results.scenario.target else set())
        if self.measure == TIME:
            (ratio,) = frame.loc[self.poor].dropna()
            assert winner(TIME, 1, ratio) == self.truth
        else:
            assert frame.isna().all(axis=None)

    def check_latex(self):
        headings, *rows = (line.split(" & ") for line in self.results.to_latex().splitlines() if " & " in line)
        column = next(place for place, heading in enumerate(headings) if heading.startswith(self.names.latex))
        self.check_values({arm: number_in(row[column]) for arm, row in zip(self.arms, rows, strict=True)})

    def check_report(self, path):
        self.results.report(path)
        section = path.read_text(encoding="utf-8").split('aria-labelledby="answer-name">')[1].split("</section>")[0]
        self.check_headline(html.unescape(re.sub("<[^>]+>", "\n", section)).splitlines())

    def check_overview(self):
        part = next(part for part in self.results.plot("overview").subfigs if "Timeline" not in part.get_suptitle())
        drawn = self.results.scenario.target.measure if self.measure == TIME else self.measure
        drawn = "mean_error" if drawn == AVERAGING_TIME else drawn
        assert re.search(MEASURES[drawn].words, part.axes[0].get_ylabel())

        (legend,) = part.legends
        curves = {str(line.get_color()): line.get_ydata() for line in part.axes[0].lines if len(line.get_ydata()) > 2}
        colours = {
            text.get_text(): str(line.get_color()) for line, text in zip(legend.get_lines(), legend.texts, strict=True)
        }
        self.check_values({arm: np.nanmean(curves[colours[arm]][-4:]) for arm in (self.good, self.poor)}, drawn)


@pytest.mark.sample(
    "accuracy_missed-reordered",
    "quadratic-failed",
    "quadratic-lossless_first",
    "met_at_start-steps",
    "noise-steps",
    "timing-steps",
    "restart-steps",
)
@pytest.mark.parametrize(
    ("name", "edit"), [(name, edit) for name in KINDS for edit in variations(name) if edit != "varied"]
)
def test_the_outputs_of_a_run_agree(name, edit):
    kind = KINDS[name]
    audit = Audit(run(kind, variations(name)[edit]), kind.measure, "tie" if edit == "twin" else "good")
    audit.check_text_and_tables()
    if edit in ("plain", "reordered", "renamed", "scaled"):
        assert audit.is_significant


@pytest.mark.sample("equal_work")
@pytest.mark.parametrize("name", KINDS)
def test_a_stored_run_its_report_and_its_overview_agree(name, tmp_path):
    run(KINDS[name], variations(name)["plain"], out=tmp_path / "run")
    audit = Audit(gossim.Results.open(tmp_path / "run"), KINDS[name].measure)
    assert audit.is_slower == (name == "equal_work")
    audit.check_text_and_tables()
    audit.check_report(tmp_path / "report.html")
    audit.check_overview()


@pytest.mark.sample("accuracy_missed", "met_at_start", "equal_work", "quadratic")
@pytest.mark.parametrize("name", KINDS)
def test_a_varied_run_and_a_sweep_agree(name):
    kind = KINDS[name]
    scenario = variations(name)["varied"] | {"repeats": 3}
    if not kind.gradients:
        scenario |= {"problem": "none", "target": None, "network": scenario["network"] | {"message_bytes": 40}}
    varied = run(kind, scenario)
    sweep = gossim.sweep(scenario, scenario.pop("vary"), jobs=1, quiet=True)
    (headline, _, table, *_), (swept_headline, _, swept_table) = (
        answer_sections(compare_results(each), 200) for each in (varied, sweep)
    )
    assert headline == swept_headline
    assert table.table[1:] == swept_table.table[1:]

    names = MEASURES[kind.measure]
    claims = [line for line in headline.lines if roles(line)]
    assert re.search("as fast|" + names.words, claims[0])
    assert all(roles(line)[0] == "good" for line in claims)
    assert ("as long as" in claims[0]) == (name == "equal_work")

    # Each block has the winner, and the significance that the sentences give to its value.
    frame = table.table.frame()
    values = frame.filter(regex=f"^{names.heading}").iloc[:, 0].map(number_in).to_numpy()
    assert list(frame["arm"]) == 2 * ["good", "poor"]
    assert winner(kind.measure, *values[:2]) == winner(kind.measure, *values[2:]) == "good"
    in_table = [not cell.startswith("n.s.") for cell in frame.filter(regex="^ ?vs ").iloc[::2, 0]]
    paragraphs = [line for line in varied.sentences() if {"good", "poor"} <= set(roles(line.split(". ")[0]))]
    assert [bool(re.search(VERDICT, line.split(". ")[0])) for line in paragraphs[:2]] == in_table


WITH_LOSS = [name for name, kind in KINDS.items() if kind.gradients and name != "noise"]


@pytest.mark.sample("quadratic_missed")
@pytest.mark.parametrize("name", WITH_LOSS)
def test_tuning_agrees(name):
    kind = KINDS[name]
    key, good, poor = kind.knob
    key = f"arms.one.{key}" if key.startswith("algorithm") else key
    scenario = variations(name)["plain"] | {"arms": {"one": {"algorithm": kind.algorithm}}, "repeats": 1}
    assert gossim.tune(scenario, {key: [poor, good]}, seeds=1, quiet=True).chosen["one"][key] == good


@pytest.mark.sample("equal_work")
@pytest.mark.parametrize("name", [name for name in KINDS if name not in ("noise", "average")])
def test_the_controls_are_compared_with_the_better_arm(name, short_searches, short_samples):
    results = run(KINDS[name], variations(name)["plain"] | {"repeats": 1}, controls=True)
    text = " ".join(str(results).split())
    assert roles(text)[0] == "good"
    assert ("as long as" in text) == (name == "equal_work")


@pytest.mark.parametrize("name", ["noise", "average"])
def test_the_controls_name_a_model_that_they_cannot_train(name, short_samples):
    with pytest.raises(gossim.InputError, match=f"problem.model.*{name}"):
        run(KINDS[name], variations(name)["plain"], controls=True)


def test_final_distances_give_no_verdict():
    scenario = variations("noise")["plain"]
    scenario["arms"]["poor"] = {"algorithm": {"name": "local_sgd", "period": 23}}  # it averages just before the end
    results = without_samples(run(KINDS["noise"], scenario))
    assert not re.search(f"{VERDICT}|better|worse", " ".join([str(results), *results.sentences()]))
    assert "These are final distances" in str(results)
    assert results.standings().empty
