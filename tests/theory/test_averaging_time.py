"""The averaging time and the bias against matrix powers, and the symmetries that rounding must not break."""

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

import gossim
from gossim.analysis import per_seed

TIME = "averaging_time_s"
PUSH = {"algorithm": {"name": "gosgd_push", "push_probability": 0.5}}
GRAPHS = {graph: {"algorithm": "dpsgd", "topology": graph} for graph in ("ring", "chain")}
VALUES = np.array([0, 3, 1, 7, 2, 5]) / 8


def scenario_of(values=VALUES, **changes):
    model = {"name": "average", "values": values if isinstance(values, dict) else values.tolist()}
    return {
        "workers": 6,
        "problem": {"model": model},
        "dtype": "float64",
        "until": {"steps": 60},
        "arms": GRAPHS,
    } | changes


def run(values=VALUES, **changes):
    return gossim.run(scenario_of(values, **changes), quiet=True, jobs=1)


def on_one_line(results):
    return " ".join(str(results).split())


def rounds_on_ring(values):
    """Count the rounds in which the Metropolis weights of a ring leave 1% of the RMS error."""
    identity = np.eye(len(values))
    matrix = (identity + np.roll(identity, 1, axis=0) + np.roll(identity, -1, axis=0)) / 3
    errors = ((np.linalg.matrix_power(matrix, rounds) @ values).std() for rounds in range(1000))
    return next(rounds for rounds, error in enumerate(errors) if error <= 0.01 * values.std())


@pytest.fixture(scope="module")
def plain():
    return run(arms=GRAPHS | {"push": PUSH})


@pytest.mark.system
def test_the_time_of_a_ring_follows_matrix_powers_and_has_the_slope_two():
    sizes = [6, 12, 24, 36]
    scenario = scenario_of({"linspace": [0, 1]}, until={"steps": 480}, arms={"ring": GRAPHS["ring"]})
    sweep = gossim.sweep(scenario, {"workers": sizes}, jobs=1, quiet=True)

    expected = [rounds_on_ring(np.linspace(0, 1, size)) for size in sizes]
    assert list(sweep.table[TIME]) == pytest.approx(expected, abs=1, rel=0.02)
    assert f"reaches 1% of the initial RMS error in {expected[0]} steps, {expected[1]} steps" in on_one_line(sweep)
    assert [text.get_text() for text in sweep.plot()["trends"].axes[0].texts] == ["slope 2"]


@settings(max_examples=4, derandomize=True, deadline=None, database=None)
@given(st.sampled_from([1012, -3, 1e6]), st.sampled_from([1, -0.01, 1e5]))
def test_shifting_and_scaling_the_values_changes_no_time(plain, shift, scale):
    moved = run(scale * VALUES + shift, arms=GRAPHS | {"push": PUSH})
    assert list(per_seed(moved)[TIME]) == list(per_seed(plain)[TIME])


@pytest.mark.parametrize(("shift", "is_blamed"), [(0, False), (1e5, True)])
def test_a_file_changes_nothing_and_float32_only_if_the_screen_blames_it(plain, shift, is_blamed, tmp_path):
    np.savetxt(tmp_path / "values.csv", VALUES + shift)
    inline = run(VALUES + shift, dtype="float32")
    assert str(run({"file": str(tmp_path / "values.csv")}, dtype="float32")) == str(inline)

    assert ("float64" in str(inline)) == is_blamed
    assert (list(per_seed(inline)[TIME]) != list(per_seed(plain)[TIME][:2])) == is_blamed


@pytest.mark.parametrize("step_s", [0.125, 3.7, 1 / 3])
def test_the_default_probes_do_not_depend_on_the_unit_of_time(plain, step_s):
    scaled = run(arms=GRAPHS | {"push": PUSH}, compute={"time_s": step_s})
    assert list(per_seed(scaled)[TIME] / step_s) == pytest.approx(list(per_seed(plain)[TIME]))


def test_lost_messages_make_the_workers_agree_on_a_wrong_value(plain):
    results = run(arms={"push": PUSH}, network={"loss": 0.3}, compute={"time_s": 1}, until={"steps": 150})
    bias = abs(results.values()[-1].mean() - VALUES.mean())
    assert per_seed(results)["bias"].item() == pytest.approx(bias)
    assert per_seed(results)[TIME].isna().all()
    assert f"agrees on {results.values()[-1].mean():.4g}, not 0.375" in on_one_line(results)
    assert f"The true mean is {VALUES.mean()}." in str(plain)
    assert "wrong" not in str(plain)


def test_a_bias_is_unsettled_while_the_workers_disagree():
    screen = on_one_line(run(arms={"push": PUSH}, until={"steps": 4}))
    assert "unsettled" in screen
    assert "wrong" not in screen


def test_workers_that_never_form_their_mean_do_not_win_on_the_bias():
    alone = {"algorithm": {"name": "gosgd_push", "push_probability": 0}}
    lossy = {"network": {"loss": 0.3}, "compute": {"time_s": 1}, "until": {"steps": 150}}
    results = run(arms={"push": PUSH, "alone": alone}, metric="bias", **lossy)
    assert on_one_line(results).startswith('The bias of "alone" is still unsettled')


def test_an_undefined_time_is_no_miss():
    stopped = run(target={"consensus_distance": 0.1}, until={"steps": 60, "target": True})
    for results in (run(np.full(6, 0.1)), stopped.with_metric(TIME)):
        assert per_seed(results)[TIME].isna().all()
        assert str(results).startswith("There is no averaging time")


def test_quadratics_tie_at_their_floors():
    model = {"name": "quadratic", "dim": 3, "condition_number": 2, "optimum": {"distribution": "norm"}}
    changes = {"problem": {"model": model}, "optimizer": {"learning_rate": 0.2}, "until": {"steps": 150}}
    results = run(dtype="float32", arms=["dpsgd", "allreduce"], **changes)
    assert str(results).startswith("dpsgd and allreduce both converge")


@pytest.mark.system
def test_tuning_chooses_the_value_that_averages_first():
    key = "arms.push.algorithm.push_probability"
    scenario = scenario_of(arms={"push": PUSH}, dtype="float32", until={"steps": 200}, probe={"every_s": 4})
    tuned = gossim.tune(scenario, {key: [0.2, 1]}, quiet=True, jobs=1)
    assert tuned.criterion == "averaging time"
    assert tuned.chosen["push"][key] == tuned.trials.groupby(key)[TIME].mean().idxmin()
