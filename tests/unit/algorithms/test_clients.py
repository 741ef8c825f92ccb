"""`clients_per_round`: iterates against a plain torch loop, and times and messages against counts by hand."""

from collections import Counter

import numpy as np
import pytest
import torch

import gossim
from gossim.algorithms.local_sgd import LocalSGD
from gossim.plots.predicted import why_inapplicable
from gossim.scenario.estimates.cost import run_length
from gossim.testing import check_algorithm, trajectory
from support.averaging import EXACT, IN_STEP, iterates
from support.engine import gradients_of, probes_of, random_stream
from support.scenarios import only_arm, scenario, world_of

WORKERS = 6
PERIOD = 2
ROUNDS = 5
FEDAVG = {"name": "local_sgd", "period": PERIOD, "clients_per_round": 3}
UNEVEN = {
    "model": {"name": "logistic"},
    "data": {"name": "digits", "partition": {"name": "dirichlet", "alpha": 0.3}},
    "batch_size": 8,
    "weighting": "samples",
}
TIMING = {**IN_STEP, "workers": WORKERS, "problem": None, "optimizer": None}
SLOW_LINKS = {"latency_s": 0.25, "bandwidth_bytes_per_s": None, "message_bytes": 800}


def drawn(number, count=3, samples=None):
    """Return the clients of a draw, with repetitions if they are drawn in proportion to `samples`."""
    random = random_stream(0, "clients", number)
    if samples is not None:
        return random.choice(WORKERS, count, p=np.array(samples) / sum(samples)).tolist()
    return list(dict.fromkeys(int(random.integers(WORKERS)) for _ in range(100)))[:count]


def fedavg_loop(arm, by_samples=False, mu=0.0, local=torch.optim.SGD, outer=None):
    """Return the global model after each round. The learning rate of 0.1 is halved from the third round."""
    problem = gradients_of(arm)
    samples = arm.problem.sample_counts(WORKERS, 0)
    x = problem.initial().clone()
    server = torch.optim.SGD([x], **(outer or {"lr": 1.0}))
    ys = [x.clone() for _ in range(WORKERS)]
    optimizers = [local([y], lr=0.1) for y in ys]
    batches = Counter()
    models = []
    for number in range(ROUNDS):
        clients = drawn(number, samples=samples if by_samples else None)
        for m in set(clients):
            ys[m].copy_(x)
            optimizers[m].param_groups[0]["lr"] = 0.1 if number < 2 else 0.05
            for _ in range(PERIOD):
                ys[m].grad = problem.gradient(ys[m], m, batches[m]) + mu * (ys[m] - x)
                optimizers[m].step()
                batches[m] += 1
        weights = [1 if by_samples else samples[m] for m in clients]
        x.grad = x - sum(weight * ys[m] for weight, m in zip(weights, clients, strict=True)) / sum(weights)
        server.step()
        models.append(x.clone())
    return torch.stack(models).numpy()


NESTEROV = {"momentum": 0.9, "nesterov": True}
ALL_OF_IT = {"name": "top_k", "fraction": 1.0}


@pytest.mark.parametrize(
    ("algorithm", "optimizer", "loop"),
    [
        ({}, "sgd", {}),
        ({"client_sampling": "by_samples"}, "sgd", {"by_samples": True}),
        ({"proximal_mu": 0.5, "compression": ALL_OF_IT}, "sgd", {"mu": 0.5}),
        ({}, "adam", {"local": torch.optim.Adam}),
        ({"name": "diloco", "outer": {"learning_rate": 0.7, **NESTEROV}}, "sgd", {"outer": {"lr": 0.7, **NESTEROV}}),
    ],
)
def test_the_global_model_follows_a_plain_loop(algorithm, optimizer, loop):
    schedule = {"name": "milestones", "at_steps": [2 * PERIOD], "factor": 0.5}
    sections = {
        "workers": WORKERS,
        "problem": UNEVEN,
        "optimizer": {"name": optimizer, "learning_rate": 0.1, "schedule": schedule},
        "algorithm": FEDAVG | algorithm,
    }
    served = iterates(ROUNDS * PERIOD, **sections)[PERIOD::PERIOD, -1]
    np.testing.assert_allclose(served, fedavg_loop(only_arm(**sections), **loop), rtol=1e-8, atol=1e-10)


def test_all_workers_compute_the_means_of_a_run_without_the_key():
    served = iterates(ROUNDS * PERIOD, algorithm=FEDAVG | {"clients_per_round": 4})[PERIOD::PERIOD, -1]
    plain = iterates(ROUNDS * PERIOD, algorithm=FEDAVG | {"clients_per_round": None})[PERIOD::PERIOD, 0]
    np.testing.assert_allclose(served, plain, **EXACT)


@pytest.mark.parametrize(("count", "latency_s"), [(3, 0.25), (3, 0.0), (WORKERS, 0.25)])
def test_the_steps_of_whole_rounds_end_with_the_last_mean_on_the_server(count, latency_s):
    network = SLOW_LINKS | {"latency_s": latency_s}
    sections = {**IN_STEP, "workers": WORKERS, "network": network, "algorithm": FEDAVG | {"clients_per_round": count}}
    steps = ROUNDS * count * PERIOD
    end_s = ROUNDS * (PERIOD + 2 * latency_s)
    _, stats, rows = trajectory(only_arm(**sections, until={"gradient_steps": steps}))
    assert (stats[-1].time_s, stats[-1].gradient_steps, stats[-1].messages_sent) == (end_s, steps, 2 * count * ROUNDS)
    assert [probe.is_last for probe in stats] == [False] * (len(stats) - 1) + [True]
    assert torch.equal(rows[-1][-1], trajectory(only_arm(**sections, until={"time_s": end_s}))[2][-1][-1])
    within = trajectory(only_arm(**sections, until={"gradient_steps": steps - count}))[1][-1]
    assert (within.time_s, within.gradient_steps) == (end_s - 1, steps - count)  # with the upload of the short round


def test_a_round_costs_a_download_and_an_upload_and_waits_only_for_its_clients():
    compute = {"time_s": 1.0, "stragglers": [{"name": "persistent", "workers": [0], "factor": 5}]}
    rounds = [drawn(number) for number in range(ROUNDS)]
    assert 0 < sum(0 in clients for clients in rounds) < ROUNDS
    end_s = sum(0.25 + PERIOD * (5 if 0 in clients else 1) + 0.25 for clients in rounds)
    sections = {**TIMING, "compute": compute, "network": SLOW_LINKS, "until": {"time_s": end_s}}
    world = world_of(only_arm(**sections, algorithm=FEDAVG), with_gradients=False)
    last = probes_of(world)[-1]
    assert world.servers[0].version == ROUNDS
    assert last.messages_sent == 2 * 3 * ROUNDS
    assert last.bytes_carried == 2 * 3 * ROUNDS * 800
    assert last.by_worker.steps == [PERIOD * sum(m in clients for clients in rounds) for m in range(WORKERS)]


def test_probes_score_the_server_and_measure_the_distance_among_the_clients():
    sections = {**IN_STEP, "workers": WORKERS, "network": SLOW_LINKS, "until": {"time_s": 7}, "algorithm": FEDAVG}
    _, stats, rows = trajectory(only_arm(**sections))
    assert [probe.participants for probe in stats[1:]] == [sorted(drawn(n)) for n in (0, 0, 1, 1, 1, 2, 2)]
    probes = gossim.run(scenario(**sections)).probes
    problem = gradients_of(only_arm(**sections))
    for probe, x, row in zip(stats, rows, probes.itertuples(), strict=True):
        assert row.train_loss == pytest.approx(problem.losses(x[-1]).columns()["train_loss"])
        assert row.consensus_variance == pytest.approx(float(x[probe.participants].var(0, correction=0).sum()))


def test_an_update_after_the_timeout_is_left_out():
    slow = drawn(0)[0]
    compute = {"time_s": 1.0, "stragglers": [{"name": "persistent", "workers": [slow], "factor": 1.5}]}
    for timeout_s, counted in ((1.0, drawn(0)), (0.5, drawn(0)[1:])):
        sections = {"workers": WORKERS, "compute": compute, "algorithm": FEDAVG | {"timeout_s": timeout_s}}
        problem = gradients_of(only_arm(**sections))
        ys = []
        for m in counted:
            ys.append(problem.initial())
            for step in range(PERIOD):
                ys[-1] = ys[-1] - 0.05 * problem.gradient(ys[-1], m, step)
        np.testing.assert_allclose(iterates(3, **sections)[3, -1], torch.stack(ys).mean(0), **EXACT)


@pytest.mark.parametrize("back_after_s", [None, 0.1])
@pytest.mark.parametrize("algorithm", [FEDAVG, {"name": "fedasync", "local_steps": PERIOD}])
def test_the_server_goes_on_if_its_only_client_fails(algorithm, back_after_s):
    crash = {"name": "crash", "workers": drawn(0, 1), "at_s": 1.0}
    crash |= {"back_after_s": back_after_s, "parameters": "kept"} if back_after_s else {}
    algorithm = algorithm | {"clients_per_round": 1, "timeout_s": 0.75}
    sections = {**TIMING, "network": SLOW_LINKS, "faults": [crash], "until": {"time_s": 1.5 + 4 * 2.5}}
    _, *probes, last = probes_of(world_of(only_arm(**sections, algorithm=algorithm), with_gradients=False))
    assert {len(probe.participants) for probe in probes} == {1}
    assert (last.gradient_steps, last.messages_sent) == (4 * PERIOD, 1 + 2 * 4)


def test_one_asynchronous_client_at_a_time_is_sequential_sgd():
    algorithm = {"name": "fedbuff", "local_steps": PERIOD, "buffer": 1, "clients_per_round": 1}
    served = iterates(ROUNDS * PERIOD, workers=WORKERS, algorithm=algorithm)[PERIOD::PERIOD, -1]
    problem = gradients_of(only_arm(workers=WORKERS))
    x = problem.initial()
    batches = Counter()
    for number in range(ROUNDS):
        (m,) = drawn(number, 1)
        for _ in range(PERIOD):
            x = x - 0.05 * problem.gradient(x, m, batches[m])
            batches[m] += 1
        np.testing.assert_allclose(served[number], x, **EXACT)


def test_the_concurrency_is_constant_and_the_estimate_knows_it():
    algorithm = {"name": "fedbuff", "local_steps": PERIOD, "buffer": 2, "clients_per_round": 3}
    network = {**SLOW_LINKS, "latency_s": 0.0}
    arm = only_arm(**{**TIMING, "network": network}, until={"time_s": 40}, algorithm=algorithm)
    probes = probes_of(world_of(arm, with_gradients=False))
    assert [probe.gradient_steps for probe in probes] == list(range(0, 121, 3))
    assert {len(probe.participants) for probe in probes} == {3}
    assert min(probes[-1].by_worker.steps) > 0
    assert run_length(arm, 800)[0] == 120


def test_epochs_count_the_samples_that_are_used():
    """Each client passes once over its own samples, and a schedule in epochs keeps pace with `until.epochs`."""
    optimizer = {"learning_rate": 0.1, "schedule": {"name": "cosine", "over_epochs": 3}}
    sections = {**IN_STEP, "workers": WORKERS, "problem": UNEVEN, "optimizer": optimizer}
    samples = only_arm(**sections, algorithm=FEDAVG).problem.sample_counts(WORKERS, 0)
    steps = [-(-samples[m] // 8) if m in drawn(0) else 0 for m in range(WORKERS)]
    world = world_of(only_arm(**sections, until={"time_s": max(steps)}, algorithm=FEDAVG | {"period": "1 epoch"}))
    assert probes_of(world)[-1].by_worker.steps == steps
    assert float(world.context.recipe.optimizer.schedule.over_steps) == pytest.approx(3 * sum(samples) / (3 * 8))


class OwnWorker(LocalSGD):
    def worker(self, w):
        yield from w.local_steps()


class OwnField(OwnWorker):
    clients_per_round: int = 2


CRASH = [{"name": "crash", "workers": [1], "at_s": 0.5}]


@pytest.mark.parametrize(
    ("algorithm", "sections", "rule"),
    [
        (FEDAVG | {"clients_per_round": 5}, {}, "at most the number of workers, 4"),
        (FEDAVG, {"faults": CRASH}, "needs a timeout_s"),
        (FEDAVG | {"buckets": 2}, {}, "cannot be combined with buckets"),
        (FEDAVG | {"client_sampling": "by_samples"}, {}, "needs problem.weighting: samples"),
        ({"name": "local_sgd", "period": 2, "client_sampling": "by_samples"}, {}, "needs clients_per_round"),
        (FEDAVG | {"name": "diloco", "outer": {"learning_rate": 1}, "fragments": 2}, {}, "combined with fragments"),
        (OwnWorker(name="local_sgd", period=2, clients_per_round=2), {}, "without calling `w.invitation`"),
    ],
)
def test_what_cannot_be_sampled_is_rejected(algorithm, sections, rule):
    with pytest.raises(gossim.ScenarioError, match=rule):
        only_arm(algorithm=algorithm, **sections)


def test_a_custom_field_of_the_same_name_adds_no_server():
    assert OwnField(period=2).servers_among(4) == 0


def test_no_curve_is_predicted():
    arm = only_arm(algorithm=FEDAVG, problem={"model": {"name": "noise", "dim": 2}})
    assert why_inapplicable(arm) == "clients are sampled"


@pytest.mark.slow
@pytest.mark.parametrize("faults", [False, True])
@pytest.mark.parametrize(
    "algorithm",
    [
        FEDAVG | {"compression": {"name": "top_k", "fraction": 0.5}, "error_feedback": 1.0},
        FEDAVG | {"name": "diloco", "outer": {"learning_rate": 1.0}},
        {"name": "fedbuff", "local_steps": 2, "buffer": 2},
        {"name": "fedasync", "local_steps": 2},
    ],
)
def test_the_shared_invariants_hold(algorithm, faults):
    sampled = algorithm | {"clients_per_round": 2, "timeout_s": 0.1}
    check_algorithm(sampled, clusters=3, faults=faults, workers=5, alone_is_sgd=False)
