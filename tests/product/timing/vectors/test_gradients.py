"""Gradients and losses on the next, the same, all or chosen samples: their values, steps and times."""

import pytest
import torch
from sklearn.datasets import load_digits

from support.engine import gradients_of
from support.on_vectors import idle, logs_of, run
from support.scenarios import only_arm

DIGITS = load_digits()
X, Y = torch.tensor(DIGITS.data[:60] / 16), torch.tensor(DIGITS.target[:60])


def sixty():
    return (X, Y), (X, Y)


def module():
    return torch.nn.Sequential(torch.nn.Linear(64, 5), torch.nn.Tanh(), torch.nn.Linear(5, 10))


def loss_of(x, samples, activation=torch.tanh):
    hidden = activation(X[samples] @ x[:320].view(5, 64).T + x[320:325])
    return torch.nn.functional.cross_entropy(hidden @ x[325:375].view(10, 5).T + x[375:], Y[samples])


SECTIONS = {
    "until": {"time_s": 30.0},
    "workers": 2,
    "compute": {"time_s": 1.0},
    "probe": {"every_s": 30.0},
    "problem": {"model": module, "data": sixty, "batch_size": 10},
}


def problem():
    return gradients_of(only_arm(**SECTIONS))


@pytest.mark.parametrize("reference", [False, True])
@pytest.mark.parametrize("batch", ["all", [3, 3, 7, 0, 12]])
def test_chosen_samples_give_the_gradient_and_the_loss_of_torch(batch, reference):
    def worker(w):
        at = w.x * 0.5
        w.x = yield from w.compute_gradient(at, batch)
        w.log("gradient", w.steps)
        w.log("loss", (yield from w.read(w.loss(at, batch))))
        w.log("samples", w.samples)
        yield from idle(w)

    world, _, rows = run(worker, reference, **SECTIONS)
    built = problem()
    share = torch.tensor(list(built.assigned[1][:]))
    samples = share if batch == "all" else share[batch]
    at = (built.initial() * 0.5).requires_grad_()
    loss = loss_of(at, samples)
    torch.testing.assert_close(rows[-1][1], torch.autograd.grad(loss, at)[0])
    logs = logs_of(world).query("worker == 1").set_index("name")
    assert logs.value.tolist() == pytest.approx([1, loss.item(), len(share)])
    assert logs.time_s.tolist() == pytest.approx([len(samples) / 10, *[len(samples) / 10 * 4 / 3] * 2])


@pytest.mark.parametrize("batches", [[[3, 7], [0, 0], [5]], [[1], [2], list(range(15))]])
def test_a_built_in_model_computes_the_chosen_samples_of_several_workers_like_torch(batches):
    def worker(w):
        w.x = yield from w.compute_gradient(w.x * (w.index + 1), batches[w.index])
        yield from idle(w)

    model = {"name": "mlp", "hidden": [5]}
    sections = SECTIONS | {"workers": 3, "problem": SECTIONS["problem"] | {"model": model}}
    _, _, rows = run(worker, **sections)
    built = gradients_of(only_arm(**sections))
    for index, batch in enumerate(batches):
        at = (built.initial() * (index + 1)).requires_grad_()
        loss = loss_of(at, torch.tensor(list(built.assigned[index][:]))[batch], torch.relu)
        torch.testing.assert_close(rows[-1][index], torch.autograd.grad(loss, at)[0])


@pytest.mark.parametrize("accumulate", [1, 2])
def test_the_same_batch_takes_time_but_is_no_step_and_keeps_the_minibatches_paired(accumulate):
    def worker(w):
        first = yield from w.compute_gradient()
        second = yield from w.compute_gradient(w.x + first, "same")
        w.log("steps", w.steps)
        yield from w.compute_gradient(batch=[1])
        w.x = second + (yield from w.compute_gradient())
        w.log("steps", w.steps)
        yield from idle(w)

    world, _, rows = run(worker, **SECTIONS, optimizer={"learning_rate": 0.1, "accumulate": accumulate})
    built = problem()

    def gradient(x, step):
        return sum(built.gradient(x, 0, step * accumulate + k) for k in range(accumulate)) / accumulate

    x = built.initial()
    torch.testing.assert_close(rows[-1][0], gradient(x + gradient(x, 0), 0) + gradient(x, 1))
    logs = logs_of(world).query("worker == 0")
    assert logs.value.tolist() == [1, 3]
    assert logs.time_s.tolist() == pytest.approx([2 * accumulate, 3 * accumulate + 0.1])


def test_an_uncounted_gradient_counts_when_the_algorithm_says_so():
    def worker(w):
        while True:
            g = yield from w.compute_gradient(counts=False)
            yield w.wait(0.5)
            w.step(g)
            w.count_step()

    world, _, _ = run(worker, **SECTIONS | {"until": {"gradient_steps": 4}})
    assert world.clock.now_s == 3.0


@pytest.mark.parametrize("count", [0, 1, 2])
def test_a_list_of_losses_is_read_as_a_list(count):
    def worker(w):
        losses = yield from w.read([w.loss(w.x * k) for k in range(count)])
        for loss in losses:
            w.log("loss", loss)
        w.log("count", len(losses))
        yield from idle(w)

    logs = logs_of(run(worker, **SECTIONS)[0]).query("worker == 0")
    built = problem()
    losses = [loss_of(built.initial() * k, list(built.assigned[0][:])).item() for k in range(count)]
    assert logs.value.tolist() == pytest.approx([*losses, count])


def test_a_loss_delays_the_next_message_and_gradient_even_if_it_is_not_read():
    def worker(w):
        if w.index:
            yield w.news()
            w.log("arrived", w.receive()[0].vectors[0])
        else:
            w.send(1, w.loss(w.x, range(6)))
            yield from w.compute_gradient()
            w.log("computed", (yield from w.loss(w.x, range(6))))
            w.log("same", w.loss(batch="same") - w.loss(batch="next"))
        yield from idle(w)

    logs = logs_of(run(worker, **SECTIONS, network={"latency_s": 0.5, "bandwidth_bytes_per_s": None})[0])
    assert logs.time_s.tolist() == pytest.approx([0.7, 1.4, 1.4])
    assert logs.value[0] == logs.value[1]
    built = problem()
    same, following = (loss_of(built.initial(), built.minibatches.indices([0], [k])[0][0]) for k in (0, 1))
    assert logs.value[2] == pytest.approx(float(same - following))


def test_without_data_all_is_the_exact_gradient_of_the_workers_own_loss():
    def worker(w):
        w.log("loss", w.loss())
        w.x = yield from w.compute_gradient(batch="all")
        yield from idle(w)

    model = {"name": "quadratic", "dim": 2, "spectrum": [1, 4], "optimum": [[1, 1], [2, -3]], "gradient_noise": 5.0}
    world, _, rows = run(worker, **SECTIONS | {"problem": {"model": model}})
    assert rows[-1].tolist() == [[-1, -4], [-2, 12]]
    assert logs_of(world).value.tolist() == [2.5, 20]


@pytest.mark.parametrize(("batch", "steps"), [("next", 24), ("all", None)])
def test_epochs_count_the_samples_that_were_used(batch, steps):
    def worker(w):
        while True:
            w.step((yield from w.compute_gradient(batch=batch)))
            yield from w.compute_gradient(batch="same")

    stats = run(worker, **SECTIONS | {"until": {"epochs": 4}})[1][-1]
    assert stats.gradient_steps == (steps or 4 * 60 // len(problem().assigned[0]))


def test_step_is_the_scenarios_optimizer_and_the_learning_rate_follows_its_schedule():
    def worker(w):
        while True:
            w.log("rate", w.learning_rate)
            w.step((yield from w.compute_gradient()))

    schedule = {"name": "milestones", "at_steps": [2], "factor": 0.5}
    sections = {"optimizer": {"name": "adamw", "learning_rate": 0.1, "clip_norm": 0.5, "schedule": schedule}}
    world, stats, rows = run(worker, **sections)
    _, plain_stats, plain_rows = run(lambda w: w.local_steps(), **sections)
    assert stats == plain_stats
    assert torch.equal(rows[-1], plain_rows[-1])
    assert logs_of(world).query("worker == 0").value.tolist()[:4] == [0.1, 0.1, 0.05, 0.05]


def test_an_algorithm_may_keep_attributes_of_its_own_on_a_worker():
    def worker(w):
        w.samples = w.dim = w.shapes = 0
        while True:
            yield from w.compute_gradient()
            w.samples += 1

    assert sum(w.samples for w in run(worker)[0].workers) == 40
