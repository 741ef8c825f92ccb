"""Comparisons of arms pair the seeds, have correct intervals, and claim nothing about unfinished runs."""

from __future__ import annotations

import math
import re
from dataclasses import replace
from typing import Any

import numpy as np
import pytest
from scipy import stats

import gossim
from gossim import Results, Scenario
from gossim.analysis.comparisons.paired_means import interval
from support.commands import gossim_command
from support.runs import results_with
from support.scenarios import BASE, DIGITS

pytestmark = pytest.mark.system

ARMS = ("gossip", "allreduce", "alone")


def made_up(
    times_s: dict[str, list[float | None]],
    end_s: float = 60.0,
    statuses: dict[str, list[str]] | None = None,
    losses: dict[str, list[float]] | None = None,
    target: bool = True,
    every_s: float = 0.1,
    ends_s: dict[str, float] | None = None,
    hold_probes: int = 1,
    sections: dict[str, dict[str, Any]] | None = None,
) -> Results:
    """Results of runs that met the target, test loss 0.25, at these times (None: never), and ended at `end_s`.

    Some arms may have other `ends_s`, and further `sections`.
    """
    arms = {name: {"algorithm": {"name": "allreduce"}, **(sections or {}).get(name, {})} for name in times_s}
    ends_s = dict.fromkeys(arms, end_s) | (ends_s or {})
    repeats = len(next(iter(times_s.values())))
    data = {**BASE, "arms": arms, "repeats": repeats, "probe": {"every_s": every_s}}
    data["problem"] = {"model": {"name": "logistic"}, "data": DIGITS, "batch_size": 8}
    scenario = Scenario.parse(data | ({"target": {"test_loss": 0.25, "hold_probes": hold_probes}} if target else {}))
    probes, workers, runs = [], [], []
    for name, times in times_s.items():
        end_s = ends_s[name]
        for seed, met_s in enumerate(times):
            row = dict.fromkeys(("gradient_steps", "bytes_sent", "messages_sent", "consensus_distance"), 1)
            final = losses[name][seed] if losses else 0.1
            status = statuses[name][seed] if statuses else "complete"
            if status != "not run":
                curve = [(0.0, 1.0), *([(met_s, 0.2)] if met_s is not None else []), (end_s, final)]
                probes += [{**row, "arm": name, "seed": seed, "time_s": t, "test_loss": loss} for t, loss in curve]
                if met_s is None and not losses:
                    probes[-1]["test_loss"] = 0.5
                worker = {"worker": 0, "steps": 1, "busy_s": end_s, "waiting_s": 0.0}
                workers.append({"arm": name, "seed": seed, "time_s": end_s, **worker})
                runs.append({"arm": name, "seed": seed, "status": status})
    return results_with(scenario, runs, probes=probes, workers=workers)


def test_interval_has_nominal_coverage() -> None:
    """19 times in 20, for normal differences of which the mean is known: within 5 standard errors of 0.95."""
    rng, trials = np.random.default_rng(7), 2000
    for seeds in (2, 3, 10):
        inside = 0
        for differences in rng.normal(0.3, 2.0, size=(trials, seeds)):
            _, low, high = interval(differences)
            inside += low <= 0.3 <= high
        assert abs(inside / trials - 0.95) < 5 * math.sqrt(0.95 * 0.05 / trials)


def test_the_interval_is_scipys_paired_t() -> None:
    a, b = np.random.default_rng(1).normal(size=(2, 6))
    low, high = stats.ttest_rel(a, b).confidence_interval(0.95)
    assert interval(a - b) == pytest.approx((np.mean(a - b), low, high))
    low, high = interval([0.4])[1:]
    assert math.isnan(low)
    assert math.isnan(high)


def test_pairing_detects_a_difference_smaller_than_the_seed_variance() -> None:
    """Seeds differ by far more than the arms do: what is clear within seeds would drown among them."""
    seeds = np.array([0.1, 0.9, 0.4, 1.6, 0.7])
    gap = np.array([0.010, 0.011, 0.009, 0.012, 0.010])
    losses = {"gossip": list(seeds), "allreduce": list(seeds + gap)}
    found = made_up(dict.fromkeys(losses, [None] * 5), losses=losses, target=False).compare()
    (row,) = found.to_dict("records")
    assert row["estimate"] == pytest.approx(-gap.mean())
    assert row["high"] < -0.008
    low, high = stats.ttest_ind(seeds, seeds + gap).confidence_interval(0.95)
    assert low < -0.5 < 0.5 < high
    # The seeds in another order: the means are the same, and nothing is shown any more.
    mixed = made_up(dict.fromkeys(losses, [None] * 5), losses=losses | {"allreduce": list((seeds + gap)[::-1])})
    other = mixed.compare().query("measure == 'test_loss'").iloc[0]
    assert other["estimate"] == pytest.approx(row["estimate"])
    assert other["low"] < 0 < other["high"]


def test_losses_of_different_functions_are_not_compared() -> None:
    """The one with the smaller numbers need not be better. Other metrics are compared."""
    losses = {"plain": [0.1, 0.2], "smoothed": [0.3, 0.5]}
    results = made_up({"plain": [None] * 2, "smoothed": [None] * 2}, losses=losses)
    assert set(results.compare()["measure"]) == {"test_loss", "time_to_model_s"}
    data = results.scenario.to_data()
    data["arms"]["smoothed"]["problem"] = {"loss": "own:smoothed"}
    last = results.probes["time_s"] > 0
    probes = results.probes.assign(test_accuracy=np.where(results.probes["arm"] == "plain", 0.5, 0.75) * last)
    other = replace(results, scenario=Scenario.parse({**data, "target": None}), probes=probes)
    assert list(other.compare()["measure"]) == ["test_accuracy"]
    assert other.sentences()[0].startswith("plain vs smoothed, final test accuracy: medians 0.5 and 0.75.")
    data["arms"]["smoothed"]["problem"] = {"data": {"name": "mnist5k"}}
    other = replace(other, scenario=Scenario.parse({**data, "target": None}))
    assert other.compare().empty
    assert other.sentences() == []


def without_factors(results: Results) -> list[str]:
    """Return the verdicts up to their factors, which mean nothing with made-up steps."""
    return [re.sub(r" \w+ processes .*", "", sentence) for sentence in results.sentences()]


def test_times_are_compared_as_ratios() -> None:
    results = made_up({"gossip": [10.0, 20.0, 12.0], "allreduce": [19.0, 40.0, 22.0]})
    row = results.compare().query("kind == 'ratio'").iloc[0]
    ratios = np.array([1.9, 2.0, 22 / 12])
    assert row["estimate"] == pytest.approx(stats.gmean(ratios))
    low, high = stats.ttest_1samp(np.log(ratios), 0).confidence_interval(0.95)
    midpoints = np.log(np.array([18.95, 39.95, 21.95]) / [9.95, 19.95, 11.95])  # of the intervals between probes
    high += np.mean(midpoints - np.log(ratios))
    assert (row["low"], row["high"]) == pytest.approx((math.exp(low), math.exp(high)))
    assert without_factors(results) == [
        "gossip reaches test loss 0.25 1.8× faster than allreduce "
        "(95% CI 1.6–2.1, 3 paired seeds; medians 12 s and 22 s)."
    ]
    turned = made_up({"allreduce": [19.0, 40.0, 22.0], "gossip": [10.0, 20.0, 12.0]})
    assert without_factors(turned) == [
        "allreduce reaches test loss 0.25 1.8× slower than gossip "
        "(95% CI 1.6–2.1, 3 paired seeds; medians 22 s and 12 s)."
    ]


TO = "gossip vs allreduce, time to test loss 0.25:"
NO_TEST = "no test: a significance test needs at least 3 seeds."
UNTIMED = {"times_s": {"gossip": [None] * 3, "allreduce": [None] * 3}, "target": False}

CASES: list[tuple[dict[str, Any], str]] = [
    (
        {"times_s": {"gossip": [10.0], "allreduce": [19.0]}},
        f"{TO} a ratio of 1.9; 10 s and 19 s. One seed allows {NO_TEST}",
    ),
    (
        {"times_s": {"gossip": [10.0, 12.0, 9.0], "allreduce": [12.0, 10.0, 9.5]}},
        f"{TO} no significant difference (a ratio of 1, 95% CI 0.63–1.6, 3 paired seeds; medians 10 s and 10 s).",
    ),
    (
        {"times_s": {"gossip": [5.0, 6.0, 6.0], "allreduce": [10.0, 11.0, 12.0]}, "every_s": 1.0},
        "gossip reaches test loss 0.25 1.8× faster than allreduce "
        "(95% CI 1.6–2.4, 3 paired seeds; medians 6 s and 11 s; resolution 1 s).",
    ),
    (
        {"times_s": {"gossip": [1.0] * 3, "allreduce": [5.0] * 3}, "every_s": 1.0},
        "gossip reaches test loss 0.25 5.0× faster than allreduce "
        "(95% CI 2.4 or more, 3 paired seeds; medians 1 s and 5 s; resolution 1 s).",
    ),
    (
        {"times_s": {"gossip": [5.0, 6.0], "allreduce": [5.0, 6.0]}, "every_s": 1.0},
        f"{TO} a ratio of 1; medians 5.5 s and 5.5 s; resolution 1 s. 2 seeds allow {NO_TEST}",
    ),
    (
        {"times_s": {"gossip": [10.0] * 9 + [None], "allreduce": [20.0] * 10}},
        "gossip reaches test loss 0.25 2.0× faster than allreduce "
        "(10 seeds; medians 10 s and 20 s; gossip reached it in 9 of 10 seeds by 60 s).",
    ),
    (
        {"times_s": {"gossip": [30.0, 42.0, 45.0], "allreduce": [None] * 3}},
        "gossip reaches test loss 0.25 at least 1.42× faster than allreduce "
        "(3 seeds; medians 42 s and none; allreduce reached it in 0 of 3 seeds by 60 s).",
    ),
    (
        {"times_s": {"gossip": [None] * 3, "allreduce": [30.0, 40.0, 41.0]}},
        "gossip misses test loss 0.25, and is at least 1.5× slower than allreduce "
        "(3 seeds; medians none and 40 s; gossip reached it in 0 of 3 seeds by 60 s).",
    ),
    (
        {"times_s": {"gossip": [None, None], "allreduce": [None, None]}},
        "gossip and allreduce have the same final test loss (2 seeds).\nNo arm reaches test loss 0.25.",
    ),
    (
        {
            "times_s": {"gossip": [10.0, 20.0], "allreduce": [19.0, 40.0]},
            "statuses": {"gossip": ["complete"] * 2, "allreduce": ["complete", "diverged"]},
        },
        f"{TO} medians 15 s and none; allreduce reached it in 1 of 2 seeds by 60 s, and 1 diverged. "
        f"2 seeds allow {NO_TEST}",
    ),
    (
        {"times_s": {"gossip": [0.0, 1.0], "allreduce": [1.0, 2.0]}},
        "gossip and allreduce have the same final test loss (2 seeds).\n"
        "The target, test loss 0.25, is met before the first step.",
    ),
    (
        {"times_s": {"gossip": [100.0, 200, 300], "allreduce": [100.3, 200.6, 301.2]}, "end_s": 400},
        "gossip reaches test loss 0.25 1.003× faster than allreduce "
        "(95% CI 1.002–1.005, 3 paired seeds; medians 200 s and 201 s).",
    ),
    (
        {"times_s": {"gossip": [59.99999999999] * 2, "allreduce": [None, None]}},
        "gossip reached test loss 0.25 in 2 of 2 seeds by 60 s; allreduce reached test loss 0.25 in 0 of 2 seeds by "
        "60 s: their times cannot be compared. gossip vs allreduce, final test loss: medians 0.1 and 0.5. "
        f"2 seeds allow {NO_TEST}",
    ),
    (
        {**UNTIMED, "losses": {"gossip": [0.1, 0.2, 0.3], "allreduce": [0.14, 0.25, 0.36]}},
        "The final test loss of gossip is 0.05 lower than that of allreduce "
        "(95% CI 0.0252–0.0748, 3 paired seeds; medians 0.2 and 0.25).",
    ),
    (
        {**UNTIMED, "losses": {"gossip": [0.14, 0.25, 0.36], "allreduce": [0.1, 0.2, 0.3]}},
        "The final test loss of gossip is 0.05 higher than that of allreduce "
        "(95% CI 0.0252–0.0748, 3 paired seeds; medians 0.25 and 0.2).",
    ),
    (
        {**UNTIMED, "losses": {"gossip": [0.1, 0.2, 0.3], "allreduce": [0.3, 0.2, 0.1]}},
        "gossip vs allreduce, final test loss: no significant difference (a difference of 0, "
        "95% CI -0.497 to 0.497, 3 paired seeds; medians 0.2 and 0.2).",
    ),
    (
        {**UNTIMED, "statuses": {"gossip": ["complete"] * 3, "allreduce": ["diverged"] * 3}},
        "The final test loss of gossip is lower than that of allreduce "
        "(3 seeds; medians 0.5 and none; allreduce: 3 diverged of 3 seeds).",
    ),
    (
        {**UNTIMED, "statuses": {"gossip": ["complete", "failed", "diverged"], "allreduce": ["diverged"] * 3}},
        "gossip and allreduce cannot be compared "
        "(gossip: 1 diverged, 1 failed of 3 seeds; allreduce: 3 diverged of 3 seeds).",
    ),
]


@pytest.mark.parametrize(("made", "sentence"), CASES)
def test_comparison_sentences(made: dict[str, Any], sentence: str) -> None:
    assert without_factors(made_up(**made)) == sentence.splitlines()


def test_seeds_that_one_arm_has_not_run_are_left_out() -> None:
    statuses = {"gossip": ["complete"] * 3, "allreduce": ["complete", "complete", "not run"]}
    results = made_up({"gossip": [1.0, 2.0, 3.0], "allreduce": [2.0, 4.4, 1.0]}, statuses=statuses)
    assert results.compare()["seeds"].eq(2).all()
    assert " 2 seeds allow" in results.sentences()[0]


def test_arms_are_compared_with_the_first_in_the_order_of_their_medians() -> None:
    results = made_up({"a": [5.0] * 5, "b": [9.0] * 5, "c": [1.0, 1, 1, 50, None], "d": [2.0] * 5})
    assert [re.findall(r"\b[bcd]\b", sentence)[0] for sentence in results.sentences()] == ["c", "d", "b"]
    assert len(results.compare().query("kind == 'ratio'")) == 6
    assert list(results.summary()["median_time_to_model_s"]) == [5, 9, 1, 2]
    table = results.standings()
    assert table["outcome"].to_dict() == {"c": "unresolved", "d": "better", "a": "reference", "b": "worse"}
    assert list(table["reached"]) == [4, 5, 5, 5]
    assert results.standings("d").loc["b", "estimate"] == pytest.approx(4.5)
    with pytest.raises(gossim.InputError, match="reference = 'e': there is no such arm"):
        results.standings("e")


CANNOT = "problem cannot tell the algorithms apart: no arm of the scenario is shown to beat both no_communication and"


@pytest.mark.parametrize(
    ("gossip", "synchronous", "sentence"),
    [
        ([10.0] * 5, 30.0, "Communication helps on this problem: gossip beats both no_communication and one_worker."),
        ([25.0] * 5, 30.0, f"This {CANNOT} one_worker."),
        ([25.0] * 5, 5.0, "No arm of the scenario is shown to beat both no_communication and one_worker. Among"),
        ([10.0, 10, 15, 25, 25], 30.0, f"With 5 seeds, this {CANNOT} one_worker. gossip has the better median, and"),
    ],
)
def test_the_last_sentence_says_what_the_controls_show(gossip, synchronous, sentence) -> None:
    controls = {"no_communication": [None] * 5, "one_worker": [20.0] * 5, "sync_best": [synchronous] * 5}
    last = made_up({"gossip": gossip, **controls}).sentences()[-1]
    assert last == sentence or (not sentence.endswith(".") and last.startswith(sentence))


def test_a_lead_of_the_control_with_momentum_is_not_credited_to_communication() -> None:
    controls = {"no_communication": [None] * 5, "one_worker": [20.0] * 5, "sync_nesterov": [5.0] * 5}
    assert made_up({"gossip": [25.0] * 5, **controls}).sentences()[-1] == f"This {CANNOT} one_worker."


@pytest.mark.parametrize("first", ["gossip", "no_communication"])
def test_an_arm_does_not_beat_one_that_ended_before_it_had_the_model(first) -> None:
    times = {"gossip": [30.0, 31, 32, 33, 34], "no_communication": [None] * 5, "one_worker": [None] * 5}
    times = {first: times[first]} | times
    assert made_up(times).sentences()[-1].startswith("Communication helps")
    results = made_up(times, ends_s={"no_communication": 20.0})
    assert results.standings("no_communication").loc["gossip", "outcome"] == "unresolved"
    assert results.standings("gossip")["outcome"].to_dict()["no_communication"] == "unresolved"
    assert results.standings("gossip")["outcome"].to_dict()["one_worker"] == "worse"
    pair, _, last = results.sentences()
    longer = "a verdict needs longer runs of no_communication (raise `until`)."
    assert pair.endswith(f"their times cannot be compared, and {longer}")
    assert last == f"With these runs, this {CANNOT} one_worker. For gossip, {longer}"


def test_a_target_that_must_hold_may_have_been_met_in_the_last_probes() -> None:
    results = made_up({"gossip": [10.0] * 3, "allreduce": [None] * 3}, every_s=10.0, hold_probes=2)
    assert " at least 5× faster " in results.sentences()[0]
    assert results.compare().set_index("measure").loc["time_to_model_s", "at_least"] == 5


def test_communication_gets_no_credit_for_another_optimizer() -> None:
    times = {"gossip": [10.0] * 5, "no_communication": [20.0] * 5, "one_worker": [20.0] * 5}
    tuned, momentum = (
        made_up(times, sections={"gossip": {"optimizer": {key: 0.9}}}).sentences()[-1]
        for key in ("learning_rate", "momentum")
    )
    assert tuned.startswith("Communication helps")
    assert momentum.endswith("but also differs in `optimizer`, so communication may not be the cause.")


@pytest.mark.parametrize("goal", [None, 2.0])
def test_no_claim_is_made_about_an_arm_without_losses(goal: float | None) -> None:
    """It finished, and never met a target that nobody measured."""
    alone = {"algorithm": {"name": "sgd"}, "problem": "none"}
    arms = {"a": {"algorithm": {"name": "sgd"}}, "b": alone, "c": alone}
    network = {"latency_s": 0.01, "bandwidth_bytes_per_s": None, "message_bytes": 40}
    target = {"target": {"train_loss": goal}} if goal else {}
    learning = {**BASE, "network": network, "arms": arms, "repeats": 2, **target}
    results = gossim.run(Scenario.parse(learning))
    assert (results.probes.query("arm == 'a'").groupby("seed")["train_loss"].last() < 2.0).all()
    missing = "train loss" if goal else "test loss"
    assert results.sentences()[:2] == [
        f"a and b cannot be compared: b has no {missing}.",
        f"a and c cannot be compared: c has no {missing}.",
    ]
    if goal:
        assert results.speedups()["at_least"].isna().all()
        ratios = results.compare().query("kind == 'ratio'")
        assert ratios["at_least"].isna().all()
        assert ratios["at_most"].isna().all()


def test_arms_without_gradients_are_compared_by_their_throughput() -> None:
    two = {"a": {"algorithm": {"name": "sgd"}}, "b": {"algorithm": {"name": "allreduce"}}}
    results = gossim.run(Scenario.parse({**BASE, "arms": two}), gradients=False)
    assert results.compare().empty
    (sentence,) = results.sentences()
    assert "number of gradient steps per second" in sentence
    assert results.standings()["median"].to_dict() == results.summary()["steps_per_s"].to_dict()


def test_the_details_include_the_sentences(tmp_path: Any) -> None:
    arms = {"a [b]": {"algorithm": {"name": "sgd"}}}
    with pytest.raises(gossim.ScenarioError):
        Scenario.parse({**BASE, "arms": arms})  # markup in a name could not be printed as it stands
    scenario = Scenario.parse({**BASE, "arms": {"a": arms["a [b]"], "b": {"algorithm": {"name": "allreduce"}}}})
    (tmp_path / "two.yaml").write_text(scenario.to_yaml())
    done = gossim_command("run", "two.yaml", "--details", cwd=tmp_path)
    (sentence,) = Results.open(tmp_path / "runs" / "two").sentences()
    assert sentence in " ".join(done.stdout.split())


def test_time_ratio_has_no_pairs_if_an_arm_never_reaches_the_target():
    compared = made_up({"a": [1.0, 2.0], "b": [None, None]}).compare().set_index("measure")
    assert compared.loc["time_to_model_s", "pairs"] == 0
