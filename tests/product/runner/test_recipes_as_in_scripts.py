"""A schedule, a limit or a module means what it means in a training script, or gossim says that it does not."""

from pathlib import Path

import numpy as np
import pytest
import torch
from torch import nn
from torch.optim import SGD, lr_scheduler

import gossim

pytestmark = pytest.mark.system

UNEVEN = {
    "workers": 4,
    "until": {"steps": 20},
    "problem": {"model": {"name": "quadratic", "dim": 2}},
    "compute": {"time_s": 1, "stragglers": [{"workers": [2, 3], "factor": 4.3}]},
    "network": {"latency_s": 0.001, "bandwidth_bytes_per_s": None},
    "dtype": "float64",
}
LINEAR = {"learning_rate": 0.1, "schedule": {"name": "linear", "over_steps": 20}}


class OnVectors(gossim.Algorithm):
    def worker(self, w):
        while True:
            w.step((yield from w.compute_gradient()))


@pytest.mark.parametrize("algorithm", ["sgd", OnVectors])
def test_the_nth_step_of_the_run_has_the_position_n_over_m(algorithm, caplog):
    results = gossim.run(UNEVEN | {"optimizer": LINEAR, "arms": {"a": algorithm}})
    gradients = results.weights("a").gradients.dropna(subset="used_s").sort_values(["used_s", "worker"])
    np.testing.assert_allclose(4 * gradients["eta_a"], 0.1 * (1 - np.arange(80) // 4 / 20))
    np.testing.assert_allclose(gradients["a"], 1 / 4)
    assert "schedule" not in caplog.text


class InRounds(gossim.Algorithm):
    gossips: bool = True

    def worker(self, w):
        while True:
            yield from w.local_steps(5)
            if self.gossips:
                w.x = yield from w.gossip(w.x)


def test_workers_in_rounds_and_servers_keep_their_rates():
    arms = ["allreduce", "dpsgd", {"name": "local_sgd", "period": 5}, "downpour", InRounds]
    own, run = (gossim.run(UNEVEN | {"optimizer": LINEAR | {"progress": p}, "arms": arms}) for p in ("own", "run"))
    assert own.probes.equals(run.probes)


def test_invited_clients_keep_the_rates_of_their_round():
    arms = [{"name": "local_sgd", "period": 5, "clients_per_round": 2}]
    own, run = (gossim.run(UNEVEN | {"optimizer": LINEAR | {"progress": p}, "arms": arms}) for p in ("own", "run"))
    assert own.probes.equals(run.probes)


def test_a_round_that_is_never_called_changes_no_rate():
    arms = ["sgd", InRounds(gossips=False)]
    losses = gossim.run(UNEVEN | {"optimizer": LINEAR | {"progress": "run"}, "arms": arms}).summary()["train_loss"]
    assert losses.iloc[0] == pytest.approx(losses.iloc[1])


class Unforeseen(InRounds):
    def worker(self, w):
        Path("started").touch()  # an effect outside the run rules out a preview
        yield from super().worker(w)


@pytest.mark.usefixtures("folder")
@pytest.mark.parametrize(
    ("algorithm", "duration", "warns"),
    [(Unforeseen, "over_steps", True), (Unforeseen, "over_s", False), (InRounds, "over_steps", False)],
)
def test_rounds_that_begin_after_the_rates_have_moved_warn(algorithm, duration, warns, caplog):
    optimizer = LINEAR | {"progress": "run", "schedule": {"name": "linear", duration: 20}}
    gossim.run(UNEVEN | {"optimizer": optimizer, "arms": [algorithm]})
    assert ("progress: own" in caplog.text) == warns


@pytest.mark.parametrize(
    ("make", "every", "until"),
    [
        (lambda optimizer: lr_scheduler.OneCycleLR(optimizer, 0.1, 20, cycle_momentum=False), "step", {"steps": 20}),
        (lambda optimizer: lr_scheduler.CosineAnnealingLR(optimizer, 20), "step", {"steps": 20}),
        (lambda optimizer: lr_scheduler.MultiStepLR(optimizer, [10, 16]), "epoch", {"epochs": 20}),  # of 1.5 steps
    ],
)
def test_a_scheduler_has_the_mean_rate_of_its_script(make, every, until):
    model = nn.Linear(1, 1).double()
    optimizer = SGD(model.parameters(), 0.1)
    scheduler = make(optimizer)
    data = torch.zeros(12, 1), torch.linspace(0, 1, 12).view(12, 1)
    problem = {"model": model, "data": (data, data), "batch_size": 2, "loss": lambda outputs, _: outputs.mean()}
    section = {"name": (optimizer, scheduler), "schedule": {"every": every}}
    results = gossim.run(UNEVEN | {"problem": problem, "optimizer": section, "until": until, "arms": ["sgd"]})
    biases = results.values()[:, :, 1].sum(axis=1)  # their gradient is 1
    rates = []
    for _ in range(20):
        rates.append(scheduler.get_last_lr()[0])
        optimizer.step()
        scheduler.step()
    assert (biases[0] - biases[-1]) / results.probes["gradient_steps"].max() == pytest.approx(np.mean(rates))


@pytest.mark.parametrize(
    ("period", "until", "remedy"),
    [
        (3, {"gradient_steps": 24}, "until: {steps: 6}"),
        (3, {"steps": 6}, None),
        (3, {"gradient_steps": 300}, None),
        (1, {"gradient_steps": 24}, "until: {steps: 6}"),
        (1, {"gradient_steps": 100}, None),
        ("1 epoch", {"epochs": 10}, "allowed 6 of 10 periods"),
    ],
)
def test_a_limit_that_loses_a_long_round_warns(period, until, remedy, caplog):
    problem = {"model": "logistic", "data": "digits", "batch_size": 300}
    arms = [{"name": "local_sgd", "period": period}]
    gossim.run(UNEVEN | {"problem": problem, "optimizer": {"learning_rate": 0.1}, "until": until, "arms": arms})
    assert remedy in caplog.text if remedy else "until" not in caplog.text


def test_the_remedy_counts_all_workers_in_lockstep(caplog):
    even = {"compute": {"time_s": 1}, "optimizer": {"learning_rate": 0.1}, "until": {"gradient_steps": 40}}
    gossim.run(UNEVEN | even | {"arms": [InRounds]})
    assert "until: {steps: 10}" in caplog.text


def test_sampled_clients_that_outrun_the_schedule_get_the_right_limit(caplog):
    scenario = UNEVEN | {"optimizer": LINEAR, "arms": [{"name": "local_sgd", "period": 5, "clients_per_round": 2}]}
    gossim.run(scenario | {"until": {"gradient_steps": 40}})
    assert "until" not in caplog.text
    gossim.run(scenario)
    assert "step 40 instead of 20; to end there, write `until: {gradient_steps: 40}`" in caplog.text


def trained(model, x, y, **problem):
    data = torch.utils.data.TensorDataset(x, y)
    problem |= {"model": model, "data": (data, data), "batch_size": "all"}
    scenario = {"workers": 1, "until": {"steps": 3}, "optimizer": SGD(model.parameters(), 0.5), "arms": ["sgd"]}
    return gossim.run(scenario | {"problem": problem, "save_models": "mean"})


@pytest.mark.parametrize(
    ("make", "shape", "loss"),
    [
        (lambda: nn.DataParallel(nn.Linear(3, 3)), (3,), nn.CrossEntropyLoss()),
        (lambda: nn.Conv1d(3, 3, 1), (3, 3), nn.CrossEntropyLoss(label_smoothing=0.1)),
        (lambda: nn.Conv2d(3, 3, 1), (3, 4, 4), lambda outputs, y: 2 * nn.functional.cross_entropy(outputs, y)),
    ],
    ids=["DataParallel", "square outputs", "masks"],
)
def test_parameters_and_accuracy_are_those_of_a_plain_loop(make, shape, loss):
    torch.manual_seed(0)
    model = make()
    x = torch.randn(20, *shape)
    y = x.argmax(dim=1)
    results = trained(model, x, y, loss=loss, metrics=["accuracy"])
    optimizer = SGD(model.parameters(), 0.5)
    for _ in range(3):
        optimizer.zero_grad()
        loss(model(x), y).backward()
        optimizer.step()
    torch.testing.assert_close(results.model("sgd").state_dict(), model.state_dict())
    accuracy = (model(x).argmax(dim=1) == y).double().mean().item()
    assert results.probes["test_accuracy"].iloc[-1] == pytest.approx(accuracy)


def test_an_ambiguous_class_axis_is_named(caplog):
    x = torch.randn(20, 3, 3, generator=torch.Generator().manual_seed(0))
    trained(nn.Conv1d(3, 3, 1), x, x.argmax(dim=1), loss=nn.CrossEntropyLoss())
    assert "the classes from the last dimension" in caplog.text


def test_a_step_may_draw_from_numpy():
    def mixup(model, batch):
        return np.random.beta(1, 1) * model(batch[0]).mean()  # noqa: NPY002

    model = nn.Linear(1, 1)
    first, second = (trained(model, torch.zeros(4, 1), torch.arange(4) % 2, step=mixup).values() for _ in range(2))
    np.testing.assert_array_equal(first, second)
    assert len(set(np.diff(first[:, 0, 1]).round(4))) == 3


def test_a_linear_cycle_keeps_its_last_rate_instead_of_a_negative_one():
    class Logging(gossim.Algorithm):
        def worker(self, w):
            while True:
                w.log("rate", w.learning_rate)
                w.step((yield from w.compute_gradient()))

    model = nn.Linear(64, 10)
    optimizer = SGD(model.parameters(), 0.1)
    scheduler = lr_scheduler.OneCycleLR(optimizer, 0.5, 10, anneal_strategy="linear")
    problem = {"model": model, "data": ((torch.eye(64), torch.arange(64) % 10), None), "batch_size": 2}
    scenario = {"workers": 1, "until": {"time_s": 14}, "problem": problem}
    scenario["optimizer"] = optimizer, scheduler, "step"
    rates = gossim.run(scenario | {"arms": {"a": Logging()}}).logs["value"]
    assert rates[9:14].tolist() == pytest.approx([0.5 / 25 / 1e4] * 5)
