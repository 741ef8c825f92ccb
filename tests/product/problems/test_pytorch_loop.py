"""PyTorch objects train as in a plain loop with one model, optimizer and scheduler per worker."""

import copy
import pickle
from functools import partial

import numpy as np
import pytest
import scipy.sparse
import torch
from torch import nn, optim
from torch.nn import functional
from torch.optim import lr_scheduler
from torch.utils import data

import gossim
from gossim import InputError
from support.problems import copied_splits

pytestmark = [pytest.mark.system, pytest.mark.usefixtures("plain_datasets")]

WORKERS = 3
STEPS = 8
GENERATOR = torch.Generator().manual_seed(0)
X = torch.randn(180, 5, dtype=torch.float64, generator=GENERATOR)
Y = X[:, :3].argmax(dim=1)
SOFT = X[:, :3].softmax(dim=1)
RATE = 0.05


class HalfwayToMean(gossim.Algorithm):
    """Workers stay different, so a state that they shared by mistake would show."""

    averaged: tuple[str, ...] = ()

    def worker(self, w):
        while True:
            yield from w.local_steps(1)
            w.x = (w.x + (yield from w.all_mean(w.x))) / 2
            for name in self.averaged:
                w.optimizer_state[name] = yield from w.all_mean(w.optimizer_state[name])


def network(outputs=3, width=6, last=()):
    torch.manual_seed(1)
    return nn.Sequential(nn.Linear(5, width), nn.Tanh(), nn.Linear(width, outputs), *last).double()


def sgd(model):
    return optim.SGD(model.parameters(), RATE)


def shares(*columns):
    return [data.TensorDataset(*(column[worker::WORKERS] for column in columns)) for worker in range(WORKERS)]


def scenario(model, optimizer, columns=(X, Y), averaged=(), **problem):
    splits = shares(*columns), data.TensorDataset(*columns)
    return {
        "workers": WORKERS,
        "until": {"steps": STEPS},
        "dtype": "float64",
        "save_models": "all",
        "problem": {"model": model, "data": splits, "batch_size": "all", **problem},
        "optimizer": optimizer,
        "arms": {"arm": {"algorithm": HalfwayToMean(averaged=averaged)}},
    }


def with_loss(loss):
    return lambda model, batch: loss(model(batch[0]), batch[1])


def plain_loop(model, make, step=None, columns=(X, Y), averaged=()):
    step = step or with_loss(functional.cross_entropy)
    models = [copy.deepcopy(model) for _ in range(WORKERS)]
    pairs = [made if isinstance(made, tuple) else (made,) for made in map(make, models)]
    for _ in range(STEPS):
        for own, pair, share in zip(models, pairs, shares(*columns), strict=True):
            own.zero_grad()
            step(own, share.tensors).backward()
            for each in pair:
                each.step()
        for parameters in zip(*(own.parameters() for own in models), strict=True):
            mean = torch.stack(parameters).mean(dim=0).detach()
            for parameter in parameters:
                parameter.data.lerp_(mean, 0.5)
            states = [pair[0].state[parameter] for pair, parameter in zip(pairs, parameters, strict=True)]
            for name in averaged:
                mean = torch.stack([state[name] for state in states]).mean(dim=0)
                for state in states:
                    state[name].copy_(mean)
    return models


def assert_trains_as(described, models, **options):
    results = gossim.run(described, **options)
    for worker, model in enumerate(models):
        trained = results.model("arm", seed=0, worker=worker)
        torch.testing.assert_close(trained.state_dict(), model.state_dict(), rtol=1e-9, atol=1e-11)
    return results


def grouped(kind, model, rate=RATE):
    groups = [{"params": model[0].parameters()}, {"params": model[2].parameters(), "lr": rate / 5, "weight_decay": 0.1}]
    return kind(groups, lr=rate)


class SignMomentum(optim.Optimizer):
    def __init__(self, parameters, lr):
        super().__init__(parameters, {"lr": lr})

    @torch.no_grad()
    def step(self):
        for group in self.param_groups:
            for parameter in group["params"]:
                state = self.state[parameter]
                state["mean"] = 0.9 * state.get("mean", 0) + parameter.grad
                parameter -= group["lr"] * state["mean"].sign()


NAMES = "SGD", "Adam", "AdamW", "Adadelta", "Adagrad", "Adamax", "ASGD", "NAdam", "RAdam", "RMSprop", "Rprop"
OPTIMIZERS = {name: getattr(optim, name) for name in NAMES} | {
    "dampening": partial(optim.SGD, momentum=0.9, dampening=0.5),
    "nesterov": partial(optim.SGD, momentum=0.9, nesterov=True),
    "amsgrad": partial(optim.Adam, amsgrad=True),
    "centered": partial(optim.RMSprop, centered=True, momentum=0.5),
    "accumulator": partial(optim.Adagrad, initial_accumulator_value=0.3, lr_decay=0.1),
    "custom": SignMomentum,
}
SCHEDULERS = {
    "from zero": partial(lr_scheduler.LambdaLR, lr_lambda=[lambda step: step / 4, lambda step: 0.9**step]),
    "cosine": partial(lr_scheduler.CosineAnnealingLR, T_max=6, eta_min=0.004),
    "one cycle": partial(lr_scheduler.OneCycleLR, max_lr=0.1, total_steps=STEPS),
    "sequential": lambda each: lr_scheduler.SequentialLR(
        each, [lr_scheduler.LinearLR(each), lr_scheduler.StepLR(each, 2)], [3]
    ),
}


@pytest.mark.sample("SGD", "AdamW", "ASGD", "NAdam", "nesterov", "centered", "accumulator", "custom")
@pytest.mark.parametrize("name", OPTIMIZERS)
def test_optimizers(name):
    model = network()
    make = partial(grouped, OPTIMIZERS[name])
    assert_trains_as(scenario(model, make(model)), plain_loop(model, make))


@pytest.mark.sample("from zero-AdamW", "cosine-NAdam", "one cycle-AdamW", "sequential-NAdam")
@pytest.mark.parametrize("kind", [optim.AdamW, optim.NAdam])
@pytest.mark.parametrize("name", SCHEDULERS)
def test_schedulers_apply_and_stay_unchanged(name, kind):
    def make(model):
        optimizer = grouped(kind, model)
        return optimizer, SCHEDULERS[name](optimizer)

    model = network()
    pair = make(model)
    before = pickle.dumps([each.state_dict() for each in (model, *pair)])
    assert_trains_as(scenario(model, (*pair, "step")), plain_loop(model, make))
    assert pickle.dumps([each.state_dict() for each in (model, *pair)]) == before


@pytest.mark.parametrize("kind", [optim.Adam, optim.RMSprop])
def test_a_learning_rate_scales_all_groups(kind):
    model = network()
    described = scenario(model, grouped(kind, model))
    described["arms"]["arm"]["optimizer"] = {"learning_rate": 0.02}
    assert_trains_as(described, plain_loop(model, partial(grouped, kind, rate=0.02)))


@pytest.mark.parametrize("kind", [optim.Adam, optim.RMSprop])
def test_a_scheduler_can_step_once_per_epoch(kind):
    def losses(step_size, **schedule):
        model = network()
        optimizer = grouped(kind, model)
        section = {"name": (optimizer, lr_scheduler.StepLR(optimizer, step_size)), "schedule": schedule}
        return list(gossim.run(scenario(model, section, batch_size=20)).probes["test_loss"])

    assert losses(1, every="epoch") == losses(3, every="step")  # a share has 60 samples


def scheduled(make, steps, **schedule):
    model = network()
    optimizer = optim.SGD(model.parameters(), 0.3)
    return scenario(model, {"name": (optimizer, make(optimizer)), "schedule": schedule}) | {"until": {"steps": steps}}


@pytest.mark.parametrize(("command", "grid"), [(gossim.run, "vary"), (gossim.sweep, "over"), (gossim.tune, "over")])
def test_a_scheduler_without_every_is_rejected_before_any_work(command, grid, tmp_path):
    described = scheduled(partial(lr_scheduler.StepLR, step_size=3), 6)
    with pytest.raises(InputError, match="state when the StepLR steps"):
        command(described, out=tmp_path / "out", **{grid: {"until.steps": [6, 60]}})
    assert not (tmp_path / "out").exists()


@pytest.mark.parametrize(("width", "jobs"), [(6, 2), (30_000, 1)])
def test_a_called_optimizer_in_other_processes_and_on_large_rows(width, jobs):
    model = network(width=width)
    make = partial(grouped, optim.RAdam, rate=0.001)
    columns = X[:18], Y[:18]
    described = scenario(model, make(model), columns) | {"repeats": jobs}
    assert_trains_as(described, plain_loop(model, make, columns=columns), jobs=jobs)


def test_a_setting_that_no_section_has_is_kept():
    def ascent(model):
        return optim.AdamW(model.parameters(), RATE, maximize=True)

    model = network()
    assert_trains_as(scenario(model, ascent(model)), plain_loop(model, ascent))


def test_parameters_outside_the_optimizer_stay_unchanged():
    model = network()
    assert_trains_as(scenario(model, sgd(model[2])), plain_loop(model, lambda own: sgd(own[2])))


@pytest.mark.parametrize(
    ("name", "averaged"),
    [("Adam", ("exp_avg", "exp_avg_sq")), ("nesterov", ("momentum_buffer",)), ("RMSprop", ("square_avg",))],
)
def test_an_algorithm_averages_the_state(name, averaged):
    model = network()
    make = partial(grouped, OPTIMIZERS[name])
    described = scenario(model, make(model), averaged=averaged)
    trained = assert_trains_as(described, plain_loop(model, make, averaged=averaged))
    timed = gossim.run(described | {"save_models": "none"}, gradients=False)
    assert list(timed.probes["bytes_sent"]) == list(trained.probes["bytes_sent"])


def stepped(model):
    optimizer = optim.Adam(model.parameters())
    model(X).sum().backward()
    optimizer.step()
    return optimizer


class Counting(optim.SGD):
    calls = 0

    def step(self):
        self.calls += 1
        super().step()


REJECTED = {
    "attribute 'calls'": lambda model: Counting(model.parameters()),
    "must be one optimizer": lambda model: {"optimizer": sgd(model)},
    "LBFGS": lambda model: optim.LBFGS(model.parameters()),
    "Adafactor.*factored": lambda model: optim.Adafactor(model.parameters()),
    "ReduceLROnPlateau": lambda model: (optimizer := sgd(model), lr_scheduler.ReduceLROnPlateau(optimizer)),
    "already stepped": stepped,
    "not those of the module": lambda model: sgd(copy.deepcopy(model)),
    "not a scheduler of this": lambda model: (sgd(model), lr_scheduler.StepLR(sgd(model), 1)),
}


@pytest.mark.parametrize("message", REJECTED)
def test_unsupported_optimizers_are_named(message):
    model = network()
    with pytest.raises(InputError, match=message):
        gossim.load(scenario(model, REJECTED[message](model)))


LOSSES = {
    "class weights": (nn.CrossEntropyLoss(torch.tensor([1.0, 2, 5]).double()), Y, {}),
    "ignored label": (nn.CrossEntropyLoss(ignore_index=255), Y.masked_fill(X[:, 4] > 0, 255), {}),
    "label ignored by default": (nn.CrossEntropyLoss(), Y.masked_fill(X[:, 4] > 0, -100), {}),
    "soft labels": (nn.CrossEntropyLoss(), SOFT, {}),
    "one logit": (nn.BCEWithLogitsLoss(), (Y == 0).double(), {"outputs": 1, "last": [nn.Flatten(0)]}),
    "probability": (nn.BCELoss(), (Y == 0).double()[:, None], {"outputs": 1, "last": [nn.Sigmoid()]}),
    "masks": (
        nn.CrossEntropyLoss(),
        (X[:, :4] > 0).long().view(-1, 2, 2),
        {"outputs": 8, "last": [nn.Unflatten(1, (2, 2, 2))]},
    ),
    "signs": (lambda outputs, y: functional.soft_margin_loss(outputs[:, 0], y), 2 * (Y == 0).long() - 1, {}),
}


@pytest.mark.parametrize("name", LOSSES)
def test_losses_train_and_probe_as_in_pytorch(name):
    loss, y, options = LOSSES[name]
    model = network(**options)
    results = assert_trains_as(
        scenario(model, sgd(model), (X, y), loss=loss), plain_loop(model, sgd, with_loss(loss), (X, y))
    )
    outputs = results.model("arm")(X).detach()
    last = results.probes.iloc[-1]
    assert last["test_loss"] == pytest.approx(float(loss(outputs, y)), rel=1e-9)
    if name == "ignored label":
        assert last["test_accuracy"] == pytest.approx(float((outputs.argmax(dim=1) == y)[y != 255].double().mean()))
    if name == "one logit":
        assert last["test_accuracy"] == pytest.approx(float(((outputs > 0) == y).double().mean()))


@pytest.mark.parametrize("loss", [nn.MSELoss(reduction="sum"), lambda outputs, y: (outputs - y).norm()])
def test_a_scalar_need_not_be_a_mean(loss):
    model = network(last=[nn.Sigmoid()])
    assert_trains_as(
        scenario(model, sgd(model), (X, SOFT), loss=loss), plain_loop(model, sgd, with_loss(loss), (X, SOFT))
    )


def test_a_step_may_use_any_part_of_the_model_and_no_labels():
    def step(model, batch):
        return functional.mse_loss(model(batch[0]), batch[0]) + model[0].weight.abs().mean()

    model = network(outputs=5)
    assert_trains_as(scenario(model, sgd(model), (X,), step=step), plain_loop(model, sgd, step, (X,)))


def test_the_hint_for_a_dictionary_without_labels_trains_it():
    model = network(outputs=5)
    rows = [{"x": x} for x in X]
    splits = {"name": (rows, rows), "partition": INDICES}
    with pytest.raises(InputError, match="`problem.step` accepts any structure of tensors"):
        gossim.run(scenario(model, sgd(model), data=splits))
    assert_trains_as(
        scenario(model, sgd(model), data=splits, step=lambda own, batch: own(batch["x"]).square().mean()),
        plain_loop(model, sgd, lambda own, batch: own(batch[0]).square().mean()),
    )


def test_a_variational_autoencoder_learns_and_repeats():
    def step(model, batch):
        mean = model[0](batch[0])
        return functional.mse_loss(model[2](mean + torch.randn_like(mean)), batch[0]) + 0.01 * mean.square().mean()

    model = network(outputs=5)
    described = scenario(model, optim.Adam(model.parameters(), RATE), (X,), step=step) | {"until": {"steps": 40}}
    first, second = (list(gossim.run(described).probes["test_loss"]) for _ in range(2))
    assert first == second
    assert first[-1] < first[0] / 3


class WithTrainingStep(nn.Linear):
    def training_step(self, batch, index):
        return 3 * functional.cross_entropy(self(batch[0]), batch[1])


def test_the_hint_for_a_training_step_trains_it(caplog):
    model = WithTrainingStep(5, 3).double()
    assert_trains_as(scenario(model, sgd(model)), plain_loop(model, sgd))
    keys = eval("{" + caplog.text.partition("to train it, write `")[2].partition("`")[0] + "}")
    assert_trains_as(scenario(model, sgd(model), **keys), plain_loop(model, sgd, keys["step"]))


def loader(worker, **options):
    sampler = data.SubsetRandomSampler(range(worker, len(X), WORKERS))
    return data.DataLoader(data.TensorDataset(X, Y), 60, **{"sampler": sampler} | options)


INDICES = {"name": "indices", "of_workers": {worker: set(range(worker, 180, 3)) for worker in (2, 0, 1)}}
DATA = {
    "loaders": ([loader(worker) for worker in range(WORKERS)], loader(0)),
    "tuple": (tuple(shares(X, Y)), shares(X, Y)),
    "dictionary": (dict(zip("cab", shares(X, Y), strict=True)), (X, Y)),
    "pairs": ([share.tensors for share in shares(X, Y)], (X, Y)),
    "indices": {"name": ((X, Y), (X, Y)), "partition": INDICES},
    "sparse": {"name": ((scipy.sparse.csr_matrix(X.numpy()), Y), (X, Y)), "partition": INDICES},
}


@pytest.mark.parametrize("form", DATA)
def test_each_worker_trains_on_its_share(form):
    model = network()
    assert_trains_as(scenario(model, sgd(model), data=DATA[form]), plain_loop(model, sgd))


def test_slices_of_one_tensor_are_not_copied_once_per_worker():
    described = gossim.load(scenario(network(), {"learning_rate": RATE}))
    train, _ = copied_splits(described)
    storages = [share.tensors[0].untyped_storage() for share in train.datasets]
    assert sum({storage.data_ptr(): storage.nbytes() for storage in storages}.values()) == X.nbytes
    for worker, share in enumerate(train.datasets):
        assert torch.equal(share.tensors[0], X[worker::WORKERS])


def test_indices_refer_to_the_rows_before_the_test_split():
    by_class = {"name": "indices", "of_workers": [np.flatnonzero(Y.numpy() == label) for label in range(3)]}
    model = network()
    described = scenario(model, sgd(model), data={"name": ((X, Y), None), "partition": by_class}, batch_size=4)
    counts = gossim.run(described).class_counts.query("samples > 0")
    assert list(counts["worker"]) == list(counts["label"]) == [0, 1, 2]
    assert counts["samples"].sum() == 0.8 * len(X)


def test_ambiguous_data_are_reported(caplog):
    three = shares(X, Y)
    for share, name in zip(three, "abc", strict=True):
        share.class_to_idx = {name: 0}
    gossim.run(scenario(network(), {"learning_rate": RATE}, data=three))
    assert "its three items are the training, validation and test data" in caplog.text
    assert "differ in `class_to_idx`" in caplog.text


def test_a_parametrized_module():
    def parametrized():
        model = network()
        nn.utils.parametrizations.weight_norm(model[0])
        return model

    model = parametrized()
    assert_trains_as(scenario(model, sgd(model)), plain_loop(parametrized(), sgd))


def test_a_penalty_must_use_the_model_of_the_worker():
    model = network()

    def loss(outputs, y):
        return functional.cross_entropy(outputs, y) + model[0].weight.square().sum()

    def loss_per_sample(outputs, y):
        return functional.cross_entropy(outputs, y, reduction="none") + model[0].weight.square().sum()

    for keys in ({"loss": loss}, {"loss": loss_per_sample}, {"step": with_loss(loss)}):
        with pytest.raises(InputError, match="not in the worker's copy"):
            gossim.run(scenario(model, sgd(model), **keys))


def test_a_weight_decay_in_an_arm_is_applied_or_rejected():
    def make(model, kind=optim.AdamW, decay=0):
        return kind([{"params": model[layer].parameters()} for layer in (0, 2)], RATE, weight_decay=decay)

    model = network()
    described = scenario(model, make(model, decay=0.1))
    described["arms"]["arm"]["optimizer"] = {"weight_decay": 0}
    assert_trains_as(described, plain_loop(model, make))
    with pytest.raises(InputError, match="settings of this object"):
        gossim.run(described | {"optimizer": make(model, optim.RMSprop, 0.1)})


def test_fast_workers_that_outrun_their_scheduler_are_reported(caplog):
    model = network()
    optimizer = sgd(model)
    described = scenario(model, (optimizer, lr_scheduler.CosineAnnealingLR(optimizer, STEPS)))
    described["compute"] = {"time_s": 1, "stragglers": [{"workers": [0], "factor": 5}]}
    described["network"] = {"latency_s": 0, "bandwidth_bytes_per_s": None}
    for progress in ("run", "own"):
        section = {"name": described["optimizer"], "progress": progress}
        gossim.run(described | {"optimizer": section, "arms": ["allreduce", "sgd"]})
        assert ("took more than 8 steps" in caplog.text) == (progress == "own")
    caplog.clear()
    gossim.run(described | {"arms": [{"name": "allreduce", "backup": 2}]})
    assert "took more than 8 steps" not in caplog.text  # the schedule follows the work, and not the rounds


def test_a_step_gets_dictionaries_by_key_and_never_a_single_sample():
    def step(model, batch):
        return functional.cross_entropy(model(batch["x"]).squeeze(), batch["y"])

    samples = [{"x": x, "y": y} if y else {"y": y, "x": x} for x, y in zip(X, Y, strict=True)]
    splits = [samples[worker::WORKERS] for worker in range(WORKERS)], samples[:101]
    model = network()
    assert_trains_as(scenario(model, sgd(model), data=splits, step=step), plain_loop(model, sgd))
