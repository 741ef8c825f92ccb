"""Six lines average some numbers, and neither the probes nor rounding errors distort the answer."""

import json
import re
import sys

import numpy as np
import pytest

import gossim
from support.algorithms import ALGORITHMS
from support.commands import ENVIRONMENT
from support.processes import ran
from support.shown import screen

pytestmark = pytest.mark.system

SIX_LINES = {
    "workers": 9,
    "problem": "average",
    "until": {"steps": 200},
    "arms": {name: {"algorithm": "dpsgd", "topology": name} for name in ("ring", "star")},
}
RING = SIX_LINES | {"topology": "ring", "until": {"steps": 500}, "arms": ["dpsgd"], "dtype": "float64"}


def run(scenario, **options):
    return gossim.run(scenario, quiet=True, **options)


def rounds_needed(topology, workers, is_reached):
    """Count the products with the Metropolis–Hastings matrix until the deviations from the mean meet a condition."""
    eye = np.eye(workers)
    if topology == "ring":
        matrix = (eye + np.roll(eye, 1, 0) + np.roll(eye, -1, 0)) / 3
    else:
        matrix = eye * (1 - 1 / workers)
        matrix[0] = matrix[:, 0] = 1 / workers
    values = np.linspace(0, 1, workers)
    rounds = 0
    while not is_reached(values - 0.5):
        values = matrix @ values
        rounds += 1
    return rounds


def averaging_steps(topology, workers):
    return rounds_needed(topology, workers, lambda errors: errors.std() <= 0.01 * np.linspace(0, 1, workers).std())


def test_the_six_lines_say_that_the_ring_is_faster():
    results = run(SIX_LINES)
    ring, star = (averaging_steps(name, 9) for name in ("ring", "star"))
    assert screen(results).startswith(
        f'The arm "ring" reaches 1% of the initial RMS error in {ring} steps, {star / ring:.1f}× faster than "star".'
    )
    assert gossim.load(SIX_LINES).warnings == ["defaults for omitted keys: problem.model.values = {linspace: [0, 1]}"]


def test_arms_at_their_floors_tie_with_any_number_of_seeds():
    results = run(SIX_LINES | {"repeats": 4, "dtype": "float32"})
    standings = results.standings("star")
    assert standings.loc["ring", "median"] > standings.loc["star", "median"]
    assert list(standings.index) == ["ring", "star"]
    assert standings.loc["ring", ["outcome", "estimate"]].tolist() == ["unresolved", 0]


def test_an_arm_that_still_falls_above_the_bound_is_behind():
    results = run(SIX_LINES | {"until": {"steps": 100}, "workers": 5, "arms": {"all": "dpsgd", "chain": CHAIN}})
    assert re.match(r'The arm "all" reaches 1% of the initial RMS error in 1 step,', screen(results))
    results = run(SIX_LINES | {"until": {"steps": 30}, "arms": {"all": "dpsgd", "chain": CHAIN}})
    assert re.match(r'The arm "all" reaches .* in 1 step; "chain" misses it', screen(results))
    by_error = screen(results.with_metric("mean_error"))
    assert by_error.startswith('The arm "all" converges up to rounding errors, whereas "chain" ends at 0.00')
    assert "float64" not in screen(results) + by_error


CHAIN = {"algorithm": "dpsgd", "topology": "chain"}


def test_the_floor_rises_with_the_values():
    large = {"problem": {"model": {"name": "average", "values": {"linspace": [1000, 1100]}}}, "dtype": "float32"}
    assert "both converge up to rounding errors" in screen(run(SIX_LINES | large).with_metric("mean_error"))


def test_an_error_that_stalls_above_the_floor_is_a_result():
    stuck = {"algorithm": "dpsgd", "byzantine": {"name": "stuck", "workers": [0]}}
    text = screen(run(SIX_LINES | {"arms": {"stuck": stuck}}))
    assert "agrees on 0, not 0.562" in text
    assert "up to rounding" not in text
    assert "Rounding" not in text


def test_a_varied_run_compares_the_averaging_times():
    text = screen(run(SIX_LINES, vary={"workers": [4, 9]}))
    few, many = (averaging_steps("star", workers) / averaging_steps("ring", workers) for workers in (4, 9))
    assert text.startswith(
        f'With 4 and 9 workers, "ring" is {few:.1f}× and {many:.1f}× as fast as "star" in the time to 1% of the initial'
    )


@pytest.mark.parametrize(
    ("target", "is_reached"),
    [
        ({"consensus_variance": 1e-6}, lambda errors: np.mean(errors**2) <= 1e-6),
        ({"consensus_distance": 1e-3}, lambda errors: np.abs(errors).mean() <= 1e-3),
    ],
    ids=["variance", "distance"],
)
@pytest.mark.parametrize("stops", [False, True])
def test_default_probes_give_the_times_of_matrix_powers(target, is_reached, stops):
    scenario = RING | {"target": target, "until": {"steps": 500, "target": stops}}
    grid = {"workers": [4, 8, 16, 32]}
    exact = np.array([rounds_needed("ring", workers, is_reached) for workers in grid["workers"]])
    assert exact[-1] / exact[-2] == pytest.approx(4, rel=0.05)
    for table in (run(scenario, vary=grid).summary(), gossim.sweep(scenario, grid, quiet=True, jobs=1).table):
        late = table["time_to_target_s"].to_numpy() - exact
        assert ((late >= 0) & (late <= 0.02 * exact)).all()


@pytest.mark.parametrize(
    ("changes", "every_s"),
    [
        ({}, 1),
        ({"workers": 1025}, 10),
        ({"target": {"mean_error": 0.1, "hold_probes": 2}}, 10),
        ({"problem": {"model": "quadratic"}, "optimizer": {"learning_rate": 0.1}}, 10),
        ({"problem": {"model": "quadratic"}, "optimizer": {"learning_rate": 0.1}, "target": {"train_loss": 1}}, 1),
    ],
)
def test_which_default_probes_resolve_a_step(changes, every_s):
    assert gossim.load(RING | changes).probe.every_s == every_s


@pytest.mark.parametrize("target", [{"consensus_variance": 1e-6}, {"consensus_distance": 1e-3}])
def test_agreement_on_a_wrong_value_is_named(target):
    problem = {"model": {"name": "average", "values": [0, 0, 0, 1, 9]}}
    arms = {"mean": {"algorithm": "dpsgd", "topology": "ring"}, "median": {"name": "dpsgd", "aggregate": "median"}}
    scenario = {"workers": 5, "problem": problem, "until": {"steps": 40}, "target": target, "arms": arms}
    for results in (run(scenario), gossim.sweep(scenario, {"until.steps": [40]}, quiet=True)):
        assert re.findall(r'"(\w+)" agrees on (\S+), not (\d+)', screen(results)) == [("median", "0", "2")]


class Mine(gossim.Algorithm):
    def worker(self, w):
        while True:
            yield from w.local_steps(1)
            w.x = yield from w.gossip(w.x)


@pytest.mark.parametrize(
    ("changes", "options", "executor"),
    [
        ({}, {}, "numpy"),
        ({}, {"executor": "batched"}, "batched"),
        ({"dtype": "float32"}, {}, "numpy"),
        ({"arms": [Mine]}, {}, "batched"),
        (
            {"arms": [ALGORITHMS["choco"]], "network": {"bandwidth_bytes_per_s": 1e6}, "compute": {"time_s": 1}},
            {},
            "batched",
        ),
        ({"save_models": "mean"}, {}, "batched"),
        ({"workers": 1000, "until": {"steps": 200}}, {}, "numpy"),
    ],
)
def test_a_small_run_that_needs_no_torch_takes_numpy(changes, options, executor):
    assert run(RING | {"until": {"steps": 5}} | changes, **options).manifest["executor"] == executor


@pytest.mark.parametrize("name", ALGORITHMS)
@pytest.mark.parametrize(("dtype", "tolerance"), [("float64", 1e-15), ("float32", 1e-7)], ids=["float64", "float32"])
def test_the_chosen_executor_runs_every_algorithm_that_averages(name, dtype, tolerance):
    scenario = RING | {"topology": "complete", "workers": 4, "until": {"steps": 6}, "arms": [ALGORITHMS[name]]}
    scenario["dtype"] = dtype
    try:
        expected = run(scenario, executor="reference").probes["mean_error"]
    except gossim.InputError:  # it sends only gradients
        with pytest.raises(gossim.InputError):
            run(scenario)
    else:
        np.testing.assert_allclose(run(scenario).probes["mean_error"], expected, atol=tolerance)


@pytest.mark.parametrize("executor", ["numpy", "batched"])
def test_both_executors_reach_the_floors_of_float32(executor):
    arms = ["dpsgd", "gosgd_push", "sgp"]
    results = run(RING | {"dtype": "float32", "until": {"steps": 400}, "arms": arms}, executor=executor)
    assert set(results.standings()["estimate"].dropna()) == {0}
    assert 0 < results.summary()["mean_error"].max() < (1000 * np.finfo("float32").eps) ** 2


def test_the_command_does_not_import_torch(folder):
    (folder / "s.yaml").write_text(json.dumps(SIX_LINES | {"until": {"steps": 5}}))
    done = ran([sys.executable, "-X", "importtime", "-m", "gossim", "run", "s.yaml"], folder, ENVIRONMENT)
    assert done.returncode == 0
    assert re.search(r"(?m)\| +pandas$", done.stderr)
    assert not re.search(r"(?m)\| +torch$", done.stderr)


@pytest.mark.parametrize("metric", ["mean_consensus_distance", "consensus_distance"])
@pytest.mark.parametrize(("noise", "optimum"), [(0, 1), (0, 0), (1e-3, 1)])
def test_rounding_orders_no_distances_on_a_quadratic(metric, noise, optimum):
    """Without noise, all workers take the same steps, so only the rounding of their averages can part them."""
    problem = {"model": {"name": "quadratic", "gradient_noise": noise, "optimum": optimum, "start": 1 - optimum}}
    scenario = {"workers": 16, "problem": problem, "optimizer": {"learning_rate": 0.05}, "until": {"steps": 30}}
    results = run(scenario | {"arms": ["dpsgd"]}, vary={"topology": ["ring", "star"]})
    assert results.probes[metric].max() > 0

    text = screen(results.with_metric(metric))
    is_rounding = noise == 0
    assert ("float64" in text) == is_rounding
    assert ("in consensus up to rounding errors" in text) == is_rounding
    assert ("higher" in text) != is_rounding


def test_a_crowded_table_keeps_the_final_distance():
    arms = ["gosgd_push", {"name": "gosgd_pull", "timeout_s": 0.1}]
    cluster = {"compute": {"time_s": 0.1}, "network": {"latency_s": 0.005, "loss": 0.2}}
    vectors = {"model": {"name": "average", "dim": 2}}  # with one number, the agreed value takes the place
    text = screen(run(SIX_LINES | cluster | {"problem": vectors, "repeats": 3, "arms": arms}))
    assert "Σα fell" in text
    assert "The distance is the average" in text


def test_seeds_that_failed_have_no_bias_and_are_no_misses():
    sparse = {"name": "erdos_renyi", "edge_probability": 0.2}
    scenario = SIX_LINES | {"workers": 16, "repeats": 3, "topology": sparse, "until": {"steps": 60}}
    results = gossim.sweep(scenario | {"arms": ["gosgd_push"]}, {"topology.edge_probability": [0.2, 0.8]}, quiet=True)
    assert list(results.table["status"][:3]).count("failed") == 2
    assert "0.2 failed or missed – " in screen(results)
    assert "gosgd_push fails, or misses that accuracy" in screen(results)


@pytest.mark.parametrize("vary", [None, {"workers": [4, 5]}])
@pytest.mark.parametrize("steps", [2, 20], ids=["averaging_misses", "averaging_arrives"])
def test_an_arm_that_averages_does_not_change_how_training_arms_are_judged(steps, vary):
    training = {"workers": 4, "topology": "ring", "problem": {"model": "quadratic"}, "until": {"steps": steps}}
    training["optimizer"] = {"learning_rate": 0.01}
    arms = {"slow": {"algorithm": "dpsgd"}, "fast": {"algorithm": "dpsgd", "optimizer": {"learning_rate": 0.1}}}
    averaging = {"numbers": {"algorithm": "dpsgd", "problem": {"model": "average"}, "optimizer": None}}

    alone, mixed = (screen(run(training | {"arms": each}, vary=vary)) for each in (arms, averaging | arms))
    headline = alone.partition(". ")[0]
    assert "loss" in headline
    assert mixed.startswith(headline)


MIXED = {
    "workers": 4,
    "topology": "ring",
    "problem": {"model": {"name": "quadratic", "gradient_noise": 0.1}},
    "optimizer": {"learning_rate": 0.1},
    "until": {"steps": 10},
    "arms": {
        "training": {"algorithm": "dpsgd"},
        "numbers": {"algorithm": "dpsgd", "problem": {"model": "average"}, "optimizer": None},
    },
}


def test_a_training_arm_keeps_its_mean_distance_beside_an_arm_that_averages():
    metric = "mean_consensus_distance"
    alone = run(MIXED | {"arms": ["dpsgd"]}).summary()[metric]
    mixed = run(MIXED).with_metric(metric).summary()[metric]
    assert mixed["training"] == alone["dpsgd"] > 0
    assert np.isnan(mixed["numbers"])


def test_tuning_gives_no_learning_rate_to_an_arm_that_averages():
    assert set(gossim.tune(MIXED, seeds=1, jobs=1).trials["arm"]) == {"training"}
    with pytest.raises(gossim.InputError, match="no arm has a learning rate"):
        gossim.tune(SIX_LINES)


def test_tuning_by_a_loss_says_that_it_cannot_choose_for_an_arm_that_averages():
    tuned = gossim.tune(MIXED, {"topology": ["chain", "ring"]}, seeds=1, jobs=1)
    assert "arm 'numbers': has no train_loss, so it got the first values" in " ".join(tuned.warnings)


@pytest.mark.parametrize("dtype", ["float32", "float64"])
def test_an_arm_that_ends_in_exact_consensus_has_the_lowest_distance(dtype):
    """Four workers on a ring contract by 1/3 per round, which leaves a distance of 0 in float32."""
    arms = {name: {"algorithm": "dpsgd", "topology": name} for name in ("chain", "ring", "star")}
    results = run(SIX_LINES | {"workers": 4, "until": {"steps": 20}, "arms": arms, "dtype": dtype})
    assert screen(results.with_metric("consensus_distance")).startswith('The arm "ring"')


class Relaxed(gossim.Algorithm):
    gamma: float = 1.0

    def worker(self, w):
        while True:
            gradient = yield from w.compute_gradient()
            w.step(gradient)
            mixed = yield from w.gossip(w.x)
            w.x = w.x + self.gamma * (mixed - w.x)


def test_a_divergence_without_randomness_needs_no_more_seeds():
    scenario = RING | {"arms": {"a": {"algorithm": Relaxed}}}
    answer = screen(gossim.sweep(scenario, {"arms.a.algorithm.gamma": [0.5, 1, 9]}, quiet=True, jobs=1))
    assert "diverged" in answer
    assert "too few seeds" not in answer


def test_large_values_are_averaged_in_float64_and_sent_in_four_bytes():
    model = {"name": "average", "values": [101_325 + 3 * worker for worker in range(16)]}
    scenario = {"workers": 16, "topology": "ring", "until": {"steps": 100}, "problem": {"model": model}}
    default, exact = (run(scenario | {"arms": ["dpsgd"]} | stated).summary() for stated in ({}, {"dtype": "float64"}))
    assert default["averaging_time_s"].item() == exact["averaging_time_s"].item() == 84
    assert default["bytes_sent"].item() == exact["bytes_sent"].item() / 2
