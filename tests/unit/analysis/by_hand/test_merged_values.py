"""Remarks and probes that are merged keep what each of them has said."""

import pandas as pd

from gossim.analysis.measures.even_probes import without_dense_start
from gossim.analysis.text.across_values import of_blocks
from gossim.analysis.text.remarks import about_warnings
from support.synthetic import LATENCY, compared_run, compared_sweep
from support.written import NAN, TRAINING, near, scenario_with


def test_a_merged_remark_has_one_number_for_each_value_even_if_two_are_equal():
    comparison = compared_sweep({latency_s: {"ant": [1, 2], "bee": [3, 4]} for latency_s in (1, 2, 3)})
    shares = {1: 40, 2: 40, 3: 70}
    (remark,) = of_blocks(comparison, lambda block: [f"It waits for {shares[block.conditions[LATENCY]]} s of 100 s."])
    assert remark.startswith("It waits for 40, 40 and 70 s of 100 s (with ")


def test_the_mean_distance_of_merged_probes_weights_each_by_its_interval():
    scenario = scenario_with(TRAINING | {"probe": {"every_s": 1, "thin_after": 2, "max_every_s": 4}})
    probes = pd.DataFrame({"time_s": [0.0, 1, 2, 4, 8], "mean_consensus_distance": [NAN, 1, 3, 8, 7]})
    kept = without_dense_start(scenario, probes.assign(arm="ant", seed=0))
    assert list(kept["time_s"]) == [0, 4, 8]
    assert list(kept["mean_consensus_distance"]) == near([NAN, (1 + 3 + 2 * 8) / 4, 7])


def test_a_warning_is_not_taken_for_the_end_of_another():
    comparison = compared_run({"ant": [1, 2]}, diagnostics={"ant": {"warnings": {"1 peers are late": None}}})
    assert list(about_warnings(comparison, ["ant: 11 peers are late"]))
    assert not list(about_warnings(comparison, ["ant: 1 peers are late"]))
