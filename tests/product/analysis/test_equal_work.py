"""Final scores of runs that a limit on work has ended come with the durations of these runs."""

import json
import re

import numpy as np
import pandas as pd
import pytest

import gossim
from support.commands import gossim_command
from support.stored import unpacked

pytestmark = pytest.mark.system

FACTOR = "compute.stragglers.0.factor"

# All-reduce takes 20 × 0.4 s = 8 s. The others do not wait, and take 80 steps at 32.5 per second, in 2.5 s.
SCENARIO = {
    "workers": 4,
    "repeats": 3,
    "until": {"steps": 20},
    "problem": {"model": {"name": "quadratic", "dim": 20, "condition_number": 1}},
    "optimizer": {"learning_rate": 0.1},
    "compute": {"time_s": 0.1, "stragglers": [{"workers": [-1], "factor": 4}]},
    "network": {"latency_s": 0, "bandwidth_bytes_per_s": None},
    "probe": {"every_s": 1.3},
    "arms": {"allreduce": "allreduce", "sgd": "sgd"},
}


def run(vary=None, **changes):
    return gossim.run(SCENARIO | changes, vary=vary, quiet=True)


def screen(results):
    return " ".join(str(results).split())


def test_the_headline_has_both_scores_the_ratio_of_the_durations_and_the_score_at_equal_time():
    results = run()
    start = results.probes.query("time_s == 0")["test_loss"].median()
    final = f"{start * 0.9**40:.3g}"
    interim = f"{start * 0.9**12:.3g}"  # six steps by the probe at 2.6 s
    rival = f"{results.standings().loc['sgd', 'median']:.3g}"
    at_equal_time = f"At 2.5 s, sgd had {rival}, and allreduce {interim}."
    assert screen(results).startswith(
        f"After 20 steps per worker, allreduce has the lower test loss ({final} against {rival}), "
        f"but takes 3.2× as long as sgd. {at_equal_time}"
    )
    assert "sgd higher" in screen(results)
    assert f"allreduce takes 3.2× as long as sgd (8 s against 2.5 s). {at_equal_time}" in results.sentences()[0]
    assert results.standings().loc["sgd", "outcome"] == "worse"


def scheduled(**schedule):
    return {"optimizer": {"learning_rate": 0.1, "schedule": schedule}}


@pytest.mark.parametrize(
    ("changes", "is_given"),
    [
        ({"probe": {"every_s": 3.1}}, True),
        ({"probe": {"every_s": 3.2}}, False),
        (scheduled(name="cosine", over_steps=20), False),
        (scheduled(name="milestones", at_steps=[15]), False),
        (scheduled(name="warmup", over_steps=3), True),
        (scheduled(name="cosine", over_s=30), True),
    ],
)
def test_the_score_at_equal_time_needs_a_near_probe_and_no_running_schedule(changes, is_given):
    text = screen(run(repeats=1, **changes))
    assert text.startswith("After 20 steps per worker, allreduce has test loss")
    assert "allreduce takes 3.2× as long as sgd (8 s against 2.5 s)." in text
    assert ("At 2.5 s" in text) == is_given
    assert ("(at 3.1 s)" in text) == (changes.get("probe") == {"every_s": 3.1})


def test_a_winner_with_shorter_runs_needs_no_second_sentence():
    slow = {"algorithm": "allreduce", "optimizer": {"learning_rate": 0.01}}
    text = screen(run(arms={"allreduce": slow, "sgd": "sgd"}))
    assert re.match(r"After 20 steps per worker, sgd has the lower .*, and allreduce takes 3.2× as long\.", text)
    assert "At 2.5 s" not in text


@pytest.mark.parametrize(
    "changes",
    [
        {"until": {"steps": 20, "time_s": 7.7}},
        {"arms": {"allreduce": "allreduce", "sgd": {"algorithm": "sgd", "workers": 2}}},
        {"arms": {"allreduce": "allreduce", "sgd": {"algorithm": "sgd", "until": {"steps": 19}}}},
    ],
)
def test_unequal_work_is_not_called_equal(changes):
    assert screen(run(repeats=1, **changes)).startswith("At the end of the runs, ")


def test_varied_values_keep_their_order_and_share_the_sentences_that_agree():
    results = run({FACTOR: [1, 4, 10]}, repeats=1)
    text = screen(results)
    assert re.match(r"With straggler factor 1, ", text)
    assert "After 20 steps per worker with straggler factor 4 and 10, allreduce has" in text
    assert "allreduce takes 3.2× and 7.7× as long as sgd." in text

    start = results.probes["test_loss"][0]
    finals = (results.summary()["test_loss"][f"sgd (factor={factor})"] for factor in (4, 10))
    final = " and ".join(dict.fromkeys(f"{loss:.3g}" for loss in finals))
    earlier = " and ".join(f"{start * 0.9 ** (2 * steps):.3g}" for steps in (6, 2))  # by the probe at 2.6 s
    assert f"sgd had {final}, and allreduce {earlier} (with straggler factor 4 and 10)" in text

    _, durations = results.plot("sweep").axes
    drawn = [line.get_ydata() for line in durations.lines if len(line.get_ydata())]
    np.testing.assert_allclose(drawn, [[2, 8, 20], [2, 2.5, 2.6]])


def test_a_single_arm_gets_the_panel_only_if_its_duration_changes():
    alone = {"repeats": 1, "arms": ["allreduce"]}
    assert len(run({FACTOR: [1, 4]}, **alone).plot("sweep").axes) == 2
    assert len(run({"optimizer.learning_rate": [0.1, 0.2]}, **alone).plot("sweep").axes) == 1


@pytest.mark.parametrize("latency_s", [0.1, 0.2])
def test_a_long_final_average_is_named_and_keeps_the_own_models(latency_s, caplog):
    arms = {"allreduce": "allreduce", "sgd" + 47 * "_": "sgd"}
    changes = {"repeats": 1, "arms": arms, "network": {"latency_s": latency_s, "bandwidth_bytes_per_s": None}}
    text = screen(run(**changes))
    is_long = 2 * latency_s > 0.1 * 2.5
    assert ("which would add 0.4 s to sgd" in text) == is_long
    assert ("[s] models" in text) == is_long
    assert "loss [s]" in text

    gossim.sweep(SCENARIO | changes | {"target": {"test_loss": 1e-9}}, {FACTOR: [4]}, jobs=1)
    assert ("omit the final average" in caplog.text) == is_long


def test_a_missed_target_remains_the_measure_of_the_standings():
    standings = run(target={"test_loss": 1e-9}).standings()
    assert standings["outcome"].to_dict() == {"sgd": "unresolved", "allreduce": "reference"}
    assert list(standings.index) == ["sgd", "allreduce"]  # the lower loss of longer runs does not order them
    assert list(standings["reached"]) == [0, 0]


def test_a_sweep_says_that_a_miss_comes_from_a_short_run(folder):
    losses = run(repeats=1).summary()["test_loss"]
    scenario = SCENARIO | {"repeats": 1, "target": {"test_loss": losses.mean()}, "sweep": {FACTOR: [4]}}
    (folder / "short.yaml").write_text(json.dumps(scenario))
    text = " ".join(gossim_command("sweep", "short.yaml", "--jobs=1", cwd=folder).stdout.split())
    assert "needs longer runs of sgd" in text
    assert re.search(r"allreduce \S+ s baseline 8 .* sgd missed runs too short 2.5 ", text)


def test_a_tuned_sweep_has_the_durations(folder):
    scenario = SCENARIO | {"repeats": 1, "sweep": {FACTOR: [4]}}
    text = screen(
        gossim.tune(scenario, {"optimizer.learning_rate": [0.05, 0.1]}, out=folder / "out", seeds=1, jobs=1, quiet=True)
    )
    table = pd.read_csv(folder / "out/figures/results.csv")
    assert list(table) == ["arm", "factor=4", "marks: factor=4", "time_s: factor=4"]
    assert list(table["time_s: factor=4"]) == pytest.approx([8, 2.5])
    assert re.search(r"allreduce \S+ after 8 s.* sgd \S+ after 2.5 s", text)


def test_a_control_with_more_time_says_nothing_against_communication():
    arms = {
        "allreduce": "allreduce",
        "no_communication": "sgd",
        "one_worker": {"algorithm": "sgd", "workers": 1, "compute": {"time_s": 0.2}},
    }
    text = screen(run(arms=arms, until={"gradient_steps": 80}, repeats=4))
    assert "but one_worker takes 2.0× as long as allreduce (16 s against 8 s)" in text
    assert "cannot tell" not in text


def test_an_arm_with_a_failed_seed_is_not_said_to_be_tested():
    results = run(repeats=4)
    results.manifest["runs"][-1] |= {"status": "failed", "error": "out of memory"}
    assert not re.search("significant|lower", " ".join([screen(results), *results.sentences()]))


def test_a_run_of_an_earlier_release_gets_the_durations():
    assert "as long" in screen(gossim.Results.open(unpacked("0.13") / "equal_work")).split("spends")[0]
