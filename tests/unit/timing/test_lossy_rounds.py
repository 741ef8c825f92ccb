"""Gossip rounds go on after a lost message, and mix exactly the messages that arrive."""

from typing import Any

import numpy as np
import pytest

import gossim
from gossim.cluster.network.message_loss import Independent
from gossim.testing import events, trajectory
from gossim.timing.world import World
from support.averaging import EXACT, IN_STEP, Quadratics, averaging, ring
from support.scenarios import only_arm, scenario

STARTS = [4.0, -1.0, 0.5, 7.0, -3.0]
ROUNDS = 8


class Mixing(gossim.Algorithm):
    """One step and one round of gossip in turn."""

    patience_s: float

    def worker(self, w):
        while True:
            yield from w.local_steps(1)
            w.tell(w.x)
            mixed = yield from w.mix(self.patience_s)
            own_weight = 1 - sum(weight for weight, _ in mixed)
            w.x = sum((weight * message.vectors[0] for weight, message in mixed), own_weight * w.x)
            w.round += 1


def by_round(rounds: int = ROUNDS, **sections: Any) -> tuple[np.ndarray, np.ndarray]:
    """Return each worker's parameters `(rounds, workers, dim)` and the time `(rounds, workers)` as it ends a round."""
    arm = only_arm(**{**IN_STEP, "topology": {"name": "ring"}, "until": {"time_s": 100}, **sections})
    values = {}
    times_s = np.full((rounds, arm.workers), np.nan)
    for world, rows in events(arm):
        for w in world.workers:
            if 0 < w.round <= rounds and (w.round - 1, w.index) not in values:
                values[w.round - 1, w.index] = rows[w.row].numpy().copy()
                times_s[w.round - 1, w.index] = w.now_s
        if all(w.round >= rounds for w in world.workers):
            break
    return np.array([[values[number, index] for index in range(arm.workers)] for number in range(rounds)]), times_s


def lossy_matrices(workers: int, loss: float) -> list[np.ndarray]:
    """Return the ring's W in each round, with the weight of each lost message moved to the diagonal."""
    links = [(i, j) for i in range(workers) for j in range(workers) if i != j and ring(workers)[i, j]]
    losses = {(i, j): Independent(probability=loss).losses(0, j, i) for i, j in links}
    matrices = []
    for _ in range(ROUNDS):
        matrix = ring(workers)
        for i, j in links:
            if next(losses[i, j]):
                matrix[i, i] += matrix[i, j]
                matrix[i, j] = 0
        matrices.append(matrix)
    return matrices


@pytest.mark.parametrize(("patience_s", "loss"), [(0.0, 0.4), (0.01, 0.4), (2.5, 0.4), (0.0, 0.0), (0.3, 1.0)])
def test_a_round_mixes_exactly_the_messages_that_arrive(patience_s, loss):
    """The latency is far above the short timeouts, so senders are often in a later round than their messages."""
    network = {**IN_STEP["network"], "latency_s": 0.7, "loss": loss}
    compute = {"time_s": {"distribution": "expon", "scale": 0.5}}
    values, _ = by_round(**averaging(STARTS), algorithm=Mixing(patience_s=patience_s), network=network, compute=compute)
    x = np.array(STARTS)[:, None]
    for matrix, simulated in zip(lossy_matrices(len(STARTS), loss), values, strict=True):
        x = matrix @ x
        np.testing.assert_allclose(simulated, x, **EXACT)


@pytest.mark.parametrize(("patience_s", "round_s"), [(0.0, 1.25), (0.1, 1.3), (0.25, 1.25), (2.0, 3.0)])
def test_a_loss_is_noticed_at_the_first_check_after_the_message_was_due(patience_s, round_s):
    network = {**IN_STEP["network"], "latency_s": 0.25, "loss": 1.0}
    _, times_s = by_round(3, **averaging([0.0, 1.0]), algorithm=Mixing(patience_s=patience_s), network=network)
    np.testing.assert_allclose(times_s, round_s * np.array([[1, 1], [2, 2], [3, 3]]))


LOSSY = {**IN_STEP["network"], "latency_s": 0.2, "loss": 0.3}


@pytest.mark.parametrize("order", ["combine_then_adapt", "adapt_then_combine"])
def test_dpsgd_follows_a_loop_with_the_same_losses(order):
    problem = Quadratics(5)
    algorithm = {"name": "dpsgd", "order": order, "timeout_s": 0.05}
    values, _ = by_round(**problem.sections, algorithm=algorithm, network=LOSSY)
    x = problem.start
    for matrix, simulated in zip(lossy_matrices(5, 0.3), values, strict=True):
        step = problem.rate * problem.gradients(x)
        x = matrix @ x - step if order == "combine_then_adapt" else matrix @ (x - step)
        np.testing.assert_allclose(simulated, x, **EXACT)


def test_push_sum_loses_the_weight_of_lost_messages():
    problem = Quadratics(5)
    values, _ = by_round(**problem.sections, algorithm={"name": "sgp", "timeout_s": 0.05}, network=LOSSY)
    numerators = problem.start
    weights = np.ones((5, 1))
    for matrix, simulated in zip(lossy_matrices(5, 0.3), values, strict=True):
        np.fill_diagonal(matrix, 1 / 3)
        numerators = matrix @ (numerators - problem.rate * problem.gradients(numerators / weights))
        weights = matrix @ weights
        np.testing.assert_allclose(simulated, numerators / weights, **EXACT)


@pytest.mark.parametrize("name", ["dpsgd", "hop", "osgp", "relay_sgd", "noloco"])
def test_no_worker_stalls_under_loss_partitions_and_crashes(name):
    partition = {"from_s": 3, "until_s": 20, "groups": [[0, 1], [2, 3, 4]]}
    arm = only_arm(
        workers=5,
        problem=None,
        optimizer=None,
        topology="ring",
        compute={"time_s": 0.1},
        algorithm={"name": name, "timeout_s": 0.05, **({"period": 1} if name == "noloco" else {})},
        network={**LOSSY, "loss": 0.7, "message_bytes": 8, "partitions": [partition]},
        faults=[{"name": "churn", "workers": [1, 2], "mean_up_s": 1, "mean_down_s": 0.1, "parameters": "kept"}],
        until={"time_s": 10},
    )
    world = World(arm, arm.algorithm, 0, 8, None)
    for _ in world.event_loop(50, 10**9):
        pass
    assert min(w.round for w in world.workers) >= 10 / (0.1 + 0.2 + 0.05) / 2


@pytest.mark.parametrize(
    ("algorithm", "rule"),
    [
        ({"name": "dpsgd"}, "must have a timeout_s to go on without them, or network.resend must be true"),
        ({"name": "extra", "timeout_s": 1}, "carries a correction .* network.resend must be true"),
        ({"name": "relay_sgd", "start_rule": "initial", "timeout_s": 1}, "use counts, or network.resend"),
    ],
)
def test_a_refusal_names_the_remedies(algorithm, rule):
    with pytest.raises(gossim.ScenarioError, match=rule):
        only_arm(algorithm=algorithm, network=LOSSY)


def test_a_warning_says_that_the_mean_changes():
    data = scenario(algorithm={"name": "dpsgd", "timeout_s": 1}, network=LOSSY)
    assert any("no longer preserves the mean" in str(warning) for warning in data.warnings)


@pytest.mark.parametrize(
    ("topology", "interval", "loss", "keeps_mean"),
    [
        ("ring", (0, 21), None, True),
        ("star", (0, 21), None, True),
        ("ring", (0, 21), 0.3, False),
        ("ring", (1.5, 21), None, False),
        ("ring", (0, 1.5), None, False),
        ("static_exponential", (0, 21), None, False),
    ],
)
def test_a_cut_link_gets_that_warning_only_if_the_mean_can_change(topology, interval, loss, keeps_mean):
    cut = {"groups": [[0], [1]], "from_s": interval[0], "until_s": interval[1]}
    data = scenario(
        workers=5,
        topology=topology,
        algorithm={"name": "dpsgd", "timeout_s": 1},
        network={**LOSSY, "loss": loss, "partitions": [cut]},
        until={"time_s": 20},
    )
    assert any("no longer preserves the mean" in warning for warning in data.warnings) != keeps_mean


def test_push_sum_goes_on_after_nearly_all_weight_is_lost():
    """A third of the weight is left after each round, which would underflow within 700 rounds."""
    network = {**IN_STEP["network"], "loss": 1.0}
    sections = {**averaging(STARTS[:3]), "until": {"time_s": 1600}, "probe": {"every_s": 1600}, "network": network}
    _, _, rows = trajectory(only_arm(**{**IN_STEP, **sections}, algorithm={"name": "sgp", "timeout_s": 1}))
    assert rows[-1].flatten().tolist() == STARTS[:3]
