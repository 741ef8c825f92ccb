"""Each number in a table or a sentence of a run equals a formula. A number without a formula fails the test."""

import html
import math
import re
import statistics

import pytest

import gossim
from support.lopsided import CONVEX
from support.recomputed import NUMBER, Stored, assert_shows, numbers_in
from support.reports import data_of

BASELINE = "sync"


def time_cell(run, arm):
    if run.median(arm, "time_to_model_s") == math.inf:
        return ["missed", run.misses(arm), len(run.seeds)]
    return [run.median(arm, "time_to_model_s")]


def rounded_down(bound):
    return math.floor(100 * bound) / 100


def speed_cell(run, arm):
    if arm == BASELINE:
        return ["baseline"]
    if run.misses(arm):
        return ["≥", rounded_down(run.speedup(BASELINE, arm)), "slower"]
    return [run.speedup(arm, BASELINE), "faster", *run.speedup_interval(arm, BASELINE)]


def difference_cell(run, arm):
    if arm == BASELINE:
        return ["baseline"]
    low, high = run.difference_interval(arm, BASELINE)
    return ["n.s." if low < 0 < high else "higher", low, high]


def median(column, scale=1):
    def cell(run, arm):
        value = scale * run.median(arm, column)
        return ["–"] if math.isnan(value) else [value]

    return cell


def mean(column, scale=1):
    def cell(run, arm):
        values = scale * run.tasks[arm][column]
        if values.isna().any():
            return [values.count(), len(values), "reached"]
        return [values.mean(), values.sem()]

    return cell


def last_probe_s(run, time_s):
    return run.by_seed(BASELINE, "gradient_steps").loc[:time_s].index[-1]


def distance_before(edge):
    return lambda run, arm: [run.by_seed(arm, "consensus_distance").loc[: run.outages[0][edge]].iloc[-1].median()]


def recovery_cell(run, arm):
    """The samples are not stored, so the times of the tasks come from the manifest."""
    stored = [entry["recoveries"][0] for entry in run.entries if entry["arm"] == arm]
    if 2 * stored.count("not disturbed") >= len(stored):
        return ["no extra drift"]
    time_s = statistics.median({"not disturbed": 0, "missed": math.inf}.get(each, each) for each in stored)
    return [time_s] if time_s < math.inf else [">", run.tasks[arm]["time_s"].min() - run.outages[0][1]]


MEDIANS = {
    "time to target": time_cell,
    "time to model": time_cell,
    "vs sync (95% CI)": speed_cell,
    "vs sync (difference, 95% CI)": difference_cell,
    "suboptimality": median("suboptimality"),
    "time [s]": median("time_s"),
    "test loss": median("test_loss"),
    "test rmse": median("test_rmse"),
    "own models": median("own_loss"),
    "distance mean": median("mean_consensus_distance"),
    "final": median("consensus_distance"),
    "Σα": median("alpha_sum"),
    "sent [kB]": median("bytes_sent", 1e-3),
    "acc. [%]": median("test_accuracy", 100),
    "steps/s, all workers before": lambda run, arm: [run.rate_between(arm, 0, run.outages[0][0])],
    "during": lambda run, arm: [run.rate_between(arm, *run.outages[0])],
    "consensus distance at 1.87 s": distance_before(0),
    "at 3.23 s": distance_before(1),
    "recovery time": recovery_cell,
}
"""What each column of the answer shows for an arm."""

MEANS = {
    "time [s]": mean("time_s"),
    "gradient steps": mean("gradient_steps"),
    "sent [kB]": mean("bytes_sent", 1e-3),
    "train loss": mean("train_loss"),
    "test loss": mean("test_loss"),
    "test rmse": mean("test_rmse"),
    "subopti- mality": mean("suboptimality"),
    "accuracy [%]": mean("test_accuracy", 100),
    "consensus distance": mean("consensus_distance"),
    "distance, mean of run": mean("mean_consensus_distance"),
    "seconds to test loss 1.5": mean("time_to_target_s"),
}
"""The same for the report's table of means."""


def time_spent(run, arm, text):
    shares = 100 * run.time_shares(arm, "seed").median().rename({"sending": "in all-reduce"})
    shown = shares[shares >= 1].sort_values(ascending=False)
    assert re.findall("|".join(shares.index), text) == list(shown.index)
    return list(shown)


def speedup_sentence(run, arm, other, text):
    seeds = len(run.seeds)
    times_s = [run.median(name, "time_to_model_s") for name in (arm, other)]
    every_s = run.scenario["probe"]["every_s"]
    if times_s[1] == math.inf:
        reached = [seeds - run.misses(other), seeds, run.tasks[other]["time_s"].min()]
        return [run.target, "at least", rounded_down(run.speedup(arm, other)), seeds, times_s[0], *reached, every_s]
    return [run.target, run.speedup(arm, other), 95, *run.speedup_interval(arm, other), seeds, *times_s, every_s]


def difference_sentence(run, arm, other, text):
    losses = [run.median(name, run.loss) for name in (arm, other)]
    return [losses[0] - losses[1], 95, *run.difference_interval(arm, other), len(run.seeds), *losses]


def equal_work_headline(run, arm, other, text):
    losses = [run.median(name, run.loss) for name in (arm, other)]
    assert losses == sorted(losses)
    return [run.scenario["until"]["steps"], *losses, run.median(arm, "time_s") / run.median(other, "time_s")]


def durations(run, arm, other, text):
    own_s, other_s = (run.median(name, "time_s") for name in (arm, other))
    return [own_s / other_s, own_s, other_s]


def at_the_earlier_end(run, arm, other, text):
    end_s = run.median(arm, "time_s")
    later = run.by_seed(other, run.loss).loc[end_s:].dropna()
    return [end_s, run.median(arm, run.loss), later.iloc[0].median()]


def lost_weight(run, arm, other, text):
    tasks = run.tasks[arm]
    lost = tasks[tasks["alpha_lost"] > 0]
    count = [len(lost), len(tasks)] if len(lost) < len(tasks) else []
    return [1, run.median(arm, "alpha_sum"), "(median)", *count]


def kept_weight(run, arm, other, text):
    error = (run.probes["alpha_sum"] - 1).abs().max()
    assert error < 1e-12
    return [1]


def wrong_weight(run, arm, other, text):
    errors = (run.by_seed(arm, "alpha_sum") + run.by_seed(arm, "alpha_lost") - 1).abs().max()
    assert (errors > 1e-9).all()
    return [1, errors.iloc[0], run.seeds[0]]


def animation_caption(run, arm, other, text):
    return [*time_spent(run, arm, text), float(f"{run.tasks[arm]['steps_per_s'][0]:.2g}")]


CLAUSES = {
    "The arm @ reaches .*? faster than @": lambda run, arm, other, text: [
        run.target,
        run.median(arm, "time_to_model_s"),
        run.speedup(arm, other),
    ],
    r"@ reaches .*? faster than @ \(.*?\)": speedup_sentence,
    r"The final \w+ of @ is # higher than that of @ \(.*?\)": difference_sentence,
    "After # steps per worker, @ has the lower .*? as long as @": equal_work_headline,
    r"@ takes #× as long as @ \(.*?\)": durations,
    "At # s, @ had #, and @ #": at_the_earlier_end,
    "processes #× as many samples": lambda run, arm, other, text: [run.steps_per_s(arm) / run.steps_per_s(other)],
    "needs #× as many samples": lambda run, arm, other, text: [
        run.median(arm, "steps_to_target") / run.median(other, "steps_to_target")
    ],
    r"@ spends [^.]*": lambda run, arm, other, text: time_spent(run, arm, text),
    "Worker # takes (?:about )?#× as long": lambda run, arm, other, text: [
        *run.stragglers,
        run.slowdown(arm, *run.stragglers),
    ],
    "Workers spend .*? steps per second": animation_caption,
    r"@: the total mixing weight Σα fell .*?\(median\)(?:\. gossim found .*? seeds)?": lost_weight,
    "in @, #% of the weight lost": lambda run, arm, other, text: [100 * run.median(arm, "alpha_lost")],
    r"@: Σα, including .*?\(as in seed #\)": wrong_weight,
    "Σα stayed #(?=[.])": kept_weight,
    "in flight held #% of .*?Σα in @": lambda run, arm, *_: [100 * run.median(arm, "mean_alpha_in_flight")],
    "[Ww]orker # held #% of .*?Σα in @": lambda run, arm, *_: [*run.stragglers, 100 * run.median(arm, "largest_alpha")],
    r"@ vs @, final \w+: no significant difference \(.*?\)": difference_sentence,
    r"@ ends at suboptimality #(?:, against # for @)?": lambda run, arm, other, text: [
        run.median(name, run.loss) for name in (arm, other) if name
    ],
    r"(medians of|error over) # seeds": lambda run, *_: [len(run.seeds)],
    "missed #/#. means that # of # seeds": lambda run, *_: 2 * [run.misses("local"), len(run.seeds)],
    "the learning rate #": lambda run, *_: [run.scenario["optimizer"]["learning_rate"]],
    r"learning_rate \(# vs #\)": lambda run, *_: [
        run.scenario["optimizer"]["learning_rate"],
        run.scenario["arms"][BASELINE]["optimizer"]["learning_rate"],
    ],
    r"period \(#\)": lambda run, *_: [run.scenario["arms"]["local"]["algorithm"]["period"]],
    "From # s to # s, worker # was down": lambda run, *_: [*run.outages[0], *run.scenario["faults"][0]["workers"]],
    "seeds # to #": lambda run, *_: [run.seeds[0], run.seeds[-1]],
    r"(?<!\d)0 at every probe: @": lambda run, arm, *_: [run.by_seed(arm, "consensus_distance").max(axis=None)],
}
"""What each clause shows. In a pattern, `#` is a number and `@` an arm. Without arms, it is about the last ones."""


def check_prose(run, text, about=(None, None)):
    """Check the clauses of a paragraph from left to right, and return how many numbers they have."""
    text = " ".join(text.split())
    arm_pattern = f'"?\\b({"|".join(run.arms)})\\b"?'
    found = []
    for clause, formula in CLAUSES.items():
        pattern = clause.replace("#", NUMBER).replace("@", arm_pattern)
        found += [(match, formula) for match in re.finditer(pattern, text)]

    checked_until = 0
    for match, formula in sorted(found, key=lambda item: item[0].start()):
        if match.start() < checked_until:  # a part of a longer clause
            continue
        assert not numbers_in(text[checked_until : match.start()]), f"no formula: {text[checked_until:]}"
        named = [group for group in match.groups() if group in run.arms]
        about = (*named, None)[:2] if named else about
        assert_shows(match[0], formula(run, *about, match[0]))
        checked_until = match.end()

    assert not numbers_in(text[checked_until:]), f"no formula: {text[checked_until:]}"
    return len(numbers_in(text))


def plain(markup):
    return " ".join(html.unescape(re.sub("<.*?>", " ", markup)).split())


def tables_in(page):
    """Return the rows of each table, the headings first."""
    tables = []
    for table in re.findall("<thead>.*?</tbody>", page, re.DOTALL):
        rows = re.findall("<tr>(.*?)</tr>", table, re.DOTALL)
        tables.append([list(map(plain, re.findall("<t[hd][^>]*>(.*?)</t[hd]>", row))) for row in rows])
    return tables


def check_table(run, table, formulas):
    (_, *headings), *rows = table
    assert [arm for arm, *_ in rows] == run.arms
    for arm, *cells in rows:
        for heading, cell in zip(headings, cells, strict=True):
            assert_shows(cell, formulas[heading](run, arm))


def test_the_answer_in_a_notebook(stored, results):
    page = results._repr_html_()
    tables = tables_in(page)
    assert len(tables) == 1 + len(stored.outages)
    for table in tables:
        check_table(stored, table, MEDIANS)
    for outage, (headings, *_) in zip(stored.outages, tables[1:], strict=True):
        assert_shows(" ".join(headings), [last_probe_s(stored, edge_s) for edge_s in outage])

    prose = re.sub("<thead>.*?</tbody>", "", page, flags=re.DOTALL)
    assert check_prose(stored, plain(prose)) >= 6


def test_the_screen(stored, results):
    """The terminal has some columns of the same tables, in their order."""
    lines = str(results).splitlines()
    for (headings, *rows), start in zip(tables_in(results._repr_html_()), table_starts(lines), strict=True):
        last_lines = re.split(r"\s{2,}", lines[start])
        remaining = enumerate(headings)
        shown = [next(index for index, heading in remaining if heading.endswith(last)) for last in last_lines]
        for row, line in zip(rows, lines[start + 1 :], strict=False):
            cells = re.split(r"\s{2,}", line)
            assert len(cells) > 4
            assert cells == [row[index] for index in shown]

    in_tables = {start + offset for start in table_starts(lines) for offset in range(-1, len(stored.arms) + 1)}
    prose = " ".join(line for number, line in enumerate(lines) if number not in in_tables)
    assert check_prose(stored, prose) >= 6


def table_starts(lines):
    return [number for number, line in enumerate(lines) if line.startswith("arm  ")]


def test_the_sentences(stored, results):
    sentences = results.sentences()
    assert len(sentences) >= len(stored.arms) - 1
    for sentence in sentences:
        assert check_prose(stored, sentence) >= (2 if "Σα fell" in sentence else 5)  # all seeds lose weight


def test_the_report(stored, report):
    *answer, means = tables_in(report)
    for table in answer:
        check_table(stored, table, MEDIANS)
    check_table(stored, means, MEANS)

    prose = re.sub(r"<(head|script|thead|tbody|output|pre)\b.*?</\1>|gossim \d\S+", "", report, flags=re.DOTALL)
    assert check_prose(stored, plain(prose)) >= 7
    for arm in data_of(report)["animation"]["arms"]:
        assert check_prose(stored, arm["sentence"], (arm["name"], None)) >= 2


def test_the_summary(stored, results):
    for arm, row in results.summary().iterrows():
        tasks = stored.tasks[arm]
        expected = {"seeds": len(tasks), "finished": len(tasks), "diverged": 0}
        for column, values in tasks.items():
            expected[column] = values.mean(skipna=False)
            expected[f"{column}_se"] = values.sem(skipna=False)
        if stored.target:
            expected["reached"] = len(tasks) - stored.misses(arm)
            expected["median_time_to_model_s"] = stored.median(arm, "time_to_model_s")
        assert row.to_dict() == pytest.approx({column: expected[column] for column in row.index}, nan_ok=True)


class ScalesItsWeight(gossim.Algorithm):
    weighted = True
    factor: float

    def worker(self, w):
        while True:
            yield from w.local_steps(1)
            w.alpha *= self.factor


@pytest.mark.parametrize("factor", [0.93, 1.02])
def test_weight_that_vanishes_or_appears_unnoticed_by_the_network(factor, tmp_path):
    scenario = CONVEX | {"arms": {"push": ScalesItsWeight(factor=factor)}}
    page = gossim.run(scenario, tmp_path / "run", quiet=True, figures=False, jobs=1)._repr_html_()
    prose = plain(re.sub("<thead>.*?</tbody>", "", page, flags=re.DOTALL))
    assert "differed from 1" in prose
    check_prose(Stored(tmp_path / "run", scenario), prose)
