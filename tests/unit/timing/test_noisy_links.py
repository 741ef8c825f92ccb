"""`network.noise` adds independent noise to every received vector, or is rejected."""

import numpy as np
import pytest

import gossim
from gossim import theory
from gossim.analysis.measures.contraction import spectral_factor
from gossim.cluster.collectives.standard import RingCollective
from gossim.plots.predicted import why_inapplicable
from support.averaging import IN_STEP, averaging, iterates, ring
from support.scenarios import only_arm, scenario

DIM = 4000
NOISY = {**IN_STEP["network"], "noise": 0.5}
ZEROS = {"problem": {"model": {"name": "noise", "dim": DIM}}, "optimizer": {"learning_rate": 0.0}}


def assert_covariance(samples, expected):
    """The coordinates of `samples`, `(nodes, DIM)`, are independent draws of a centred normal vector."""
    variances = np.diag(expected)
    error = np.sqrt((np.outer(variances, variances) + expected**2) / DIM)
    assert np.all(abs(samples @ samples.T / DIM - expected) <= 5 * error + 1e-12)


def test_the_formula_for_a_ring_is_the_one_for_noise_at_the_nodes():
    variance = theory.noisy_link_consensus(ring(8), 1.0)
    assert variance == pytest.approx(theory.mixing_consensus(np.linalg.eigvalsh(ring(8)), 2 / 9))
    assert round(variance, 3) == 0.308


def test_each_receiver_and_round_has_its_own_noise_and_the_sender_has_none():
    x = iterates(2, **ZEROS, workers=5, topology="ring", algorithm={"name": "dpsgd"}, network=NOISY)
    added = np.concatenate([x[1], x[2] - ring(5) @ x[1]])
    assert_covariance(added, 0.25 * 2 / 9 * np.eye(10))


def test_the_variance_on_a_star_settles_at_the_formula():
    star = np.diag([0.25, 0.75, 0.75, 0.75])
    star[0, 1:] = star[1:, 0] = 0.25
    x = iterates(25, **ZEROS, workers=4, topology="star", algorithm={"name": "dpsgd"}, network=NOISY)
    variances = x[-1].var(axis=0)
    assert abs(variances.mean() - theory.noisy_link_consensus(star, 0.25)) <= 5 * variances.std() / np.sqrt(DIM)


def test_requests_to_a_server_and_its_replies_have_noise():
    """With a mixing rate of 1, the server keeps the last vector that it received, and replies with it."""
    algorithm = {"name": "fedasync", "local_steps": 1, "mixing_rate": 1.0, "staleness": "constant"}
    x = iterates(1, **ZEROS, workers=2, algorithm=algorithm, network=NOISY)[1]
    last = int(np.argmax(x[:2] @ x[2]))
    expected = np.diag([2.0, 2.0, 1.0])
    expected[last, 2] = expected[2, last] = 1
    assert_covariance(x, 0.25 * expected)


def test_fetched_parameters_have_noise():
    crash = {"name": "crash", "workers": [1], "at_s": 0.2, "back_after_s": 0.2, "parameters": "fetched"}
    algorithm = {"name": "gosgd_push", "push_probability": 0.0}
    x = iterates(1, **ZEROS, workers=2, algorithm=algorithm, network=NOISY, faults=[crash])[1]
    assert_covariance(x, np.diag([0.0, 0.25]))


@pytest.mark.parametrize(
    ("algorithm", "rule"),
    [
        ({"name": "allreduce"}, "uses an all-reduce"),
        ({"name": "gossip_pga", "period": 2}, "uses an all-reduce"),
        ({"name": "dpsgd", "compression": {"name": "quantize", "bits": 8}}, "compresses its messages"),
    ],
)
def test_what_is_not_modelled_is_rejected(algorithm, rule):
    with pytest.raises(gossim.ScenarioError, match=f"network.noise = 0.5: .*{rule}"):
        only_arm(algorithm=algorithm, network=NOISY)


class OwnAllReduce(gossim.Algorithm):
    def worker(self, w):
        yield from w.group(RingCollective())
        yield from w.local_steps()


def test_a_custom_all_reduce_is_rejected():
    with pytest.raises(gossim.ScenarioError, match="uses an all-reduce"):
        iterates(1, **ZEROS, workers=2, algorithm=OwnAllReduce(), network=NOISY)


def test_nothing_is_predicted_that_ignores_the_noise():
    common = {"algorithm": {"name": "dpsgd"}, "network": NOISY}
    assert spectral_factor(only_arm(**averaging([0.0, 1.0, 2.0]), **common), 0) is None
    assert why_inapplicable(only_arm(problem={"model": {"name": "noise", "dim": 2}}, **common)) == "the links add noise"


def test_a_timing_only_scenario_warns():
    timing = scenario(problem=None, optimizer=None, network={**NOISY, "message_bytes": 8})
    assert any("network.noise = 0.5: has no effect" in warning for warning in timing.warnings)


class OnVectors(gossim.Algorithm):
    def worker(self, w):
        while True:
            yield from w.compute_gradient()
            w.x = yield from w.gossip(w.x)


def test_gossip_on_vectors_gets_the_same_noise_and_losses_as_dpsgd():
    sections = {**ZEROS, "workers": 4, "topology": "ring", "network": {**NOISY, "loss": 0.3}}
    dpsgd = {"name": "dpsgd", "order": "adapt_then_combine", "timeout_s": 1e-9}
    late = iterates(4, **sections, algorithm=dpsgd, until={"time_s": 3.5})[-1]
    np.testing.assert_allclose(iterates(3, **sections, algorithm=OnVectors())[-1], late, atol=1e-12)
