"""The averaging time, the bias, the floors, the ends of the figures, and the rate of contraction."""

import math

import numpy as np
import pandas as pd
import pytest

from gossim.analysis.measures import contraction
from gossim.analysis.measures.averaging import averaging_by_arm, averaging_by_task, time_from
from gossim.analysis.measures.even_probes import evenly_spaced
from gossim.analysis.measures.floors import floors_of
from gossim.analysis.measures.settling import errors_end_s, values_end_s
from gossim.analysis.measures.solution import rounding_reach, solution_of
from support.written import AVERAGING, NAN, TRAINING, near, scenario_with, task, written_run

EPSILON = 2.0**-23
REACH = 1000 * EPSILON * 6  # the largest value is 6


def averaged(seed, errors, variances=None, apart=0.0, arm="ant", **more):
    variances = variances or errors
    return task(arm, seed, mean_error=errors, consensus_variance=variances, consensus_max=apart, **more)


def of_one(*arguments, **options):
    return averaging_by_task(written_run(AVERAGING, averaged(0, *arguments, **options))).iloc[0]


@pytest.mark.parametrize(
    ("errors", "time_s"),
    [
        ([4, 1, 5e-4, 4e-4, 1e-5], 3),  # 1% of the RMS error is 1e-4 of its square
        ([4, 1e-5, 0.3, 2e-4, 1e-4], 3),
        ([4, 1e-5, 1e-6, 1e-7, 5e-4], NAN),
        ([4, 3, 2, 1, 0.5], NAN),
    ],
)
def test_the_averaging_time_is_that_from_which_the_error_stays_low(errors, time_s):
    row = of_one(errors)
    assert row["averaging_time_s"] == near(time_s)
    assert row["goal"] == near(4e-4)
    assert row["has_time"]


def test_a_condition_holds_from_the_probe_after_its_last_failure():
    times_s = np.array([0, 2, 3, 7.0])
    assert time_from(times_s, np.array([True, False, True, True])) == 3
    assert time_from(times_s, np.array([True, True, True, False])) == math.inf


def test_the_averaging_time_is_undefined_after_an_early_stop_or_without_an_initial_error():
    stopped = {"stopped_at_target_s": 2}
    assert not of_one([4, 2, 1], entry=stopped)["has_time"]
    assert of_one([4, 2, 1e-5], entry=stopped)["averaging_time_s"] == 2

    known = {"solution": {"magnitude": 6}}
    assert of_one([4, 1e-5, 0], [0, 0, 0], entry=known)["averaging_time_s"] == 1
    rounding = of_one([0.9 * REACH**2, 0, 0], [0, 0, 0], entry=known)
    assert not rounding["has_time"]
    assert math.isnan(rounding["averaging_time_s"])


@pytest.mark.parametrize(
    ("error", "variance", "apart", "bias", "is_settled", "is_wrong"),
    [
        (0.25, 0.16, 0.4, 0.3, False, False),
        (0.25, 0.16, 0.04, 0.3, True, False),
        (0.25, 0.16, 0.02, 0.3, True, True),
        (1e-4, 0, 0, 0.01, True, False),  # within 1% of the initial RMS error of 2
        (9e-4, 0, 0, 0.03, True, True),
        (0.1, 0.11, 0.5, 0, False, False),
    ],
)
def test_the_bias_is_the_part_of_the_error_that_the_variance_leaves(error, variance, apart, bias, is_settled, is_wrong):
    row = of_one([4, 3, error], [4, 2, variance], [9, 9, apart])
    assert (row["bias"], row["is_settled"], row["is_wrong"]) == (near(bias), is_settled, is_wrong)


def test_an_arm_has_the_medians_and_the_majority_of_its_completed_seeds():
    seeds = [
        averaged(0, [4, 0.01], [4, 0]),
        averaged(1, [1, 0.04], [1, 0]),
        averaged(2, [25, 0.85], [25, 0.04], apart=1),
        averaged(3, [4, 99], [4, 0], entry={"status": "diverged"}),
    ]
    arm = averaging_by_arm(written_run(AVERAGING, *seeds))["ant"]
    assert arm == (near(4e-4), near(0.2), 3, True, True, True, True, None, None, None, {})

    half = averaging_by_arm(written_run(AVERAGING, seeds[0], averaged(1, [25, 0.85], [25, 0.04], apart=1)))["ant"]
    assert (half.is_settled, half.is_wrong) == (False, False)


def test_the_solution_has_the_size_of_the_values_and_their_mean():
    arm = scenario_with(AVERAGING).arms["ant"]
    assert solution_of(arm, 0) == {"magnitude": 6, "true_mean": 3}
    assert rounding_reach(arm, 6) == near(REACH)

    faulty = scenario_with(AVERAGING | {"byzantine": [{"name": "sign_flipped", "workers": [0]}]}).arms["ant"]
    assert solution_of(faulty, 0) == {"magnitude": 6, "true_mean": 4}

    # Each seed draws which of the values 1, 2 and 6 is left out.
    drawn = scenario_with(AVERAGING | {"byzantine": [{"name": "sign_flipped", "fraction": 0.34}]}).arms["ant"]
    assert {solution_of(drawn, seed)["true_mean"] for seed in range(20)} == {4, 3.5, 1.5}

    model = {"name": "quadratic", "dim": 2, "optimum": [[3, 4], [0, 1], [1, 1]], "start": [0, 1]}
    quadratic = scenario_with(TRAINING | {"problem": {"model": model}}).arms["ant"]
    assert solution_of(quadratic, 0) == near({"magnitude": 5, "distance": math.sqrt((18 + 0 + 1) / 3)})


FLAT = [4, 1e-3, 1e-9, *[1e-10] * 8]


@pytest.mark.parametrize(
    ("errors", "stalls", "is_reached"),
    [
        (FLAT, True, True),
        ([4, *[1.1 * REACH**2] * 10], False, False),
        ([4, *[0.9 * REACH**2] * 10], True, True),
        ([*FLAT[:-1], 1e-10 / 1.4], True, True),
        ([*FLAT[:-1], 1e-10 / 1.6], False, False),
        ([*FLAT[:-1], 1e-13], True, True),  # below one spacing of the numbers, nothing can fall
        ([1e-7, *FLAT[2:], 1e-10], True, False),
    ],
)
def test_an_error_is_at_its_floor_if_it_is_small_and_has_stopped_falling(errors, stalls, is_reached):
    floors = floors_of(written_run(AVERAGING, averaged(0, errors)))["ant"]
    assert floors["mean_error"] == (near(REACH**2), stalls, is_reached)
    assert floors["consensus_distance"] == (near(REACH), stalls, is_reached)


def test_workers_may_agree_at_their_floor_on_a_biased_value():
    floors = floors_of(written_run(AVERAGING, averaged(0, [4, *[0.01] * 10], FLAT)))["ant"]
    assert [floors[name].is_reached for name in ("consensus_variance", "mean_error", "bias")] == [True, False, False]
    assert floors_of(written_run(AVERAGING, averaged(0, [4, 1, 0.5])))["ant"]["bias"].is_reached


@pytest.mark.parametrize(("flat_seeds", "is_reached"), [(2, False), (3, True)])
def test_a_floor_must_hold_in_most_seeds(flat_seeds, is_reached):
    seeds = [averaged(seed, FLAT if seed < flat_seeds else [4, 2, 1]) for seed in range(4)]
    assert floors_of(written_run(AVERAGING, *seeds))["ant"]["mean_error"][1:] == (is_reached, is_reached)


def test_the_floors_of_training_follow_from_the_size_of_the_parameters():
    def floors(sections, entry, last_max):
        probes = {"train_loss": [8, 4, 2], "consensus_max": [0, 1, last_max], "mean_consensus_distance": [NAN, 1, 0]}
        return floors_of(written_run(sections, task(entry=entry, **probes)))["ant"]

    classifier = floors(TRAINING, {"final_norm": 20}, 19 * EPSILON)
    assert classifier["consensus_distance"] == (near(20 * EPSILON), True, True)
    assert classifier["consensus_variance"].reach == near((20 * EPSILON) ** 2)
    assert not classifier["mean_consensus_distance"].is_reached
    assert not floors(TRAINING, {"final_norm": 20}, 21 * EPSILON)["consensus_distance"].is_reached

    # A quarter of the loss is left, and so half of the distance of 4.
    quadratic = TRAINING | {"problem": {"model": {"name": "quadratic", "dim": 2}}}
    known = floors(quadratic, {"solution": {"magnitude": 3, "distance": 4}}, 1)
    assert known["consensus_distance"].reach == near(10 * EPSILON * (3 + 2))
    assert known["mean_consensus_distance"].reach == near(10 * EPSILON * (3 + 4))
    assert known["train_loss"].reach == near(8 * (1000 * EPSILON * 3 / 4) ** 2)


def test_the_figures_end_after_the_slowest_arm_has_settled():
    slow = [4, 1, 0.1, 1e-4, 1e-8, *[1e-10] * 6]
    run = written_run(AVERAGING, averaged(0, FLAT), averaged(0, slow, arm="bee"))
    assert (values_end_s(run, ["ant"]), values_end_s(run, ["ant", "bee"])) == (4, 6)
    assert errors_end_s(run) == near(1.15 * 5)

    wrong = written_run(AVERAGING, averaged(0, [4, 2, 1.5, *[1] * 8], FLAT))
    assert values_end_s(wrong, ["ant"]) == 6
    assert errors_end_s(wrong) == near(1.15 * 3)

    unfinished = written_run(AVERAGING, averaged(0, FLAT), averaged(0, [4, 3, 2], arm="bee"))
    assert values_end_s(unfinished, ["ant", "bee"]) == errors_end_s(unfinished) == math.inf


def test_even_probes_have_the_longest_interval():
    times_s = np.array([0, 1, 2, 3, 4, 6, 8, 12, 16, 17.0])
    assert times_s[evenly_spaced(times_s)].tolist() == [0, 4, 8, 12, 16, 17]
    assert times_s[evenly_spaced(times_s, most=3)].tolist() == [0, 8, 16, 17]


def test_the_contraction_is_a_geometric_mean_per_step():
    arm = scenario_with(AVERAGING).arms["ant"]
    spreads = np.array([8, 7, 2, 1.6, 0.2, 1e-7])
    probes = pd.DataFrame({"gradient_steps": [0, 1, 6, 9, 18, 30], "consensus_variance": spreads**2})
    factors = contraction.measured_factors(arm, probes)
    assert factors.to_numpy() == near(np.array([[2, 2, 0.5], [3, 1, 0.8], [6, 3, 0.5]]))
    assert contraction.late_factor(factors) == near((0.8 * 0.5**3) ** (1 / 4))

    longer = pd.DataFrame({"steps": [2, 6, 9], "count": [2, 1, 3], "factor": [0.32, 0.08, 0.1]})
    pooled = contraction.pooled_factors([factors, longer])
    assert pooled.to_numpy() == near(np.array([[2, 0.4], [3, 0.8], [6, 0.01**0.25]]))


@pytest.mark.parametrize(
    ("algorithm", "sections", "factor"),
    [
        ("dpsgd", {}, 2 / 3),  # the weights of a chain of three have the eigenvalues 1, 2/3 and 0
        ({"name": "dpsgd", "local_steps": 2}, {}, math.sqrt(2 / 3)),
        ("dpsgd", {"byzantine": [{"name": "sign_flipped", "workers": [0]}]}, None),
        ("gosgd_push", {}, None),
    ],
)
def test_the_spectrum_predicts_the_contraction_of_plain_rounds(algorithm, sections, factor):
    chain = AVERAGING | sections | {"topology": "chain", "arms": {"ant": {"algorithm": algorithm}}}
    assert contraction.spectral_factor(scenario_with(chain).arms["ant"], 0) == (factor and near(factor))


@pytest.mark.parametrize(("last", "agree"), [(1e-10, True), (1e-5, False)])
def test_all_workers_agree_on_the_true_mean_only_if_they_do_in_every_seed(last, agree):
    seeds = [
        averaged(seed, [*FLAT[:-1], error], consensus_distance=0) for seed, error in enumerate([1e-10, 1e-10, last])
    ]
    assert ("All workers agree on the true mean, 3," in str(written_run(AVERAGING, *seeds))) == agree
