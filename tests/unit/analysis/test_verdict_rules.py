"""The rules that choose a baseline, a verdict and its caveats hold on both sides of their limits."""

import math
from itertools import permutations

import numpy as np
import pytest

from gossim.analysis.comparisons.blocks import path_within_arm
from gossim.analysis.comparisons.caveats import slowdown_of_single, unconfirmed_arms, with_worse_own_models
from gossim.analysis.comparisons.equal_work import with_longer_runs
from gossim.analysis.comparisons.speedups import speedup_of, visible_charge_s
from gossim.analysis.measures.records import StepTimes
from gossim.analysis.text.headline import headline
from support.synthetic import (
    END_S,
    LATENCY,
    TIME,
    compared_run,
    compared_sweep,
    compared_variants,
    paragraphs_of,
    shown,
)

LOSS = "test_loss"
SEEDS = np.array([0.97, 0.98, 0.99, 1, 1.01, 1.02, 1.03])


def around(**medians):
    """Return arms with these medians. Every clear difference between them is significant."""
    return {arm: median * SEEDS for arm, median in medians.items()}


def headline_of(comparison):
    return " ".join(headline(comparison))


@pytest.mark.parametrize("steps", [30, 700])
def test_a_miss_bounds_the_speedup_by_the_end_of_the_runs(steps):
    arms = around(ant=20, sync=math.nan)
    block = compared_run(arms, TIME, {"ant": {"gradient_steps": steps}}).all_arms
    bound = END_S / 20
    throughput = (steps / 20) / (400 / END_S)
    ahead = speedup_of(block.tasks, "ant", "sync")
    behind = speedup_of(block.tasks, "sync", "ant")
    assert [ahead.at_least, 1 / behind.at_most] == pytest.approx([bound, bound], rel=1e-3)
    assert [ahead.throughput_ratio, 1 / behind.throughput_ratio] == pytest.approx([throughput, throughput])
    assert ahead.exceeds_throughput == behind.exceeds_throughput == (bound > 1.25 * throughput)


@pytest.mark.parametrize(("reached", "met"), [(0, 7), (2, 3), (2, 4), (4, 7)])
def test_an_arm_without_a_median_time_is_unconfirmed_if_it_ends_at_the_target(reached, met):
    arms = around(ant=30, sync=10)
    arms["ant"][reached:] = math.nan
    losses = [0.0005 if seed < met else 0.5 for seed in range(len(SEEDS))]
    sweep = compared_sweep({1: arms}, TIME, {"ant": {LOSS: losses}})
    has_median = reached > len(SEEDS) / 2
    is_unconfirmed = met > len(SEEDS) / 2 and not has_median
    assert unconfirmed_arms(sweep.blocks[0]) == ({"ant": met - reached} if is_unconfirmed else {})
    if not has_median:
        _, table = shown(sweep)
        assert table.filter(like="vs ").iloc[0, 0] == ("unconfirmed" if met == len(SEEDS) else "missed")


def test_final_scores_stand_in_only_for_times_that_give_no_verdict():
    block = compared_run(around(ant=10, bee=20, cat=math.nan, sync=math.nan)).all_arms
    for names in permutations(block.arms, 2):
        pair = block.pair(*names)
        assert (pair.at_the_end is not None) == (set(names) == {"cat", "sync"})
        assert visible_charge_s(block.tasks, pair, pair.loser) == 0


@pytest.mark.parametrize("loss", [2, 2.00001, 3])
def test_untested_scores_tie_if_they_look_equal_but_only_equal_ones_are_called_the_same(loss):
    run = compared_run({"ant": [2], "sync": [loss]}, LOSS)
    assert run.all_arms.pair("ant", "sync").status.name == ("SAME" if round(loss, 3) == 2 else "UNTESTED")
    assert ("have the same" in paragraphs_of(run)[0]) == (loss == 2)


@pytest.mark.parametrize("steps", [400, 402, 440])
def test_each_other_arm_has_a_paragraph_which_is_short_if_times_and_samples_repeat(steps):
    columns = {"bee": {"gradient_steps": steps, "bytes_sent": 5}}
    first, second, *_ = paragraphs_of(compared_run(around(sync=30, ant=10, bee=10), TIME, columns))
    assert "slower than ant" in first
    assert ("at the same time as ant" in second) == (steps / 400 < 1.01)


@pytest.mark.parametrize(("limit", "steps"), [(100, 400), (100, 800), (200, 400)])
def test_work_is_called_equal_if_both_its_limit_and_its_amount_are(limit, steps):
    arms = {"ant": [1], "sync": [2]}
    columns = {"ant": {"time_s": 3 * END_S, "gradient_steps": steps}}
    sections = {"until": {"steps": 100}, "changes": {"ant": {"until": {"steps": limit}}}}
    run = compared_run(arms, LOSS, columns, **sections)
    sweep = compared_sweep({1: arms}, LOSS, columns, **sections)
    for comparison in (run, sweep):
        text = headline_of(comparison)
        assert text.startswith("After 100" if (limit, steps) == (100, 400) else "At the end of the runs")
        assert text.endswith("There are too few seeds to test every difference: that needs repeats=3.")
    assert with_longer_runs(run.all_arms.tasks, "ant", "sync").ratio == 3
    assert with_longer_runs(run.all_arms.tasks, "sync", "ant") is None


@pytest.mark.parametrize(("measure", "own"), [(LOSS, 0.35), (LOSS, 0.4), ("test_accuracy", 0.9)])
def test_own_models_undermine_a_lead_only_with_a_clearly_higher_loss(measure, own):
    diagnostics = {"ant": {"own_scores": {measure: own}}, "sync": {"own_scores": {measure: 0.3}}}
    block = compared_run(around(ant=0.2, sync=0.3), measure, None, diagnostics).all_arms
    is_worse = measure == LOSS and own > 1.25 * 0.3
    assert with_worse_own_models(block, block.pair("ant", "sync")) == ("ant" if is_worse else None)


@pytest.mark.parametrize(("workers", "batch_size"), [(4, 4), (4, 8), (1, 4)])
def test_a_single_worker_is_slow_only_beside_a_cluster_with_its_batch_size(workers, batch_size):
    changes = {"ant": {"workers": 1, "algorithm": "allreduce"}}
    changes["sync"] = {"workers": workers, "problem": {"batch_size": batch_size}}
    diagnostics = {arm: {"step_times": StepTimes(fast_s={0: step_s})} for arm, step_s in (("ant", 6), ("sync", 2))}
    tasks = compared_run({"ant": [30], "sync": [10]}, TIME, None, diagnostics, changes=changes).all_arms.tasks
    assert slowdown_of_single(tasks, "ant", "sync") == (6 / 2 if workers > 1 and batch_size == 4 else None)


@pytest.mark.parametrize("controls", [{"no_communication": 30}, {"no_communication": 30, "one_worker": 15}])
def test_communication_matters_for_the_arms_that_beat_every_control(controls):
    medians = {"ant": 10, "bee": 20, "sync": 40}
    run = compared_run(around(**medians, **controls))
    winners = [arm for arm in medians if medians[arm] < min(controls.values())]
    assert run.all_arms.tasks.against_controls().winners == winners
    assert headline_of(run).startswith('The arm "ant"')


@pytest.mark.parametrize("loss", [1, 1.9, 1.99999, 2.1])
def test_a_third_arm_is_named_if_it_is_visibly_better(loss):
    block = compared_run(around(ant=2, bee=loss, sync=3), LOSS).all_arms
    assert block.better_third(block.pair("ant", "sync")) == ("bee" if round(loss, 3) < 2 else None)


@pytest.mark.parametrize(("runner_up_s", "loser"), [(10, "cat"), (20, "bee")])
def test_a_run_opens_with_a_significant_lead(runner_up_s, loser):
    opening = next(headline(compared_run(around(ant=10, bee=runner_up_s, cat=50))))
    assert opening.endswith(f'faster than "{loser}".')


@pytest.mark.parametrize("odd", ["ant", "bee", "sync"])
def test_an_arm_with_another_test_set_is_not_ranked(odd):
    arms = around(ant=1, bee=2, sync=3)
    columns = {arm: {"train_loss": 1} for arm in arms}
    run = compared_run(arms, LOSS, columns, changes={odd: {"problem": {"evaluate": {"test_samples": 10}}}})
    assert run.all_arms.order == [arm for arm in arms if arm != odd]


@pytest.mark.parametrize(("moved", "baseline"), [(["bee"], "ant"), (["bee", "sync2"], "sync2")])
def test_an_arm_on_another_network_meets_its_rival_there_or_else_its_own_algorithm(moved, baseline):
    changes = {arm: {"network": {"latency_s": 2}} for arm in moved}
    run = compared_run(around(ant=10, bee=20, sync=30, sync2=40), changes=changes)
    assert run.all_arms.baselines.of("bee") == baseline


@pytest.mark.parametrize(("algorithm", "baseline"), [("allreduce", "sync (workers=8)"), ("adpsgd", "sync")])
def test_another_number_of_workers_has_its_own_baseline_only_if_that_is_synchronous(algorithm, baseline):
    changes = {"bee": {"workers": 8}, "sync (workers=8)": {"workers": 8, "algorithm": algorithm}}
    run = compared_run({"ant": [10], "bee": [20], "sync": [30], "sync (workers=8)": [40]}, changes=changes)
    assert run.all_arms.baselines.of("bee") == baseline


@pytest.mark.parametrize("untrained", [False, True])
@pytest.mark.parametrize("key", [LATENCY, "arms.ant.optimizer.learning_rate"])
def test_conditions_form_blocks_and_settings_compete_within_one(key, untrained):
    run = compared_variants(around(ant=10, sync=30), {key: [0.1, 0.2]}, {"disqualified": untrained})
    assert [len(block.arms) for block in run.blocks_in_run()] == ([2, 2] if key == LATENCY else [3])
    for block, pair in run.followed:
        assert [block.variants[name].arm for name in pair.names] == ["ant", "sync"]


@pytest.mark.parametrize("key", ["accumulate", LATENCY])
def test_a_key_names_the_same_setting_for_one_arm_as_for_all(key):
    sweep = compared_sweep({1: around(ant=10, sync=30)}).grid.sweep
    assert path_within_arm(sweep, key) == path_within_arm(sweep, f"arms.ant.{key}") == key.split(".")


@pytest.mark.parametrize(
    ("ant_s", "bee_s", "followed"),
    [
        ([18, 18, 24], [20, 20, 20], ["ant", "ant", "ant"]),
        ([18, 18, 25], [20, 20, 20], ["ant", "ant", "bee"]),
        ([17, 24, 24], [20, 20, 20], ["bee", "bee", "bee"]),
        ([18, 18, np.nan], [20, 20, 900], ["ant", "ant", "bee"]),
    ],
)
def test_a_sweep_follows_the_arm_that_is_most_often_first_unless_another_leads_by_a_quarter(ant_s, bee_s, followed):
    points = {n: {"ant": [ant_s[n - 1]], "bee": [bee_s[n - 1]], "sync": [950]} for n in (1, 2, 3)}
    assert [pair.names for _, pair in compared_sweep(points).followed] == [(arm, "sync") for arm in followed]


@pytest.mark.parametrize(("bee_s", "followed"), [([9, 19, 10, 20, 11], "ant"), ([17, 18, 18.5, 17.5, 19], "bee")])
def test_with_a_test_only_a_significant_lead_replaces_the_followed_arm(bee_s, followed):
    ant_s = [19, 20, 20.5, 19.5, 21]
    usual = {"ant": ant_s, "bee": [30, 31, 32, 33, 34], "sync": [50, 52, 54, 56, 58]}
    points = {1: usual, 2: usual, 3: usual | {"bee": bee_s}}
    assert compared_sweep(points).followed[2].pair.names == (followed, "sync")


@pytest.mark.parametrize("count", [5, 6])
def test_more_than_five_values_are_given_as_a_range(count):
    points = {value: around(ant=10, sync=10 * value + 1.1) for value in range(1, count + 1)}
    text = headline_of(compared_sweep(points))
    assert (f"latency 1 s, and the next {count - 1} values up to latency {count} s," in text) == (count > 5)
    assert ("between" in text) == (count > 5)


def test_only_several_leads_have_a_largest_one():
    points = {value: around(ant=time_s, sync=20) for value, time_s in enumerate([10, 40, 5, 20], 1)}
    assert headline_of(compared_sweep(points)).count("This is the largest") == 1


@pytest.mark.parametrize("first_s", [0, 15], ids=["met_at_start", "not_significant"])
def test_values_without_a_winner_share_a_sentence_whichever_median_is_better(first_s):
    lower = [first_s, 10, 20, 10, 20, 10, 20]
    higher = [16, 20, 10, 20, 10, 20, 10]
    points = {1: {"ant": lower, "sync": higher}, 2: {"ant": higher, "sync": lower}, 3: around(ant=10, sync=30)}
    assert headline_of(compared_sweep(points)).startswith("With latency 1 s and 2 s,")
