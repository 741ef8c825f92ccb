"""A result brings the column that explains it, and the own models of all workers can be the metric."""

import math

import numpy as np
import pytest

import gossim

AVERAGING = {"problem": "average", "compute": {"time_s": 0.1}, "workers": 8, "topology": "ring"}
DIGITS = {
    "problem": {"model": "logistic", "data": "digits", "batch_size": 8},
    "optimizer": {"learning_rate": 1.0},
    "compute": {"time_s": 0.1},
}


def run(scenario, **options):
    return gossim.run(scenario, quiet=True, jobs=1, **options)


def row_of(results, start):
    return next(line for line in str(results).splitlines() if line.startswith(f"{start} ")).split()


def test_plain_averaging_shows_its_rounds_and_its_gap():
    results = run(AVERAGING | {"until": {"steps": 60}, "target": {"consensus_distance": 0.001}, "arms": ["dpsgd"]})
    rounds = round(results.summary()["time_to_target_s"].iloc[0] / 0.1)
    gap = 1 - (1 + 2 * math.cos(2 * math.pi / 8)) / 3
    assert row_of(results, "dpsgd")[3:5] == [str(rounds), f"{gap:.3g}"]


def test_the_bytes_to_a_target_come_with_the_time():
    sections = {"workers": 2, "until": {"time_s": 3}, "target": {"test_accuracy": 0.7}, "metric": "bytes_to_model"}
    results = run(DIGITS | sections | {"arms": ["allreduce"]})
    assert f"{results.summary()['time_to_model_s'].iloc[0]:.3g}" in row_of(results, "allreduce")
    assert "time to" in str(results)


def test_a_wrong_value_is_in_the_table_whatever_the_metric():
    """Worker 0 fails before the first average, so the others agree on 2 instead of 4."""
    problem = {"model": {"name": "average", "values": [10, 1, 2, 3]}}
    faults = [{"name": "crash", "workers": [0], "at_s": 0.01}]
    network = {"latency_s": 0.02}
    sections = {"workers": 4, "topology": "complete", "problem": problem, "faults": faults, "network": network}
    arms = {"a": {"algorithm": {"name": "local_sgd", "period": 1, "timeout_s": 0.2}}}
    results = run(AVERAGING | sections | {"until": {"time_s": 3}, "metric": "consensus_distance", "arms": arms})
    assert "agreed" in str(results)
    assert "2" in str(results).split("agreed")[-1].splitlines()[2].split()


def test_weight_in_flight_that_differs_along_a_key_gets_a_column():
    scenario = AVERAGING | {"topology": "complete", "until": {"time_s": 10}, "arms": ["gosgd_push"]}
    text = str(run(scenario | {"metric": "averaging_time_s"}, vary={"network.latency_s": [0.001, 1]}))
    assert "flight" in text
    assert "Messages in flight" not in text


def test_compressing_one_number_has_a_warning():
    arms = [{"name": "dpsgd", "compression": {"name": "quantize", "bits": 4}}]
    scenario = AVERAGING | {"until": {"steps": 3}, "network": {"bandwidth_bytes_per_s": 1e9}, "arms": arms}
    assert any("one number unchanged" in text for text in gossim.load(scenario).warnings)


@pytest.fixture(scope="module")
def slow_among_twelve():
    compute = {"time_s": 0.1, "stragglers": [{"workers": [7], "factor": 20}]}
    arms = [{"name": "gosgd_pull", "pull_probability": 0.1}, "allreduce"]
    return DIGITS | {"workers": 12, "until": {"time_s": 2.5}, "compute": compute, "probe": {"every_s": 2}, "arms": arms}


def test_the_last_probe_scores_all_own_models_and_can_rank_the_arms(slow_among_twelve):
    exact = run(slow_among_twelve | {"probe": {"every_s": 2, "own_models": True}})
    results = run(slow_among_twelve | {"metric": "own_test_accuracy"})
    standings = results.standings()["median"]
    assert standings.to_dict() == pytest.approx(exact.summary()["own_test_accuracy"].to_dict())
    assert np.all(np.diff(standings) < 0)


def test_a_sample_of_the_own_models_is_no_metric():
    problem = {"model": {"name": "quadratic", "dim": 50_001, "gradient_noise": 1}}
    scenario = DIGITS | {"problem": problem, "workers": 10, "until": {"steps": 2}, "arms": ["sgd"]}
    with pytest.raises(gossim.InputError, match="needs `probe.own_models: true`"):
        run(scenario).with_metric("own_test_loss")


@pytest.mark.draws
def test_the_figure_of_a_bias_has_the_values_and_the_true_mean():
    problem = {"model": {"name": "average", "values": [0, 0, 0, 8]}}
    scenario = AVERAGING | {"workers": 4, "problem": problem, "until": {"steps": 20}, "arms": ["dpsgd", "sgp"]}
    figure = run(scenario | {"metric": "bias"}).plot("overview_bias")
    assert len(figure.axes) == 2
    for axes in figure.axes:
        lines = {line.get_label(): line.get_ydata() for line in axes.lines}
        assert (lines["worker 3"][0], lines["true mean"][0]) == (8, 2)


@pytest.mark.draws
def test_the_figure_of_a_recovery_includes_the_disturbance():
    network = {"partitions": [{"from_s": 0.5, "until_s": 4, "groups": [[0, 1, 2, 3], [4, 5, 6, 7]]}]}
    scenario = AVERAGING | {"network": network, "until": {"time_s": 8}, "arms": [{"name": "dpsgd", "timeout_s": 0.2}]}
    figure = run(scenario | {"metric": "recovery_time_s"}).plot("overview_recovery_time_s")
    assert figure.axes[0].get_xlim()[0] <= 0.5
