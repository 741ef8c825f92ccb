"""The NumPy executor gives the numbers of the reference executor, and needs no other compiled package."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
import scipy.stats
import torch

from support.algorithms import ALGORITHMS, on_a_ring
from support.engine import by_the_reference, gradients_of, random_stream
from support.in_numpy import NeedsTorch, by_numpy, problem_of
from support.on_vectors import algorithm_of
from support.scenarios import only_arm
from support.speed import LONGEST_S

NEED_TORCH = {"demo"}
RANDOM = np.random.default_rng(0)
POINTS = RANDOM.normal(size=(4, 3)).tolist()
HESSIANS = [(root @ root.T).tolist() for root in RANDOM.normal(size=(4, 3, 3))]
AVERAGING = {"problem": {"model": {"name": "average", "values": POINTS}}, "optimizer": None}
NETWORK = {"latency_s": 0.01, "bandwidth_bytes_per_s": None}


def quadratic(**keys):
    return {"problem": {"model": {"name": "quadratic", "dim": 3, **keys}}}


def check_agreement(arm, tolerance=1e-12):
    """Compare the probes and the logs of both executors."""
    world, stats, rows = by_numpy(arm, seed=3)
    same_world, same_stats, same_rows = by_the_reference(arm, seed=3, stepwise=True)
    assert stats == same_stats
    assert rows[-1].dtype == arm.dtype
    assert not np.array_equal(rows[0], rows[-1])
    np.testing.assert_allclose(np.stack(rows), torch.stack(same_rows).numpy(), rtol=tolerance, atol=tolerance)
    logged = [each.summary().logs["value"] for each in (world, same_world)]
    np.testing.assert_allclose(*logged, rtol=tolerance, atol=tolerance)


def arm_with(name, **sections):
    try:
        return only_arm(algorithm=ALGORITHMS[name], topology=on_a_ring(name), **sections)
    except ValueError:  # it chooses its own peers
        return only_arm(algorithm=ALGORITHMS[name], **sections)


@pytest.mark.parametrize("name", sorted(set(ALGORITHMS) - NEED_TORCH))
@pytest.mark.usefixtures("short_previews")
def test_every_algorithm_agrees_with_the_reference_on_a_noisy_quadratic(name):
    check_agreement(arm_with(name, **quadratic(gradient_noise=0.3, optimum=POINTS)))


@pytest.mark.parametrize("name", ["dpsgd", "gosgd_push", "gosgd_pull", "sgp", "adpsgd", "local_sgd", "easgd"])
@pytest.mark.parametrize("dtype", ["float32", "float64"])
def test_plain_averaging_agrees_to_the_last_digit(name, dtype):
    check_agreement(arm_with(name, **AVERAGING, dtype=dtype), tolerance=0)


def test_momentum_without_noise_agrees_to_the_last_digit():
    problem = quadratic(spectrum=np.abs(POINTS).tolist(), optimum=POINTS, start={"linspace": [0, 3]})
    optimizer = {"learning_rate": 0.05, "momentum": 0.9, "nesterov": True, "weight_decay": 0.1}
    check_agreement(only_arm(**problem, optimizer=optimizer), tolerance=0)


@pytest.mark.parametrize(
    "sections",
    [
        quadratic(hessian=HESSIANS, optimum=POINTS, start={"distribution": "norm"}),
        {"optimizer": {"name": "adam", "learning_rate": 0.05, "weight_decay": 0.1}},
        {"optimizer": {"name": "adamw", "learning_rate": 0.05, "clip_norm": 0.5}},
        {"network": {**NETWORK, "noise": 0.1}},
        {"byzantine": [{"name": "stuck", "workers": [1], "value": 5.0}]},
        {"algorithm": {"name": "dpsgd", "aggregate": {"name": "trimmed_mean", "trim": 1}}},
        {"algorithm": {"name": "dpsgd", "aggregate": {"name": "clipping", "radius": 0.01}}},
        {"algorithm": {"name": "allreduce", "compression": {"name": "sign"}}},
    ],
)
def test_other_settings_agree_with_the_reference(sections):
    check_agreement(only_arm(**sections))


@pytest.mark.parametrize("keys", [{}, {"spectrum": np.abs(POINTS).tolist()}, {"hessian": HESSIANS}])
def test_losses_agree_with_the_reference(keys):
    arm = only_arm(**quadratic(**keys, optimum=POINTS, gradient_norm=True))
    problem = problem_of(arm, 0)
    reference = gradients_of(arm)
    x = np.array([0.5, -1.0, 2.0])
    for one, other in ((problem, reference), (problem.among([0, 2]), reference.among([0, 2]))):
        expected = other.losses(torch.from_numpy(x))
        assert one.losses(x).train_loss == one.losses(x).test_loss == pytest.approx(expected.test_loss, rel=1e-12)
        assert one.losses(x).others == pytest.approx(expected.others, rel=1e-12)


def test_the_gradient_noise_has_the_same_normal_numbers():
    arm = only_arm(**quadratic(dim=20_000, gradient_noise=1.0, optimum=0.0))
    noise = problem_of(arm, 7).gradient(np.zeros(20_000), 2, 11)
    expected = gradients_of(arm, 7).gradient(torch.zeros(20_000, dtype=torch.float64), 2, 11)
    np.testing.assert_allclose(noise, expected.numpy(), rtol=1e-12)


@pytest.mark.parametrize("name", ["norm", "uniform"])
def test_common_points_are_the_draws_of_scipy(name):
    arm = only_arm(**quadratic(optimum={"distribution": name, "loc": -2.0, "scale": 3.0}))
    expected = getattr(scipy.stats, name).rvs(-2.0, 3.0, size=(4, 3), random_state=random_stream(5, "optimum", 0))
    assert np.array_equal(problem_of(arm, 5).own_optima, expected)


def test_an_algorithm_on_vectors_agrees_with_the_reference():
    def worker(w):
        while True:
            g = yield from w.compute_gradient()
            exact = yield from w.compute_gradient(batch="all")
            w.step((g + exact).clamp(-1, 1) / (1 + g.norm()) + g.sign() * g.abs().sqrt() ** 1.5 / 10)
            w.x = w.x + w.x.map(lambda x, g: x.clip(-1, 1) * g.std() / 50, g) + w.x.map_tensors(lambda x: x * x / 50)
            w.log("loss", w.loss(w.x))
            w.log("sizes", g.max() - g.min() + g.mean() * g.dot(exact) + g.reduce(lambda t: t.var()))
            w.log("first", float((yield from w.read(w.x))[0]))
            if (yield from w.read(g.sum())) > -3:
                w.send((w.index + 1) % w.workers, w.x)
            for message in w.receive():
                w.x = (w.x + message.vectors[0]) / 2

    check_agreement(only_arm(algorithm=algorithm_of(worker)))


def with_torch(w):
    while True:
        w.step((yield from w.compute_gradient()).map(torch.tanh))


@pytest.mark.parametrize(
    ("sections", "message"),
    [
        ({"problem": {"model": {"name": "noise", "dim": 2}}}, "must be average or quadratic"),
        *[({"algorithm": ALGORITHMS[name]}, "needs PyTorch") for name in sorted(NEED_TORCH)],
        ({"algorithm": algorithm_of(with_torch)}, r"test_in_numpy.py, line \d+: the function failed on NumPy arrays"),
    ],
)
def test_what_needs_torch_is_an_error(sections, message):
    with pytest.raises(NeedsTorch, match=message):
        by_numpy(only_arm(**sections))


AS_IN_A_BROWSER = """
import sys

ALLOWED = {"gossim", "support", "numpy", "yaml", "simpy", "networkx", "pydantic", "pydantic_core", "annotated_types",
           "typing_extensions", "typing_inspection", *sys.stdlib_module_names} - {"fcntl", "resource", "ssl"}

class Blocker:
    def find_spec(self, name, path=None, target=None):
        if name.partition(".")[0] not in ALLOWED and not name.startswith("_sysconfigdata"):
            raise ModuleNotFoundError(name)

sys.meta_path.insert(0, Blocker())
import gossim
from support.in_numpy import by_numpy

thirds = [["1/3" if (i - j) % 4 != 2 else 0 for j in range(4)] for i in range(4)]
topologies = [
    {"name": "ring"}, {"name": "star", "mixing": "lazy"}, {"name": "ring", "mixing": "best_constant"},
    {"name": "ring", "mixing": 0.5}, {"name": "complete"}, {"name": "one_peer_exponential"},
    {"name": "mixing_matrix", "matrix": thirds},
    {"name": "edge_list", "edges": [[0, 1, 0.1], [1, 2, 0.2], [2, 3, 0.3]], "weighted": True},
]
arms = {f"rounds{n}": {"algorithm": {"name": "dpsgd"}, "topology": each} for n, each in enumerate(topologies)}
arms["push"] = {"algorithm": {"name": "gosgd_push", "push_probability": 0.5}, "network": {"loss": 0.2}}
arms["backup"] = {"algorithm": {"name": "allreduce", "backup": 1}, "problem": {"model": {"start": 0}}}
arms["sgp"] = {"algorithm": {"name": "sgp"}, "topology": {"name": "ring"}}
arms["d2"] = {"algorithm": {"name": "d2"}, "topology": {"name": "ring", "mixing": "lazy"}}
scenario = gossim.Scenario.parse({
    "workers": 4,
    "until": {"time_s": 5},
    "problem": {"model": {"name": "quadratic", "dim": 2, "gradient_noise": 1, "start": {"distribution": "norm"}}},
    "optimizer": {"learning_rate": 0.05, "momentum": 0.5},
    "compute": {"time_s": {"distribution": "lognorm", "s": 0.5}, "stragglers": [{"workers": [0], "factor": 3}]},
    "network": {"latency_s": {"distribution": "expon", "scale": 0.1}, "bandwidth_bytes_per_s": None},
    "probe": {"every_s": 1},
    "arms": arms,
}, "browser")
for arm in scenario.arms.values():
    world, stats, rows = by_numpy(arm)
    assert world.gradient_steps and len(rows) == 6
    assert -1e-9 <= arm.topology.build(4, 0).spectral_gap() <= 1 + 1e-9
"""


@pytest.mark.system
def test_it_runs_with_only_the_packages_of_a_browser():
    tests = str(Path(__file__).parents[2])
    code = f"import sys; sys.path.append({tests!r})\n{AS_IN_A_BROWSER}"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, timeout=LONGEST_S, check=False)
    assert done.returncode == 0, done.stderr
