"""The diagnosis finds a problem just beyond its threshold, and reports the numbers of the run."""

import pytest

from gossim.analysis.answer import findings_in
from gossim.analysis.measures.diagnosis import diagnose
from support.written import NAN, TRAINING, task, written_run


def texts(*tasks, sections=TRAINING):
    return [finding.text for finding in findings_in(written_run(sections, *tasks))]


def kinds(*tasks, sections=TRAINING):
    return [problem.kind for problem in diagnose(written_run(sections, *tasks))]


def losing(seed, left, **entry):
    return task(seed=seed, alpha_sum=[1, left], alpha_lost=[0, 1 - left], alpha_in_flight=0, entry=entry)


def test_lost_weight_is_the_median_if_most_seeds_lose_some_and_otherwise_the_first_seed():
    fell = "the total mixing weight Σα fell from 1 to"
    assert texts(losing(0, 0.125), losing(1, 1), losing(2, 0.75)) == [
        f"{fell} 0.75, because messages were lost (median). gossim found this problem in 2 of 3 seeds"
    ]
    assert texts(losing(0, 1), losing(1, 0.5), losing(2, 1)) == [
        f"{fell} 0.5, because messages were lost (seed 1). gossim found this problem in 1 of 3 seeds"
    ]

    crash = TRAINING | {"faults": [{"name": "crash", "workers": [0], "at_s": 1}]}
    assert texts(losing(0, 0.5, messages_lost=0), sections=crash) == [f"{fell} 0.5, because workers failed"]
    assert "messages were lost or workers failed" in texts(losing(0, 0.5, messages_lost=2), sections=crash)[0]


def test_a_wrong_sum_has_its_largest_error():
    (text,) = texts(task(alpha_sum=[1, 1.25, 0.9], alpha_lost=0, alpha_in_flight=0))
    assert text.endswith("differed from 1 by up to 0.25")


@pytest.mark.parametrize(
    ("in_flight", "share"),
    [
        ([0, 0.1, 0.3, 0.3, 0.8, 0.9, 0.92, 0.95], "95%"),
        ([0, 0.1, 0.3, 0.3, 0.8, 0.9, 0.89, 0.95], None),  # the weight has come back
        ([0, 0.9, 0.9, 0.9, 0.9, 0.9, 0.92, 0.95], None),  # it has always been in flight
    ],
)
def test_weight_drains_if_the_workers_keep_losing_it(in_flight, share):
    found = texts(task(alpha_sum=1, alpha_lost=0, alpha_in_flight=in_flight))
    assert [text.split()[0] for text in found] == ([share] if share else [])


@pytest.mark.parametrize(
    ("distances", "grows"),
    [
        ([0, 1, 2, 1, 5, 12, 25, 41], True),
        ([0, 1, 2, 1, 5, 12, 25, 39], False),
        ([0, 1, 2, 1, 5, 30, 40, 44], False),  # it levels off
        ([0, 1, 2, 1, 1, 2, 1, 90], False),  # a single jump
        ([0, 1e-6, 2e-6, 1e-6, 5e-6, 12e-6, 25e-6, 41e-6], False),
        ([0, 1, 5, 25, 125], False),
    ],
)
def test_a_distance_grows_if_it_ends_at_twenty_times_its_early_peak(distances, grows):
    expected = ["the consensus distance keeps growing, from 2 at 2 s to 41 at 7 s"] if grows else []
    assert texts(task(consensus_distance=distances)) == expected


@pytest.mark.parametrize(("usual_s", "found"), [(0.29, ["stalled"]), (0.3, [])])
def test_a_worker_has_stalled_after_ten_usual_waits(usual_s, found):
    wait = {"workers": "worker 1", "since_s": 2, "usual_s": usual_s, "awaited": "for a message", "place": ""}
    assert kinds(task(time_s=[0, 5], entry={"waits": [wait]})) == found


@pytest.mark.parametrize(
    ("entry", "start"),
    [
        ({"discarded": {"updates": 2, "used": 198, "never_counted": []}}, "2 of 200 updates"),
        ({"discarded": {"updates": 2, "used": 199, "never_counted": []}}, None),
        ({"discarded": {"updates": 2, "used": 999, "never_counted": [1]}}, "2 of 1,001 updates"),
        ({"stranded_weight": 0.9}, "90% of the mixing weight"),
        ({"stranded_weight": 0.89}, None),
        ({"graph_parts": 3}, "the workers that were down at the end split the topology into 3"),
    ],
)
def test_what_a_task_has_counted_is_reported_from_its_threshold_on(entry, start):
    assert [text.startswith(start) for text in texts(task(entry=entry))] == ([True] if start else [])


def learning(losses, accuracies=NAN, steps=60, **more):
    return task(train_loss=losses, test_loss=losses, test_accuracy=accuracies, gradient_steps=steps, **more)


@pytest.mark.parametrize(
    ("losses", "accuracies", "steps", "found"),
    [
        ([2, 1.95, 1.89, 1.89], 0.1, 60, []),
        ([2, 1.91, 1.91, 1.91], 0.1, 60, ["learned_nothing"]),
        ([2, 1.91, 1.91, 1.91], 0.1, 59, []),
        ([2, 1.91, 1.91, 1.91], NAN, 60, []),
        ([2, 1.91, 1.91, 1.91], [0.1, 0.2, 0.2, 0.26], 60, []),
        ([2, 1.98, 1.95, 1.91], 0.1, 60, []),
        ([2, 3, 3, 4.1], 0.1, 5, ["learned_nothing"]),
        ([2, 3, 3, 3.9], 0.1, 5, []),
        ([2, 1, 1.5, 1.81], 0.1, 60, ["collapsed"]),
        ([2, 1, 1.5, 1.79], 0.1, 60, []),
        ([2, 1, 1, 1, 1, 1, 9], 0.1, 60, []),
    ],
)
def test_a_loss_has_learned_nothing_or_has_collapsed(losses, accuracies, steps, found):
    assert kinds(learning(losses, accuracies, steps)) == found


def test_a_collapse_has_its_peak_and_its_end():
    (text,) = texts(learning([2, 1.5, 0.5, 1, 2.5, 1.9, 2.2], [0.1, 0.5, 0.8, 0.5, 0.11, 0.3, 0.12]))
    assert text.startswith("collapsed: its train loss fell from 2 to 0.5 at 2 s, but ends near 2.2, with 12.0% test")


@pytest.mark.parametrize(("end", "found"), [(2.27, ["learned_nothing"]), (2.25, [])])
def test_a_model_must_beat_a_constant_prediction_by_two_percent(end, found):
    constant = {"constant_scores": {"train_loss": 2.3, "test_accuracy": 0.1}}
    assert kinds(learning([9, 2.3, 2.3, 2.3, end], 0.1, entry=constant)) == found
