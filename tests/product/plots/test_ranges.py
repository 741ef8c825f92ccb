"""An axis shows what decides: it shades rounding errors, draws the goal, and does not follow a growing distance."""

from __future__ import annotations

import pytest

import gossim

pytestmark = pytest.mark.draws

ROUNDING = "≈0: rounding errors can decide"
AVERAGING = {"problem": "average", "workers": 8, "topology": "ring", "arms": ["dpsgd"]}


def lines_by_label(figure):
    return {line.get_label(): line for axes in figure.axes for line in axes.get_lines()}


def test_the_shade_covers_what_the_table_prints_as_rounding_and_keeps_the_range():
    scenario = {
        "workers": 2,
        "until": {"steps": 600},
        "problem": {"model": {"name": "quadratic", "spectrum": [1, 2], "optimum": [[0.1, 0.7], [0.3, 1.9]]}},
        "optimizer": {"learning_rate": 0.1},
        "arms": ["allreduce"],
    }
    results = gossim.run(scenario, quiet=True)
    figure = results.plot("loss")
    (axes,) = figure.axes
    (shade,) = axes.patches
    final = results.probes["test_loss"].iloc[-1]
    assert "≈0" in str(results)
    assert ROUNDING in lines_by_label(figure)
    assert final / 1000 < axes.get_ylim()[0] < final < shade.get_height() < 1e-6


def test_an_error_above_the_rounding_has_no_shade_but_the_goal_of_averaging():
    results = gossim.run(AVERAGING | {"until": {"steps": 30}}, quiet=True)
    lines = lines_by_label(results.plot("overview"))
    assert ROUNDING not in lines
    goal = lines["1% of the initial RMS error"].get_ydata()[0]
    assert goal == pytest.approx(0.01**2 * results.probes["mean_error"].iloc[0])


@pytest.mark.parametrize("has_steady_arm", [True, False])
def test_a_growing_distance_widens_the_axis_only_if_all_arms_grow(has_steady_arm):
    """On a ring of four, the disagreement is multiplied by 1/3 plus the rate in each step."""
    overlapping = {"name": "dpsgd", "order": "combine_then_adapt"}
    arms = {"apart": {"algorithm": overlapping, "topology": "ring", "optimizer": {"learning_rate": 0.75}}}
    if has_steady_arm:
        arms["steady"] = {"algorithm": "dpsgd", "topology": "ring"}
    problem = {"model": {"name": "quadratic", "spectrum": [1], "gradient_noise": 1}}
    scenario = {"workers": 4, "until": {"steps": 150}, "problem": problem, "optimizer": {"learning_rate": 0.1}}
    results = gossim.run(scenario | {"arms": arms}, quiet=True)
    assert "growing_distance" in results.diagnosis().query("arm == 'apart'")["kind"].tolist()

    (axes,) = results.plot("consensus_distance").axes
    largest = results.probes.groupby("arm")["consensus_distance"].max()
    assert axes.get_ylim()[1] > largest["steady" if has_steady_arm else "apart"]
    assert (axes.get_ylim()[1] < largest["apart"] / 10) == has_steady_arm
