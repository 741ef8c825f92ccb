"""Python objects and short scenarios give the numbers of their long forms, and of a plain PyTorch loop."""

from __future__ import annotations

import copy
import re
import threading
from functools import partial

import pytest
import scipy.stats
import torch
import yaml
from pydantic import field_validator
from sklearn.model_selection import train_test_split
from torch import nn
from torch.nn import functional
from torch.utils.data import Subset, TensorDataset

import gossim
from gossim.algorithms import ALGORITHMS
from gossim.base.validation.describe import described_field
from gossim.schema import broken_at
from support.commands import ROOT, gossim_command

pytestmark = pytest.mark.system

X = torch.randn(80, 5, generator=torch.Generator().manual_seed(0))
LABELS = X[:, :3].argmax(1)
TRAIN, TEST = TensorDataset(X[:60], LABELS[:60]), TensorDataset(X[60:], LABELS[60:])
QUADRATIC = {"model": {"name": "quadratic", "dim": 3}}
SHORT = {"workers": 4, "until": {"steps": 10}, "problem": QUADRATIC, "optimizer": {"learning_rate": 0.1}}
SHORT |= {"arms": ["allreduce"]}


class Mine(gossim.Algorithm):
    period: int = 1
    label: str = ""

    def worker(self, w):
        while True:
            yield from w.local_steps(self.period)
            w.x = yield from w.gossip(w.x)


def network(outputs=3):
    torch.manual_seed(0)
    return nn.Sequential(nn.Linear(5, 8), nn.Tanh(), nn.Linear(8, outputs))


def with_problem(**keys):
    return SHORT | {"problem": {"model": network(), "data": (TRAIN, TEST), "batch_size": "all"} | keys}


def plain_loop(model, loss, targets=LABELS):
    model = copy.deepcopy(model)
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
    for _ in range(10):
        optimizer.zero_grad()
        loss(model(X[:60]), targets[:60]).mean().backward()
        optimizer.step()
    return pytest.approx(loss(model(X[60:]), targets[60:]).mean().item(), abs=1e-5)


def final_loss(data):
    return gossim.run(data, quiet=True).probes["test_loss"].iloc[-1]


@pytest.mark.parametrize(
    ("loss", "targets"),
    [
        (nn.CrossEntropyLoss(), LABELS),
        (nn.CrossEntropyLoss(label_smoothing=0.1), LABELS),
        (nn.CrossEntropyLoss(torch.tensor([1.0, 2, 3]), reduction="none"), LABELS),
        (partial(functional.cross_entropy, label_smoothing=0.2), LABELS),
        (functional.nll_loss, LABELS),
        (nn.MSELoss(), X[:, :3]),
        (nn.HuberLoss(delta=0.3), X[:, :3]),
        (nn.BCEWithLogitsLoss(pos_weight=torch.tensor([1.0, 2, 3])), (X[:, :3] > 0).float()),
        (nn.BCEWithLogitsLoss(), (X[:, :1] > 0).float()),
    ],
)
def test_objects_train_as_in_a_plain_loop_and_stay_unchanged(loss, targets):
    model = network(targets.shape[1] if targets.dim() == 2 else 3)
    before = copy.deepcopy(model.state_dict())
    data = (X[:60], targets[:60]), (X[60:], targets[60:])
    assert final_loss(with_problem(model=model, data=data, loss=loss)) == plain_loop(model, loss, targets)
    torch.testing.assert_close(model.state_dict(), before, rtol=0, atol=0)


@pytest.mark.parametrize(
    "data",
    [
        ([Subset(TRAIN, range(*ends)) for ends in ((0, 5), (5, 20), (20, 22), (22, 60))], TEST),
        {"name": (TRAIN, TEST), "partition": {"name": "dirichlet", "alpha": 1}},
        [TRAIN, TEST, TEST],
    ],
)
def test_whole_shares_weighted_by_their_sizes_give_the_full_gradient(data):
    scenario = with_problem(data=data, weighting="batches") | {"seed": 3}
    assert final_loss(scenario) == plain_loop(network(), functional.cross_entropy)


def test_data_that_cannot_be_copied_are_read_in_place():
    train = Subset(TRAIN, range(60))
    train.lock = threading.Lock()
    assert final_loss(with_problem(data=(train, TEST))) == final_loss(with_problem())


@pytest.mark.parametrize(
    ("keys", "remedy"),
    [
        ({"data": TRAIN}, "(train, None)"),
        ({"data": (X, LABELS)}, "((x, y), None)"),
        ({"data": ([TRAIN, TRAIN], TEST)}, "of 2 workers, but there are 4"),
        ({"loss": nn.CrossEntropyLoss}, "nn.CrossEntropyLoss()"),
        ({"model": nn.RNN(5, 3)}, "compute the loss in `problem.step`"),
    ],
)
def test_what_cannot_be_reproduced_gets_a_remedy(keys, remedy):
    with pytest.raises(gossim.InputError, match=re.escape(remedy)):
        gossim.run(with_problem(**keys))


@pytest.mark.parametrize("train", [TensorDataset(X, LABELS), (X, LABELS)])
def test_the_remedy_for_a_single_data_set_holds_out_a_fifth(train):
    kept, held_out = train_test_split(range(80), test_size=0.2, random_state=0)
    by_hand = (X[kept], LABELS[kept]), (X[held_out], LABELS[held_out])
    assert final_loss(with_problem(data=(train, None))) == pytest.approx(final_loss(with_problem(data=by_hand)))


class WithFeatures(nn.Sequential):
    def forward(self, x):
        return super().forward(x), x


def test_the_remedy_for_a_model_that_returns_a_tuple_trains_it():
    model = WithFeatures(*network())
    with pytest.raises(gossim.InputError, match="compute the loss in `problem.step`"):
        gossim.run(with_problem(model=model))
    followed = with_problem(model=model, step=lambda own, batch: functional.cross_entropy(own(batch[0])[0], batch[1]))
    assert final_loss(followed) == plain_loop(network(), functional.cross_entropy)


def test_the_section_of_an_optimizer_keeps_every_setting():
    model = network()
    optimizer = torch.optim.AdamW(model.parameters(), 0.3, (0.5, 0.9), 1e-3, weight_decay=0)
    read = gossim.load(with_problem(model=model) | {"optimizer": optimizer}).optimizer
    assert (read.name, read.learning_rate) == ("adamw", 0.3)
    assert (read.beta1, read.beta2, read.epsilon, read.weight_decay) == (0.5, 0.9, 1e-3, 0)


def test_a_gradient_hook_is_rejected():
    model = network()
    model[0].weight.register_hook(torch.zeros_like)
    with pytest.raises(gossim.InputError, match="'0.weight' has a gradient hook"):
        gossim.load(with_problem(model=model))


def test_another_object_is_computed_again_and_the_earlier_run_is_kept(tmp_path, caplog):
    scenarios = [with_problem(), with_problem(model=nn.Linear(5, 3))]
    for scenario in scenarios:
        gossim.run(scenario, tmp_path, figures=False)
    assert "problem.model is another object. The earlier" in caplog.text
    for scenario, path in zip(scenarios, (tmp_path / "earlier" / "1", tmp_path), strict=True):
        assert gossim.Results.open(path).probes["test_loss"].iloc[-1] == final_loss(scenario)


def test_an_object_is_identified_by_its_content():
    def local(factor):
        class Scaled(nn.Sequential):
            def forward(self, x):
                return factor * super().forward(x)

        return Scaled(*network())

    shifted = network()
    shifted[0].bias.data[0] += 1e-6
    frozen = network()
    frozen[0].requires_grad_(False)
    models = [network(), network(), shifted, frozen, local(1), local(2), partial(network, 3), partial(network, 4)]
    names = [gossim.load(with_problem(model=model)).problem.model.name for model in models]
    assert names[0] == names[1]
    assert len(set(names)) == len(names) - 1


def test_stored_results_open_without_the_objects(tmp_path, monkeypatch):
    data = with_problem() | {"arms": ["allreduce", Mine(period=2)], "target": {"test_loss": 1.05}}
    expected = gossim.run(data, tmp_path / "run", figures=False)
    monkeypatch.setattr("gossim.problems.imported.COPIES", {})
    stored = gossim.Results.open(tmp_path / "run")
    assert stored.sentences() == expected.sentences()
    assert "time is counted in steps" in " ".join(repr(stored).split())
    figure = stored.plot("test_accuracy")
    assert figure._repr_png_().startswith(b"\x89PNG")
    assert figure.get_supxlabel() == "steps"
    assert list(figure.axes[0].lines[0].get_ydata()) == list(stored.of_run("probes", "allreduce", 0)["test_accuracy"])
    assert set(stored.compare("Mine", "allreduce")["first"]) == {"Mine"}
    with pytest.raises(gossim.InputError, match="Results.open"):
        gossim.Results(tmp_path / "run")


def test_short_forms_equal_the_long_ones():
    short = SHORT | {"until": {"steps": 500}, "arms": ["dpsgd", Mine(period=2), {"name": "local_sgd", "period": "4"}]}
    long = short | {
        "compute": {"time_s": 1},
        "network": {"latency_s": 0, "bandwidth_bytes_per_s": None},
        "probe": {"every_s": 10, "thin_after": 256},
        "arms": {
            "dpsgd": {"algorithm": "dpsgd"},
            "Mine": {"algorithm": {"name": f"{__name__}:Mine", "period": 2}},
            "local_sgd": {"algorithm": {"name": "local_sgd", "period": 4}},
        },
    }
    assert gossim.load(short) == gossim.load(long)
    assert gossim.load(short).override({"until.steps": 10_000}).probe.every_s == 200
    frozen = gossim.load(long | {"compute": {"time_s": scipy.stats.gamma(2, 0.1, scale=3)}})
    assert frozen == gossim.load(
        long | {"compute": {"time_s": {"distribution": "gamma", "a": 2, "loc": 0.1, "scale": 3}}}
    )
    assert frozen.time_unit == "s"
    with pytest.raises(gossim.ScenarioError, match="second arm 'Mine'"):
        gossim.load(SHORT | {"arms": [Mine, Mine(period=2)]})


def test_steps_count_the_workers_of_each_arm():
    results = gossim.run(SHORT | {"arms": {"all": "dpsgd", "one": {"algorithm": "sgd", "workers": 1}}})
    assert results.summary()["gradient_steps"].tolist() == [40, 10]


def test_a_quoted_number_is_converted_only_where_a_number_belongs(tmp_path):
    text = (ROOT / "scenarios" / "straggler.yaml").read_text(encoding="utf-8")
    assert gossim.load(yaml.safe_load(text)) == gossim.load("straggler")
    mine = gossim.load(SHORT | {"arms": {"p_0.1": {"name": Mine, "period": "2", "label": "1e3"}}}).arms["p_0.1"]
    assert (mine.algorithm.period, mine.algorithm.label) == (2, "1e3")
    grid = {"optimizer.learning_rate": ["1e-3", 0.1]}
    for table in gossim.sweep(SHORT | {"sweep": grid}, out=tmp_path).table, gossim.tune(SHORT, grid, seeds=1).trials:
        assert table["optimizer.learning_rate"].tolist() == [0.001, 0.1]


class WithValidator(Mine):
    @field_validator("period", mode="before")
    @classmethod
    def require_integer(cls, period):
        if not isinstance(period, int):
            raise broken_at((), period, "must be an integer number of steps")
        return period


def test_a_quoted_number_is_converted_for_a_custom_validator():
    scenario = gossim.load(SHORT | {"arms": {"mine": {"name": WithValidator, "period": "3"}}})
    assert scenario.arms["mine"].algorithm.period == 3


@pytest.mark.parametrize("name", ALGORITHMS)
def test_the_line_for_a_missing_hyperparameter_is_complete(name):
    required = {key for key in ALGORITHMS[name].model_fields if described_field(ALGORITHMS[name], key).is_required()}
    try:
        gossim.load(SHORT | {"arms": [name]})
        lines = []
    except gossim.ScenarioError as error:
        lines = re.findall("as in `(algorithm: .*)`", str(error))
    assert len(lines) >= len(required)
    for line in lines:
        ALGORITHMS[name].model_validate(yaml.safe_load(line)["algorithm"])


@pytest.mark.parametrize(("share", "count"), [("25%", 1), ("100%", 4)])
def test_a_percentage_of_clients_gets_its_count(share, count):
    with pytest.raises(gossim.ScenarioError, match=f"of 4 workers, write {count}"):
        gossim.load(SHORT | {"arms": [{"name": "local_sgd", "period": 2, "clients_per_round": share}]})


def test_validate_applies_set():
    assert "7 seed(s)" in gossim_command("validate", "straggler", "--set", "repeats=7").stdout


def test_a_report_suggests_no_command_that_would_need_the_objects(tmp_path):
    frozen = {"optimizer": {"learning_rate": 0}, "until": {"steps": 30}, "target": {"test_loss": 0.1}}
    gossim.run(with_problem() | frozen, quiet=True).report(tmp_path / "report.html")
    page = (tmp_path / "report.html").read_text(encoding="utf-8")
    assert "learned nothing" in page
    assert "RUN/scenario.yaml" not in page
