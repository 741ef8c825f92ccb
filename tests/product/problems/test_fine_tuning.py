"""A pretrained model is compared with its start, at each site, and is saved without its frozen parameters."""

from __future__ import annotations

import pytest
import torch
from torch import nn
from torch.nn.functional import cross_entropy
from torch.utils.data import ConcatDataset, DataLoader, TensorDataset

import gossim

pytestmark = pytest.mark.usefixtures("plain_datasets", "sparse_distances")

RANDOM = torch.Generator().manual_seed(0)
TRUTH = torch.randn(3, 6, generator=RANDOM)


def site(count, shift=0):
    """Return samples whose labels follow TRUTH, unless they are shifted."""
    x = torch.randn(count, 6, generator=RANDOM)
    return TensorDataset(x, ((x @ TRUTH.T).argmax(1) + shift) % 3)


# The labels of the last site contradict those of the others, so that it loses what they gain.
TRAIN = [site(30), site(30), site(30, shift=1)]
TEST = [site(9), site(12), site(7, shift=1)]


def linear(scale):
    model = nn.Linear(6, 3, bias=False)
    model.weight.data = scale * TRUTH
    return model


def described(model=None, data=(TRAIN, TEST), rate=0.3, problem=(), **sections):
    problem = {"model": model or linear(0.0), "data": data, "batch_size": 5, **dict(problem)}
    shared = {"workers": 3, "until": {"steps": 12}, "optimizer": {"learning_rate": rate}, "probe": {"every_s": 4}}
    return shared | {"problem": problem, "arms": {"ddp": "allreduce"}, "save_models": "trained"} | sections


def run(*arguments, out=None, **options):
    return gossim.run(described(*arguments, **options), out, quiet=True, figures=False)


def screen(results):
    return " ".join(str(results).split())


def loss_on(model, samples, indices=slice(None)):
    x, y = samples.tensors
    return cross_entropy(model(x[indices]), y[indices]).item()


# Sites.


def test_each_site_has_the_scores_of_the_first_and_the_last_mean_model(tmp_path):
    results = run(linear(0.1), out=tmp_path, problem={"metrics": ["accuracy", "perplexity"]})
    models = linear(0.1), results.model("ddp")
    sites = gossim.Results.open(tmp_path).sites
    assert sites[["time_s", "worker"]].values.tolist() == [[time, worker] for time in (0, 12) for worker in range(3)]
    assert list(sites.test_loss) == pytest.approx([loss_on(model, each) for model in models for each in TEST], rel=1e-5)
    assert sites.test_perplexity.notna().all()
    assert list(sites.own_test_loss) == list(sites.test_loss)
    assert 'With "ddp", these sites end worse than they began: site 2.' in screen(results)


def test_the_sites_have_the_batch_statistics_of_the_saved_model():
    model = nn.Sequential(nn.Linear(6, 5), nn.BatchNorm1d(5), nn.Linear(5, 3))
    results = run(model)
    expected = [loss_on(results.model("ddp"), each) for each in TEST]
    assert list(results.sites.test_loss[3:]) == pytest.approx(expected, rel=1e-5)

    pooled = run(model, (TRAIN, ConcatDataset(TEST)))
    assert results.probes.test_loss.equals(pooled.probes.test_loss)


def test_the_limit_on_test_samples_holds_within_each_site():
    sites = run(linear(0.1), problem={"evaluate": {"test_samples": 2}}).sites
    expected = [loss_on(linear(0.1), each, [0, -1]) for each in TEST]
    assert list(sites.test_loss[:3]) == pytest.approx(expected, rel=1e-5)


def test_named_test_sets_follow_the_order_of_the_training_sets():
    train = dict(zip("bca", map(DataLoader, TRAIN), strict=True))
    test = {name: DataLoader(TEST["bca".index(name)]) for name in "abc"}
    sites = run(linear(0.1), (train, test)).sites
    assert list(sites.test_loss[:3]) == pytest.approx([loss_on(linear(0.1), each) for each in TEST], rel=1e-5)


def recall_of_class_0(outputs, targets):
    return int((outputs.argmax(1)[targets == 0] == 0).sum()) / int((targets == 0).sum())


def test_a_score_that_is_undefined_at_one_site_is_missing(caplog):
    x, y = TEST[1].tensors
    test = [TEST[0], TensorDataset(x, torch.ones_like(y)), TensorDataset(x, torch.full_like(y, -100))]
    problem = {"loss": nn.CrossEntropyLoss(), "metrics": [recall_of_class_0]}
    sites = run(linear(0.1), (TRAIN, test), problem=problem).sites[:3]
    assert list(sites.test_loss.notna()) == [True, True, False]
    assert list(sites.test_recall_of_class_0.notna()) == [True, False, False]
    assert "the site of worker 1 lacks a score" in caplog.text


def test_one_test_set_gives_no_table(tmp_path):
    assert run(data=(TRAIN, TEST[0]), out=tmp_path).sites.empty
    assert not (tmp_path / "sites.parquet").exists()


def test_a_sweep_and_a_reused_task_keep_the_sites(tmp_path):
    swept = gossim.sweep(
        described(sweep={"optimizer.learning_rate": [0.2, 0.3]}), out=tmp_path / "sweep", figures=False
    )
    assert "end worse than they began: site 2" in screen(swept)

    first = run(out=tmp_path / "run")
    both = run(out=tmp_path / "run", arms={"ddp": "allreduce", "gossip": "dpsgd"})
    assert both.sites.query("arm == 'ddp'").values.tolist() == first.sites.values.tolist()


EMPTY = TensorDataset(torch.zeros(0, 6), torch.zeros(0, dtype=torch.long))
NAMED = dict(zip("abc", TRAIN, strict=True))


@pytest.mark.parametrize(
    ("train", "test", "message"),
    [
        (TRAIN, TEST[:2], "has 3 training sets, but 2 test sets"),
        (TRAIN, [TEST[0], None, TEST[2]], "the test set of site 1 has no samples"),
        (TRAIN, [TEST[0], TEST[1], EMPTY], "the test set of site 2 has no samples"),
        (TRAIN, [TEST[0], DataLoader(EMPTY), TEST[2]], "the test set of site 1 has no samples"),
        (TRAIN, [[], TEST[1], TEST[2]], "the test set of site 0 has no samples"),
        (NAMED, {"a": TEST[0], "c": TEST[2]}, "the site 'b' has no test set"),
        (NAMED, dict(zip("abcd", TEST * 2, strict=False)), "the site 'd' has no training set"),
    ],
)
def test_a_missing_or_empty_site_is_named(train, test, message):
    with pytest.raises(gossim.InputError, match=message):
        run(data=(train, test))


# The initial model.


def test_the_answer_begins_with_the_initial_score_if_no_arm_ends_better():
    arms = {"ddp": "allreduce", "gossip": "dpsgd"}
    text = screen(run(linear(3.0), (TRAIN[2], TEST[0]), arms=arms))
    initial = loss_on(linear(3.0), TEST[0])
    assert text.startswith(f"No arm ends better than the initial model, whose test loss is {initial:.3g}")


def test_the_initial_score_names_its_arms_if_another_has_a_built_in_model():
    arms = {"ddp": "allreduce", "scratch": {"algorithm": "allreduce", "problem": {"model": "logistic"}}}
    text = screen(run(linear(3.0), (TRAIN[2], TEST[0]), arms=arms))
    initial = loss_on(linear(3.0), TEST[0])
    assert (
        f'No arm with your model ends better than the initial model, whose test loss is {initial:.3g} in "ddp"' in text
    )


def test_only_a_model_that_may_be_trained_shows_its_initial_score(tmp_path):
    data = TRAIN[0], TEST[0]
    assert "The initial test loss is 1.1." in screen(run(data=data)).replace("1.10", "1.1")

    built_in = run("logistic", data, out=tmp_path)
    assert "initial" not in screen(built_in)
    continued = run("logistic", data, problem={"start_from": str(built_in.model_path("ddp"))})
    assert f"test loss is {built_in.probes.test_loss.iloc[-1]:.3g}" in screen(continued)


# Frozen parameters.

BACKBONE = {"seed": 1}


def with_backbone():
    backbone = nn.Linear(6, 4000).requires_grad_(False)
    for parameter in backbone.parameters():
        parameter.normal_(std=0.1, generator=torch.Generator().manual_seed(BACKBONE["seed"]))
    return nn.Sequential(backbone, nn.Tanh(), nn.AdaptiveAvgPool1d(8), nn.Linear(8, 3))


def test_a_file_without_frozen_parameters_gives_the_whole_model(tmp_path, monkeypatch):
    whole = run(with_backbone, out=tmp_path / "whole", save_models="mean")
    trained = run(with_backbone, out=tmp_path / "trained")
    assert trained.model_path("ddp").stat().st_size < 1000 < 100_000 < whole.model_path("ddp").stat().st_size
    torch.testing.assert_close(trained.model("ddp").state_dict(), whole.model("ddp").state_dict(), rtol=0, atol=0)

    start = {"start_from": str(trained.model_path("ddp"))}
    continued = run(with_backbone, problem=start)
    assert continued.probes.test_loss.iloc[0] == trained.probes.test_loss.iloc[-1]

    monkeypatch.setitem(BACKBONE, "seed", 2)
    for load in (lambda: trained.model("ddp"), lambda: run(with_backbone, problem=start)):
        with pytest.raises(gossim.InputError, match="was trained with other frozen ones"):
            load()


def test_large_frozen_parameters_get_a_warning_that_names_the_remedy(monkeypatch, caplog):
    monkeypatch.setattr("gossim.problems.trained.LARGE_FROZEN_BYTES", 100_000)
    run(with_backbone)
    assert "omits them" not in caplog.text
    run(with_backbone, save_models="mean")
    assert "`save_models: trained` omits them" in caplog.text


# The checks of a costly model.


class Wide(nn.Module):
    """It has few parameters, but each sample has 2¹⁷ activations. A frozen layer saves none of them."""

    def __init__(self, frozen, rejects):
        super().__init__()
        self.rejects = rejects
        self.first = nn.Linear(6, 4).requires_grad_(not frozen)
        self.last = nn.Linear(4, 3)

    def forward(self, x):
        if (x[:, 0] == self.rejects).any():
            raise ValueError("this sample is damaged")
        return self.last(self.first(x).unsqueeze(2).expand(-1, -1, 2**15).tanh().mean(2))


@pytest.mark.parametrize("frozen", [False, True])
def test_a_costly_model_gets_short_checks_and_a_plain_error_in_the_first_probe(frozen):
    """The full checks would evaluate all test samples, and raise InputError."""
    model = {"name": Wide, "frozen": frozen, "rejects": TEST[1].tensors[0][5, 0].item()}
    with pytest.raises(gossim.RunError, match="the model cannot be evaluated: ValueError: this sample is damaged"):
        run(model, until={"steps": 1})
