"""`save_models` keeps the model that the last probe evaluated, in files that need neither gossim nor pickle."""

from __future__ import annotations

import inspect
import subprocess
import sys
import textwrap

import pytest
import torch
from safetensors.torch import load_file, save_file, save_model
from torch import nn
from torch.nn.functional import cross_entropy

import gossim
from gossim import InputError, Results
from support.interrupted import NEVER, Stopped
from support.scenarios import scenario
from support.stored import kept_in_earlier

pytestmark = pytest.mark.system

GENERATOR = torch.Generator().manual_seed(0)
X = torch.randn(90, 6, generator=GENERATOR, dtype=torch.float64)
Y = (X[:, 0] + X[:, 1] > 0).long() + (X[:, 2] > 0.5).long()
ARMS = {
    "gossip": {"algorithm": {"name": "gosgd_push", "push_probability": 0.3}},
    "../a server": {"algorithm": {"name": "easgd", "period": 2, "moving_rate": 0.2}},
}


class Net(nn.Module):
    """BatchNorm under two names, dropout, tied weights and a frozen layer."""

    def __init__(self):
        super().__init__()
        self.first, self.second, self.last = nn.Linear(6, 6), nn.Linear(6, 6), nn.Linear(6, 3)
        self.second.weight = self.first.weight
        self.norm = self.alias = nn.BatchNorm1d(6)
        self.dropout = nn.Dropout(0.1)
        self.last.requires_grad_(False)

    def forward(self, x):
        return self.last(self.second(self.dropout(self.norm(self.first(x)).tanh())))


def data():
    return (X[:60], Y[:60]), (X[60:], Y[60:])


def described(**sections):
    problem = {"model": Net, "data": data, "batch_size": 8}
    return scenario(**{"problem": problem, "save_models": "all", "arms": ARMS, "workers": 3, **sections})


def last(table, arm, seed=0):
    rows = table[(table["arm"] == arm) & (table["seed"] == seed)]
    return rows[rows["time_s"] == rows["time_s"].max()]


def loss_of(model):
    return cross_entropy(model(X[60:]), Y[60:]).item()


def files(folder):
    return {path.relative_to(folder): path.read_bytes() for path in folder.rglob("*.safetensors")}


@pytest.fixture(scope="module")
def stored(tmp_path_factory):
    out = tmp_path_factory.mktemp("saved") / "run"
    return out, gossim.run(described(repeats=2, probe={"every_s": 1, "own_models": True}), out, figures=False)


@pytest.mark.parametrize("arm", ARMS)
def test_models_have_the_losses_of_the_last_probe(stored, arm):
    results = Results.open(stored[0], imports=True)
    for seed in (0, 1):
        model = results.model(arm, seed)
        assert type(model) is Net
        assert loss_of(model) == pytest.approx(last(results.probes, arm, seed)["test_loss"].item(), rel=1e-12)
    holders = [None] * 3 if "server" in arm else range(3)  # the own model of a server's worker is the server's
    local = [loss_of(results.model(arm, worker=worker)) for worker in holders]
    assert local == pytest.approx(last(results.own_models, arm)["test_loss"].tolist(), rel=1e-12)


def test_the_file_is_a_state_dict_and_holds_the_mean_of_the_workers(stored):
    out, results = stored
    assert results.model_path("gossip", 1) == out / "models/0_gossip/seed_1/mean.safetensors"
    assert results.model_path("../a server").is_relative_to(out / "models/1_.._a_server")
    model = Net().double()
    model.load_state_dict(load_file(results.model_path("gossip")))
    local = [load_file(results.model_path("gossip", worker=worker))["first.weight"] for worker in range(3)]
    assert not torch.equal(local[0], local[1])
    torch.testing.assert_close(model.first.weight, sum(local) / 3, rtol=0, atol=1e-14)


def test_an_opened_run_imports_a_custom_model_only_if_asked(stored):
    with pytest.raises(InputError, match="imports=True"):
        Results.open(stored[0]).model("gossip")


def test_saving_changes_no_number_and_needs_no_directory(stored):
    in_memory = gossim.run(described())
    assert in_memory.probes.equals(gossim.run(described(save_models="none")).probes)
    assert loss_of(in_memory.model("gossip")) == loss_of(stored[1].model("gossip"))
    with pytest.raises(InputError, match="give `out`"):
        in_memory.model_path("gossip")


@pytest.mark.parametrize(
    "sections",
    [
        {"until": {"time_s": 1}},
        {"until": {"gradient_steps": 16}},
        {"until": {"cost": 1}, "prices": {"worker_per_hour": 900, "currency": "EUR"}},
    ],
    ids=["time", "steps", "cost"],
)
def test_a_run_that_ends_at_the_time_of_a_periodic_probe_has_its_model(sections):
    results = gossim.run(scenario(save_models="mean", compute={"time_s": 0.25}, **sections))
    assert results.probes["time_s"].tolist() == [0, 0.25, 0.5, 0.75, 1]
    assert results.model("arm")["x"].shape == (5,)


@pytest.mark.parametrize("fraction", [0.5, 1.0])
def test_a_resumed_run_saves_the_same_bytes(tmp_path, pretend, fraction):
    pretend.limits(steps_to_share=NEVER)
    pretend.checkpoints_after(gradients=10)
    settings = scenario(save_models="all")
    end_s = gossim.run(settings, tmp_path / "whole").probes["time_s"].max()
    with pytest.raises(KeyboardInterrupt):
        gossim.run(settings, tmp_path / "cut", progress=Stopped(0, fraction * end_s - 1e-9), checkpoint_every_s=0.0)
    with pytest.raises(InputError, match="has not finished"):
        Results.open(tmp_path / "cut").model("arm")
    gossim.run(settings, tmp_path / "cut")
    assert len(files(tmp_path / "whole")) == 5
    assert files(tmp_path / "cut") == files(tmp_path / "whole")


def test_a_new_run_deletes_the_earlier_models_and_nothing_else(tmp_path):
    gossim.run(scenario(save_models="all"), tmp_path)
    (kept := tmp_path / "models" / "mine.safetensors").write_bytes(b"mine")
    gossim.run(scenario(), tmp_path, force=True)
    assert list((tmp_path / "models").iterdir()) == [kept]


@pytest.mark.parametrize(
    ("sections", "arguments", "message"),
    [
        ({}, ("arm",), "run with save_models: mean"),
        ({"save_models": "mean"}, ("arm", 0, 1), "run with save_models: all"),
        ({"save_models": "mean"}, ("amr",), "unknown arm"),
        ({"save_models": "mean"}, ("arm", 3), "seeds 0 to 0"),
        ({"save_models": "all"}, ("arm", 0, 4), "workers 0 to 3"),
    ],
)
def test_a_missing_model_is_explained(sections, arguments, message):
    with pytest.raises(InputError, match=message):
        gossim.run(scenario(**sections)).model(*arguments)


def test_a_damaged_or_linked_file_is_rejected(tmp_path):
    results = gossim.run(scenario(save_models="mean"), tmp_path / "run")
    path = results.model_path("arm")
    outside = path.rename(tmp_path / "outside")
    with pytest.raises(InputError, match="is missing"):
        results.model("arm")
    torch.save({"x": torch.zeros(5)}, path)
    with pytest.raises(InputError, match="not a valid safetensors file"):
        results.model("arm")
    path.unlink()
    path.symlink_to(outside)
    with pytest.raises(InputError, match="symbolic link"):
        results.model("arm")


@pytest.mark.slow
@pytest.mark.parametrize("options", [{"jobs": 2}, {"real": True, "verify": True}], ids=["jobs", "real"])
def test_other_backends_save_models(tmp_path, options):
    problem = {"model": {"name": "mlp", "hidden": [8]}, "data": {"name": "digits"}, "batch_size": 8}
    settings = scenario(problem=problem, save_models="all", workers=2, repeats=2)
    results = gossim.run(settings, tmp_path / "other", **options)
    local = [next(results.model("arm", 1, worker).parameters()) for worker in range(2)]
    torch.testing.assert_close(next(results.model("arm", 1).parameters()), sum(local) / 2, rtol=0, atol=1e-14)
    if "jobs" in options:
        gossim.run(settings, tmp_path / "here")
        assert files(tmp_path / "other") == files(tmp_path / "here")


@pytest.mark.slow
def test_a_process_without_gossim_gets_the_same_loss(stored, tmp_path):
    results = stored[1]
    script = f"import sys, torch\nfrom torch import nn\n{inspect.getsource(Net)}" + textwrap.dedent(f"""
        from safetensors.torch import load_file
        model = Net().double().eval()
        model.load_state_dict(load_file(sys.argv[1]))
        x, y = torch.tensor({X[60:].tolist()}, dtype=torch.float64), torch.tensor({Y[60:].tolist()})
        assert "gossim" not in sys.modules
        print(nn.functional.cross_entropy(model(x), y).item())
    """)
    command = [sys.executable, "-c", script, results.model_path("gossip")]
    printed = subprocess.run(command, capture_output=True, text=True, check=True, cwd=tmp_path).stdout
    assert float(printed) == pytest.approx(last(results.probes, "gossip")["test_loss"].item(), rel=1e-12)


def started_from(path, **sections):
    return described(problem={"model": Net, "data": data, "batch_size": 8, "start_from": str(path)}, **sections)


def test_a_run_continues_from_a_saved_model_whatever_its_seed(stored):
    results = stored[1]
    continued = gossim.run(started_from(results.model_path("gossip"), seed=7))
    first = continued.probes[continued.probes["time_s"] == 0]["test_loss"]
    assert first.tolist() == pytest.approx([last(results.probes, "gossip")["test_loss"].item()] * 2, rel=1e-12)
    assert torch.equal(continued.model("gossip").last.weight, results.model("gossip").last.weight)


def test_a_run_does_not_delete_the_model_that_it_starts_from(tmp_path):
    path = gossim.run(described(), tmp_path, figures=False).model_path("gossip")
    with pytest.raises(InputError, match="would replace it"):
        gossim.run(started_from(path), tmp_path, force=True)
    assert path.is_file()


def test_results_do_not_return_the_model_of_a_run_that_replaced_them(tmp_path):
    first = gossim.run(scenario(save_models="mean"), tmp_path, figures=False)
    gossim.run(scenario(save_models="mean", optimizer={"learning_rate": 0.2}), tmp_path, force=True, figures=False)
    with pytest.raises(InputError, match="another run has replaced this one"):
        first.model("arm")


def test_a_changed_start_is_not_mistaken_for_the_stored_run(tmp_path):
    save_model(Net(), path := tmp_path / "start.safetensors")
    gossim.run(started_from(path), tmp_path / "run")
    save_model(Net(), path)
    with kept_in_earlier(tmp_path / "run", r"start\.safetensors has changed"):
        gossim.run(started_from(path), tmp_path / "run")


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"last.bias": None}, "lacks the model's tensor 'last.bias'"),
        ({"lost.bias": torch.zeros(3)}, "'lost.bias', which the model does not have"),
        ({"last.bias": torch.zeros(4)}, r"has the shape \(4,\)"),
        ({"last.bias": torch.full((3,), torch.nan)}, "not finite"),
        ({"second.weight": torch.zeros(6, 6)}, "the model ties them"),
    ],
)
def test_a_start_that_does_not_fit_the_model_is_rejected(tmp_path, changes, message):
    state = {name: value.clone() for name, value in (Net().state_dict() | changes).items() if value is not None}
    save_file(state, path := tmp_path / "start.safetensors")
    with pytest.raises(InputError, match=message):
        gossim.run(started_from(path))
