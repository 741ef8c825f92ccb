"""A remark states a fact of its run, and names a cause only if the tables show it."""

from dataclasses import replace

import numpy as np
import pytest

from gossim.analysis.answer import answer_text, findings_in
from gossim.analysis.measures.diagnosis import diagnose
from gossim.analysis.text.columns import heading_of
from gossim.analysis.text.next_steps import tune_command
from gossim.scenario.vary import vary_arms
from support.synthetic import compared_run, shown
from support.written import AVERAGING, CLUSTER, NAN, TRAINING, scenario_with, task, written_run

WARNED = {"warnings": ["the uplink was given too much"], "warning_kinds": ["overload"]}
SENT = [0, 100, 200, 300, 400]
TIMING = CLUSTER | {"problem": "none", "network": CLUSTER["network"] | {"message_bytes": 100}}


def screen(sections, *tasks, **options):
    return " ".join(answer_text(written_run(sections, *tasks), **options).split())


def sending(backlog, arm="ant", seed=0, entry=WARNED, **probes):
    carried = [sent - behind for sent, behind in zip(SENT, backlog, strict=True)]
    return task(arm, seed, entry=entry, bytes_sent=SENT, bytes_carried=carried, **probes)


def trained(arm, loss, seed=0, distance=1.0, entry=None, **probes):
    columns = {"train_loss": [2, loss], "test_loss": [2, loss], "bytes_sent": [0, 9], "gradient_steps": [0, 30]}
    columns |= {"consensus_distance": [0, distance], "mean_consensus_distance": [NAN, distance]}
    return task(arm, seed, entry=entry, **columns | probes)


@pytest.mark.parametrize(
    ("backlogs", "entry", "share"),
    [
        ([[0, 20, 40, 50, 61]], WARNED, "15%"),
        ([[0, 20, 40, 50, 59]], WARNED, None),  # it has hardly grown
        ([[0, 0, 10, 20, 39]], WARNED, None),  # it is small
        ([[0, 20, 40, 50, 200]], {}, None),  # the links had room
        ([[0, 0, 0, 0, 200], [0, 0, 0, 0, 0]], WARNED, None),
        ([[0, 0, 0, 0, 200], [0, 0, 0, 0, 0], [0, 0, 0, 0, 100]], WARNED, "50%"),
    ],
)
def test_a_link_is_overloaded_if_most_seeds_have_the_warning_and_a_growing_backlog(backlogs, entry, share):
    tasks = [sending(backlog, seed=seed, entry=entry) for seed, backlog in enumerate(backlogs)]
    findings = findings_in(written_run(TIMING, *tasks))
    assert [finding.kind for finding in findings] == (["overloaded_link"] if share else [])
    assert all(f"{share} of the bytes sent" in finding.text for finding in findings)


def test_an_overloaded_arm_wins_no_timing_race():
    fast = sending([0, 0, 0, 0, 200], gradient_steps=[0, 30, 60, 90, 120])
    slow = sending([0, 0, 0, 0, 0], "bee", entry={}, gradient_steps=[0, 3, 6, 9, 12])
    assert screen(TIMING, fast, slow).startswith(
        'The arm "bee" takes 3 gradient steps per second, summed over all workers. Another arm has the best median: '
        '"ant" takes 30 gradient steps per second, summed over all workers, but it overloads a link.'
    )


@pytest.mark.parametrize(("backlog", "entry"), [(0, {}), (0, WARNED), (200, WARNED)])
def test_an_overloaded_arm_gets_no_advice_on_its_rate(backlog, entry):
    run = written_run(TRAINING, sending([0, 0, 0, 0, backlog], entry=entry, train_loss=[1, 2, 3, 4, 5]))
    findings = findings_in(run)
    assert findings[-1].kind == "learned_nothing"
    assert ("learning rate" in findings[-1].text) == (not entry)
    assert bool(tune_command(run.scenario, diagnose(run), "out")) == (not entry)


def test_a_stored_warning_is_given_once_unless_it_was_printed():
    def warned(seed):
        texts = ["it has skipped 2 steps", "the uplink was given too much"]
        return trained("ant", 1, seed, entry={"warnings": texts, "warning_kinds": ["mistake", "overload"]})

    text = screen(TRAINING, warned(0), warned(1))
    assert 'Warning about "ant": it has skipped 2 steps.' in text
    assert text.count("Warning") == 1
    assert "Warning" not in screen(TRAINING, warned(0), printed=["arm 'ant', seed 1: it has skipped 2 steps"])
    assert "Warning" in screen(TRAINING, warned(0), printed=["arm 'ant', seed 1: it has skipped 3 steps"])


@pytest.mark.parametrize(("carried", "kind"), [(0, "too_short"), (1, "stalled")])
def test_workers_have_not_stalled_while_their_first_messages_travel(carried, kind):
    wait = {"workers": "workers 0, 1", "since_s": 0.1, "usual_s": 0.01, "awaited": "for each other", "place": ""}
    waiting = task(bytes_sent=[0, 9], bytes_carried=[0, carried], entry={"waits": [wait]})
    assert [finding.kind for finding in findings_in(written_run(TIMING, waiting))] == [kind]


@pytest.mark.parametrize(("loss", "distance", "is_given"), [(1.009, 1.6, True), (1.011, 1.6, False), (1, 1.4, False)])
def test_equal_scores_get_their_unequal_distances(loss, distance, is_given):
    tasks = [trained("ant", 1), trained("bee", loss, distance=distance), trained("cat", 1, distance=0)]
    assert ('mean distances range from 1 in "ant" to 1.6 in "bee"' in screen(TRAINING, *tasks)) == is_given


@pytest.mark.parametrize(
    ("other", "used_graph", "named"),
    [
        ({"algorithm": "allreduce"}, False, None),
        ({"algorithm": "gosgd_push"}, True, "setting topology"),
        ({"algorithm": "dpsgd"}, True, None),  # that is the experiment
        ({"algorithm": "dpsgd", "optimizer": {"learning_rate": 0.2}}, True, "settings learning_rate"),
    ],
)
def test_differing_settings_are_named_only_if_they_confound(other, used_graph, named):
    arms = {"ant": {"algorithm": "dpsgd", "topology": "star"}, "bee": other}
    first = trained("ant", 1, entry={"observed": {"used_graph": True}})
    text = screen(TRAINING | {"arms": arms}, first, trained("bee", 1.5, entry={"observed": {"used_graph": used_graph}}))
    assert ("differ in" in text) == bool(named)
    assert not named or f"differ in the {named}" in text


@pytest.mark.parametrize(("values", "words"), [((1, 1), "agrees on 1, not 3."), ((1, 5), "2 away from the true mean")])
def test_a_wrong_value_is_given_if_all_seeds_agree_on_it(values, words):
    def ending_at(seed, value):
        vectors = [np.float32(each).tobytes() for each in (1, 2, 6, value, value, value)]
        parameters = {"time_s": [0.0] * 3 + [1.0] * 3, "worker": [0, 1, 2] * 2, "x": vectors}
        errors = {"mean_error": [14 / 3, 4], "consensus_variance": [14 / 3, 0], "consensus_max": [3, 0]}
        return task(seed=seed, consensus_distance=[2, 0], tables={"parameters": parameters}, **errors)

    text = screen(AVERAGING, *(ending_at(seed, value) for seed, value in enumerate(values)))
    assert words in text
    assert text.startswith("No arm reaches") == (values[0] != values[1])


def varied_screen(sections, key, values, tasks):
    scenario = vary_arms(scenario_with(sections), {key: values})
    named = [trained(name, **facts) for name, facts in zip(scenario.arms, tasks, strict=True)]
    return " ".join(answer_text(replace(written_run(sections, *named), scenario=scenario)).split())


@pytest.mark.parametrize("clients", [None, 2])
def test_the_final_scores_of_varied_values_are_also_compared_at_equal_steps(clients):
    def scoring(losses, gradient_steps):
        unmeasured = {"consensus_distance": 1, "mean_consensus_distance": 1, "bytes_sent": 9}
        return {"loss": 0, "train_loss": losses, "test_loss": losses, "gradient_steps": gradient_steps} | unmeasured

    algorithm = {"name": "local_sgd", "period": 1, "clients_per_round": clients}
    sections = TRAINING | {"arms": {"ant": {"algorithm": algorithm}}}
    tasks = [scoring([2, 0.71, 0.4], [0, 60, 180]), scoring([2, 1.2, 0.7], [0, 30, 60])]
    text = varied_screen(sections, "network.latency_s", [0.01, 0.1], tasks)
    assert "(20 against 60). After 20 steps, their scores are 0.7 and 0.71." in text


@pytest.mark.parametrize(("loss", "has_runner_up"), [(0.4, True), (0.6, False)])
def test_a_value_that_misses_is_no_runner_up(loss, has_runner_up):
    sections = TRAINING | {"target": {"test_loss": 0.5}, "arms": {"ant": "allreduce"}}
    tasks = [{"loss": 1}, {"loss": loss, "time_s": [0.0, 9.0]}, {"loss": 0.4}]
    text = varied_screen(sections, "optimizer.learning_rate", [0.1, 0.2, 0.3], tasks)
    assert ("The best median" in text) == has_runner_up


@pytest.mark.parametrize(("steps", "has_factors"), [(400, False), (100, False), (200, True)])
def test_a_speedup_has_factors_only_if_both_differ_from_1(steps, has_factors):
    race = compared_run({"ant": [10, 11, 9], "sync": [40, 44, 36]}, columns={"ant": {"gradient_steps": steps}})
    assert any("Compared with" in line for line in shown(race)[0]) == has_factors


def test_an_interrupted_run_has_the_screen_of_its_common_seeds():
    def losing(arm, seed, **entry):
        left = 0.9 - 0.3 * seed
        weights = {"alpha_sum": [1, left], "alpha_lost": [0, 1 - left], "alpha_in_flight": 0}
        return trained(arm, 1 + 0.1 * seed + 0.5 * (arm == "bee"), seed, 1 + seed, entry, **weights)

    common = [losing(arm, seed) for arm in ("ant", "bee") for seed in (0, 1)]
    interrupted = screen(TRAINING, *common, losing("ant", 2), losing("bee", 2, status="interrupted"))
    interrupted = interrupted.removeprefix("Only 5 of 6 tasks finished. ")
    assert interrupted.replace("the 2 seeds that all its arms have finished", "2 seeds") == screen(TRAINING, *common)


@pytest.mark.parametrize("name", ["distance_mean", "own_models", "final", "latency", "steps_per_worker", "last_loss"])
def test_a_custom_measure_takes_no_other_column(name):
    scenario = scenario_with(TRAINING | {"probe": {"every_s": 1, "measures": {name: "numpy:sum"}}})
    assert heading_of(name, scenario) == f" \n{name}"
