"""A scenario states its question with `metric` and `baseline`, which change the answer and no run."""

import json
from pathlib import Path

import pytest
import yaml

import gossim
from gossim.analysis import per_seed
from support.commands import gossim_command
from support.drawing import only
from support.interrupted import NEVER, Stopped
from support.stored import computed_work

NOISE = {
    "workers": 4,
    "repeats": 5,
    "until": {"steps": 12},
    "problem": {"model": {"name": "noise", "dim": 4}},
    "optimizer": {"learning_rate": 0.1},
    "topology": "ring",
    "probe": {"every_s": 3},
    "arms": ["dpsgd", "gosgd_push", "allreduce"],
}
TIMING = {
    "workers": 4,
    "until": {"time_s": 2},
    "problem": "none",
    "compute": {"time_s": 0.1},
    "network": {"latency_s": 0.05, "bandwidth_bytes_per_s": None, "message_bytes": 1000},
    "probe": {"every_s": 1},
    "arms": {"often": {"algorithm": {"name": "local_sgd", "period": 2}}, "sync": "allreduce", "ring": "dpsgd"},
}
ASKED = {"metric": "bytes_sent", "baseline": "often"}


def screen(results):
    return " ".join(str(results).split())


def rows_of(results, start):
    return [line.split() for line in str(results).splitlines() if start in line.split()[:3] and "  " in line]


@pytest.fixture(scope="module")
def noise():
    return gossim.run(NOISE, quiet=True)


def test_the_keys_choose_the_measure_and_the_reference():
    results = gossim.run(TIMING | ASKED | {"repeats": 4}, quiet=True)
    standings = results.standings()
    assert set(standings["measure"]) == {"bytes_sent"}
    assert standings["outcome"]["often"] == "reference"
    assert results.standings("ring")["outcome"]["ring"] == "reference"
    assert all("often" in sentence for sentence in results.sentences())
    assert 'The baseline "often" sends 24 kB. In comparison, "sync" sends 1.3× more (30 kB)' in screen(results)
    assert "vs often" in screen(results)
    assert screen(results.with_metric("steps_per_s")) != screen(results)


def test_naming_the_default_measure_changes_no_verdict(noise):
    asked = noise.with_metric("mean_consensus_distance")
    assert str(asked).split("\n\n")[0] == str(noise).split("\n\n")[0]


def test_an_edit_of_the_question_is_stored_and_repeats_nothing(folder):
    gossim.run(TIMING, "out", quiet=True)
    stored = Path("out/scenario.yaml").read_text()
    work = computed_work()
    assert "metric:" not in stored

    for question in (ASKED, {"baseline": "ring"}, {}):
        results = gossim.run(TIMING | question, "out", quiet=True)
        reopened = gossim.Results.open("out")
        assert (reopened.metric, reopened.scenario.baseline) == (question.get("metric"), question.get("baseline"))
        assert str(reopened) == str(results)
        assert Path("out/scenario.yaml").read_text() == results.scenario.to_yaml()
    assert Path("out/scenario.yaml").read_text() == stored
    assert computed_work() == work
    assert not Path("out/earlier").exists()


def test_a_question_that_was_edited_in_the_stored_scenario_removes_the_report(folder):
    with only("loss"):
        gossim.run(TIMING, "out", figures=False, quiet=True).report("out/report.html")
    stored = Path("out/scenario.yaml")
    last_arm = list(gossim.load(stored).arms)[-1]
    stored.write_text(f"{stored.read_text()}baseline: {last_arm}\n")

    gossim.run(stored, "out", figures=False, quiet=True)
    assert not Path("out/report.html").exists()


def test_an_unfinished_run_resumes_with_another_question(folder):
    with pytest.raises(KeyboardInterrupt):
        gossim.run(TIMING | {"metric": "idle_share"}, "out", progress=Stopped(1))
    assert gossim_command("trace", "out", cwd=folder).returncode == 0

    progress = Stopped(NEVER)
    gossim.run(TIMING | ASKED, "out", progress=progress)
    assert progress.before == [("often", 0)]
    assert not Path("out/trace.json").exists()  # it showed the partial results
    assert gossim.Results.open("out").metric == "bytes_sent"
    assert not Path("out/earlier").exists()


@pytest.mark.system
def test_a_sweep_follows_its_latest_question(folder):
    gossim.sweep(TIMING, {"workers": [2, 4]}, "out", jobs=1, quiet=True)
    work = computed_work()
    results = gossim.sweep(TIMING | ASKED, {"workers": [2, 4]}, "out", jobs=1, quiet=True, figures=False)

    assert ["baseline" in row for row in rows_of(results, "often")] == [True, True]
    assert results.metric == "bytes_sent"
    assert ASKED.items() <= yaml.safe_load(Path("out/sweep.yaml").read_text()).items()
    assert gossim.Results.open(min(Path("out/points").iterdir())).metric == "bytes_sent"
    assert computed_work() == work
    assert not Path("out/earlier").exists()


def test_another_question_keeps_the_comments_in_a_stored_sweep(folder):
    gossim.sweep(TIMING, {"workers": [2]}, "out", jobs=1, quiet=True)
    edited = "# as measured\n" + Path("out/sweep.yaml").read_text()
    Path("out/sweep.yaml").write_text(edited)
    gossim.sweep(TIMING | ASKED, {"workers": [2]}, "out", jobs=1, quiet=True, figures=False)
    assert Path("out/earlier/1/sweep.yaml").read_text() == edited


def test_the_option_overrides_the_key_and_is_not_stored(folder):
    Path("mine.yaml").write_text(yaml.safe_dump(TIMING | ASKED))
    options = ("run", "mine.yaml", "--jobs=1", "--no-figures")
    assert "idle share" in gossim_command(*options, "--metric", "idle_share", cwd=folder).stdout
    assert gossim.Results.open("runs/mine").metric == "bytes_sent"

    assert gossim_command(*options, "--set", "metric=null", cwd=folder).returncode == 0
    assert [path.name for path in Path("runs").iterdir()] == ["mine"]
    assert gossim.Results.open("runs/mine").metric is None


@pytest.mark.draws
def test_the_figures_follow_the_question(folder):
    with only("overview"):
        gossim.run(TIMING, "out", vary={"workers": [2, 4]}, quiet=True)
        drawn = Path("out/figures/overview.png").stat().st_mtime_ns
        gossim.run(TIMING | {"metric": "bytes_sent"}, "out", vary={"workers": [2, 4]}, quiet=True)
        assert Path("out/figures/overview.png").stat().st_mtime_ns == drawn
        assert {path.stem for path in Path("out/figures").glob("*.png")} == {
            "overview",
            "overview_bytes_sent",
            "trends_bytes_sent",
        }

        gossim.run(TIMING | {"baseline": "ring"}, "out", vary={"workers": [2, 4]}, quiet=True)
        assert Path("out/figures/overview.png").stat().st_mtime_ns != drawn
        assert json.loads(Path("out/manifest.json").read_text())["question"]["baseline"] == "ring"


@pytest.mark.parametrize(
    ("changes", "options", "error"),
    [
        ({"baseline": "oftn"}, {}, "there is no such arm.*often"),
        ({"metric": "bytes_snt"}, {}, "Did you mean bytes_sent"),
        ({"metric": 3}, {}, "must be a string"),
        ({"metric": "staleness", "arms": ["downpour"]}, {}, r"gradient_staleness \(.* or staleness_steps \("),
        ({"metric": "largest_alpha", "baseline": "dpsgd", "arms": ["gosgd_push", "dpsgd"]}, {}, "has no largest_alpha"),
        ({}, {"vary": {"metric": ["bytes_sent", "idle_share"]}}, "metric: cannot be varied"),
        ({"arms": {"a": {"algorithm": "dpsgd", "baseline": "a"}}}, {}, "arms.a.baseline"),
    ],
)
def test_a_wrong_question_is_refused_before_anything_runs(changes, options, error, folder):
    with pytest.raises(gossim.InputError, match=error):
        gossim.run(TIMING | changes, "out", **options)
    assert not Path("out").exists()


@pytest.mark.system
def test_the_baseline_meets_the_arms_at_each_value_of_a_shared_setting():
    scenario = NOISE | {"arms": ["dpsgd", "gosgd_push"], "baseline": "gosgd_push", "metric": "consensus_distance"}
    results = gossim.run(scenario, vary={"optimizer.learning_rate": [0.1, 1.0]}, quiet=True)
    assert ["baseline" in row for row in rows_of(results, "gosgd_push")] == [True, True]


def test_the_best_variant_of_a_varied_baseline_serves():
    results = gossim.run(TIMING | ASKED, vary={"arms.often.algorithm.period": [2, 5]}, quiet=True)
    assert [(row[1], "baseline" in row) for row in rows_of(results, "often")] == [("2", False), ("5", True)]
    assert results.standings()["outcome"]["often (period=5)"] == "reference"


@pytest.mark.system
def test_a_baseline_under_other_conditions_stays_the_baseline():
    arms = TIMING["arms"] | {"far": {"algorithm": "allreduce", "network": {"latency_s": 0.2}}}
    results = gossim.run(TIMING | {"arms": arms, "baseline": "far", "repeats": 4}, quiet=True)
    assert [row[0] for name in arms for row in rows_of(results, name) if "baseline" in row] == ["far"]


def test_a_score_is_set_aside_without_gradients():
    results = gossim.run(NOISE | {"metric": "consensus_distance", "repeats": 1}, gradients=False, quiet=True)
    assert results.metric is None
    assert "has no gradients, so it cannot compare the arms by consensus_distance" in screen(results)


RACE = {
    "workers": 6,
    "until": {"steps": 20},
    "problem": {
        "model": {"name": "quadratic", "dim": 2, "gradient_noise": 0, "optimum": [[0, 0]] * 5 + [[6, 6]], "start": 9}
    },
    "optimizer": {"learning_rate": 0.05},
    "repeats": 4,
    "topology": "ring",
    "target": {"train_loss": 60},
    "arms": {"ring": "dpsgd", "complete": {"algorithm": "dpsgd", "topology": "complete"}},
}


def test_a_headline_on_bytes_names_the_target_the_ratio_and_the_final_average():
    results = gossim.run(RACE | {"metric": "bytes_to_target", "baseline": "complete"}, quiet=True)
    tasks = per_seed(results).groupby("arm")[["bytes_to_target", "bytes_to_model"]].median()
    ring, complete = tasks["bytes_to_target"][["ring", "complete"]]
    assert f"reaches train loss 60 with {ring:g} B, {complete / ring:.1f}× less than" in screen(results)
    assert f"A final average raises the bytes to target to {tasks['bytes_to_model']['ring']:g} B in" in screen(results)
    assert "does not use the target" not in screen(results)
    assert "does not use the target, train loss 60." in screen(results.with_metric("bytes_sent"))


def test_the_table_of_a_disturbance_has_the_named_measure():
    stall = {"name": "temporary", "workers": [3], "factor": 20, "from_s": 1, "until_s": 3}
    scenario = {"workers": 4, "until": {"time_s": 4}, "problem": "average", "probe": {"every_s": 1}}
    scenario |= {"compute": {"time_s": 0.1, "stragglers": [stall]}, "arms": ["gosgd_push"], "metric": "largest_alpha"}
    results = gossim.run(scenario, quiet=True)

    heaviest = results.workers.groupby("time_s")["alpha"].max()
    assert "largest α recovery arm workers before during at 1 s at 3 s time" in screen(results)
    shown = rows_of(results, "gosgd_push")[0][-4:-2]
    assert list(map(float, shown)) == pytest.approx(list(heaviest[[1, 3]]), rel=0.005)


def test_a_column_has_the_wrong_values_of_several_arms():
    problem = {"model": {"name": "average", "values": [90, 1, 2, 5, 10]}}
    scenario = {"workers": 5, "until": {"steps": 150}, "problem": problem}
    arms = {"mean": "dpsgd", "median": {"algorithm": {"name": "dpsgd", "aggregate": "median"}}}
    results = gossim.run(scenario | {"byzantine": [{"name": "stuck", "workers": [0]}], "arms": arms}, quiet=True)

    assert "90" in rows_of(results, "mean")[-1]
    assert "5" in rows_of(results, "median")[-1]
    assert "The true mean is 4.5. It excludes the faulty workers." in screen(results)
    assert "a wrong value" not in screen(results)
    assert "too few seeds" not in screen(results)


def test_a_varied_run_has_the_final_distance_beside_the_mean():
    results = gossim.run(NOISE | {"arms": ["dpsgd"], "repeats": 1}, vary={"workers": [4, 6]}, quiet=True)
    finals = per_seed(results)["consensus_distance"]
    assert "mean final" in screen(results)
    assert all(f" {final:.3g} " in screen(results) for final in finals)


def test_an_arm_whose_name_looks_like_a_variant_is_not_the_baseline():
    arms = {"sync": "allreduce", "sync (period=2)": TIMING["arms"]["often"]}
    results = gossim.run(TIMING | {"arms": arms, "baseline": "sync"}, quiet=True)
    assert results.standings()["outcome"]["sync"] == "reference"


def test_a_baseline_has_a_rival_even_if_that_always_agrees():
    scenario = NOISE | {"arms": ["dpsgd", "allreduce"], "baseline": "dpsgd", "metric": "consensus_distance"}
    assert "than dpsgd" in screen(gossim.run(scenario, quiet=True))


def test_a_headline_names_the_measure_that_one_arm_has_at_its_floor():
    identical = {"problem": {"model": {"name": "quadratic", "dim": 2}}, "arms": ["dpsgd", "gosgd_push"]}
    results = gossim.run(NOISE | identical | {"metric": "mean_consensus_distance", "baseline": "dpsgd"}, quiet=True)
    assert "up to rounding errors, whereas gosgd_push has mean consensus distance 0." in screen(results)


def test_a_tuned_sweep_answers_the_question_at_each_point():
    question = {"metric": "bytes_sent", "baseline": "allreduce"}
    swept = NOISE | {"repeats": 2, "arms": ["dpsgd", "allreduce"], "sweep": {"workers": [4, 5]}}
    swept |= {"problem": {"model": {"name": "quadratic", "dim": 2}}}
    options = {"over": {"optimizer.learning_rate": [0.01, 0.02]}, "seeds": 1, "jobs": 1, "quiet": True}
    tuned = gossim.tune(swept | question, **options)

    heading, *answers, table = repr(tuned).split("\n", 3)
    assert heading == "The answer at each point, by the medians of 2 seeds:"
    assert table == tuned.result_table(tuned.view).text()
    for answer, point in zip(answers, tuned.points, strict=True):
        label, headline = answer.split(": ", 1)
        assert label == f"workers={point.values['workers']}"
        assert headline.startswith("The arm allreduce sends ")
        assert screen(point.tuned.results).startswith(headline)


@pytest.mark.draws
def test_an_edited_figure_of_the_metric_stays_until_the_results_change(folder):
    with only():
        gossim.run(TIMING | ASKED, "out", quiet=True)
        Path("out/figures/overview_bytes_sent.png").write_text("edited")
        gossim.run(TIMING | ASKED, "out", quiet=True)
        assert not Path("out/earlier").exists()

        gossim.run(TIMING | ASKED, "out", quiet=True, force=True)
        assert Path("out/earlier/1/figures/overview_bytes_sent.png").read_text() == "edited"
        assert Path("out/figures/overview_bytes_sent.png").read_bytes().startswith(b"\x89PNG")


@pytest.mark.system
def test_a_sweep_drops_the_figures_of_its_earlier_baseline(folder):
    gossim.sweep(TIMING, {"workers": [2]}, "out", jobs=1, quiet=True)
    Path("out/figures").mkdir(exist_ok=True)
    Path("out/figures/speedup.png").write_text("against sync")
    gossim.sweep(TIMING | {"baseline": "ring"}, {"workers": [2]}, "out", jobs=1, quiet=True, figures=False)
    assert not Path("out/figures/speedup.png").exists()

    Path("out/figures/speedup.png").write_text("against ring")
    stored = Path("out/sweep.yaml")
    stored.write_text(stored.read_text().replace("baseline: ring", "baseline: often"))
    gossim.sweep(stored, out="out", jobs=1, quiet=True, figures=False)
    assert not Path("out/figures/speedup.png").exists()
