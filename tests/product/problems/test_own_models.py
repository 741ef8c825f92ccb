"""The scores of each worker's own model, and the classes that it has."""

from __future__ import annotations

import numpy as np
import pytest
import torch
from torch.nn.functional import cross_entropy
from torch.utils.data import DistributedSampler

import gossim
from gossim import InputError, Results
from gossim.testing import trajectory
from support.drawing import figure_of
from support.interrupted import Stopped
from support.problems import samples_of
from support.runs import detailed_columns
from support.scenarios import scenario
from support.shown import screen

pytestmark = pytest.mark.system

SHARES = [list(range(20 * m, 21 * m + 5)) for m in range(12)]
DATA = {"name": "digits", "partition": {"name": "indices", "of_workers": SHARES}}


def asked(faults=(), **probe):
    problem = {"model": {"name": "logistic"}, "data": DATA, "batch_size": 4}
    return scenario(workers=12, problem=problem, probe={"every_s": 0.25, **probe}, repeats=2, faults=list(faults))


@pytest.fixture(scope="module")
def scored():
    return gossim.run(asked(own_models=True))


def test_each_score_is_that_of_the_workers_parameters(scored):
    data, rows = samples_of(DATA), trajectory(asked().arms["arm"])[2][-1]
    for x, share, (_, found) in zip(
        rows, SHARES, scored.own_models.query("seed == 0").tail(12).iterrows(), strict=True
    ):
        parts = {"test": (data.test_x, data.test_y), "share": (data.train_x[share], data.train_y[share])}
        for part, (inputs, labels) in parts.items():
            logits = torch.tensor(inputs).flatten(1).double() @ x[:640].view(10, 64).T + x[640:]
            assert found[f"{part}_loss"] == pytest.approx(
                float(torch.nn.functional.cross_entropy(logits, torch.tensor(labels)))
            )
            assert found[f"{part}_accuracy"] == pytest.approx((logits.argmax(1).numpy() == labels).mean())


def test_mean_and_worst_tenth(scored):
    each, last = scored.own_models.tail(12), scored.probes.iloc[-1]
    assert last["own_test_loss"] == pytest.approx(each["test_loss"].mean())
    assert last["worst_test_loss"] == pytest.approx(each["test_loss"].nlargest(2).mean())
    assert last["worst_share_accuracy"] == pytest.approx(each["share_accuracy"].nsmallest(2).mean())
    assert "worst tenth test loss" in detailed_columns(scored)
    assert len(figure_of(scored, "own_models").axes[1].collections) == 1


def test_the_footer_says_whose_score_the_metric_is(scored):
    footer = " ".join(screen(scored.with_metric("worst_test_accuracy")).split())
    assert "over the worst tenth of the workers' own models. The other scores are for the mean model" in footer


def test_scoring_changes_no_other_number(scored):
    plain = gossim.run(asked())
    assert plain.own_models.empty
    assert scored.probes[plain.probes.columns].equals(plain.probes)


def test_a_sample_is_named_and_workers_that_are_down_are_left_out(scored):
    some = gossim.run(asked(own_models=True, own_models_sample=3))
    assert some.own_models.groupby("seed")["worker"].nunique().tolist() == [3, 3]
    assert len(some.own_models.merge(scored.own_models)) == len(some.own_models)
    assert "a sample of 3 workers" in figure_of(some, "own_models").get_supxlabel()
    crashed = gossim.run(asked([{"name": "crash", "workers": [2], "at_s": 0.1}], own_models=True)).own_models
    assert crashed.query("worker == 2")["time_s"].tolist() == [0, 0]


def test_the_classes_of_each_worker(scored):
    counts = [np.bincount(samples_of(DATA).train_y[share], minlength=10) for share in SHARES]
    assert (counts == figure_of(scored, "class_counts").axes[0].images[0].get_array().T).all()


def test_both_tables_are_resumed_stored_and_reported_if_missing(scored, tmp_path):
    with pytest.raises(KeyboardInterrupt):
        gossim.run(scored.scenario, tmp_path, progress=Stopped(1), checkpoint_every_s=0)
    gossim.run(scored.scenario, tmp_path)
    assert Results.open(tmp_path).own_models.equals(scored.own_models)
    assert Results.open(tmp_path).class_counts.equals(scored.class_counts)
    (tmp_path / "own_models.parquet").unlink()
    with pytest.raises(InputError, match=r"own_models\.parquet is missing"):
        Results.open(tmp_path)


@pytest.mark.parametrize(("evaluated", "places"), [(None, slice(None)), (2, [0, -1])])
def test_a_share_in_stored_order_is_that_of_distributed_sampler(evaluated, places):
    data = {"name": "digits", "partition": {"name": "disjoint", "shuffle": False}}
    problem = {"model": {"name": "logistic"}, "data": data, "batch_size": 4, "evaluate": {"train_samples": evaluated}}
    results = gossim.run(scenario(problem=problem, probe={"every_s": 100, "own_models": True}, save_models="all"))
    samples = samples_of(data)
    for worker, found in enumerate(results.own_models["share_loss"].tail(4)):
        share = np.array(list(DistributedSampler(samples.train_y, 4, worker, shuffle=False)))[places]
        logits = results.model("arm", worker=worker)(torch.tensor(samples.train_x[share]).double())
        assert found == pytest.approx(cross_entropy(logits, torch.tensor(samples.train_y[share])).item())
