"""A message has the size of the network's parameters, for any model and data set."""

from __future__ import annotations

from pathlib import Path
from typing import Any, ClassVar, Literal

import numpy as np
import pytest

import gossim
from gossim import InputError
from gossim.problems import DataSpec, ProblemSettings
from gossim.problems.build import build
from gossim.problems.data import Dataset, task_of
from gossim.problems.models import Factory
from support.engine import bytes_of_a_message, gradients_of
from support.present import present
from support.problems import initial_network, samples_of
from support.registry import DATA, MODELS
from support.scenarios import CPU, scenario

MODEL_KEYS: dict[str, dict[str, Any]] = {"mlp": {"hidden": [7, 5]}, "vgg": {"width": 2}}
DATA_KEYS: list[dict[str, Any]] = [
    {"name": "digits"},
    {"name": "mnist5k"},
    {"name": "mnist5k", "channels": 3},
    {"name": "cifar10"},
    {"name": "cifar100"},
    {"name": "diabetes"},
    {"name": "autompg"},
    {"name": "heart_disease", "partition": "iid"},
    {"name": "fashion_mnist"},
    {"name": "fashion_mnist", "channels": 3},
    {"name": "npz", "file": "three.npz"},
    {"name": "csv", "file": "three.csv", "target": "kind", "task": "classification"},
    {"name": "text", "file": "a.txt", "context": 6},
    {"name": "python_source", "context": 6},
    {"name": "hundred"},
    {"name": "silent"},
    {"name": "libsvm", "file": "three.svm"},
]
CLASSES = {
    "hundred": 100,
    "silent": 100,
    "npz": 3,
    "csv": 3,
    "libsvm": 3,
    "diabetes": 1,
    "heart_disease": 2,
    "autompg": 1,
    "text": 256,
    "python_source": 256,
    "cifar100": 100,
}
OWN_KEYS = [{"name": "support.networks:told_shape"}]


def _hundred():
    random = np.random.default_rng(0)
    labels = np.arange(300) % 100
    return Dataset(
        random.random((300, 2, 4, 3)).astype(np.float32), labels, np.ones((100, 2, 4, 3), np.float32), labels[:100]
    )


class Hundred(DataSpec):
    """A hundred classes."""

    classes: ClassVar[int] = 100
    train_samples: ClassVar[int] = 300
    name: Literal["hundred"] = "hundred"

    @property
    def shape(self) -> tuple[int, ...]:
        return (2, 4, 3)

    def load(self):
        return _hundred()


class Silent(Hundred):
    """The same, which does not say its classes."""

    classes: ClassVar[int] = 0
    name: Literal["silent"] = "silent"


class Wrong(Hundred):
    classes: ClassVar[int] = 10
    name: Literal["wrong"] = "wrong"


@pytest.fixture(autouse=True)
def _files(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    random = np.random.default_rng(0)
    np.savez("three.npz", train_x=random.random((30, 4, 6)), train_y=np.arange(30) % 3)
    Path("a.txt").write_text("the quick brown fox " * 5)
    Path("three.svm").write_text("".join(f"{n % 3} 1:{n} 4:{n * n}\n" for n in range(30)))
    Path("three.csv").write_text("a,b,kind\n" + "".join(f"{n},{n * n},{n % 3}\n" for n in range(30)))


@pytest.fixture(autouse=True)
def _registered(monkeypatch: pytest.MonkeyPatch) -> None:
    for kind in (Hundred, Silent, Wrong):
        monkeypatch.setitem(DATA, kind.model_fields["name"].default, kind)


def test_every_data_set_is_covered() -> None:
    assert {keys["name"] for keys in DATA_KEYS} == DATA.keys() - {"wrong"}


@pytest.mark.parametrize("dtype", ["float32", "float64"])
@pytest.mark.parametrize("data", DATA_KEYS, ids=lambda keys: "-".join(map(str, keys.values())))
def test_message_sizes_are_right_for_every_model_and_data_set(data: dict[str, Any], dtype: str) -> None:
    models = [{"name": name, **MODEL_KEYS.get(name, {})} for name, kind in MODELS.items() if kind.needs_data]
    for model in [*models, *OWN_KEYS]:
        if task_of(DATA[data["name"]].model_validate(data)) not in MODELS.get(model["name"], Factory).tasks:
            continue
        arm = scenario(problem={"model": model, "data": data, "batch_size": 2}, dtype=dtype).arms["arm"]
        problem = present(arm.problem)
        spec = present(problem.data)
        if model["name"] in ("gosgd_cnn", "lenet") and spec.shape[1:] != (28, 28):
            continue
        if model["name"] == "vgg" and spec.shape[1:] != (32, 32):
            continue
        if len(spec.shape) < {"resnet": 3, "lstm": 2}.get(model["name"], 1):
            continue  # which is refused: test_networks
        classes = CLASSES.get(data["name"], 10)
        network = initial_network(problem.model, spec.shape, classes, 0)
        assert (
            bytes_of_a_message(arm)
            == sum(p.numel() for p in network.parameters()) * {"float32": 4, "float64": 8}[dtype]
        )


@pytest.mark.sample("hundred-{'name': 'logistic'}", "hundred-{'name': 'support.networks:told_shape'}")
@pytest.mark.parametrize("model", [{"name": "logistic"}, {"name": "mlp", "hidden": [6]}, *OWN_KEYS], ids=str)
@pytest.mark.parametrize("data", ["hundred", "silent"])
def test_a_hundred_classes_give_a_hundred_logits(model: dict[str, Any], data: str) -> None:
    run = scenario(
        problem={"model": model, "data": {"name": data}, "batch_size": 5},
        network={"latency_s": 0.0, "bandwidth_bytes_per_s": None},
    )
    arm = run.arms["arm"]
    problem: Any = gradients_of(arm, workers=4)
    x = problem.initial()
    logits = next(problem.predictions(x, (), problem.samples.chunks(problem.samples.test, 3))).outputs
    assert logits.shape == (3, 100)
    assert problem.losses(0 * x).train_loss == pytest.approx(np.log(100))
    last = gossim.run(run).probes.iloc[-1]
    assert last.messages_sent > 0
    assert last.bytes_sent == last.messages_sent * problem.dim * 8


def test_loaded_data_must_match_their_description() -> None:
    with pytest.raises(InputError, match="problem.data = wrong: declares classes = 10, but the loaded data has 100"):
        samples_of(Wrong())
    with pytest.raises(InputError, match="from 0 to 99, but with 10 classes they must be from 0 to 9"):
        Dataset(np.zeros((100, 1)), np.arange(100), np.zeros((1, 1)), np.zeros(1, np.int64), classes=10)


@pytest.mark.parametrize("data", ["digits", "mnist5k"])
@pytest.mark.parametrize("model", [{"name": "logistic"}, {"name": "mlp", "hidden": [7, 5]}, {"name": "gosgd_cnn"}])
def test_parameters_are_counted_without_building(model: dict[str, Any], data: str) -> None:
    settings = ProblemSettings.model_validate({"model": model, "data": {"name": data}, "batch_size": 2})
    if (model["name"], data) != ("gosgd_cnn", "digits"):
        assert settings.parameters() == build(settings, 2, 0, "float32", CPU).dim == settings.built_parameters()
    spec, loaded_set = DATA[data].model_validate({}), samples_of(DATA[data].model_validate({}))
    assert spec.shape == loaded_set.shape
    assert spec.train_samples == len(loaded_set.train_y)


def test_cnn_parameters_are_counted_on_cifar() -> None:
    settings = {"model": {"name": "gosgd_cnn"}, "data": {"name": "cifar10"}, "batch_size": 2}
    assert ProblemSettings.model_validate(settings).parameters() == 286_154
    base: Any = MODELS["mlp"].__base__
    assert all(MODELS[name].parameters is not base.parameters for name in MODELS)
