"""Numbers outside the analysis that agree with a wrong formula as long as two things are equal."""

import pytest

import gossim
from gossim import plots
from support.written import TRAINING, near, scenario_with, task, written_run

TIMING = {"workers": 2, "problem": "none", "compute": {"time_s": 1}, "arms": ["allreduce"]}
LINKS = {"latency_s": 0, "bandwidth_bytes_per_s": 1e15, "message_bytes": 1e9}


def test_the_curve_of_the_gradient_gap_is_the_mean_of_the_workers():
    gaps = {"time_s": [1, 1, 1, 2, 2, 2], "worker": [0, 1, 2] * 2, "gradient_gap": [1, 2, 9, 1, 1, 7]}
    figure = plots.gradient_gap(written_run(TRAINING, task(time_s=[0, 1, 2], tables={"gaps": gaps})))
    assert figure.axes[0].lines[0].get_ydata().tolist() == near([4, 3])


def test_the_figure_of_time_shares_has_the_final_goodput():
    sections = TRAINING | {"arms": {"ant": "allreduce"}, "restart": {"checkpoint_every_s": 5, "load_s": 1}}
    spent = {"activities": {"worker": [0], "computing_s": 1, "waiting_s": 1, "sending_s": 0, "down_s": 0}}
    seeds = [task(goodput=[1, 0.9, 0.5], tables=spent), task(seed=1, goodput=[1, 0.2, 0.7], tables=spent)]
    assert "goodput 60.0%" in plots.time_shares(written_run(sections, *seeds)).axes[0].get_title()


def test_cheap_probes_resolve_the_steps_of_the_fastest_arm():
    arms = {"fast": "gosgd_push", "slow": {"algorithm": "gosgd_push", "compute": {"time_s": 0.5}}}
    sections = {"workers": 3, "problem": "average", "compute": {"time_s": 0.125}, "until": {"time_s": 9}, "arms": arms}
    assert [arm.probe.every_s for arm in scenario_with(sections).arms.values()] == [0.125, 0.125]


def test_a_byte_between_regions_costs_only_its_own_price():
    regions = {"regions": [[0], [1]], "within_s": 0, "between_s": 0}
    prices = {"worker_per_hour": 0, "sent_per_gb": 1, "between_regions_per_gb": 10}
    scenario = TIMING | {"network": LINKS | {"latency_s": regions}, "prices": prices, "until": {"steps": 1}}
    row = gossim.run(scenario, quiet=True, jobs=1).summary().iloc[0]
    assert (row["bytes_sent"], row["cost"]) == near((2e9, 20))


def test_a_short_outage_inside_a_long_one_does_not_hasten_a_restart():
    long = {"name": "crash", "workers": [0], "at_s": 2.5, "back_after_s": 10, "parameters": "kept"}
    short = long | {"workers": [1], "at_s": 4, "back_after_s": 1}
    restart = {"checkpoint_every_s": 100, "load_s": 3}
    scenario = TIMING | {"network": LINKS, "faults": [long, short], "restart": restart, "until": {"time_s": 20}}
    down_s = gossim.run(scenario, quiet=True, jobs=1).activities["down_s"]
    assert down_s.tolist() == pytest.approx([13, 13])
