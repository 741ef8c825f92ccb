"""The figures of a first run show what its headline says."""

import colorsys
import itertools

import pytest
from matplotlib.text import Text

import gossim
from gossim.plots import arm_colours

pytestmark = pytest.mark.system

PUSH = {"name": "gosgd_push", "push_probability": 0.5}
TIMING = {
    "workers": 4,
    "until": {"time_s": 4},
    "problem": "none",
    "compute": {"time_s": 0.1, "stragglers": [{"workers": [3], "factor": 4}]},
    "network": {"latency_s": 0, "bandwidth_bytes_per_s": None, "message_bytes": 1000},
}
NOISY = TIMING | {"problem": {"model": {"name": "noise", "dim": 4}}, "optimizer": {"learning_rate": 0.1}}


def test_the_overview_and_the_report_show_the_winner_of_a_timing_only_run(tmp_path):
    results = gossim.run(TIMING | {"arms": ["allreduce", {"name": "local_sgd", "period": 5}, PUSH]})
    timelines = [axes.get_title() for axes in results.plot("overview").axes if axes.get_ylabel() == "worker"]
    assert timelines == ["gosgd_push", "allreduce"]
    results.report(tmp_path / "report.html")
    assert "Gradient steps vs simulated time" in (tmp_path / "report.html").read_text(encoding="utf-8")


@pytest.mark.parametrize(
    ("figure", "algorithm", "share"),
    [
        ("timeline", {"name": "allreduce", "backup": 1, "stop": True}, 40 / 160),
        ("time_shares", {"name": "allreduce", "backup": 1, "stop": False}, 10 / 130),
        ("time_shares", {"name": "ringmaster", "delay_bound": 6}, 20 / 140),
    ],
)
def test_a_title_gives_the_goodput_or_the_share_of_discarded_gradients(figure, algorithm, share):
    """The fast workers take 120 steps. The slow one begins a gradient after every first, fourth or second of theirs.

    The goodput of "saving" is 40% until its only checkpoint, which takes 0.5 s of the 4 s.
    """
    restart = {"checkpoint_every_s": 2.5, "save_s": 0.5, "load_s": 0}
    arms = {"saving": {"algorithm": "allreduce", "restart": restart}, "quick": algorithm}
    goodput = ": goodput 35.0%; computing includes discarded work" if figure == "time_shares" else ""
    titles = [axes.get_title() for axes in gossim.run(TIMING | {"arms": arms, "repeats": 2}).plot(figure).axes]
    assert titles == [f"saving{goodput}", f"quick\n{share:.0%} of gradients discarded"]


def test_the_legend_names_an_arm_without_theory_beside_one_with_it():
    results = gossim.run(NOISY | {"compute": {"time_s": 0.1}, "topology": "ring", "arms": ["dpsgd", "sgp"]})
    text = " ".join(each.get_text() for each in results.plot("consensus_distance", theory=True).findobj(Text))
    assert "no theory for sgp" in text
    assert "theory (r.m.s.)" in text


def test_the_axis_of_the_distance_spans_only_the_drawn_arms():
    results = gossim.run(NOISY | {"until": {"steps": 20}, "arms": ["allreduce", PUSH]})
    assert results.plot("consensus_distance").axes[0].get_xlim() == (0, 2.5)  # all-reduce lasts 8 s


@pytest.mark.parametrize(
    ("key", "values"), [("topology", ["ring", "chain", "complete"]), ("network.latency_s", [0, 0.1, 0.2])]
)
def test_only_ordered_values_share_a_hue(key, values):
    results = gossim.run(TIMING | {"arms": ["dpsgd"]}, vary={key: values})
    hues = [colorsys.rgb_to_hls(*colour)[0] for colour in arm_colours(results).values()]
    assert {abs(one - other) > 0.1 for one, other in itertools.combinations(hues, 2)} == {key == "topology"}
