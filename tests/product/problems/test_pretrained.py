"""A pretrained model is scored as its user would score it, in about the time and the memory of their own script."""

import copy
import sys

import pytest
import torch
from safetensors.torch import save_file
from torch import nn
from torch.nn.functional import cross_entropy
from torch.utils.data import TensorDataset

import gossim
from support.commands import ENVIRONMENT, ROOT
from support.processes import ran

pytestmark = pytest.mark.usefixtures("plain_datasets", "sparse_distances")

RANDOM = torch.Generator().manual_seed(0)


def samples(count, shift):
    x = torch.randn(count, 3, generator=RANDOM) + shift
    return TensorDataset(x, (x[:, 0] > shift).long())


TRAIN = [samples(24, shift) for shift in (-2, 3)]
TEST = [samples(15, shift) for shift in (-2, 3)]


def untrained():
    torch.manual_seed(0)
    return nn.Sequential(nn.Linear(3, 5), nn.BatchNorm1d(5), nn.ReLU(), nn.Linear(5, 2))


def pretrained():
    model = untrained()
    torch.optim.swa_utils.update_bn([samples(50, shift=7).tensors[0]], model)
    return model


def run(model, arms=("allreduce",), rate=0.1, **problem):
    scenario = {
        "workers": 2,
        "until": {"steps": 4},
        "probe": {"every_s": 2},
        "problem": {"model": model, "data": (TRAIN, TEST), "batch_size": 8, **problem},
        "optimizer": {"learning_rate": rate},
        "save_models": "all",
        "arms": arms if isinstance(arms, dict) else list(arms),
    }
    return gossim.run(scenario, quiet=True, jobs=1, figures=False)


@torch.no_grad()
def site_losses(model):
    model = copy.deepcopy(model).eval()
    return [cross_entropy(model(x), y).item() for x, y in (each.tensors for each in TEST)]


@pytest.mark.parametrize("is_in_file", [False, True])
def test_the_first_probe_has_the_statistics_that_the_model_came_with(is_in_file, tmp_path):
    model = pretrained()
    save_file(model.state_dict(), tmp_path / "model.safetensors")
    results = run(untrained(), start_from=str(tmp_path / "model.safetensors")) if is_in_file else run(model)

    first = results.sites.head(2)
    assert first["test_loss"].tolist() == pytest.approx(site_losses(model), rel=1e-5)
    assert first["own_test_loss"].tolist() == pytest.approx(site_losses(model), rel=1e-5)
    assert results.probes["test_loss"].iloc[0] == pytest.approx(sum(site_losses(model)) / 2, rel=1e-5)


def test_a_frozen_trunk_in_eval_mode_keeps_its_statistics():
    model = pretrained().eval()
    model[:3].requires_grad_(False)
    results = run(model)
    trained = results.model("allreduce")
    torch.testing.assert_close(trained[1].running_mean, model[1].running_mean)
    assert results.sites["test_loss"].tail(2).tolist() == pytest.approx(site_losses(trained), rel=1e-5)


def test_equal_parameters_on_equal_data_have_equal_scores_in_every_arm():
    server = {"name": "local_sgd", "period": 2, "clients_per_round": 2}
    results = run(untrained(), {"alone": "sgd", "ddp": "allreduce", "ring": "dpsgd", "server": server}, rate=1e-6)

    expected = []
    for site, data in enumerate(TRAIN):
        model = untrained()
        torch.optim.swa_utils.update_bn([data.tensors[0]], model)
        expected.append(site_losses(model)[site])
    assert results.sites.query("time_s > 0")["own_test_loss"].tolist() == pytest.approx(4 * expected, rel=1e-4)
    assert "An own model has the BatchNorm statistics of its worker's data" in " ".join(str(results).split())


class Detached(nn.Module):
    """The input of its BatchNorm layer depends on a trained parameter, although autograd does not see that."""

    def __init__(self):
        super().__init__()
        self.head = nn.Linear(3, 2)
        self.norm = nn.BatchNorm1d(2, affine=False)

    def forward(self, x):
        logits = self.head(x)
        return logits + self.norm(logits.detach())


def test_statistics_behind_a_detach_follow_the_parameters():
    trained = run(Detached()).model("allreduce")
    inputs = torch.cat([each.tensors[0] for each in TRAIN])
    torch.testing.assert_close(trained.norm.running_mean, trained.head(inputs).mean(0).detach())


SCRIPT = """
import time

import torch
from torch import nn

import gossim

FEATURES = {}


def keep(layer, inputs, output):
    FEATURES["teacher"] = output


class Student(nn.Module):
    def __init__(self):
        super().__init__()
        self.teacher = nn.Conv2d(3, 2, 3).requires_grad_(False)
        self.teacher.register_forward_hook(keep)
        self.own = nn.Conv2d(3, 2, 3)

    def forward(self, x):
        self.teacher(x)
        time.sleep(0.005)  # another thread would overwrite the features
        return (self.own(x) + FEATURES["teacher"]).mean(dim=(2, 3))


torch.manual_seed(0)
torch.set_num_threads(2)
y = torch.randint(2, (8,))
x = torch.randn(8, 3, 8, 8) + y.view(-1, 1, 1, 1)
model = Student()
shares = [torch.utils.data.TensorDataset(x[half], y[half]) for half in (slice(4), slice(4, 8))]
problem = {"model": model, "data": (shares, (x, y)), "batch_size": "all"}
scenario = {"workers": 2, "until": {"steps": 8}, "problem": problem, "optimizer": {"learning_rate": 0.5}}
results = gossim.run(scenario | {"arms": ["allreduce"]}, quiet=True, jobs=1)

optimizer = torch.optim.SGD(model.own.parameters(), 0.5)
for _ in range(8):
    optimizer.zero_grad()
    nn.functional.cross_entropy(model(x), y).backward()
    optimizer.step()
print(results.probes["test_loss"].iloc[-1], nn.functional.cross_entropy(model(x), y).item())
"""


@pytest.mark.system
def test_a_hook_of_a_script_may_pass_features_through_a_global(tmp_path):
    (tmp_path / "script.py").write_text(SCRIPT, "utf-8")
    done = ran([sys.executable, "script.py"], tmp_path, {**ENVIRONMENT, "PYTHONPATH": str(ROOT)})
    assert done.returncode == 0, done.stderr
    simulated, plain = map(float, done.stdout.split())
    assert simulated == pytest.approx(plain, rel=1e-4)


def costly(**sections):
    """Return a scenario whose model has few trainable parameters, and whose data are few."""
    model = nn.Sequential(nn.Linear(3, 20_000).requires_grad_(False), nn.AdaptiveAvgPool1d(2), nn.Linear(2, 2))
    problem = {"model": model, "data": (samples(400, 0), samples(100, 0)), "batch_size": 2}
    scenario = {"workers": 10, "until": {"steps": 40}, "problem": problem, "optimizer": {"learning_rate": 0.1}}
    return gossim.load(scenario | {"arms": ["allreduce"]} | sections)


def test_a_costly_model_gets_five_probes_unless_there_is_a_target():
    sparse = costly()
    assert sparse.probe.every_s == 8
    assert any(warning.startswith("probe.every_s = 8") for warning in sparse.warnings)
    assert costly(target={"test_loss": 0.1}).probe.every_s == 1
    assert costly(probe={"every_s": 2}).problem.evaluate.train_samples is None


def test_the_probes_spread_over_the_whole_run_of_sampled_clients():
    scenario = costly(arms=[{"name": "local_sgd", "period": 4, "clients_per_round": 2}])
    assert gossim.run(scenario, gradients=False, quiet=True).probes["time_s"].tolist() == [0, 40, 80, 120, 160, 200]


@pytest.mark.system
def test_the_settings_and_modules_that_a_hook_of_a_script_names_are_copied(tmp_path):
    script = """
import torch
from torch import nn

import gossim

torch.manual_seed(0)
x = torch.randn(8, 4)
y = (x[:, 0] > 0).long()
adapters = {"one": nn.Linear(4, 2)}
scale = 2.0


def adapt(layer, inputs, output):
    return output + scale * adapters["one"](inputs[0])


model = nn.Sequential(nn.Linear(4, 2))
model[0].adapters = nn.ModuleDict(adapters)
model[0].register_forward_hook(adapt)
problem = {"model": model, "data": ((x, y), (x, y)), "batch_size": "all"}
sections = {"workers": 1, "until": {"steps": 8}, "problem": problem, "optimizer": {"learning_rate": 0.5}}
scenario = gossim.load(sections | {"arms": ["sgd"]})

optimizer = torch.optim.SGD(model.parameters(), 0.5)
for _ in range(8):
    optimizer.zero_grad()
    nn.functional.cross_entropy(model(x), y).backward()
    optimizer.step()
expected = nn.functional.cross_entropy(model(x), y).item()

scale = 0.0
assert abs(gossim.run(scenario, quiet=True, jobs=1).probes["test_loss"].iloc[-1] - expected) < 1e-6
"""
    (tmp_path / "script.py").write_text(script, "utf-8")
    done = ran([sys.executable, "script.py"], tmp_path, {**ENVIRONMENT, "PYTHONPATH": str(ROOT)})
    assert done.returncode == 0, done.stderr
