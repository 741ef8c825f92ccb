"""Every claim in the lessons of the playground holds in theory, or in runs with many seeds."""

from __future__ import annotations

import re
from functools import cache

import numpy as np
import pytest

import gossim
from support.averaging import ring
from support.commands import ROOT
from support.files import read_yaml
from support.playground import (
    ACTIVITY_COLOURS,
    LESSONS,
    WITH_QUESTIONS,
    alpha_sums,
    asked,
    question,
    question_run,
    spent_at_target,
    states,
)

pytestmark = pytest.mark.system

SEEDS = range(20)
EACH_SEED = pytest.mark.parametrize("seed", [pytest.param(seed, marks=pytest.mark.slow) for seed in SEEDS])
LAPLACIAN = 3 * (np.eye(8) - ring(8))
ALONE = {"algorithm": "sgd", "workers": 1, "problem": {"model": {"spectrum": [1.5] * 100}}}  # it has all data
START = np.linspace(0, 70, 8)


def says(lesson: str, number: int, choice: str, *phrases: str) -> None:
    """Check which choice a question calls correct, and that it has these phrases."""
    entry = question(lesson, number)
    assert entry["choices"][entry["correct"]] == choice
    for phrase in phrases:
        assert phrase in f"{entry['text']} {entry['answer']}"


def final(trace, column="mean_error"):
    return trace["probes"][column][-1]


def settled(trace, column):
    """The mean over the last third of a run."""
    values = trace["probes"][column]
    return np.mean(values[2 * len(values) // 3 :])


def errors(matrix, rounds):
    start = np.linspace(0, 70, len(matrix))
    return np.array([np.mean((np.linalg.matrix_power(matrix, k) @ start - 35) ** 2) for k in range(rounds + 1)])


def rounds_needed(matrix):
    return int(np.argmax(errors(matrix, 200) <= 0.01))


def second_modulus(matrix):
    return np.sort(np.abs(np.linalg.eigvalsh(matrix)))[-2]


def test_each_question_has_its_check() -> None:
    counts = {name: len(LESSONS[name].definition["questions"]) for name in WITH_QUESTIONS}
    assert counts == {"pair": 2, "rounds": 4, "push_sum": 5, "faults": 5, "sgd": 3, "straggler": 5, "winner": 4}


@cache
def lane(lesson, arm, **values):
    """The scenario that the page exports for a lane."""
    return gossim.load(read_yaml(asked(lesson, arm=arm, values=values)["scenario"]))


def raced(scenario, seeds=range(8), **changes):
    """The times to the finish line, which are infinite if it is missed, and the gradient steps until then."""
    spent = spent_at_target(scenario.override({"seed": seeds[0], "repeats": len(seeds), "unused": "warn", **changes}))
    return np.nan_to_num(spent["time_s"], nan=np.inf), np.array(spent["gradient_steps"])


@pytest.mark.parametrize("seeds", [range(2), pytest.param(range(2, 10), marks=pytest.mark.slow)])
@pytest.mark.parametrize("score", ["own_test_loss", "test_loss"])
def test_gossip_beats_waiting_one_worker_and_workers_that_never_communicate(seeds, score):
    scenario = lane("start", "gossip")
    target = {score: 0.3}
    gossip_s, _ = raced(scenario, seeds, target=target)
    changes = {"until": {"time_s": float(gossip_s.max())}, "target": target}
    assert (gossip_s < raced(lane("start", "allreduce"), seeds, **changes)[0]).all()
    for arm in (ALONE, {"algorithm": "sgd"}):
        for rate in (0.008, 0.012, 0.024, 0.056):
            arms = {"alone": arm | {"optimizer": {"learning_rate": rate}}}
            assert (gossip_s < raced(scenario, seeds, arms=arms, **changes)[0]).all()


@pytest.mark.slow
@pytest.mark.parametrize(("slowdown", "wins"), [("2", False), ("3", False), ("5", True)])
def test_gossip_wins_the_race_only_beside_a_very_slow_worker(slowdown, wins):
    gossip_s, allreduce_s = (raced(lane("start", arm, slowdown=slowdown), [0])[0] for arm in ("gossip", "allreduce"))
    assert (gossip_s[0] < allreduce_s[0]) == wins


@pytest.mark.slow
def test_one_hop_usually_beats_gossip_on_slow_links():
    gossip_s, _ = raced(lane("winner", "gossip", setting="slow_links"))
    one_hop_s, _ = raced(lane("winner", "allreduce", setting="slow_links", sync="one_hop"))
    assert one_hop_s[0] < gossip_s[0]
    assert (one_hop_s < gossip_s).mean() >= 0.75
    says("winner", 3, "Gossip", "two hops", "usually beats gossip")


@pytest.mark.slow
@pytest.mark.parametrize("number", [1, 2, 3, 4])
def test_the_stated_lane_wins_in_every_seed(number):
    entry = question("winner", number)
    values = entry.get("start", {}).get("values", {}) | entry["change"]["values"]
    gossip_s, gossip_steps = raced(lane("winner", "gossip", **values))
    allreduce_s, allreduce_steps = raced(lane("winner", "allreduce", **values))
    (winner,) = set(np.where(gossip_s < allreduce_s, "Gossip", "All-reduce"))
    says("winner", number, winner)
    assert np.median(gossip_steps) > 2 * np.nanmedian(allreduce_steps)
    alone = ALONE | {"optimizer": {"learning_rate": 0.012}}
    assert (gossip_s < raced(lane("start", "gossip"), arms={"alone": alone})[0]).all()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("lesson", "arm", "values"),
    [
        *(("start", "gossip", {"slowdown": factor}) for factor in ("1", "5", "10")),
        *(("start", "allreduce", {"slowdown": factor}) for factor in ("1", "5")),
        ("winner", "gossip", {"setting": "slow_links"}),
        ("winner", "allreduce", {"sync": "backup"}),
        ("winner", "allreduce", {"setting": "slow_links", "sync": "accumulate"}),
    ],
)
def test_no_neighbouring_learning_rate_is_faster(lesson, arm, values):
    scenario = lane(lesson, arm, **values)
    rates = scenario.optimizer.learning_rate * np.array([1, 1 / 1.4, 1.4])
    changes = [{"optimizer.learning_rate": rate} for rate in rates.tolist()]
    tuned_s, *others_s = (raced(scenario, range(100, 105), **change)[0].mean() for change in changes)
    assert tuned_s < min(others_s)


def test_activities_have_the_same_colours_everywhere():
    for sheet in ("interactive/page/style.css", "report/page.css"):
        text = (ROOT / "gossim" / sheet).read_text(encoding="utf-8")
        for activity in ("waiting", "sending"):
            assert re.search(rf"--{activity}: [^#]*(#\w+)", text)[1] == ACTIVITY_COLOURS[activity]


class TestPair:
    def test_one_message_is_merged_by_weight(self) -> None:
        trace = question_run("pair", 1)
        ((sender, x, alpha),) = [(each["sender"], each["x"], each["alpha"]) for each in trace["messages"]]
        assert (sender, x, alpha) == (0, [0], 0.25)
        merged = (0.5 * 60 + 0.25 * 0) / 0.75
        np.testing.assert_allclose(states(trace, "x")[-1, :, 0], [0, merged])
        says("pair", 1, f"{merged:g}", "the weight 0.25")

    @pytest.mark.parametrize("seed", [None, *(pytest.param(seed, marks=pytest.mark.slow) for seed in SEEDS)])
    def test_both_reach_the_mean(self, seed: int | None) -> None:
        np.testing.assert_allclose(states(question_run("pair", 2, seed=seed), "x")[-1], 30, atol=0.5)
        says("pair", 2, "At their mean, 30")


class TestRounds:
    def test_twice_the_workers_need_four_times_the_rounds(self) -> None:
        small, large = (rounds_needed(ring(workers)) for workers in (8, 16))
        trace = question_run("rounds", 1)
        np.testing.assert_allclose(trace["probes"]["mean_error"], errors(ring(16), 120), rtol=1e-9)
        assert trace["target"]["reached_s"] == large
        assert trace["second_modulus"] == pytest.approx(second_modulus(ring(16)))
        gaps = f"from {1 - second_modulus(ring(8)):.3f} to {1 - second_modulus(ring(16)):.3f}"
        says("rounds", 1, "About 100", f"After {small} rounds", f"need {large} rounds", gaps)

    def test_the_weight_one_half_oscillates(self) -> None:
        matrix = np.eye(8) - LAPLACIAN / 2
        formula = 1 - (1 - np.cos(2 * np.pi * np.arange(8) / 8))
        np.testing.assert_allclose(np.sort(formula), np.linalg.eigvalsh(matrix), atol=1e-12)
        np.testing.assert_allclose(question_run("rounds", 2)["probes"]["mean_error"], errors(matrix, 40))
        says("rounds", 2, "They never agree", f"stays at {errors(matrix, 200)[-1]:g}.")

    def test_the_best_weight(self) -> None:
        second, last = np.linalg.eigvalsh(LAPLACIAN)[[1, -1]]
        best = 2 / (second + last)
        rounds = [rounds_needed(np.eye(8) - weight * LAPLACIAN) for weight in (0.2, 1 / 3, best)]
        assert question_run("rounds", 3)["target"]["reached_s"] == rounds[2] == min(rounds)
        assert question_run("rounds", 3)["link_weight"] == pytest.approx(best)
        phrases = (f"1 − {second:.3f}w", f"1 − {last:g}w", f"|λ₂| = {1 - best * second:.3f}")
        says("rounds", 3, f"{best:.3f}", *phrases, f"{rounds[2]} rounds instead of {rounds[1]}")

    def test_a_cut_ring_is_a_chain(self) -> None:
        chain = ring(8)
        chain[0, 7] = chain[7, 0] = 0
        chain[0, 0] = chain[7, 7] = 2 / 3
        assert second_modulus(chain) == pytest.approx(second_modulus(ring(16)))
        trace = question_run("rounds", 4)
        assert trace["second_modulus"] == pytest.approx(second_modulus(chain))
        assert trace["target"]["reached_s"] >= rounds_needed(chain) > 4 * rounds_needed(ring(8))
        assert states(trace, "x")[-1].mean() == pytest.approx(35, abs=0.01)  # some are in the middle of a round
        says("rounds", 4, "Yes, but much later", "more than four times as long")


@EACH_SEED
class TestPushSum:
    def test_a_star_finds_the_mean(self, seed: int) -> None:
        np.testing.assert_allclose(states(question_run("push_sum", 1, seed=seed), "x")[-1], 35, atol=0.05)
        says("push_sum", 1, "At the mean, 35")

    def test_a_slow_worker_collects_weight(self, seed: int) -> None:
        trace = question_run("push_sum", 2, seed=seed)
        alphas = states(trace, "alpha")
        shares = alphas[len(alphas) // 4 :].mean(axis=0)
        assert shares.argmax() == 7
        assert shares[7] > 1.5 / 8
        np.testing.assert_allclose(states(trace, "x")[-1], 35, atol=0.5)
        says("push_sum", 2, "It grows")

    def test_under_pull_a_slow_worker_loses_weight(self, seed: int) -> None:
        trace = question_run("push_sum", 5, seed=seed)
        assert states(trace, "alpha").mean(axis=0).argmin() == 7
        np.testing.assert_allclose(states(trace, "x")[-1], 35, atol=0.5)
        says("push_sum", 5, "It shrinks", "its α shrinks")

    def test_without_halving_the_sum_explodes(self, seed: int) -> None:
        trace = question_run("push_sum", 3, seed=seed)
        assert alpha_sums(trace)[-1] > 1e6
        assert final(trace) > 100 * final(trace, "consensus_distance") ** 2
        says("push_sum", 3, "It grows without bound")

    def test_ignoring_the_weights_shows_only_in_the_error(self, seed: int) -> None:
        trace = question_run("push_sum", 4, seed=seed, duration="120")
        np.testing.assert_allclose(alpha_sums(trace), 1, atol=1e-12)
        assert final(trace, "consensus_distance") < 1e-6 < final(trace)
        says("push_sum", 4, "Only the error")


class TestFaults:
    @EACH_SEED
    def test_lost_messages_leave_an_error_that_only_resending_removes(self, seed: int) -> None:
        short = question_run("faults", 1, seed=seed)
        long = question_run("faults", 1, seed=seed, duration="120")
        assert final(long, "consensus_distance") < 1e-6 < final(long)
        assert final(long) ** 0.5 == pytest.approx(final(short) ** 0.5, abs=0.05)
        resent = question_run("faults", 2, seed=seed)
        assert resent["events"][-1]["alpha_lost"] == 0
        assert resent["target"]["reached_s"] is not None
        says("faults", 1, "They agree on a wrong value")
        says("faults", 2, "Sending lost messages again")

    def test_a_stuck_worker_pulls_all_to_its_value(self) -> None:
        pinned = np.vstack([np.eye(8)[0], ring(8)[1:]])
        others = (np.linalg.matrix_power(pinned, 120) @ START)[1:]
        trace = question_run("faults", 3)
        np.testing.assert_allclose(states(trace, "x")[-1, 1:, 0], others)
        distance = np.abs(others - others.mean()).mean()
        says("faults", 3, "At 0", f"error is {np.mean((others - 40) ** 2):.0f},", f"distance of {distance:.2g} ")

    def test_the_median_stalls_on_a_ring(self) -> None:
        stays = np.array([10, 20, 30, 40, 50, 60, 60])
        np.testing.assert_array_equal(states(question_run("faults", 4), "x")[-1, 1:, 0], stays)
        says("faults", 4, "They never agree", f"stays at {np.abs(stays - stays.mean()).mean():.1f}.")

    def test_the_median_resists_on_the_complete_graph(self) -> None:
        median = np.median([*START[1:], 1000])
        np.testing.assert_allclose(question_run("faults", 5)["probes"]["mean_error"][1:], (median - 40) ** 2)
        says("faults", 5, f"At {median:g}", f"which is {median:g}.")


def different_data():
    """The curvature and the optimum of each worker, and the loss as a function of x."""
    changes = LESSONS["sgd"].definition["menus"][0]["options"][1]["changes"]
    curvatures, optima = (np.array(changes[f"problem.model.{key}"]) for key in ("spectrum", "optimum"))
    optimum = (curvatures * optima).sum(axis=0) / curvatures.sum(axis=0)
    return curvatures, optima, lambda x: (curvatures.mean(axis=0) * (x - optimum) ** 2).sum() / 2


def mean_and_error(values):
    return np.mean(values), np.std(values, ddof=1) / np.sqrt(len(values))


def over_seeds(lesson, number, column, changed=True, **values):
    return np.array([settled(question_run(lesson, number, changed, seed, **values), column) for seed in SEEDS])


@pytest.mark.slow
class TestSGD:
    def test_on_the_same_data_the_mean_needs_no_messages(self) -> None:
        ratio = over_seeds("sgd", 1, "test_loss").mean() / over_seeds("sgd", 1, "test_loss", changed=False).mean()
        assert 1 / 2 < ratio < 2
        apart, together = (over_seeds("sgd", 1, "consensus_distance", changed) for changed in (True, False))
        assert (apart > together).all()
        for changed in (True, False):
            losses = question_run("sgd", 1, changed)["probes"]["test_loss"]
            assert losses[0] == pytest.approx(22)
            assert 10 * min(losses[40:]) < max(losses[40:]) < 0.1
        says("sgd", 1, "It falls about as far", "fall from 22", "they differ by chance")

    def test_on_different_data_the_mean_of_the_optima_is_wrong(self) -> None:
        _, optima, loss = different_data()
        alone = over_seeds("sgd", 2, "test_loss")
        mean, error = mean_and_error(alone)
        assert mean == pytest.approx(loss(optima.mean(axis=0)), abs=5 * error)
        assert (alone > over_seeds("sgd", 2, "test_loss", changed=False)).all()
        says("sgd", 2, "It stays much higher", f"stays near {loss(optima.mean(axis=0)):.1f}.")

    def test_the_consensus_distance_follows_the_learning_rate(self) -> None:
        halved, usual = (over_seeds("sgd", 3, "consensus_distance", changed) for changed in (True, False))
        assert (np.abs(halved / usual - 1 / 2) < np.abs(halved / usual - 1)).all()
        says("sgd", 3, "It about halves")


def share_of_steps(number, seed, **values):
    after, before = (question_run("straggler", number, changed, seed, **values) for changed in (True, False))
    return final(after, "gradient_steps") / final(before, "gradient_steps")


def steps_by_worker(trace, from_s):
    begun = [worker for worker, kind, start_s, _ in trace["activities"] if kind == "computing" and start_s >= from_s]
    return np.bincount(begun)


def test_push_keeps_the_share_of_the_straggler_and_pull_does_not() -> None:
    scenario = lane("straggler", "gossip", data="different", duration="180", slowdown="5")
    arms = {name: {"algorithm": {"name": f"gosgd_{name}", f"{name}_probability": 1}} for name in ("push", "pull")}
    results = gossim.run(scenario.override({"arms": arms, "repeats": 8, "probe.every_s": 180}))
    push, pull = ([results.shares(arm, seed)["share"][7] for seed in range(8)] for arm in arms)
    mean, error = mean_and_error(push)
    assert abs(mean - 1 / 8) < 5 * error < 1 / 8 - 0.03
    assert np.mean(pull) < 0.01
    says("straggler", 5, "About an eighth", f"only {1 / 36:.0%} of", "less than 1%")


@EACH_SEED
class TestStragglers:
    def test_all_wait_in_synchronous_sgd(self, seed: int) -> None:
        assert 1 / 5 < share_of_steps(1, seed) < 1 / 3
        says("straggler", 1, "About a quarter as many")

    def test_the_delay_spreads_through_a_ring(self, seed: int) -> None:
        steps = steps_by_worker(question_run("straggler", 2, seed=seed), from_s=20)
        assert np.abs(steps - steps[7]).max() <= 1
        says("straggler", 2, "Everybody")

    def test_gossip_loses_only_the_steps_of_the_straggler(self, seed: int) -> None:
        assert share_of_steps(3, seed) == pytest.approx((7 + 1 / 5) / 8, abs=0.01)
        says("straggler", 3, "About 10% fewer", f"= {(7 + 1 / 5) / 8:.0%} remain")

    def test_a_backup_worker_drops_the_data_of_the_straggler(self, seed: int) -> None:
        curvatures, optima, loss = different_data()
        of_seven = loss((curvatures * optima)[:7].sum(axis=0) / curvatures[:7].sum(axis=0))
        assert share_of_steps(4, seed) > 3
        assert settled(question_run("straggler", 4, seed=seed), "test_loss") == pytest.approx(of_seven, rel=0.25)
        assert settled(question_run("straggler", 4, seed=seed, data="same"), "test_loss") < 0.1
        says("straggler", 4, "It is fast but misses the optimum", f"stays near {of_seven:.0f}.")
