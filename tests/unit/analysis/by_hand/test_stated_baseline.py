"""With a stated baseline and two or three other arms, the headline compares each arm with it."""

import math

from support.synthetic import compared_run, shown

BASE = [10, 11, 12, 13, 14]
SLOW = [30, 33, 36, 39, 42]
CLOSE = [11, 10, 12.5, 14, 13]


def headline(arms, *measure, **sections):
    lines, _ = shown(compared_run(arms, *measure, baseline="base", **sections))
    return " ".join(lines[:2])


def test_the_significant_difference_comes_first_although_its_arm_is_last():
    assert headline({"base": BASE, "close": CLOSE, "slow": SLOW}) == (
        'The baseline "base" reaches test loss 0.001 in 12 s. '
        'In comparison, "slow" is 3.0× slower (36 s) and "close" does not differ significantly (12.5 s).'
    )


def test_a_miss_has_its_seeds():
    missing = [math.nan, math.nan, math.nan, math.nan, 40]
    assert '"slow" misses it in 4 of 5 seeds' in headline({"base": BASE, "close": CLOSE, "slow": missing})


def test_a_baseline_that_misses_is_still_named_first():
    text = headline({"base": [math.nan] * 5, "close": CLOSE, "slow": SLOW})
    assert text.startswith('The baseline "base" misses test loss 0.001 in 5 of 5 seeds.')
    assert '"close" reaches test loss 0.001 in 12.5 s and "slow" needs 36 s' in text


def test_untested_arms_get_their_values():
    assert headline({"base": [10], "close": [11], "slow": [30]}).endswith('"close" needs 11 s and "slow" needs 30 s.')


def test_accuracies_differ_by_points():
    base = [0.90, 0.91, 0.92, 0.93, 0.94]
    arms = {"base": base, "worse": [0.88, 0.889, 0.9, 0.911, 0.92], "close": [0.91, 0.90, 0.92, 0.94, 0.93]}
    comparison = compared_run(arms, "test_accuracy", metric="test_accuracy", baseline="base")
    lines, table = shown(comparison)
    assert '"worse" is lower by 2 points (0.9)' in lines[1]
    assert table.to_string().count(" points)") == 2


def test_one_or_four_other_arms_keep_the_usual_headline():
    assert headline({"base": BASE, "slow": SLOW}).startswith("The arm")
    assert headline({"base": BASE} | {f"slow_{number}": SLOW for number in range(4)}).startswith("The arm")
