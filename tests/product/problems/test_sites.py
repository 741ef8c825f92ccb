"""Each site is judged by the model that it holds, on its own test set, against training alone."""

import re

import numpy as np
import pytest
import torch
from torch import nn
from torch.nn.functional import cross_entropy
from torch.utils.data import TensorDataset

import gossim
from support.stored import unpacked

pytestmark = pytest.mark.usefixtures("plain_datasets", "sparse_distances")

RANDOM = torch.Generator().manual_seed(0)
TRUTH = torch.randn(3, 5, generator=RANDOM, dtype=torch.float64)
START = 0.1 * TRUTH
RATE = 0.4
STEPS = 6


def samples(count, shift):
    x = torch.randn(count, 5, generator=RANDOM, dtype=torch.float64)
    return TensorDataset(x, ((x @ TRUTH.T).argmax(1) + shift) % 3)


# The labels of the last site contradict those of the others.
SIZES = {"north": (40, 31, 0), "south": (25, 22, 0), "village": (5, 40, 0), "island": (30, 13, 1)}
TRAIN = {name: samples(count, shift) for name, (count, _, shift) in SIZES.items()}
TEST = {name: samples(count, shift) for name, (_, count, shift) in SIZES.items()}

SERVER = {"name": "local_sgd", "period": 3, "clients_per_round": 4}
ARMS = {"alone": "sgd", "ddp": "allreduce", "server": SERVER, "ring": {"algorithm": "dpsgd", "topology": "ring"}}


def sites():
    return TRAIN, TEST


def described(arms, data=(TRAIN, TEST), **sections):
    model = nn.Linear(5, 3, bias=False, dtype=torch.float64)
    model.weight.data = START.clone()
    return {
        "workers": 4,
        "until": {"steps": STEPS},
        "problem": {"model": model, "data": data, "batch_size": "all"},
        "optimizer": {"learning_rate": RATE},
        "probe": {"every_s": 100},
        "dtype": "float64",
        "arms": arms,
    } | sections


def run(scenario, **options):
    return gossim.run(scenario, quiet=True, jobs=1, figures=False, **options)


def screen(results):
    return " ".join(str(results).split())


def loss_of(weight, data):
    x, y = data.tensors
    return cross_entropy(x @ weight.T, y)


def plain_loop(arm):
    """Return the final weights of each site."""
    ring = sum(torch.eye(4, dtype=torch.float64).roll(shift, 0) for shift in (-1, 0, 1)) / 3
    weights = START.repeat(4, 1, 1)
    for step in range(1, STEPS + 1):
        gradients = [torch.func.grad(loss_of)(*pair) for pair in zip(weights, TRAIN.values(), strict=True)]
        weights = weights - RATE * torch.stack(gradients)
        if arm == "ring":
            weights = torch.einsum("ij,jkl->ikl", ring, weights)
        elif arm == "ddp" or (arm == "server" and step % 3 == 0):
            weights = weights.mean(0).repeat(4, 1, 1)
    return weights


def losses_of(arm):
    return [loss_of(*pair).item() for pair in zip(plain_loop(arm), TEST.values(), strict=True)]


@pytest.mark.parametrize("with_own_models", [False, True])
def test_every_score_equals_a_plain_loop(with_own_models):
    results = run(described(ARMS, probe={"every_s": 100, "own_models": with_own_models}))
    text = screen(results)
    alone = losses_of("alone")
    starts = [loss_of(START, data).item() for data in TEST.values()]
    assert "arm north south village island (train/test) 40/31 25/22 5/40 30/13" in text
    assert " ".join(["(start)", *(f"{loss:.3g}" for loss in starts)]) in text

    for arm in ARMS:
        losses = losses_of(arm)
        ends = results.sites.query("arm == @arm and time_s > 0")
        assert ends["site"].tolist() == list(SIZES)
        assert ends["own_test_loss"].tolist() == pytest.approx(losses, rel=1e-10)

        row = gossim.analysis.per_seed(results).set_index("arm").loc[arm]
        assert row["own_test_loss"] == pytest.approx(np.average(losses, weights=[31, 22, 40, 13]), rel=1e-10)
        if with_own_models:
            own = results.own_models.query("arm == @arm and time_s > 0")
            assert own["test_loss"].tolist() == pytest.approx(losses, rel=1e-10)

        cells = [arm]
        for loss, reference, start in zip(losses, alone, starts, strict=True):
            cells += ["!"] if loss > start else []
            cells += [] if arm == "alone" else ["better" if loss < reference else "worse"]
            cells.append(f"{loss:.3g}")
        assert " ".join(cells) in text


def test_a_client_that_sits_out_holds_the_model_of_the_server_and_a_site_that_is_down_holds_none():
    sampled = {"algorithm": SERVER | {"clients_per_round": 2, "timeout_s": 5}}
    crashed = sampled | {"faults": [{"name": "crash", "workers": [1], "at_s": 1.5}]}
    results = run(described({"alone": "sgd", "sampled": sampled, "crashed": crashed}))
    ends = results.sites.query("arm != 'alone' and time_s > 0")
    assert ends["own_test_loss"].isna().tolist() == [False] * 5 + [True, False, False]
    assert ends.dropna(subset="own_test_loss").eval("own_test_loss == test_loss").all()
    assert results.metric == "own_test_loss"


def test_an_arm_with_a_lost_seed_has_no_scores_of_sites():
    results = run(described({"alone": "sgd", "ddp": "allreduce"}, repeats=2))
    results.manifest["runs"][-1] |= {"status": "failed", "error": "it failed"}
    assert "ddp – – – –" in screen(results)
    assert "Compared with training alone" not in screen(results)


def test_a_factory_may_return_sites(folder):
    scenario = described({"alone": "sgd"}, data=f"{__name__}:sites")
    ends = run(scenario).sites.tail(4)
    assert ends["site"].tolist() == list(SIZES)
    assert ends["own_test_loss"].tolist() == pytest.approx(losses_of("alone"), rel=1e-10)


def test_many_sites_are_counted_on_a_screen_that_is_no_longer():
    def lines(count):
        data = tuple([samples(size, shift=0) for _ in range(count)] for size in (6, 9))
        problem = {"model": "logistic", "data": data, "batch_size": 2}
        results = run(described(["sgd", "allreduce"], problem=problem, workers=count))
        return results, len(str(results).splitlines())

    many, count = lines(40)
    ends = many.sites.query("time_s > 0").pivot(index="worker", columns="arm", values="own_test_loss")
    better = (ends["allreduce"] < ends["sgd"]).sum()
    assert re.search(rf"allreduce (\S+ ){{3}}{better} {40 - better} ", screen(many))
    assert count <= lines(4)[1] + 1


def test_each_own_model_is_validated_on_its_sites_samples():
    """The mean of the models is of no use to the island, so its loss would choose a lower rate."""
    scenario = described({"alone": "sgd"}, data=(TRAIN, dict(reversed(TEST.items())), TEST))
    tuned = gossim.tune(scenario, {"optimizer.learning_rate": [RATE, 3]}, seeds=1, quiet=True, jobs=1, strict=False)
    trials = tuned.trials.set_index("optimizer.learning_rate")
    assert trials.loc[RATE, "own_validation_loss"] == pytest.approx(
        np.average(losses_of("alone"), weights=[31, 22, 40, 13])
    )
    assert trials["chosen"].idxmax() == trials["own_validation_loss"].idxmin()
    assert "by the final validation loss of the own models" in screen(tuned)


@pytest.mark.system
@pytest.mark.parametrize("target", [None, {"test_loss": 0.9}])
def test_the_controls_judge_training_alone_by_the_own_models(target, folder):
    """With opposite labels, the mean of two good models is bad, and no common model can be good."""
    data = tuple([samples(size, shift) for shift in (0, 1)] for size in (60, 40))
    scenario = described(["allreduce"], data=data, workers=2, repeats=5, target=target, probe={"every_s": 2})
    results = run(scenario, controls=True)
    assert results.scenario.arms["no_communication"].optimizer.learning_rate > 4 * RATE
    assert "Compared with training alone, allreduce is worse for all sites" in screen(results)
    assert "No arm of the scenario is shown to beat no_communication." in screen(results)


def test_a_run_of_0_24_shows_only_models_that_were_held():
    results = gossim.Results.open(unpacked("0.24") / "sites")
    assert "alone – – –" in screen(results)
    assert results.metric is None  # its own models were tested on all sites, so they do not decide
    for arm in ("together", "server"):
        losses = results.sites.query("arm == @arm and time_s > 0")["test_loss"]
        assert re.search(f"{arm} " + " ".join(f"(! )?{loss:.3g}" for loss in losses), screen(results))


def test_the_figure_has_the_gains_with_the_smallest_site_first():
    axes, below = run(described({"alone": "sgd", "ring": ARMS["ring"]})).plot("sites").axes
    gains = np.subtract(losses_of("alone"), losses_of("ring"))
    assert [label.get_text().split()[0] for label in below.get_xticklabels()] == ["village", "south", "island", "north"]
    assert axes.lines[0].get_ydata() == pytest.approx(gains[[2, 1, 3, 0]])


@pytest.mark.parametrize("workers", [2, 4, 5])
def test_another_partition_ends_the_sites(workers):
    results = run(described({"ddp": "allreduce"}, data={"name": sites, "partition": "disjoint"}, workers=workers))
    assert results.sites.empty


def test_a_run_opens_again_if_an_arm_has_fewer_workers_than_sites(tmp_path):
    results = run(described({"ddp": "allreduce", "pooled": {"algorithm": "sgd", "workers": 1}}), out=tmp_path / "run")
    assert results.sites.query("arm == 'pooled'")["site"].unique().tolist() == list(SIZES)
    assert gossim.Results.open(tmp_path / "run").sites.equals(results.sites)
