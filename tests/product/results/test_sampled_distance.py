"""The samples between the probes give the mean consensus distance, and reveal probes that are in step with rounds."""

import re

import numpy as np
import pandas as pd
import pytest

import gossim
from gossim.analysis import per_seed
from support.algorithms import ALGORITHMS
from support.interrupted import NEVER, Stopped
from support.periodic import Periodic
from support.shown import drawn_text, screen

pytestmark = pytest.mark.system

MEAN = "mean_consensus_distance"
LOCAL = {"algorithm": {"name": "local_sgd", "period": 10}}
PUSH = {"algorithm": {"name": "gosgd_push", "push_probability": 0.3}}
SCENARIO = {
    "workers": 8,
    "until": {"time_s": 500},
    "problem": {"model": "logistic", "data": "digits", "batch_size": 8},
    "optimizer": {"learning_rate": 0.1},
    "arms": {"local": LOCAL},
}
NOISE = {"model": {"name": "noise", "dim": 10}}


def run(out=None, **keys):
    return gossim.run(SCENARIO | keys, out, quiet=True, jobs=1)


@pytest.mark.sample("custom", "diloco", "gossip_pga", "gosgd_pull")
@pytest.mark.parametrize("name", ["custom", *ALGORITHMS])
def test_the_mean_is_that_of_a_probe_after_every_step(name):
    arms = {"a": {"algorithm": ALGORITHMS.get(name, Periodic)}}
    if name == "timed_local_sgd":  # a period below a step leaves only brief spikes, which the manual exempts
        arms = {"a": {"algorithm": {"name": name, "period_s": 10}}}
    sparse = run(arms=arms)
    every_s = 0.125 if name == "acid" else 1  # it also averages between the steps
    dense = run(arms=arms, probe={"every_s": every_s}).probes
    true_mean = dense["consensus_distance"][:-1].mean()  # each value lasts until the next step
    assert sparse.summary()[MEAN].item() == pytest.approx(true_mean, rel=0.05, abs=1e-6)

    # The two runs have their samples at different times, which must change nothing else.
    shared = dense[dense["time_s"].isin(sparse.probes["time_s"])].reset_index(drop=True)
    pd.testing.assert_frame_equal(sparse.probes.drop(columns=MEAN), shared.drop(columns=MEAN))


def test_the_mean_is_weighted_by_time_if_the_probes_thin_out():
    """Without communication, the distance under noise grows as √t, so its mean is two thirds of its final value."""
    problem = {"model": {"name": "noise", "dim": 1000}}
    row = run(problem=problem, arms=["sgd"], probe={"every_s": 1, "thin_after": 8}).summary().iloc[0]
    assert row[MEAN] == pytest.approx(2 / 3 * row["consensus_distance"], rel=0.05)


@pytest.mark.parametrize("dtype", ["float32", "float64"])
@pytest.mark.parametrize("metric", [MEAN, "consensus_distance"])
def test_rounding_errors_do_not_order_the_distances_of_a_classifier(metric, dtype):
    """On a complete graph, both algorithms end each step with an exact average."""
    arms = [{"name": "dpsgd", "order": "adapt_then_combine"}, "sgp"]
    keys = {"workers": 6, "repeats": 4, "until": {"steps": 20}, "arms": arms, "dtype": dtype}
    exact, ring = (screen(run(**keys, topology=graph).with_metric(metric)) for graph in ("complete", "ring"))
    assert "rounding errors" in exact.partition(". ")[0]
    assert "lower" not in exact
    assert "rounding errors" not in ring


DECAYING = {
    "problem": {"model": {"name": "quadratic", "dim": 1, "optimum": [[worker] for worker in range(8)]}},
    "compute": {"time_s": 0.5},
    "arms": {"tracking": {"algorithm": "gradient_tracking"}},
}


def test_a_peak_at_the_start_is_resolved_and_gets_no_warning():
    """On a complete graph, the workers are apart for about one step."""
    results = run(**DECAYING, topology="complete", repeats=3)
    dense = run(**DECAYING, topology="complete", probe={"every_s": 0.5}).probes
    np.testing.assert_allclose(per_seed(results)[MEAN], dense["consensus_distance"][:-1].mean(), rtol=0.01)
    assert "unreliable" not in screen(results.with_metric(MEAN))


@pytest.fixture
def even_samples(monkeypatch):
    """Sample as gossim 0.16 did, whose stored runs keep their warning."""
    monkeypatch.setattr("gossim.runner.simulate.median_step_s", lambda arm: 0.0)


@pytest.mark.usefixtures("even_samples")
@pytest.mark.parametrize("command", ["run", "varied", "sweep"])
def test_sparse_samples_of_a_decaying_distance_get_a_remedy_that_works(command, tmp_path):
    sparse = SCENARIO | DECAYING | {"topology": "torus"}
    grid = {"optimizer.learning_rate": [0.05, 0.1]}
    if command == "sweep":
        results = gossim.sweep(sparse, over=grid, out=tmp_path, figures=False, quiet=True, jobs=1)
    else:
        results = gossim.run(sparse, vary=grid if command == "varied" else None, quiet=True, jobs=1)
    assert "unreliable" not in str(results)  # the loss decides

    answer = screen(results.with_metric(MEAN))
    remedy = re.search(r'of "tracking".* is unreliable.*every_s=([\d.]+), probe.thin_after=(\d+)', answer)
    mended = run(**sparse | {"probe": {"every_s": float(remedy[1]), "thin_after": int(remedy[2])}})
    dense = run(**sparse | {"probe": {"every_s": 0.5}}).probes
    assert mended.summary()[MEAN].item() == pytest.approx(dense["consensus_distance"][:-1].mean(), rel=0.01)
    assert "unreliable" not in str(mended.with_metric(MEAN))


def test_sparse_samples_of_a_steady_distance_get_no_warning():
    assert "unreliable" not in str(run(arms={"local": LOCAL, "push": PUSH}).with_metric(MEAN))


UNEQUAL_SHARES = {"name": "digits", "partition": {"name": "consecutive", "sizes": [1297, *7 * [20]]}}
WEIGHTED = {"problem": SCENARIO["problem"] | {"data": UNEQUAL_SHARES, "weighting": "samples"}}
POPULATIONS = {
    "down": {"faults": [{"name": "crash", "workers": [0, 1, 2], "at_s": 0}], "arms": ["sgd"]},
    "weighted": WEIGHTED,
    "idle": WEIGHTED | {"arms": [{"name": "local_sgd", "period": 4, "clients_per_round": 5}]},
}


@pytest.mark.parametrize("name", POPULATIONS)
def test_samples_count_the_same_workers_as_probes_and_with_the_same_weights(name):
    """Nothing changes within a step, so a sample in its second half equals the probe in its middle."""
    probes = run(until={"time_s": 20}, probe={"every_s": 0.5}, **POPULATIONS[name]).probes
    in_the_middle = probes["consensus_distance"][1::2]
    assert in_the_middle.median() > 0
    np.testing.assert_allclose(probes[MEAN][2::2], in_the_middle, rtol=1e-9)


def test_seeds_sample_at_different_times():
    """Full gradients from a fixed start are the same with every seed, so only the times of the samples can differ."""
    problem = {"model": "logistic", "data": UNEQUAL_SHARES, "batch_size": "all", "start": [[0] * 650] * 8}
    seeds = per_seed(run(problem=problem, arms=["sgd"], repeats=3, until={"time_s": 400}, probe={"every_s": 400}))
    assert seeds["consensus_distance"].nunique() == 1
    assert seeds[MEAN].nunique() == 3


@pytest.mark.usefixtures("even_samples")
def test_summaries_have_the_mean_only_if_every_task_has_it():
    alone = {"algorithm": "sgd", "workers": 1}
    assert run(problem=NOISE, arms={"local": LOCAL, "alone": alone}).summary()[MEAN]["alone"] == 0
    too_brief = {**LOCAL, "until": {"steps": 1}, "probe": {"every_s": 500}}
    assert MEAN not in per_seed(run(problem=NOISE, arms={"local": LOCAL, "brief": too_brief}))
    assert MEAN not in per_seed(gossim.run(SCENARIO, gradients=False, quiet=True))


def seven(x):
    return 7.0


def test_a_custom_measure_keeps_the_name_that_it_had_before_the_samples(tmp_path):
    scenario = SCENARIO | {"until": {"steps": 20}, "probe": {"measures": {MEAN: seven}}}
    gossim.run(scenario, tmp_path, quiet=True, figures=False)
    results = gossim.Results.open(tmp_path)
    assert set(results.probes[MEAN]) == set(results.summary()[MEAN]) == {7}
    assert "is over time" not in screen(results)
    assert list(gossim.sweep(scenario, {"workers": [2]}, jobs=1, quiet=True).table[MEAN]) == [7]


def test_a_sweep_ranks_by_the_mean():
    grid = {"arms.local.algorithm.period": [2, 10, 50]}
    swept = gossim.sweep(SCENARIO | {"problem": NOISE}, grid, jobs=1, quiet=True)
    assert (swept.table["consensus_distance"] == 0).all()
    assert (np.diff(swept.table[MEAN]) > 0).all()
    assert list(swept.plot()["sweep"].axes[0].get_lines()[0].get_ydata()) == list(swept.table[MEAN])


def test_a_point_that_diverges_at_once_leaves_the_others_their_mean():
    scenario = SCENARIO | {"problem": {"model": {"name": "quadratic", "gradient_noise": 1}}, "probe": {"every_s": 250}}
    table = gossim.sweep(scenario, {"optimizer.learning_rate": [0.01, 10]}, jobs=1, quiet=True).table
    assert list(table["status"]) == ["complete", "diverged"]
    assert table[MEAN][0] > 0


def test_tuning_says_that_its_trials_take_no_samples():
    with pytest.raises(gossim.InputError, match="trials take no samples"):
        gossim.tune(SCENARIO, metric=MEAN, quiet=True)


def test_a_checkpoint_between_two_probes_keeps_its_samples(tmp_path, pretend):
    pretend.checkpoints_after(gradients=8 * 650)
    scenario = SCENARIO | {"problem": NOISE, "until": {"time_s": 4000}, "probe": {"every_s": 1000}}
    with pytest.raises(KeyboardInterrupt):
        gossim.run(scenario, tmp_path, checkpoint_every_s=0, progress=Stopped(0, 2500.0))
    progress = Stopped(NEVER)
    resumed = gossim.run(scenario, tmp_path, progress=progress)
    assert progress.resumed_after[0][0] % 1000 > 250  # after the first sample of an interval
    pd.testing.assert_frame_equal(resumed.probes, gossim.run(scenario, quiet=True).probes)


def test_the_suggested_interval_gives_the_true_gradient_gap():
    aliased = run(probe={"gradient_gap": True}, arms={"local": LOCAL, "push": PUSH})
    assert "in step with the rounds of local, which distorts the gradient gap." in screen(aliased)
    (interval,) = re.findall(r"probe\.every_s=([\d.]+\d)", screen(aliased))
    assert f"probe.every_s={interval}" in drawn_text(aliased.plot("gradient_gap"))

    followed = run(probe={"gradient_gap": True, "every_s": float(interval)})
    dense = run(probe={"gradient_gap": True, "every_s": 1})
    assert followed.gaps["gradient_gap"].mean() == pytest.approx(dense.gaps["gradient_gap"].mean(), rel=0.05)
    assert "in step with" not in screen(followed) + screen(dense) + drawn_text(followed.plot("gradient_gap"))


def test_figures_of_other_differences_say_that_they_are_in_step():
    probe = {"own_models": True, "pairwise": True, "every_s": 10}
    results = run(probe=probe, until={"time_s": 100}, arms={"local": LOCAL, "push": PUSH})
    for name in ("own_models", "pairwise_distances", "worker_distances", "consensus_max"):
        assert "in step with the rounds of local;" in drawn_text(results.plot(name))
    assert "in step with" not in drawn_text(results.plot("loss"))


def test_a_run_that_records_only_the_distance_has_no_warning():
    results = run(problem=NOISE)
    assert "in step with" not in screen(results)
    with pytest.raises(gossim.InputError, match="in step with the rounds of local"):
        results.plot("worker_distances")


@pytest.mark.parametrize("table", ["probes", "workers", "activities"])
def test_numeric_columns_of_a_later_version_are_read(table, tmp_path):
    expected = run(tmp_path, problem=NOISE, until={"time_s": 5})
    path = tmp_path / f"{table}.parquet"
    rows = pd.read_parquet(path)
    rows.insert(3, "later", 7)
    rows.to_parquet(path)

    opened = gossim.Results.open(tmp_path)
    assert (getattr(opened, table)["later"] == 7).all()
    assert str(opened) == str(expected)
    assert len(per_seed(run(tmp_path, problem=NOISE, repeats=2))) == 2


def test_every_listed_return_is_resolved():
    def crash(number):
        fault = {"name": "crash", "workers": [number % 4], "at_s": 3 + number, "back_after_s": 0.55}
        return fault | {"parameters": "reset" if number == 7 else "kept"}

    scenario = {
        "workers": 4,
        "until": {"time_s": 12},
        "problem": {"model": {"name": "quadratic", "spectrum": [1, 2], "optimum": [5, 5]}},
        "optimizer": {"learning_rate": 0.1},
        "compute": {"time_s": 0.1},
        "heartbeat_timeout_s": 0.2,
        "faults": [crash(number) for number in range(8)],
        "arms": ["dpsgd"],
    }
    # Nothing is random, and every event falls on one of these probes, so their mean is the integral.
    exact = gossim.run(scenario | {"probe": {"every_s": 0.05}}).probes["consensus_distance"].iloc[:-1].mean()
    assert gossim.run(scenario).summary()[MEAN].item() == pytest.approx(exact, rel=0.1)
