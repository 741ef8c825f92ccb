"""Convex experiments agree with scikit-learn and with formulas in NumPy."""

import gzip
import re

import numpy as np
import pytest
from scipy.special import expit, log_softmax
from sklearn.datasets import dump_svmlight_file
from sklearn.linear_model import LogisticRegression, Ridge

import gossim
from support.runs import tune

pytestmark = pytest.mark.system

RNG = np.random.default_rng(0)
X = RNG.integers(-8, 9, (60, 4)) / 4
SCORES = X[:, 0] - X[:, 1] + RNG.normal(size=60)
SIGNS = np.where(SCORES > 0, 1, -1)
L2 = 0.1
BINARY = {"name": "logistic", "binary": True, "bias": False}
SHARES = [list(range(5)), list(range(5, 20)), list(range(20, 60))]


@pytest.fixture(autouse=True)
def _in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    dump_svmlight_file(X, SIGNS, "train", zero_based=False)


def scenario(**changes):
    data = {"name": "libsvm", "file": "train", "partition": {"name": "indices", "of_workers": SHARES}}
    sections = {
        "workers": 3,
        "until": {"steps": 30},
        "problem": {"model": BINARY, "data": data, "l2": L2, "batch_size": "all"},
        "optimizer": {"learning_rate": 0.3},
        "probe": {"every_s": 10, "values": True, "suboptimality": True},
        "dtype": "float64",
        "arms": ["allreduce"],
    }
    return gossim.load(sections).override({key.replace("__", "."): value for key, value in changes.items()})


def run(executor="batched", **changes):
    return gossim.run(scenario(**changes), quiet=True, jobs=1, executor=executor)


def sample_weights(weighting="equal"):
    sizes = np.array([len(share) for share in SHARES])
    return np.repeat(1 / 3 / sizes, sizes) if weighting == "equal" else np.full(60, 1 / 60)


@pytest.mark.sample(
    "binary-False-equal",
    "binary-True-samples",
    "softmax-False-samples",
    "softmax-True-equal",
    "ridge-False-equal",
    "ridge-True-samples",
)
@pytest.mark.parametrize("weighting", ["equal", "samples"])
@pytest.mark.parametrize("bias", [False, True])
@pytest.mark.parametrize("kind", ["binary", "softmax", "ridge"])
def test_the_gap_is_that_to_the_optimum_of_scikit_learn(kind, bias, weighting):
    y = {"binary": SIGNS, "softmax": np.digitize(SCORES, [-1, 1]), "ridge": SCORES}[kind]
    dump_svmlight_file(X, y, "other", zero_based=False)
    inputs = np.c_[X, np.ones(60)] if bias else X
    weights = sample_weights(weighting)

    # The weights set the strength of the penalty, because its parameter has another name since scikit-learn 1.10.
    solver = LogisticRegression(fit_intercept=False, solver="newton-cg", tol=1e-10)
    solver = Ridge(1 / 2, fit_intercept=False) if kind == "ridge" else solver
    optimum = np.atleast_2d(solver.fit(inputs, y, weights / L2).coef_)

    def objective(matrix):
        z = inputs @ matrix.T
        if kind == "softmax":
            losses = -log_softmax(z, axis=1)[np.arange(60), y]
        else:
            losses = (z[:, 0] - y) ** 2 if kind == "ridge" else np.logaddexp(0, -y * z[:, 0])
        return weights @ losses + L2 / 2 * (matrix**2).sum()

    model = {"name": "linear", "binary": kind == "binary", "bias": bias}
    results = run(problem__model=model, problem__data__file="other", problem__weighting=weighting, until__steps=500)
    rows = len(optimum)
    matrices = [np.c_[x[: 4 * rows].reshape(rows, 4), x[4 * rows :].reshape(rows, -1)] for x in results.values()[:, 0]]
    values = np.array([objective(matrix) for matrix in matrices])
    np.testing.assert_allclose(results.probes["suboptimality"], values - objective(optimum), atol=1e-13)
    assert 0 <= results.probes["suboptimality"].iloc[-1] < 1e-13
    if weighting == "samples":
        np.testing.assert_allclose(results.probes["train_loss"], values)


@pytest.mark.parametrize("executor", ["batched", "reference"])
@pytest.mark.parametrize("algorithm", ["allreduce", {"name": "local_sgd", "period": 1}])
def test_steps_on_a_cluster_include_the_l2_term(algorithm, executor):
    cluster = {"compute": {"time_s": 1}, "network": {"latency_s": 0.1, "bandwidth_bytes_per_s": None}}
    values = run(executor, arms={"arm": {"algorithm": algorithm}}, **cluster).values()
    x = values[0, 0]
    for _ in range(30):
        x = x - 0.3 * (X.T @ (-SIGNS * expit(-SIGNS * (X @ x)) * sample_weights()) + L2 * x)
    np.testing.assert_allclose(values[-1].mean(axis=0), x, rtol=1e-12)


def test_only_a_test_file_gives_a_test_loss(tmp_path):
    assert run().probes["test_loss"].isna().all()
    (tmp_path / "test.gz").write_bytes(gzip.compress(b"+1 2:1.5 # fewer features\r\n"))
    results = run(problem__data__test_file="test.gz")
    np.testing.assert_allclose(results.probes["test_loss"], np.logaddexp(0, -1.5 * results.values()[:, 0, 1]))


@pytest.mark.parametrize(("labels", "zero_based"), [((0, 1), True), ((2, 10), False), ((-0.5, 0.5), False)])
def test_the_larger_of_any_two_labels_is_positive(labels, zero_based):
    dump_svmlight_file(X, np.take(labels, SIGNS > 0), "other", zero_based=zero_based)
    np.testing.assert_array_equal(run(problem__data__file="other").values(), run().values())


@pytest.mark.parametrize(
    ("text", "changes", "message"),
    [
        ("a,b\n1,2\n", {}, "must be ASCII text"),
        ("", {}, "has no features"),
        ("1 1:nan\n-1 1:1\n", {}, "not finite"),
        ("1 2000000000:1\n-1 1:1\n", {}, "32.0 GB as a dense array"),
        ("1 1:1\n2 1:2\n3 1:1\n" * 20, {}, "needs two classes"),
        ("1 1:1\n-1 1:-1\n" * 30, {"problem__l2": 0}, "was not found"),
        ("1 1:1\n-1 1:1\n1 2:1\n" * 20, {"problem__l2": 0}, "was not found"),
        ("1 1:1\n-1 1:1\n", {"problem__model": {"name": "mlp", "hidden": [2]}}, "known to be convex"),
        ("1 1:1\n-1 1:1\n", {"target": {"test_loss": 0.5}}, "has no such measure"),
    ],
    ids=range(9),
)
def test_bad_input_is_rejected(tmp_path, text, changes, message):
    (tmp_path / "other").write_text(text)
    with pytest.raises(gossim.InputError, match=re.escape(message)):
        run(problem__data__file="other", **changes)


@pytest.mark.parametrize("target", [None, {"suboptimality": 1e-5}, {"suboptimality": 1e-90}])
def test_tuning_minimizes_the_gap(target):
    tuned = tune(scenario(target=target), {"optimizer.learning_rate": [0.01, 1.0, 30.0]}, prune=bool(target), jobs=1)
    assert tuned.results.scenario.arms["allreduce"].optimizer.learning_rate == 1.0


def test_the_shipped_scenario_separates_exact_methods_from_dpsgd():
    results = gossim.run(gossim.load("convex").override({"repeats": 1}), quiet=True, jobs=1)
    gaps = results.probes.pivot(index="time_s", columns="arm", values="suboptimality")
    assert gaps["dpsgd"][1000] == pytest.approx(gaps["dpsgd"][800], rel=0.01)
    for arm in ("gradient_tracking", "extra"):
        decays = np.diff(np.log(gaps[arm].loc[400:]))
        np.testing.assert_allclose(decays, decays.mean(), rtol=0.1)
        assert gaps[arm][1000] < 1e-6 * gaps["dpsgd"][1000]
    (axes,) = results.plot("loss").axes
    assert axes.get_yscale() == "log"
    assert "suboptimality" in axes.get_ylabel()


def test_a_test_file_with_other_labels_is_rejected(tmp_path):
    (tmp_path / "test").write_text("0 1:1\n1 1:2\n")
    with pytest.raises(gossim.InputError, match="test: has the label 0"):
        run(problem__data__test_file="test")


def test_ill_conditioned_least_squares_has_its_minimum():
    inputs = np.vander(np.linspace(0, 1, 60), 10)  # its last column repeats the bias
    dump_svmlight_file(inputs, SCORES, "other", zero_based=False)
    probes = run(
        problem__model="linear", problem__data__file="other", problem__l2=0, problem__weighting="samples"
    ).probes
    (residual,) = np.linalg.lstsq(inputs, SCORES)[1]
    np.testing.assert_allclose(probes["train_loss"] - probes["suboptimality"], residual / 60, rtol=1e-7)


def test_an_arm_at_the_optimum_has_learned_even_if_the_training_loss_rose(tmp_path):
    (tmp_path / "other").write_text("1 1:1\n" * 20 + "-1 1:1\n" * 40)
    results = run(problem__data__file="other", problem__start=[[0.0]] * 3, until__steps=200, arms=["extra"])
    assert results.probes["train_loss"].iloc[-1] > results.probes["train_loss"].iloc[0]
    assert results.diagnosis().empty
