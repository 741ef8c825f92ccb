"""Experiments whose results are known beforehand, with default probes and round numbers.

The tests read the printed table and the figures, as a student does.
"""

import math
import re

import numpy as np
import pytest
import yaml

import gossim
from support.commands import gossim_command
from support.periodic import Periodic
from support.shown import drawn_curves, drawn_text, printed_column, screen

pytestmark = pytest.mark.system

DIGITS = {"model": "logistic", "data": "digits", "batch_size": 8}
NOISE = {"model": {"name": "noise", "dim": 200}}
FREE_LINKS = {"latency_s": 0, "bandwidth_bytes_per_s": None}
PERIODS = [2, 10, 100]


def run(arms, problem=DIGITS, steps=200, **keys):
    scenario = {"workers": 8, "until": {"steps": steps}, "problem": problem, "optimizer": {"learning_rate": 0.1}}
    return gossim.run(scenario | {"arms": arms} | keys, quiet=True, jobs=1)


def distances(results):
    """Return the arms' mean distances in the table, and the means of their curves."""
    curves = drawn_curves(results, "consensus_distance")
    printed = printed_column(results, "mean")
    return np.array([[printed[arm], curves[arm].mean()] for arm in results.scenario.arms]).T


def local_sgd(period):
    return {"name": "local_sgd", "period": period}


@pytest.mark.parametrize("algorithm", [local_sgd, Periodic])
def test_the_distance_grows_with_the_period(algorithm):
    results = run({f"every_{period}": {"algorithm": algorithm(period=period)} for period in PERIODS})
    assert (np.diff(distances(results)) > 0).all()
    assert printed_column(results, "final")["every_100"] == 0
    for name in ("consensus_distance", "overview"):
        assert "mean between probes" in drawn_text(results.plot(name))


@pytest.mark.parametrize("algorithm", [local_sgd, Periodic])
def test_under_noise_the_distance_follows_its_closed_form(algorithm):
    """After k local steps, x_m − x̄ is normal with the variance η² k (1 − 1/M) in each of the 200 coordinates."""
    results = run({f"every_{period}": {"algorithm": algorithm(period=period)} for period in PERIODS}, NOISE, 1000)
    mean_norm = math.sqrt(2) * math.exp(math.lgamma(201 / 2) - math.lgamma(200 / 2))
    expected = [0.1 * mean_norm * np.sqrt(np.arange(1000) % period * 7 / 8).mean() for period in PERIODS]
    np.testing.assert_allclose(distances(results), [expected] * 2, rtol=0.05)


def test_the_verdict_prefers_the_arm_whose_workers_are_closer():
    push = {"name": "gosgd_push", "push_probability": 0.5}
    results = run({"rare": {"algorithm": local_sgd(100)}, "push": {"algorithm": push}}, NOISE, 100, repeats=5)
    assert re.match(r'The arm "push" has a mean consensus distance of [\d.]+, lower than "rare"', screen(results))


@pytest.mark.parametrize("kind", ["push", "pull"])
def test_the_distance_falls_with_the_probability(kind):
    arms = {f"p_{p}": {"algorithm": {"name": f"gosgd_{kind}", f"{kind}_probability": p}} for p in (0.01, 0.1, 1)}
    assert (np.diff(distances(run(arms))) < 0).all()


def test_the_distance_falls_with_the_connectivity():
    arms = {graph: {"algorithm": "dpsgd", "topology": graph} for graph in ("ring", "torus", "complete")}
    assert (np.diff(distances(run(arms, workers=16))) < 0).all()


@pytest.mark.parametrize("algorithm", ["dpsgd", local_sgd(10)], ids=["dpsgd", "local_sgd"])
def test_the_distance_grows_with_non_iid_data(algorithm):
    shards = {"data": {"name": "digits", "partition": {"name": "shards", "per_worker": 2}}}
    arms = {"iid": {"algorithm": algorithm}, "shards": {"algorithm": algorithm, "problem": shards}}
    if algorithm == "dpsgd":  # on the complete graph, each of its steps ends in consensus
        arms = {name: arm | {"topology": "ring"} for name, arm in arms.items()}
    assert (np.diff(distances(run(arms))) > 0).all()


def test_only_gradient_tracking_ends_in_agreement():
    problem = {"model": {"name": "quadratic", "spectrum": [1], "optimum": [0, 9, 1, 8, 2, 7, 3, 6]}}
    results = run(["dpsgd", "gradient_tracking"], problem, 500, topology="ring")
    curves = {label.split(":")[0]: curve for label, curve in drawn_curves(results, "consensus_distance").items()}
    for final in (printed_column(results, "final"), {arm: curve[-1] for arm, curve in curves.items()}):
        assert final["gradient_tracking"] < 1e-4 < 0.1 < final["dpsgd"]
    assert "between probes" not in drawn_text(results.plot("consensus_distance"))


@pytest.mark.parametrize("factor", [2, 5, 10])
def test_a_straggler_slows_allreduce_in_proportion_and_local_sgd_waits_too(factor):
    compute = {"time_s": 0.1, "stragglers": [{"workers": [7], "factor": factor}]}
    arms = {"allreduce": "allreduce", "local": {"algorithm": local_sgd(20)}}
    network = FREE_LINKS | {"message_bytes": 1000}
    results = run(arms, "none", 100, compute=compute, network=network, optimizer=None)
    assert printed_column(results, "all workers") == {"allreduce": 80 / factor, "local": 80 / factor}

    start_s, end_s = results.plot("timeline").axes[1].get_xlim()
    waits = results.timeline.query("arm == 'local' and worker == 0 and activity == 'waiting'")
    assert start_s == 0
    assert waits["end_s"].min() == pytest.approx(20 * 0.1 * factor)
    assert waits["end_s"].min() <= end_s


@pytest.mark.parametrize("workers", [2, 4, 16])
def test_a_gradient_of_downpour_is_as_old_as_there_are_other_workers(workers, tmp_path):
    """Each update ages the M − 1 other gradients under way. Only those that are unfinished at the end do not count."""
    scenario = {
        "workers": workers,
        "until": {"steps": 200},
        "problem": {"model": {"name": "quadratic", "dim": 2}},
        "optimizer": {"learning_rate": 0.001},
        "compute": {"time_s": {"distribution": "expon", "scale": 1}},
        "network": FREE_LINKS,
        "probe": {"every_s": 1000},
        "arms": ["downpour", "allreduce"],
    }
    (tmp_path / "server.yaml").write_text(yaml.safe_dump(scenario))
    printed = " ".join(gossim_command("run", "server.yaml", "--details", "--jobs=1", cwd=tmp_path).stdout.split())
    ((arm, age),) = re.findall(r"Staleness in (\w+): .*? ([\d.]+) updates old", printed)
    assert arm == "downpour"
    assert float(age) == pytest.approx(workers - 1, rel=5 / 200)
