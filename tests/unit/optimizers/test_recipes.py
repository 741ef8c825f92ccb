"""Clipping, groups, Muon, schedules, accumulation and FedProx against plain PyTorch loops."""

from __future__ import annotations

import numpy as np
import pytest
import torch

from gossim.numeric.kernels import NORM_BLOCK, norms, orthogonal_update
from gossim.optimizers.muon import MuonStep
from support.recipes import CLUSTER, Recipe, drawn_recipe, final_parameters, torch_loop
from support.scenarios import only_arm

pytestmark = pytest.mark.system

ALONE = [
    Recipe("allreduce", clip_norm=0.1),
    Recipe("local_sgd", clip_norm=0.1),
    Recipe("server", clip_norm=0.1),
    Recipe("local_sgd", accumulate=3),
    Recipe("fedavg", "adamw"),
    Recipe("fedprox"),
    Recipe("diloco with outer groups"),
    *(Recipe(optimizer=name) for name in ("no decay", "rates", "mixed", "muon", "other muon")),
    *(Recipe(schedule=name) for name in ("milestones", "linear", "warm-up and milestones in epochs", "function")),
    Recipe("server", "muon", "function of epochs", 0.25, 2),
]
DRAWN = [pytest.param(drawn_recipe(np.random.default_rng(seed)), marks=pytest.mark.slow) for seed in range(40)]


@pytest.mark.parametrize("recipe", [*ALONE, *DRAWN], ids=lambda recipe: "-".join(map(str, recipe)))
def test_a_recipe_equals_a_torch_loop_under_every_executor(recipe, pretend):
    expected = torch_loop(recipe)
    found = [final_parameters(recipe.sections(), executor) for executor in ("reference", "batched")]
    pretend.all_models_are_large()
    for rows in (*found, final_parameters(recipe.sections())):
        torch.testing.assert_close(rows, expected.expand_as(rows), rtol=0, atol=1e-12)


def test_segments_longer_than_a_tile_are_updated_and_clipped_like_short_ones():
    sections = Recipe("local_sgd", "no decay", clip_norm=0.1).sections() | {"until": {"time_s": 2.5}}
    sections["problem"] = {**sections["problem"], "model": {"name": "mlp", "hidden": [400, 400]}, "batch_size": 4}
    torch.testing.assert_close(final_parameters(sections), final_parameters(sections, "reference"), rtol=0, atol=1e-11)


@pytest.mark.parametrize("length", [5, NORM_BLOCK + 1, 3 * NORM_BLOCK])
def test_the_norm_of_a_long_row_is_that_of_torch(length):
    rows = torch.randn(2, length, dtype=torch.float64, generator=torch.Generator().manual_seed(0))
    torch.testing.assert_close(norms(rows), rows.norm(dim=1, keepdim=True), rtol=1e-13, atol=0)


def test_each_newton_schulz_iteration_has_its_own_coefficients():
    # On a diagonal matrix, an iteration maps each entry s to as + bs³ + cs⁵.
    triples, entries = ((1.5, -0.5, 0.0), (1.0, 1.0, -2.0)), torch.tensor([0.6, 0.8])
    matrix = torch.diag(entries).flatten()
    found = orthogonal_update(MuonStep(1.0, 1.0, 1.0, 2, triples, 1e-7), matrix, matrix)
    for a, b, c in triples:
        entries = a * entries + b * entries**3 + c * entries**5
    torch.testing.assert_close(found.float(), torch.diag(entries).flatten(), rtol=0, atol=8 * 2**-8)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("model", "data"),
    [
        ({"name": "resnet", "depth": 8, "width": 4}, {"name": "digits"}),
        ({"name": "gpt"}, {"name": "python_source", "context": 8}),
        ({"name": "lstm"}, {"name": "python_source", "context": 8}),
    ],
)
def test_a_group_with_the_rate_zero_freezes_exactly_its_tensors(model, data):
    sections = {**CLUSTER, "until": {"time_s": 2.5}, "problem": {"model": model, "data": data, "batch_size": 2}}
    sections["problem"]["evaluate"] = {"train_samples": 2, "test_samples": 2}
    sections["optimizer"] = {"learning_rate": 0.1, "groups": [{"pattern": "*bias*", "learning_rate": 0}]}
    net = only_arm(**sections).problem.built().double()
    parts = final_parameters(sections)[0].split([p.numel() for p in net.parameters()])
    for (name, initial), part in zip(net.named_parameters(), parts, strict=True):
        assert torch.allclose(part, initial.flatten(), rtol=0, atol=1e-14) == ("bias" in name), name
