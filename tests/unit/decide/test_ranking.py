"""A ranking selects by its rules, and says only what its scores show."""

from __future__ import annotations

import math
from collections import Counter

import numpy as np
import pytest
from scipy.stats import spearmanr

import gossim
from gossim.algorithms import ALGORITHMS
from gossim.analysis import load_dataset
from gossim.analysis.measures.trivial_predictor import trivial_scores
from gossim.decide.ranking import findings
from gossim.decide.ranking.benchmarks import alone, benchmark_scenarios, benchmarks_file
from gossim.decide.ranking.chart import draw_chart
from gossim.decide.ranking.entrants import built_in
from gossim.decide.ranking.leads import attribution, leads
from gossim.decide.ranking.rules import Rules, Stage
from gossim.decide.ranking.trivial_baseline import trivial_baseline
from gossim.decide.study import trials
from gossim.decide.study.score import AT_TARGET, FINAL_LOSS, KEYS, SCORE, SCREENING, Score, order
from gossim.decide.study.trials import rejection
from gossim.problems.data import Dataset
from gossim.runner.tuning.early_stopping import BatchResult
from support.commands import ROOT
from support.rankings import MOMENTUM, PERIOD, QUADRATIC, keep_benchmarks


def test_no_trial_sees_test_data_or_an_evaluation_seed(monkeypatch):
    keep_benchmarks(monkeypatch, "even")
    rules = Rules.of("small", {})
    seen = set()

    def race(scenario, batch, limits):
        seen.update((scenario.target.words, seed) for seed in scenario.seeds)
        return BatchResult(dict.fromkeys(scenario.arms, (0, 1.0, 0)), {})

    monkeypatch.setattr(trials, "run_batch_locally", race)
    monkeypatch.setattr("gossim.decide.study.candidate.evaluate", lambda data, limits: Score(data, {}, [], []))
    score = rules.candidate("even", "sync_best", rules.controls["even"]["sync_best"]).run_up_to(SCORE, {}, True)[SCORE]
    final = gossim.load(score.scenario)
    assert final.target.words == "test accuracy 0.9 for 3 probes"
    assert {words for words, _ in seen} == {"validation accuracy 0.9 for 3 probes"}
    assert min(seed for _, seed in seen) > max(final.seeds)


# The rules.


def keys_of(grid):
    return {key for axis in grid.screened + grid.others for key in axis.points[0]}


@pytest.mark.slow
def test_the_controls_get_every_axis_and_each_entrant_has_valid_values(monkeypatch):
    keep_benchmarks(monkeypatch, *benchmarks_file()["benchmarks"])
    rules = Rules.of("small", {})
    assert {arm["algorithm"]["name"] for arm in rules.entries("even", None).values()} == set(ALGORITHMS)
    for benchmark, controls in rules.controls.items():
        for name, arm in controls.items():
            keys = keys_of(rules.grid(benchmark, name, arm))
            assert {MOMENTUM, "optimizer.nesterov"} <= keys
            assert ("algorithm.backup" in keys) == (name == "sync_backup")
    for name in ("sync_best", "sync_backup", "diloco", "adpsgd"):
        assert "algorithm.timeout_s" in keys_of(rules.grid("failures", name, rules.entries("failures", None)[name]))
    assert rules.controls["failures"]["sync_best"]["algorithm"]["buckets"]
    for name, arm in built_in().items():
        data = rules.scenario("even", name, arm)
        grid = rules.grid("even", name, arm)
        assert (MOMENTUM in keys_of(grid)) != (name.endswith("_momentum") or name in rules.momenta)
        assert not any(rejection(data, axis.points[axis.start]) for axis in grid.screened + grid.others)
    stated = {"algorithm": {"name": "diloco", "period": 20, "outer": {"learning_rate": 0.7}}}
    assert PERIOD not in keys_of(rules.grid("even", "mine", stated))
    (axis,) = rules.grid("even", "mine", stated | {"tune": {PERIOD: [80, 5, 20]}}).screened
    assert axis.points[axis.start - 1 : axis.start + 2] == [{PERIOD: 5}, {PERIOD: 20}, {PERIOD: 80}]


def test_the_full_size_has_the_task_of_the_finding():
    scenarios, _ = benchmark_scenarios(benchmarks_file(), "full", {})
    assert list(scenarios) == ["even", "low_bandwidth"]
    ranked = alone(scenarios["even"])
    mapped = gossim.load(ROOT / "tools" / "finding" / "task.yaml")
    for section in ("workers", "problem", "compute", "network", "probe", "target"):
        assert getattr(ranked, section) == getattr(mapped, section)


@pytest.mark.slow
def test_on_slow_links_the_screening_tunes_how_often_workers_communicate(monkeypatch):
    keep_benchmarks(monkeypatch, "even", "two_regions")
    rules = Rules.of("small", {})
    for name, key in (("sync_best", "optimizer.accumulate"), ("dpsgd", "algorithm.local_steps")):
        for benchmark in rules.benchmarks:
            grid = rules.grid(benchmark, name, rules.entries(benchmark, None)[name])
            assert any(key in axis.points[0] for axis in grid.screened) == (benchmark == "two_regions")


def test_the_full_size_runs_on_data_with_fewer_samples_than_it_evaluates():
    scenarios, _ = benchmark_scenarios(benchmarks_file(), "full", {"problem.data.name": "digits"})
    short = {"repeats": 1, "until": {"time_s": 1}, "arms": {"only": {"algorithm": "allreduce"}}}
    assert gossim.run(scenarios["even"] | short, quiet=True).probes["test_accuracy"].iloc[-1] > 0.2


def test_an_ablation_is_an_earlier_benchmark_that_differs_in_one_key():
    seen = {}
    for name, benchmark in benchmarks_file()["benchmarks"].items():
        seen[name] = {key: value for key, value in benchmark["set"].items() if key != "title"}
        assert benchmark.get("ablations") or name == "even"
        for other in benchmark.get("ablations", {}):
            assert seen[other].items() <= seen[name].items()
            assert len(seen[name]) == len(seen[other]) + 1


@pytest.mark.slow
def test_other_data_and_step_times_can_be_set():
    changes = {"problem.data.name": "mnist5k", "compute.time_s": 2, "until.gradient_steps": 8000, "target.test_loss": 1}
    scenarios, left_out = benchmark_scenarios(benchmarks_file(), "full", changes)
    assert not left_out
    assert scenarios["even"]["problem"]["data"] == {"name": "mnist5k", "validation": 0.1}
    assert (scenarios["even"]["until"], scenarios["even"]["target"]) == ({"time_s": 2000}, {"test_loss": 1})
    _, left_out = benchmark_scenarios(benchmarks_file(), "small", {"compute": {"time_s": 2}})
    assert list(left_out) == ["slow_worker", "slow_unlike"]  # they would silently equal other benchmarks


def screening(time_s, loss=math.nan):
    return Score({}, {"time_s": [time_s], FINAL_LOSS: [loss]}, [], [])


def plain_rules(names, audited=0):
    """Return rules with the benchmarks `a` and `b`, of which the first is the ablation of the second."""
    plans = {"a": {"ablations": {}, "audited": audited}, "b": {"ablations": {"a": "the cause"}, "audited": 0}}
    controls = {benchmark: {"sync_best": {}} for benchmark in plans}
    families = {name: ALGORITHMS[name].family for name in names}
    return Rules({key: {"title": key} for key in plans}, 1, controls=controls, families=families, plans=plans)


def test_the_stages_run_finalists_controls_named_entrants_and_each_leader_on_its_ablation():
    screenings = {
        "a": {"dpsgd": 1, "sgp": 2, "osgp": 3, "swift": 4, "hop": 5, "diloco": 9, "Mine": 99, "sync_best": 99},
        "b": {"dpsgd": 5, "sgp": 4, "osgp": 3, "swift": 2, "hop": 1, "diloco": 9, "Mine": 99, "sync_best": 99},
    }
    rules = plain_rules(["dpsgd", "sgp", "osgp", "swift", "hop", "diloco"], audited=1)
    asked = {(key, name): not rules.is_screened(name) for key, names in screenings.items() for name in names}
    stored = {key: {"a": {}, "b": {}} for key in KEYS}
    stages = []
    while stage := rules.next_stage(asked, stored):
        stages.append(stage)
        for benchmark, name in stage.entries:
            time_s = screenings[benchmark][name]
            result = screening(time_s) if stage.key == SCREENING else scores(it=time_s * BASE)["it"]
            stored[stage.key][benchmark][name] = result
    assert [stage.key for stage in stages] == [SCREENING, SCORE, SCREENING, SCORE, SCORE]
    assert {name for _, name in stages[1].entries} == {"sync_best", "Mine", "dpsgd", "sgp", "diloco", "osgp"}
    assert {name for _, name in stages[3].entries} == {"sync_best", "Mine", "hop", "swift", "diloco"}
    assert stages[4] == Stage(SCORE, [("a", "hop")])


def test_entrants_that_miss_the_screening_are_ordered_by_their_loss():
    results = {"dpsgd": screening(math.nan, 0.9), "sgp": screening(math.nan, 0.2), "swift": screening(7)}
    results["hop"] = Score({}, {}, [], ["cannot run"])
    assert plain_rules(results).finalists_among(results) == ["swift", "sgp"]


# The trivial baselines.


def test_the_baseline_of_digits_is_the_share_of_the_most_frequent_training_class():
    scenarios, _ = benchmark_scenarios(benchmarks_file(), "small", {"workers": 8})
    scenario = alone(scenarios["even"])
    data = load_dataset(scenario)
    share = np.mean(data.test_y == np.bincount(data.train_y).argmax())
    assert trivial_baseline(scenario).endswith(f" gives {share:.3g}.")
    easy = alone(scenarios["even"] | {"target": {"test_loss": 2.5}})
    assert trivial_baseline(easy).endswith("so this target does not need a trained model.")


def test_counting_pairs_agrees_with_a_loop():
    train_x, train_y, x, y = np.random.default_rng(0).integers(5, size=(4, 20, 3))
    y[0, 0] = -100
    pairs = Counter(zip(train_x.ravel(), train_y.ravel(), strict=True))
    firsts = Counter(train_x.ravel())
    tested = [pair for pair in zip(x.ravel(), y.ravel(), strict=True) if pair[1] >= 0]
    expected = np.mean([-math.log((pairs[pair] + 0.05) / (firsts[pair[0]] + 0.25)) for pair in tested])
    assert trivial_scores(Dataset(train_x, train_y, x, y), x, y)[1]["loss"] == pytest.approx(expected)


@pytest.mark.slow
def test_the_baseline_of_a_regression_is_the_loss_of_a_constant_model():
    problem = {"model": {"name": "linear"}, "data": {"name": "diabetes"}, "batch_size": 4}
    scenario = gossim.load(QUADRATIC | {"problem": problem, "target": {"test_loss": 1e-6}})
    data = load_dataset(scenario)
    expected = ((data.test_y - data.train_y.mean()) ** 2).mean()
    assert float(trivial_baseline(scenario).split()[-1][:-1].replace(",", "")) == pytest.approx(expected, rel=0.005)


# The sentences and the chart.


def scores(**times):
    scenario = {"probe": {"every_s": 0.01}, "until": {"time_s": 1000}, "target": {"train_loss": 1}}
    return {name: Score(scenario, {key: list(each) for key in AT_TARGET}, [], []) for name, each in times.items()}


BASE = np.linspace(9, 11, 12)
NOISE = np.tile([0.98, 1.02], 6)


def test_neither_variance_nor_one_miss_decides_a_place():
    once_missed = [*BASE[:-1], math.nan]
    found = scores(noisy=BASE * np.tile([0.5, 3], 6), steady=once_missed, same=BASE, never=BASE * math.nan)
    assert findings.places(order(found)) == {"same": 1, "steady": 1, "noisy": 3}
    assert findings.format_time(found["steady"]) == "10 s (not reached in 1 of 12)"
    assert findings.headline(found).endswith(
        "10 s. It does not differ significantly from 2 of the 3 others that ran in full."
    )


def test_a_benchmark_that_needs_no_communication_says_so():
    controls = {"no_communication": BASE * NOISE, "one_worker": 3 * BASE * NOISE}
    assert "to beat no_communication, so" in findings.warning(scores(a=BASE, **controls))
    assert findings.warning(scores(a=BASE / 2, **controls)) == ""


@pytest.mark.parametrize(("end_s", "outcome"), [(20, "higher"), (5, "unresolved")])
def test_a_miss_does_not_lose_to_a_model_that_came_after_the_time_limit(end_s, outcome):
    """A long final average can end after the limit that all entrants share."""
    entrants = scores(averages=BASE, misses=[math.nan] * 12)
    for score in entrants.values():
        score.scenario["until"] = {"time_s": end_s}
    assert order(entrants)[1].verdict.outcome == outcome


def test_a_lead_is_measured_against_the_best_synchronous_control():
    found = scores(sync_best=3 * BASE, sync_backup=BASE * NOISE, fast=BASE / 2, level=BASE, one_worker=BASE / 9)
    assert (leads(found).control, leads(found).winners) == ("sync_backup", ["fast"])
    assert findings.against_baselines(found).startswith("fast is shown to beat sync_backup; fast is 2.00 times")


def test_a_lead_is_corrected_for_every_control_that_could_have_been_the_best():
    two_controls = leads(scores(sync_best=3 * BASE, sync_backup=BASE * NOISE, fast=BASE / 2))
    two_entrants = leads(scores(sync_backup=BASE * NOISE, fast=BASE / 2, slow=3 * BASE))
    one_pair = leads(scores(sync_backup=BASE * NOISE, fast=BASE / 2))
    assert two_controls.verdicts["fast"].low == two_entrants.verdicts["fast"].low < one_pair.verdicts["fast"].low


@pytest.mark.parametrize(
    ("lead_without", "words"),
    [
        (1.0, "for a, a factor of 2.00 is attributed to it"),
        (1.6, "for a, a factor of 1.25 is attributed to it"),
        (2.0, "nothing is attributed to it"),
        (math.nan, "is not measured"),
    ],
)
def test_only_the_change_of_a_lead_is_attributed_to_a_cause(lead_without, words):
    with_cause = scores(sync_best=6 * BASE * NOISE, a=3 * BASE)
    without = scores(sync_best=lead_without * BASE, a=BASE)
    assert words in findings.effect_of_cause(with_cause, without, "it")


def test_nothing_is_attributed_to_a_cause_if_there_is_no_lead_to_explain():
    level = scores(sync_best=BASE * NOISE, a=BASE)
    assert "nothing is attributed" in findings.effect_of_cause(level, scores(sync_best=BASE, a=2 * BASE), "it")


@pytest.mark.slow
def test_the_luck_of_the_fastest_entrant_is_rarely_attributed_to_a_cause():
    random = np.random.default_rng(0)
    names = ["sync_best", "sync_backup", *"abcdefghij"]

    def equal_arms():
        return scores(**{name: random.lognormal(2, 0.2, 12) for name in names})

    repeats = 150
    false = sum(attribution(equal_arms(), equal_arms()).is_resolved for _ in range(repeats))
    assert false <= 0.05 * repeats + 5 * math.sqrt(0.05 * 0.95 * repeats)


def test_the_screening_is_judged_by_spearmans_correlation_and_by_eliminated_entrants():
    screened = {"dpsgd": 1, "sgp": 2, "diloco": 2, "local_sgd": 5, "prague": 4, "swift": 3}
    final = {"dpsgd": 2, "sgp": 3, "diloco": 1.5, "local_sgd": 3, "prague": 6, "swift": 1}
    stored = {
        SCREENING: {"a": {name: screening(time_s) for name, time_s in screened.items()}},
        SCORE: {"a": scores(**{name: factor * BASE for name, factor in final.items()})},
    }
    correlation, pairs, eliminated = findings.screening_quality(plain_rules(screened), stored, "a")
    expected = spearmanr([*screened.values()][:5], [*final.values()][:5]).statistic
    assert f"is {expected:.2f} among 5 selected algorithms. The fastest, swift, had place 4 of 6" in correlation
    assert pairs.endswith("2 kept their order, 0 changed it and 0 tied in one of the stages.")
    assert eliminated.endswith("swift 0.50.")


@pytest.mark.slow
def test_the_chart_has_the_median_of_the_fastest_entrant_of_each_family():
    found = scores(sync_best=2 * BASE * NOISE, dpsgd=BASE, sgp=3 * BASE, Mine=4 * BASE, diloco=BASE * math.nan)
    axes, other = draw_chart(plain_rules([]), {"a": found, "b": scores(sync_best=BASE)}).axes
    assert axes.get_xlim() == other.get_xlim()
    ((low_s, _), (high_s, _)) = axes.collections[0].get_segments()[0]
    assert BASE.min() <= low_s < 10 < high_s <= BASE.max()
    assert [label.get_text() for label in axes.get_yticklabels()] == ["dpsgd", "sync_best", "Mine", "diloco"]
    assert [bar.get_width() for bar in axes.patches] == pytest.approx([10, 20, 40], rel=0.01)
    assert ["speedup 2.0×" in text.get_text() for text in axes.texts] == [True, False, False, False]
