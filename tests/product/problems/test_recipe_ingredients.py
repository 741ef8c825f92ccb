"""The data orders, the partition and the ResNet that published recipes need."""

import numpy as np
import pytest
import torch

import gossim
from gossim import InputError, ScenarioError
from support.engine import gradients_of
from support.examples import EXAMPLES
from support.scenarios import DIGITS, only_arm, scenario

LOGISTIC = {"model": {"name": "logistic"}, "data": DIGITS | {"partition": "disjoint"}, "batch_size": 100}


def problem_of(workers=4, **keys):
    return gradients_of(only_arm(workers=workers, problem=LOGISTIC | keys))


@pytest.mark.parametrize(("every", "sizes"), [(2, [100, 100]), (4, [100, 100, 100, 59])])
def test_a_worker_reshuffles_after_so_many_minibatches(every, sizes):
    problem = problem_of(reshuffle_every=every)
    drawn = [problem.minibatches.indices([1], [step])[0][0] for step in range(2 * every)]
    assert [len(indices) for indices in drawn] == sizes * 2
    first, second = np.concatenate(drawn[:every]), np.concatenate(drawn[every:])
    assert len({*first}) == len({*second}) == sum(sizes)
    assert {*first, *second} <= {*problem.assigned[1]}
    assert not np.array_equal(first, second)


def test_short_minibatches_give_the_same_result_under_both_executors_and_in_a_group_of_seeds():
    described = scenario(workers=4, repeats=2, dtype="float64", problem=LOGISTIC | {"reshuffle_every": 4})
    batched, reference = (gossim.run(described, executor=name).probes for name in ("batched", "reference"))
    np.testing.assert_allclose(batched["test_loss"], reference["test_loss"], rtol=1e-12)


@pytest.mark.parametrize(
    ("keys", "message"),
    [
        ({"reshuffle_every": 5}, "= 5: the 360 samples of worker 0 give only 4 minibatches"),
        ({"reshuffle_every": 2, "batch_size": 358}, "the 359 samples of worker 1 give only 1 minibatches"),
        ({"reshuffle_every": 4, "batch_size": [100, 50, 50, 50]}, "give only 3 minibatches"),
        ({"reshuffle_every": 2, "sampling": "with_replacement"}, "use shuffled"),
        ({"data": DIGITS | {"partition": {"name": "disjoint", "redraw": True, "shuffle": False}}}, "contradicts"),
    ],
)
def test_an_impossible_order_is_rejected(keys, message):
    with pytest.raises((InputError, ScenarioError), match=message):
        problem_of(**keys)


@pytest.mark.parametrize(("alpha", "least", "most"), [(0.01, 0.5, 1), (1000, 0.1, 0.2)])
def test_even_dirichlet_gives_equal_shares_with_skewed_labels(alpha, least, most):
    partition = {"name": "even_dirichlet", "alpha": alpha}
    labels = np.arange(1600) % 10
    described = only_arm(problem=LOGISTIC | {"data": DIGITS | {"partition": partition}})
    shares = described.problem.data.partition.assign(labels, 16, 0)
    assert [len(share) for share in shares] == [100] * 16
    assert sorted(np.concatenate(shares)) == list(range(1600))
    assert least < np.mean([np.bincount(labels[share]).max() / 100 for share in shares]) < most


def test_the_resnet_with_projections_has_the_published_size_and_initial_weights():
    model = gossim.load(EXAMPLES / "recipes" / "quasi_global.yaml").arms["quasi_global"].problem.model
    with torch.random.fork_rng():
        torch.manual_seed(0)
        network = model.network((3, 32, 32), 10)
    assert sum(p.numel() for p in network.parameters()) == model.parameters((3, 32, 32), 10) == 272_474
    weights = network.blocks[6].conv_1.weight
    assert weights.std().item() == pytest.approx((2 / (9 * 64)) ** 0.5, rel=5 / (2 * weights.numel()) ** 0.5)
