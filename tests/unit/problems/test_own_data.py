"""A user's data: arrays, tables, factories and idx files, and which of them are refused."""

from __future__ import annotations

import gzip
import hashlib
import itertools
import random
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import Any

import numpy as np
import pytest
import torch
from sklearn.model_selection import train_test_split
from torch.utils.data import TensorDataset

import gossim
from gossim import InputError
from gossim.problems.build import build
from gossim.problems.data import DataFactory, Dataset
from gossim.problems.data._precision import require_float32_precision
from gossim.problems.data.fashion_mnist import DEBIAN, read_idx
from gossim.problems.models._factory import Factory
from gossim.problems.partition import Classes, Shards
from support.engine import gradients_of
from support.present import present
from support.problems import samples_of
from support.registry import DATA
from support.runs import untrusted
from support.scenarios import CPU, scenario
from support.shown import listed_columns

RANDOM = np.random.default_rng(3)
X, Y = RANDOM.normal(size=(60, 5)), np.arange(60) % 3


def npz(file, **arrays):
    np.savez(file, **arrays)
    return DATA["npz"].model_validate({"name": "npz", "file": str(file)})


def table(file, text, **more):
    file.write_text(text)
    keys = {"name": "csv", "file": str(file), "target": "kind", "task": "classification", **more}
    return DATA["csv"].model_validate(keys)


def tensors(wide: bool = False) -> tuple[Any, Any]:
    x = torch.tensor(X, dtype=torch.float32)
    x = torch.cat([x, x], dim=1) if wide else x
    return TensorDataset(x[:40], torch.tensor(Y[:40])), (x[40:], torch.tensor(Y[40:]))


def drawn() -> tuple[Any, Any]:
    """From global generators that nobody has seeded."""
    x = torch.rand(40, 5) + torch.from_numpy(np.random.rand(40, 5)).float()  # noqa: NPY002
    return (x, torch.tensor(Y[:40])), (x[:10] * random.random(), torch.tensor(Y[:10]))


def not_a_pair() -> int:
    return 3


def of_dictionaries() -> tuple[Any, None]:
    return [{"x": X[number], "y": Y[number]} for number in range(60)], None


def test_arrays_are_loaded_unchanged(tmp_path: Path) -> None:
    data = samples_of(npz(tmp_path / "a.npz", train_x=X[:40], train_y=Y[:40], test_x=X[40:], test_y=Y[40:]))
    assert np.array_equal(data.train_x, X[:40])
    assert np.array_equal(data.test_y, Y[40:])
    assert (data.classes, data.shape) == (3, (5,))


def test_a_fifth_is_held_out_by_the_stated_rule(tmp_path: Path) -> None:
    data = samples_of(npz(tmp_path / "a.npz", train_x=X, train_y=Y))
    train_x, test_x, train_y, test_y = train_test_split(X, Y, test_size=0.2, random_state=0)
    for found, expected in zip(
        (data.train_x, data.test_x, data.train_y, data.test_y), (train_x, test_x, train_y, test_y), strict=True
    ):
        assert np.array_equal(found, expected)


def test_a_file_that_changed_is_read_again(tmp_path: Path) -> None:
    spec = npz(tmp_path / "a.npz", train_x=X, train_y=Y)
    assert samples_of(spec) is samples_of(spec)
    assert samples_of(spec).shape == (5,)
    npz(tmp_path / "a.npz", train_x=X[:, :4], train_y=Y)
    assert samples_of(spec).shape == (4,)


@pytest.mark.parametrize(
    ("arrays", "said"),
    [
        ({"train_x": X}, "has no array 'train_y'"),
        ({"train_x": X, "train_y": Y, "test_x": X}, "has no array 'test_y'"),
        ({"train_x": X, "train_y": Y[:9]}, "train_x has 60 samples, but train_y has 9"),
        ({"train_x": X[:, 0], "train_y": Y}, r"train_x is float64 of shape \(60,\)"),
        ({"train_x": X, "train_y": Y + 0.5}, r"train_y is float64 of shape \(60,\)"),
        ({"train_x": np.where(X[7, 2] == X, np.nan, X), "train_y": Y}, "sample 7 of train_x, counted from 0"),
        ({"train_x": X, "train_y": Y, "test_x": X[:, 1:], "test_y": Y}, r"test samples are float64 of shape \(4,\)"),
        ({"train_x": np.where(X[7, 2] == X, 4e38, X), "train_y": Y}, "sample 7 of train_x.* exceeds 3.4e\\+38"),
        ({"train_x": np.array([{}], dtype=object), "train_y": Y}, "cannot be read as an .npz file"),
    ],
)
def test_invalid_arrays_are_rejected(tmp_path: Path, arrays: dict[str, Any], said: str) -> None:
    with pytest.raises(InputError, match=said) as refusal:
        samples_of(npz(tmp_path / "bad.npz", **arrays))
    assert "bad.npz" in str(refusal.value)


def test_a_test_split_with_another_name_is_rejected(tmp_path: Path) -> None:
    with pytest.raises(
        InputError, match="the array 'x_test' has samples like those of train_x.*name the arrays test_x and"
    ):
        samples_of(npz(tmp_path / "a.npz", train_x=X[:40], train_y=Y[:40], x_test=X[40:], y_test=Y[40:]))


def test_arrays_that_no_arm_reads_cause_a_warning(tmp_path: Path) -> None:
    mean, users = X.mean(axis=0, keepdims=True), np.arange(60) % 4
    npz(tmp_path / "a.npz", train_x=X, train_y=Y, mean=mean, user=users, sample_weight=np.ones(60))
    data = {"name": "npz", "file": str(tmp_path / "a.npz")}
    by_user = {**data, "partition": {"name": "column", "column": "user"}}
    own = {"model": {"name": "logistic"}, "data": data, "batch_size": 4}
    push = {"algorithm": {"name": "sgd"}}
    arms = {"iid": push, "natural": {**push, "problem": {"data": by_user}}}
    (warning,) = scenario(problem=own, arms=arms).warnings
    assert warning == f"problem.data.file = {data['file']}: has arrays that are not used: 'mean', 'sample_weight'"


def test_missing_and_invalid_data_files_are_rejected(tmp_path: Path) -> None:
    (tmp_path / "text.npz").write_text("no arrays")
    for file, said in (
        ("text.npz", "is not an .npz file, or is damaged; for a table, use `name: csv`"),
        ("none.npz", "there is no such file"),
        (".", "not a regular file"),
    ):
        with pytest.raises(InputError, match=said):
            samples_of({"name": "npz", "file": str(tmp_path / file)})


def test_untrusted_data_is_not_opened(tmp_path: Path) -> None:
    spec = npz(tmp_path / "a.npz", train_x=X, train_y=Y)
    with untrusted():
        with pytest.raises(InputError, match="must be opened; if you trust it, use --import"):
            samples_of(spec)
        with pytest.raises(InputError, match="must be imported; if you trust it, use --import"):
            samples_of({"name": "test_own_data:tensors"})


def test_a_table_is_read_and_standardized(tmp_path: Path) -> None:
    rows = "".join(f"{a:.6f},{label},{b:.6f}\n" for (a, b), label in zip(X[:, :2] * 9 + 4, Y, strict=True))
    plain = samples_of(table(tmp_path / "t.csv", "a,kind,b\n" + rows))
    scaled = samples_of(table(tmp_path / "t.csv", "a,kind,b\n" + rows, standardize=True))
    train_x, test_x, train_y, _ = train_test_split(np.round(X[:, :2] * 9 + 4, 6), Y, test_size=0.2, random_state=0)
    assert np.array_equal(plain.train_x, train_x)
    assert np.array_equal(plain.train_y, train_y)
    mean, deviation = train_x.mean(axis=0), train_x.std(axis=0)
    assert scaled.train_x == pytest.approx((train_x - mean) / deviation)
    assert scaled.test_x == pytest.approx((test_x - mean) / deviation)


@pytest.mark.parametrize("rows", ["1,0\n1,1\n1,0\n", "0.1,0\n0.1,1\n" * 50, "0.3,0\n0.30000000000000004,1\n" * 9])
def test_a_constant_column_is_standardized_to_zero(tmp_path: Path, rows: str) -> None:
    data = samples_of(table(tmp_path / "t.csv", "a,kind\n" + rows, standardize=True))
    assert np.concatenate([data.train_x, data.test_x]) == pytest.approx(0, abs=1e-15)


def test_columns_may_be_numbered_as_by_pandas(tmp_path: Path) -> None:
    text = "0,1,2\n" + "".join(f"{a:.3f},{b:.3f},{label}\n" for (a, b), label in zip(X[:, :2], Y, strict=True))
    data = samples_of(table(tmp_path / "t.csv", text, target="2"))
    assert (len(data.train_y) + len(data.test_y), data.shape) == (60, (2,))


@pytest.mark.parametrize(
    "saved",
    [
        lambda text: text.replace("\n", "\r\n").encode("utf-8-sig"),
        lambda text: text.replace(",", ";").encode(),
        lambda text: text.replace(",", "\t").encode("utf-16"),
        lambda text: text.replace("\n", ",\n").encode(),
        lambda text: (text + "  \n,,\n,,\n").encode(),
    ],
    ids=["windows", "semicolons", "utf-16 with tabs", "a comma after each line", "empty rows at the end"],
)
def test_a_table_is_the_same_however_a_spreadsheet_saves_it(tmp_path: Path, saved: Callable[[str], bytes]) -> None:
    text = "höhe,kind,b\n" + "".join(f"{a:.3f},{label},{b:.3f}\n" for (a, b), label in zip(X[:, :2], Y, strict=True))
    plain = samples_of(table(tmp_path / "plain.csv", text))
    spec = table(tmp_path / "saved.csv", "")
    (tmp_path / "saved.csv").write_bytes(saved(text))
    found = samples_of(spec)
    assert np.array_equal(found.train_x, plain.train_x)
    assert np.array_equal(found.test_y, plain.test_y)


def test_a_text_in_utf_16_is_rejected(tmp_path: Path) -> None:
    (tmp_path / "a.txt").write_text("Of its bytes every second one is 0. " * 9, encoding="utf-16")
    with pytest.raises(InputError, match="is in UTF-16"):
        samples_of(DATA["text"].model_validate({"file": str(tmp_path / "a.txt"), "context": 4}))


@pytest.mark.parametrize(
    ("text", "more", "said"),
    [
        ("a,kind\n1,0\nx,1\n", {}, "line 3, column 'a': 'x' is not a number; encode strings and categories as numbers"),
        ("a,kind\n1,0\n,1\n", {}, "line 3, column 'a': a value is missing"),
        ("a,kind\n1,0\nNaN,1\n", {}, "line 3, column 'a': a value is missing"),
        ("a,kind\n1_0,0\n2,1\n", {}, "line 2, column 'a': '1_0' is not a number"),
        (",a,kind\n0,1,0\n0,2,1\n", {}, "column 1 has no name.*index=False"),
        ("id,kind\n1,0\n2,1\n", {}, "no column besides 'kind' and the row index in column 'id'"),
        ("a,kind\n1,0\ninf,1\n", {}, "line 3, column 'a': 'inf' is not finite"),
        ("a,kind\n1,0\n2\n", {}, "line 3, column 'kind': a value is missing"),
        ("a,kind\n1,0\n2,0.5\n", {}, "line 3, column 'kind': 0.5 is not a class label"),
        ("a,kinds\n1,0\n2,1\n", {}, "has no column 'kind'.*kinds"),
        ("a,a,kind\n1,1,0\n", {}, "two columns 'a'"),
        ("kind\n1\n", {}, "no column besides 'kind'"),
        ("a,kind\n", {}, "no rows under its header"),
        ("0.5,1\n" * 6, {"target": "1"}, r"line 1: has only numbers \(0.5, 1\), but must be a header"),
        ("0,1\n" * 6, {"target": "1"}, "line 1: has only numbers"),
        ("a,kind\n" + "1e-200,0\n2e-200,1\n" * 9, {"standardize": True}, "'a' is too small to be standardized"),
    ],
)
def test_invalid_tables_are_rejected(tmp_path: Path, text: str, more: dict[str, Any], said: str) -> None:
    with pytest.raises(InputError, match=said) as refusal:
        samples_of(table(tmp_path / "t.csv", text, **more))
    assert "t.csv" in str(refusal.value)


def test_a_factory_gives_a_torch_dataset_or_arrays() -> None:
    data = samples_of({"name": f"{__name__}:tensors"})
    assert data.train_x == pytest.approx(X[:40].astype(np.float32))
    assert np.array_equal(data.test_y, Y[40:])
    wide = samples_of({"name": f"{__name__}:tensors", "wide": True})
    assert wide.shape == (10,)
    with pytest.raises(InputError, match=r"returned a int, not \(train, test\)"):
        samples_of({"name": f"{__name__}:not_a_pair"})
    with pytest.raises(InputError, match="neither 'labels' nor 'label'"):
        samples_of({"name": f"{__name__}:of_dictionaries"})
    with pytest.raises(InputError, match="cannot be called"):
        samples_of({"name": f"{__name__}:tensors", "deep": True})


def made(kind: str) -> tuple[Any, Any]:
    """A training part, and a test part of two samples."""
    x = torch.tensor(X)
    masked = np.ma.masked_less(X, -1.0)
    two = [(X[0], 0), (X[1], 1)]
    return {
        "two samples": ((X, Y), two),
        "two columns": ((X, Y), list(zip(*two, strict=True))),
        "lists": ((X.tolist(), Y.tolist()), (X[:2].tolist(), [0, 1])),
        "unmasked": ((np.ma.masked_less(X, -99.0), Y), two),
        "masked": ((masked, Y), None),
        "masked rows": ((list(masked), Y), None),
        "masked samples": (list(zip(masked, Y, strict=True)), None),
        "masked labels": ((X, np.ma.masked_equal(Y, 2)), None),
        "sparse": ((x.to_sparse(), Y), None),
        "bfloat16": ((x.bfloat16(), Y), None),
        "either": ((X, Y), [(X[0], X[1]), (X[2], X[3])]),
        "ragged": (([[1.0], [1.0, 2.0], [3.0]], [0, 1, 0]), None),
    }[kind]


@pytest.mark.parametrize("kind", ["two samples", "two columns", "lists", "unmasked"])
def test_two_samples_may_be_given_as_lists(kind: str) -> None:
    data = samples_of({"name": f"{__name__}:made", "kind": kind})
    assert np.array_equal(data.train_x, X)
    assert np.array_equal(data.test_x, X[:2])
    assert np.array_equal(data.test_y, Y[:2])


@pytest.mark.parametrize(
    ("kind", "said"),
    [
        *((f"masked{what}", "some values are masked") for what in ("", " rows", " samples", " labels")),
        ("sparse", "cannot be converted to arrays: TypeError: .*[Ss]parse"),
        ("bfloat16", "cannot be converted to arrays: TypeError"),
        ("either", "they could also be two samples"),
        ("ragged", "cannot be converted to arrays: ValueError"),
    ],
)
def test_invalid_factory_splits_are_rejected(kind: str, said: str) -> None:
    with pytest.raises(InputError, match=said):
        samples_of({"name": f"{__name__}:made", "kind": kind})


def popping(widths: list[int]) -> tuple[Any, None]:
    return (X[:, : widths.pop()], Y), None


def popped(widths: list[int]) -> torch.nn.Module:
    return torch.nn.Linear(5, widths.pop())


def test_a_factory_may_mutate_its_arguments() -> None:
    spec = DataFactory.model_validate({"name": f"{__name__}:popping", "widths": [2, 3]})
    assert [spec.load().shape for _ in range(2)] == [(3,), (3,)]
    model = Factory.model_validate({"name": f"{__name__}:popped", "widths": [2, 3]})
    assert [model.network((5,), 3).out_features for _ in range(2)] == [3, 3]
    assert (spec.model_dump()["widths"], model.model_dump()["widths"]) == ([2, 3], [2, 3])


def test_a_factory_draws_the_same_numbers_in_every_process() -> None:
    spec, state = DataFactory.model_validate({"name": f"{__name__}:drawn"}), torch.get_rng_state()
    first = spec.load()
    for draw in (torch.rand, np.random.rand):
        draw(3)
    random.random()
    again = spec.load()
    assert np.array_equal(first.train_x, again.train_x)
    assert np.array_equal(first.test_x, again.test_x)
    torch.set_rng_state(state)


@pytest.mark.parametrize("what", ["input", "target"])
def test_numbers_that_float32_does_not_distinguish_are_rejected(tmp_path: Path, what: str) -> None:
    """Unix times a second apart: in float32 all of them are 1,700,000,000."""
    times, other = 1.7e9 + np.arange(60.0)[:, None], X[:, :1]
    x, y = (times, other) if what == "input" else (other, times)
    npz(tmp_path / "a.npz", train_x=x, train_y=y)
    data = {"name": "npz", "file": str(tmp_path / "a.npz"), "task": "regression"}
    own = {"model": {"name": "linear"}, "data": data, "batch_size": 4}
    settings = present(scenario(problem=own).arms["arm"].problem)
    with pytest.raises(InputError, match=f"{what} 0 of each sample.*only multiples of 128; .* dtype: float64"):
        build(settings, 2, 0, "float32", CPU)
    assert build(settings, 2, 0, "float64", CPU).dim == 2


def test_numbers_that_differ_only_by_rounding_are_accepted_in_float32() -> None:
    alike = np.where(np.arange(60) % 2, 0.3, 0.1 + 0.2)[:, None]
    x = np.concatenate([X, np.full((60, 1), 0.1), alike, 2.0**24 + 2 * np.arange(60)[:, None]], axis=1)
    require_float32_precision("here", Dataset(x, Y, x, Y))


def test_integer_pixels_are_rejected_with_a_hint(tmp_path: Path) -> None:
    npz(tmp_path / "a.npz", train_x=(99 * abs(X)).astype(np.uint8), train_y=Y)
    own = {"model": {"name": "logistic"}, "data": {"name": "npz", "file": str(tmp_path / "a.npz")}, "batch_size": 4}
    with pytest.raises(InputError, match="store pixels and measurements as float32"):
        gradients_of(scenario(problem=own).arms["arm"], workers=2)


@pytest.mark.parametrize("model", [{"name": "logistic"}, {"name": "mlp", "hidden": [4]}], ids=str)
def test_training_on_arrays_matches_torch(tmp_path: Path, model: dict[str, Any]) -> None:
    npz(tmp_path / "a.npz", train_x=X[:40], train_y=Y[:40], test_x=X[40:], test_y=Y[40:])
    own = {"model": model, "data": {"name": "npz", "file": str(tmp_path / "a.npz")}, "batch_size": 4}
    arm = scenario(problem=own, dtype="float64").arms["arm"]
    problem: Any = gradients_of(arm, workers=2)
    network, _ = problem.fresh()
    inputs, labels, _ = problem.batch([1], [7])
    chosen, _ = problem.minibatches.indices([1], [7])
    assert np.array_equal(inputs[0].numpy(), X[:40][chosen[0]])
    assert np.array_equal(labels[0].numpy(), Y[:40][chosen[0]])
    torch.nn.functional.cross_entropy(network(inputs[0]), labels[0]).backward()
    expected = torch.cat([p.grad.flatten() for p in network.parameters()])
    x = problem.initial()
    assert torch.allclose(problem.gradient(x, 1, 7), expected, rtol=1e-12, atol=1e-14)
    assert torch.allclose(problem.gradients(x[None], [1], [7])[0], expected, rtol=1e-12, atol=1e-14)


def test_a_run_on_arrays_is_recorded_and_opened_without_them(tmp_path: Path) -> None:
    npz(tmp_path / "a.npz", train_x=X, train_y=Y)
    own = {"model": {"name": "logistic"}, "data": {"name": "npz", "file": str(tmp_path / "a.npz")}, "batch_size": 4}
    run = scenario(problem=own, network={"latency_s": 0.0, "bandwidth_bytes_per_s": None})
    results = gossim.run(run, out=tmp_path / "run")
    last = results.probes.iloc[-1]
    assert last.bytes_sent == last.messages_sent * (5 + 1) * 3 * 8
    assert last.train_loss < results.probes.iloc[0].train_loss
    (tmp_path / "a.npz").unlink()
    assert gossim.Results.open(tmp_path / "run").probes.equals(results.probes)


def idx(path: Path, array: np.ndarray) -> None:
    header = bytes([0, 0, 8, array.ndim]) + np.array(array.shape, ">u4").tobytes()
    with (gzip.open if path.suffix == ".gz" else open)(path, "wb") as file:
        file.write(header + array.astype(np.uint8).tobytes())


@pytest.mark.parametrize("name", ["images-idx3-ubyte", "images-idx3-ubyte.gz"])
def test_idx_files_are_read(tmp_path: Path, name: str) -> None:
    images = RANDOM.integers(256, size=(3, 2, 4))
    idx(tmp_path / name, images)
    assert np.array_equal(read_idx(tmp_path / name), images)


@pytest.mark.parametrize(
    ("content", "said"),
    [
        (b"", "not an idx file"),
        (b"\0\0\x0d\x01\0\0\0\x01abcd", "not an idx file"),
        (b"\0\0\x08\x01\0\0\0\x02a", "does not match the shape"),
    ],
)
def test_files_that_are_not_idx_are_rejected(tmp_path: Path, content: bytes, said: str) -> None:
    (tmp_path / "x").write_bytes(content)
    with pytest.raises(InputError, match=said):
        read_idx(tmp_path / "x")


def test_a_directory_without_fashion_mnist_is_rejected(tmp_path: Path) -> None:
    spec = DATA["fashion_mnist"].model_validate({"name": "fashion_mnist", "directory": str(tmp_path)})
    with pytest.raises(InputError, match="does not hold train-images-idx3-ubyte"):
        samples_of(spec)
    for name, array in zip(spec.FILES, (np.zeros((2, 28, 28)), np.zeros(2)) * 2, strict=True):
        idx(tmp_path / name, array)
    with pytest.raises(InputError, match="2 and 2 images, but the data set has 60,000"):
        samples_of(spec)


@contextmanager
def served(folder: Path) -> Iterator[str]:
    """The address at which the files of a folder can be fetched."""
    handler = partial(SimpleHTTPRequestHandler, directory=str(folder))
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        thread = Thread(target=server.serve_forever, daemon=True)
        thread.start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
            thread.join()


def test_fashion_mnist_is_fetched_once_and_checked(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    spec: Any = DATA["fashion_mnist"].model_validate({"name": "fashion_mnist"})
    there = tmp_path / "there"
    there.mkdir()
    digests = {}
    arrays = np.zeros((3, 28, 28)), np.zeros(3), np.ones((2, 28, 28)), np.ones(2)
    for name, array in zip(spec.FILES, arrays, strict=True):
        idx(there / f"{name}.gz", array)
        digests[name] = hashlib.md5((there / f"{name}.gz").read_bytes()).hexdigest()
    monkeypatch.setattr("gossim.problems.data.fashion_mnist.DEBIAN", tmp_path / "none")
    monkeypatch.setenv("NO_PROXY", "127.0.0.1")
    monkeypatch.setattr("pooch.os_cache", lambda _: tmp_path / "cache")
    with served(there) as url:
        monkeypatch.setattr(type(spec), "URL", url)
        with pytest.raises(InputError, match=r"train-images.*could not be downloaded \(ValueError\)"):
            spec.load()  # it is not what was published
        assert not list((tmp_path / "cache").rglob("*.gz"))
        monkeypatch.setattr(type(spec), "FILES", digests)
        with pytest.raises(InputError, match="3 and 2 images, but the data set has 60,000"):
            spec.load()
    with pytest.raises(InputError, match="3 and 2 images"):
        spec.load()  # from the cache
    (tmp_path / "cache" / "fashion-mnist" / "t10k-labels-idx1-ubyte.gz").unlink()
    with pytest.raises(InputError, match=r"t10k-labels-idx1-ubyte.gz could not be downloaded .*problem.data.directory"):
        spec.load()


@pytest.mark.system
@pytest.mark.skipif(not DEBIAN.is_dir(), reason="Debian's dataset-fashion-mnist is not installed")
def test_fashion_mnist_of_debian_is_the_published_set() -> None:
    """As published: 6,000 images of each class to train on and 1,000 to test, mean pixel 0.2860."""
    data = DATA["fashion_mnist"].model_validate({}).load()
    assert data.train_x.shape == (60_000, 1, 28, 28)
    assert np.array_equal(np.bincount(data.train_y), [6000] * 10)
    assert np.array_equal(np.bincount(data.test_y), [1000] * 10)
    assert float(data.train_x.mean(dtype=np.float64)) == pytest.approx(0.2860, abs=5e-5)


def test_shards_are_those_of_federated_averaging() -> None:
    """Sorted by label, 12 shards of 50: each of six workers has two, and so two labels or one; all disjoint."""
    labels = RANDOM.permutation(np.repeat(np.arange(4), 150))
    assigned = Shards(per_worker=2).assign(labels, 6, seed=1)
    assert np.array_equal(np.sort(np.concatenate(assigned)), np.arange(600))
    assert [len(own) for own in assigned] == [100] * 6
    assert all(len(np.unique(labels[own])) <= 2 for own in assigned)
    shards = np.sort(np.argsort(labels, kind="stable").reshape(12, 50))
    for own in assigned:
        pairs = itertools.combinations(range(12), 2)
        assert any(np.array_equal(own, np.sort(np.concatenate(shards[list(pair)]))) for pair in pairs)
    assert any(
        not np.array_equal(a, b) for a, b in zip(assigned, Shards(per_worker=2).assign(labels, 6, 2), strict=True)
    )


def test_each_worker_has_the_stated_number_of_classes() -> None:
    labels = RANDOM.permutation(np.repeat(np.arange(5), 40))
    assigned = Classes(per_worker=2).assign(labels, 5, seed=1)
    assert np.array_equal(np.sort(np.concatenate(assigned)), np.arange(200))
    assert [len(np.unique(labels[own])) for own in assigned] == [2] * 5
    assert [len(own) for own in assigned] == [40] * 5


@pytest.mark.parametrize(
    ("partition", "said"),
    [
        (Shards(per_worker=11), "2 workers need 22 shards, but there are 20 samples"),
        (Classes(per_worker=5), "the training set has 4 classes"),
        (Classes(per_worker=1), "2 workers would have 2 of 4 classes"),
    ],
)
def test_impossible_shard_and_class_partitions_are_rejected(partition: Any, said: str) -> None:
    with pytest.raises(InputError, match=said):
        partition.assign(np.arange(20) % 4, 2, 0)


def test_a_data_factory_is_called_once_per_run(monkeypatch: pytest.MonkeyPatch) -> None:
    called: list[int] = []

    def data() -> Any:
        called.append(len(called) % 2)
        return 2 * [(np.eye(4), np.array([0, 1, 0, called[-1]]))]

    monkeypatch.setattr(sys.modules[__name__], "by_turns", data, raising=False)
    section = {"name": f"{__name__}:by_turns"}
    described = scenario(problem={"model": {"name": "logistic"}, "data": section, "batch_size": 2}, repeats=2)
    called.clear()
    first, second = (gossim.run(described) for _ in range(2))
    assert called == [0, 1]
    assert not first.probes["train_loss"].equals(second.probes["train_loss"])


def test_cifar100_is_read_by_its_fine_labels(tmp_path: Path) -> None:
    """Records are a coarse label, a fine one, and the pixels: red, green, blue, row by row."""
    random = np.random.default_rng(0)
    written = {}
    for name, count in (("train.bin", 200), ("test.bin", 100)):
        records = random.integers(0, 256, (count, 2 + 3072), dtype=np.uint8)
        records[:, 0], records[:, 1] = np.arange(count) % 20, np.arange(count) % 100
        records.tofile(tmp_path / name)
        written[name] = records
    data = samples_of({"name": "cifar100", "directory": str(tmp_path)})
    assert (data.classes, data.shape) == (100, (3, 32, 32))
    assert np.array_equal(data.train_y, np.arange(200) % 100)
    train, test = (written[name][:, 2:].reshape(-1, 3, 32, 32) / 255 for name in ("train.bin", "test.bin"))
    mean, deviation = (statistic(train, axis=(0, 2, 3), keepdims=True) for statistic in (np.mean, np.std))
    np.testing.assert_allclose(data.test_x, (test - mean) / deviation, rtol=0, atol=1e-4)
    with pytest.raises(InputError, match="does not hold CIFAR-100's train.bin and test.bin; unpack https"):
        samples_of({"name": "cifar100", "directory": str(tmp_path / "none")})


def test_the_list_of_data_says_task_outputs_and_shape() -> None:
    names, *_, tasks = listed_columns("data")
    shown = dict(zip(names, tasks, strict=True))
    assert shown["digits"] == "classification\n10 classes\n(1, 8, 8)\n1,437 samples"
    assert shown["autompg"] == "regression\n1 output\n(7,)\n313 samples"
    assert shown["text"].startswith("tokens\n256 classes\n(context,)")
    assert shown["npz"] == "classification or regression or tokens\ngiven by the file"
