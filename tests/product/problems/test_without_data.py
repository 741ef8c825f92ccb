"""Plain averaging, starts that differ by worker, quadratics that differ by worker, and custom objectives."""

from __future__ import annotations

import numpy as np
import pandas as pd
import pytest

import gossim
from gossim import InputError, ScenarioError
from support.algorithms import ALGORITHMS, CONVERGING
from support.averaging import EXACT, IN_STEP, Quadratics, averaging, iterates, ring
from support.engine import gradients_of
from support.scenarios import DIGITS, only_arm, scenario

DPSGD = {"algorithm": {"name": "dpsgd"}, "topology": "ring"}
VALUES = [0, 0, 200, 200, 50]
NOT_MIXING = {
    *("sgd", "allreduce", "eager_sgd", "demo", "diloco", "decoupled_diloco"),
    *("downpour", "ssp", "ringmaster", "rennala", "ringleader", "fedbuff", "async_local_sgd"),
}
BIASED = {"epidemic", "swift", "relay_sgd", "hop", "fedasync", "shatter"}
"""They agree, but their averaging does not preserve the mean."""


@pytest.mark.parametrize("values", [VALUES, [[m, -2.0 * m, 1] for m in range(5)]], ids=["numbers", "vectors"])
def test_averaging_is_the_powers_of_the_mixing_matrix(values):
    start = np.array(values, float).reshape(5, -1)
    powers = [np.linalg.matrix_power(ring(5), k) @ start for k in range(7)]
    np.testing.assert_allclose(iterates(6, **averaging(values), **DPSGD), powers, **EXACT)


@pytest.mark.sample("sgd", "easgd")
@pytest.mark.parametrize("name", ALGORITHMS)
def test_every_algorithm_averages_or_is_rejected(name):
    sections = {**averaging([[value, 1] for value in VALUES]), "algorithm": CONVERGING[name], "probe": {"every_s": 300}}
    try:
        last = iterates(300, **sections)[-1, :5, 0]
    except ScenarioError as error:
        assert "cannot average values" in str(error)
        assert name in NOT_MIXING or gossim.algorithms.ALGORITHMS[name].one_start
        return
    assert name not in NOT_MIXING
    assert np.ptp(last) < 1e-3
    assert 0 < last[0] < 200 if name in BIASED else last[0] == pytest.approx(90, abs=1e-3)


def test_a_server_starts_at_the_mean_with_a_warning():
    sections = {**averaging(VALUES), "algorithm": ALGORITHMS["fedasync"]}
    assert iterates(1, **sections)[0, :, 0].tolist() == [*VALUES, 90]
    assert any("server starts at the mean" in warning for warning in scenario(**sections).warnings)


def test_a_worker_is_reset_to_its_own_start():
    fault = {"name": "crash", "workers": [2], "at_s": 3.5, "back_after_s": 1.25, "parameters": "reset"}
    sections = {"algorithm": {"name": "gosgd_push", "push_probability": 1.0}, "faults": [fault]}
    third = iterates(5, **averaging(VALUES), **sections)[:, 2, 0]
    assert third[3] != 200 == third[5]


FILES = {
    "a column": ("1\n2.5\n-3\n", {}, [[1], [2.5], [-3]]),
    "a line": ("1, 2.5, -3\n", {}, [[1], [2.5], [-3]]),
    "decimal commas": ("a;b\n1,5;2\n3;4\n5;6\n", {}, [[1.5, 2], [3, 4], [5, 6]]),
    "savetxt": ("# x y\n1e0 2e0\n3e0 4e0\n5e0 6e0\n", {}, [[1, 2], [3, 4], [5, 6]]),
    "pandas": (pd.DataFrame([7.0, 8.0, 9.0]).to_csv(), {}, [[7], [8], [9]]),
    "numbered": ("worker,value\n0,7\n1,8\n2,9\n", {}, [[7], [8], [9]]),
    "named": ("oslo,7\nrome,8\nlima,9\n", {}, [[7], [8], [9]]),
    "chosen": ("a,b\n4,7\n5,8\n6,9\n", {"column": "b"}, [[7], [8], [9]]),
}


@pytest.mark.parametrize("case", FILES)
def test_values_from_a_table(case, tmp_path):
    text, keys, expected = FILES[case]
    (tmp_path / "v.csv").write_text(text)
    assert iterates(1, **averaging({"file": str(tmp_path / "v.csv"), **keys}), workers=3)[0].tolist() == expected


def test_values_from_arrays_and_evenly_spaced(tmp_path):
    values = np.arange(8.0).reshape(4, 2)
    np.save(tmp_path / "v.npy", values)
    np.savez(tmp_path / "v.npz", other=[1], x=values)
    for source in (values, {"file": str(tmp_path / "v.npy")}, {"file": str(tmp_path / "v.npz"), "column": "x"}):
        np.testing.assert_array_equal(iterates(1, **averaging(source))[0], values)
    np.testing.assert_allclose(iterates(1, **averaging({"linspace": [1, 100]}))[0, :, 0], [1, 34, 67, 100])


def test_drawn_values_depend_only_on_seed_and_worker():
    sections = averaging({"distribution": "norm", "loc": -3, "scale": 2}, dim=1500)
    five, three, other = (iterates(1, seed, **sections, workers=m)[0] for seed, m in ((0, 5), (0, 3), (1, 3)))
    np.testing.assert_array_equal(five[:3], three)
    assert len(np.unique([*five, *other])) == 8 * 1500
    assert abs(five.mean() + 3) < 5 * 2 / five.size**0.5
    assert abs(five.std() - 2) < 5 * 2 / (2 * five.size) ** 0.5
    np.testing.assert_allclose(gradients_of(only_arm(**sections, workers=5)).true_mean, five.mean(axis=0), **EXACT)


def test_an_arm_replaces_the_kind_of_values(tmp_path):
    (tmp_path / "v.csv").write_text("1\n2\n3\n4\n")
    kinds = [{"distribution": "norm"}, {"linspace": [0, 1]}, {"file": str(tmp_path / "v.csv")}, [4, 3, 2, 1]]
    arms = {str(n): {**DPSGD, "problem": {"model": {"values": kind}}} for n, kind in enumerate(kinds)}
    for shared in kinds:
        described = scenario(**averaging(shared), arms=arms)
        assert gossim.load(described.to_data()) == described


def model(**keys):
    return {"problem": {"model": keys}}


LOGISTIC = {"model": {"name": "logistic"}, "data": DIGITS, "batch_size": 4}
BAD = [
    ({**averaging(VALUES), "workers": 4}, "one value for each of 4 workers, but has 5"),
    (averaging(3), "one number for each of 4 workers"),
    (averaging([1, [2, 3], 4, 5]), r"values.1 = .*as many numbers"),
    (averaging([1, 2, float("nan"), 4]), "values.2 = .*finite number"),
    (averaging([1, True, 3, 4]), "values.1 = .*finite number"),
    (averaging({"distribution": "normal"}), "norm"),
    (averaging({"distribution": "norm", "std": 1}), "no parameter 'std'"),
    (averaging({"distribution": "norm", "scale": -1}), "scipy rejects"),
    (averaging({"file": "absent.csv"}), "absent.csv"),
    ({**averaging(VALUES), "optimizer": {"learning_rate": 0.1}}, "has no gradients"),
    (
        {**averaging(VALUES), "algorithm": {"name": "local_sgd", "period": 1, "compression": {"name": "sign"}}},
        "same start",
    ),
    (model(name="quadratic", spectrum=[1, -1]), ">= 0"),
    (model(name="quadratic", spectrum=[1, 2], condition_number=3), "only one of"),
    (model(name="quadratic", spectrum=[1, 2], dim=3), "has 2 numbers, but the model has 3"),
    (model(name="quadratic", optimum=[0, 0, 200, 200]), "a list of lists has one for each"),
    (model(name="quadratic", hessian=[[1, 1], [0, 1]]), "symmetric"),
    (model(name="quadratic", hessian=[[1, 2], [2, 1]]), "eigenvalue -1"),
    (model(name="quadratic", hessian=[[[1.0]]] * 3), "one matrix for each of 4"),
    ({"problem": {"model": {"name": "quadratic"}, "start": "independent"}}, "no random initial weights"),
    ({"problem": {"model": {"name": "quadratic", "start": 1}, "start": 2}}, "already gives the starts"),
    ({"problem": {**LOGISTIC, "start": [[0.0]] * 4}}, "1 numbers per worker, but the model has 650"),
    ({"problem": {**LOGISTIC, "start": "independent"}, "algorithm": {"name": "allreduce"}}, "need the same start"),
]


@pytest.mark.parametrize(("sections", "rule"), BAD, ids=[rule for _, rule in BAD])
def test_bad_input_is_rejected(sections, rule):
    with pytest.raises(ScenarioError, match=rule):
        scenario(**sections)


def test_independent_starts_are_initializations_of_the_model():
    problem = {**LOGISTIC, "model": {"name": "mlp", "hidden": [8]}}
    shared, own = (iterates(1, problem=problem | {"start": start})[0] for start in ("shared", "independent"))
    np.testing.assert_array_equal(own[0], shared[0])
    assert len(np.unique(own[:, 0])) == 4
    weights = own[:, : 64 * 8]  # uniform in ±1/√64, as torch.nn.Linear draws them
    assert 0.12 < abs(weights).max(axis=1).min() <= abs(weights).max() <= 1 / 8


@pytest.mark.parametrize("diagonal", [False, True])
def test_quadratics_that_differ_by_worker(diagonal):
    task = Quadratics(5)
    keys = task.sections["problem"]["model"] | {"gradient_norm": True, "start": task.optima[::-1]}
    if diagonal:
        keys |= {"hessian": None, "spectrum": np.einsum("mii->mi", task.hessians)}
        task.hessians = task.hessians * np.eye(3)
    sections, x = {**task.sections, **model(**keys), **DPSGD}, [task.optima[::-1]]
    for _ in range(5):
        x.append(ring(5) @ (x[-1] - task.rate * task.gradients(x[-1])))
    np.testing.assert_allclose(iterates(5, **sections), x, **EXACT)

    def loss(point):
        return np.mean(np.sum((point - task.optima) * task.gradients(point), axis=1)) / 2

    best = np.linalg.solve(task.hessians.sum(axis=0), -task.gradients(0).sum(axis=0))
    probes, means = gossim.run(scenario(**sections, **IN_STEP, until={"time_s": 5})).probes, np.mean(x, axis=1)
    np.testing.assert_allclose(probes["train_loss"], [loss(mean) - loss(best) for mean in means], **EXACT)
    norms = [np.linalg.norm(task.gradients(mean).mean(axis=0)) for mean in means]
    np.testing.assert_allclose(probes["test_gradient_norm"], norms, **EXACT)


PARABOLA = {"name": "objective", "loss": "support.averaging:own_parabola", "dim": 2, "start": 3}


def test_an_objective_equals_the_quadratic_that_it_describes():
    optima = [[m / 4] * 2 for m in range(4)]
    quadratic = model(name="quadratic", spectrum=[1, 1], optimum=optima, start=3)
    expected = iterates(4, **quadratic, **DPSGD)
    np.testing.assert_allclose(iterates(4, **model(**PARABOLA), **DPSGD), expected, **EXACT)
    probes = gossim.run(scenario(**model(**PARABOLA, noise=5.0, gradient_norm=True))).probes
    assert probes["train_loss"][0] == pytest.approx(np.mean(np.sum((3 - np.array(optima)) ** 2, axis=1)) / 2)
    assert probes["test_gradient_norm"][0] == pytest.approx(2**0.5 * (3 - 3 / 8))


def test_the_noise_of_an_objective_is_drawn_for_each_seed_worker_and_step():
    arm = only_arm(**model(**PARABOLA, noise=1.0))
    drawn = []
    for problem in (gradients_of(arm, seed) for seed in (0, 1, 0)):
        x = problem.initial()
        drawn.append([float(problem.gradient(x, m, k)[0]) / (3 - m / 4) - 1 for m in range(4) for k in range(25)])
    assert drawn[0] == drawn[2]
    assert len({*np.round(drawn[0], 9), *np.round(drawn[1], 9)}) == 200
    assert abs(np.std(drawn[:2]) - 1) < 5 / 400**0.5


@pytest.mark.parametrize(
    ("function", "keys", "rule"),
    [
        ("unseeded", {"start": 1}, "other numbers when it is called again"),
        ("not_a_scalar", {}, r"one real number, but returns torch.float64 of shape \(2,\)"),
        ("detached", {}, "computed from x"),
        ("own_parabola", {"nuisance": 1}, "unexpected keyword argument 'nuisance'"),
        ("absent", {}, "cannot be imported"),
    ],
)
def test_a_faulty_objective_is_rejected_before_the_run(function, keys, rule, tmp_path):
    with pytest.raises(InputError, match=rule):
        gossim.run(
            scenario(**model(name="objective", loss=f"support.averaging:{function}", dim=2, **keys)), tmp_path / "r"
        )
    assert not (tmp_path / "r").exists()
