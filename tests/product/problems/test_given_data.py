"""A model and its metrics get the user's data as a plain loop does, and each hint can be followed."""

import copy
import re
from collections import namedtuple

import numpy as np
import pandas as pd
import pytest
import torch
from torch import nn
from torch.nn.functional import cross_entropy
from torch.utils.data import DataLoader, Dataset, TensorDataset, get_worker_info

import gossim

pytestmark = [pytest.mark.system, pytest.mark.usefixtures("folder", "plain_datasets")]

PIXELS = torch.randint(128, (1030, 1, 2, 2), generator=torch.Generator().manual_seed(0))
X = PIXELS.flatten(1) / 128
Y = X[:, :3].argmax(1)
STEPS = 4
Named = namedtuple("Named", "logits features")


class Net(nn.Module):
    """Applies one of the methods below to its inputs."""

    def __init__(self, method):
        super().__init__()
        self.method = method
        self.linear = nn.Linear(4, 3)
        self.embedding = nn.Embedding(128, 1)
        if method == "embeds_in_training":
            self.norm = nn.BatchNorm1d(3)
            self.dropout = nn.Dropout()

    def forward(self, x):
        return getattr(self, self.method)(x)

    def scales(self, x):
        return self.linear(x.flatten(1) / torch.iinfo(x.dtype).max)

    def embeds(self, x):
        return self.linear(self.embedding(x).flatten(1))

    def embeds_in_training(self, x):
        outputs = self.norm(self.linear(x.flatten(1) / 128)) + 0 * self.dropout(self.linear.bias)
        return outputs + self.embeds(x) if self.training else outputs

    def does_both(self, x):
        return self.scales(x["image"]) + self.embeds(x["codes"])

    def pair(self, x):
        return self.linear(x), {"features": x, "penalty": self.linear.weight.norm()}

    def named(self, x):
        return Named(self.linear(x), x)

    def keyed(self, x):
        return self.named(x)._asdict()

    def named_in_training(self, x):
        return self.named(x) if self.training else self.linear(x)

    def pair_in_training(self, x):
        return self.pair(x) if self.training else self.linear(x)

    def fixed(self, x):
        return self.linear(x.view(12, -1))


def scenario(model, data, workers=1, **problem):
    problem = {"model": model, "data": data, "batch_size": "all", **problem}
    limits = {"workers": workers, "until": {"steps": STEPS}, "optimizer": {"learning_rate": 0.5}}
    return limits | {"problem": problem, "arms": ["allreduce"]}


def plain_outputs(model, x, loss=cross_entropy):
    model = copy.deepcopy(model)
    optimizer = torch.optim.SGD(model.parameters(), 0.5)
    for _ in range(STEPS):
        optimizer.zero_grad()
        loss(model(x), Y).backward()
        optimizer.step()
    return model(x)


@pytest.mark.parametrize(
    ("method", "given", "passed"),
    [
        ("scales", PIXELS.byte(), PIXELS.byte()),
        ("scales", PIXELS.short() * 200, PIXELS.short() * 200),
        ("embeds", PIXELS.byte(), PIXELS),
        ("does_both", {"codes": PIXELS.byte(), "image": PIXELS.byte()}, {"codes": PIXELS, "image": PIXELS.byte()}),
    ],
)
def test_integers_keep_their_dtype_unless_the_model_needs_int64(method, given, passed):
    model = Net(method)
    probes = gossim.run(scenario(model, ((given, Y), (given, Y)), workers=2)).probes
    assert probes["test_loss"].iloc[-1] == pytest.approx(
        cross_entropy(plain_outputs(model, passed), Y).item(), rel=1e-5
    )


def test_a_model_may_need_int64_only_in_train_mode():
    model = Net("embeds_in_training")
    narrow, wide = (gossim.run(scenario(model, ((x, Y), (x, Y)))).probes for x in (PIXELS.byte(), PIXELS))
    assert narrow.equals(wide)


class OwnLoss(nn.Linear):
    def forward(self, image, labels):
        logits = super().forward(image.flatten(1) / 128)
        return {"loss": cross_entropy(logits, labels), "logits": None if self.training else logits}


def test_a_model_with_its_own_loss_needs_no_logits_in_train_mode():
    model = OwnLoss(4, 3)
    splits = [({"image": x}, Y) for x in (PIXELS.byte(), PIXELS)]
    narrow, wide = (gossim.run(scenario(model, (split, split))).probes for split in splits)
    assert narrow.equals(wide)


def loss_of_pair(outputs, labels):
    return cross_entropy(outputs[0], labels) + 0.01 * outputs[1]["penalty"]


def hits(outputs, labels):
    assert len(outputs[1]["features"]) == len(labels)
    return (outputs[0].argmax(1) == labels).float().mean().item()


def test_several_outputs_have_a_metric_and_a_target():
    model = Net("pair")
    expected = hits(plain_outputs(model, X, loss_of_pair), Y)
    task = scenario(model, ((X, Y), (X, Y)), loss=loss_of_pair, metrics=[{"name": hits, "better": "higher"}])
    results = gossim.run(task | {"target": {"test_hits": expected - 0.01}})
    assert results.probes["test_hits"].iloc[-1] == pytest.approx(expected, abs=1.5 / len(Y))
    assert results.summary()["time_to_target_s"].item() <= STEPS


def loss_by_key(outputs, labels):
    return cross_entropy(outputs["logits"] + outputs["features"][:, :3], labels)


def test_a_loss_that_rejects_bare_logits_gets_all_outputs(caplog):
    model = Net("keyed")
    expected = loss_by_key(plain_outputs(model, X, loss_by_key), Y).item()
    last = gossim.run(scenario(model, ((X, Y), (X, Y)), loss=loss_by_key, metrics=[loss_by_key])).probes.iloc[-1]
    assert [last["test_loss"], last["test_loss_by_key"]] == pytest.approx([expected] * 2, rel=1e-5)
    assert "only its `logits`" not in caplog.text


def second_output(outputs, _):
    return outputs[1].mean()


def loss_of_either(outputs, labels):
    return cross_entropy(outputs[0] if isinstance(outputs, tuple) else outputs, labels)


@pytest.mark.parametrize(
    ("method", "problem"),
    [("named", {}), ("named", {"metrics": [second_output]}), ("named_in_training", {"loss": loss_of_either})],
)
def test_a_warning_says_if_custom_functions_do_not_get_all_outputs(method, problem, caplog):
    gossim.run(scenario(Net(method), ((X, Y), (X, Y)), **problem))
    assert ("only its `logits`" in caplog.text) == bool(problem)


def noisy_hits(outputs, labels):
    return hits(outputs, labels) + torch.rand(()).item()


def test_a_random_metric_of_several_outputs_is_rejected():
    with pytest.raises(gossim.InputError, match="draws from torch's global generator"):
        gossim.run(scenario(Net("pair"), ((X, Y), (X, Y)), loss=loss_of_pair, metrics=[noisy_hits]))


class InWorker(Dataset):
    def __len__(self):
        return 24

    def __getitem__(self, index):
        return X[index + get_worker_info().id], Y[index]


@pytest.mark.parametrize(
    ("model", "split", "problem", "cause"),
    [
        (Net("fixed"), (X, Y), {}, "take the size from the input"),
        (Net("fixed"), (X, Y), {"step": lambda net, batch: net(batch[0]).sum()}, "take the size from the input"),
        (nn.Bilinear(2, 2, 3), (PIXELS, Y), {}, "input2.*problem.step[^;]*$"),
        (nn.Linear(4, 3), InWorker(), {}, "also reads in the main process"),
        (Net("pair"), (X, Y), {}, "set `problem.loss`"),
        (Net("pair_in_training"), (X, Y), {"loss": loss_of_either}, "a tuple only in train mode"),
    ],
)
def test_an_error_names_the_true_cause(model, split, problem, cause):
    with pytest.raises(gossim.InputError, match=cause):
        gossim.run(scenario(model, (split, split), batch_size=12, **problem))


@pytest.mark.parametrize(("sizes", "hints"), [((10, 10), ["reshuffle_every"]), ((10, 30), [])])
def test_loaders_of_each_worker_get_only_hints_that_suit_them(sizes, hints):
    loaders = [DataLoader(TensorDataset(X[:size], Y[:size]), 4) for size in sizes]
    text = " ".join(gossim.load(scenario("logistic", (loaders, (X, Y)), workers=2, batch_size=4)).warnings)
    assert "the samples are shuffled" in text
    assert re.findall("reshuffle_every|partition:", text) == hints


def table(column, values, **options):
    pd.DataFrame({"x": X[:60, 0], "y": Y[:60], column: np.resize(values, 60)}).to_csv("table.csv", index=False)
    return scenario("logistic", {"name": "csv", "file": "table.csv", "target": "y", **options}, workers=2)


BY_SITE = {"name": "column", "column": "site"}


def test_a_partition_column_that_is_an_input_elsewhere_is_named(caplog):
    task = table("site", [1, 2], partition=BY_SITE)
    assert not gossim.load(task).warnings
    grid = {"problem.data.partition": [BY_SITE, {"name": "iid"}]}
    gossim.run(task, vary=grid)
    gossim.sweep(task, grid, jobs=1)
    assert caplog.text.count("table.csv is an input") == 2


def test_two_spellings_of_a_site_are_named():
    (warning,) = gossim.load(table("site", ["Lyon", "Turin", "lyon"], partition=BY_SITE)).warnings
    assert "'Lyon' and 'lyon'" in warning


def test_the_hint_for_a_split_column_can_be_followed():
    with pytest.raises(gossim.InputError, match="validation: own, which needs some rows marked"):
        gossim.run(table("split", ["train", "test"]))
    results = gossim.run(table("split", ["train", "test", "validation"], validation="own"))
    assert results.probes["validation_loss"].notna().all()


def test_a_wider_test_split_is_not_narrowed():
    model = Net("scales")
    mixed, wide = (gossim.run(scenario(model, ((x, Y), (PIXELS * 9, Y)))).probes for x in (PIXELS.byte(), PIXELS))
    assert mixed.equals(wide)
