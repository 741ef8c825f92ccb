"""Random, large and augmented data train as in a plain PyTorch loop, however a run is executed."""

import tracemalloc

import numpy as np
import pytest
import torch
from torch.nn.utils import parameters_to_vector

import gossim
from gossim import InputError, RunError
from gossim.testing import trajectory
from support import datasets
from support.datasets import cifar_files, data_parallel_loop, loss_of, seeded_reads, token_file, transformed
from support.engine import by_the_reference, gradients_of
from support.interrupted import NEVER, Stopped, table_bytes
from support.problems import samples_of
from support.scenarios import scenario

STEPS, WORKERS = 6, 3
REDRAWN = {"name": "disjoint", "redraw": True}
LOGISTIC, FEW = {"name": "logistic"}, {"train_samples": 4, "test_samples": 4}


def random_dataset(_):
    data = {"name": "support.datasets:augmented", "partition": REDRAWN}
    return {"model": LOGISTIC, "data": data}, seeded_reads(datasets.augmented()[0])


def dictionaries(_):
    problem = {"model": {"name": "support.datasets:Masked"}, "data": {"name": "support.datasets:encoded"}}
    return problem, seeded_reads(datasets.Encoded(20))


def sliding_windows(folder):
    path = token_file(folder / "train.bin", 10**6)
    data = {"name": "support.datasets:windows", "path": path, "partition": "disjoint"}
    problem = {"model": {"name": "support.datasets:bigram"}, "data": data, "sampling": "shuffled", "evaluate": FEW}
    return problem, seeded_reads(datasets.windows(path)[0])


def mapped_text(folder):
    text = np.random.default_rng(0).integers(128, size=5 * 10**6, dtype=np.uint8)
    text.tofile(folder / "text.txt")
    data = {"name": "text", "file": str(folder / "text.txt"), "context": 8, "partition": REDRAWN, "validation": 5}
    problem = {"model": {"name": "support.datasets:bigram", "vocabulary": 256}, "data": data, "evaluate": FEW}
    return problem, lambda index, _: [torch.from_numpy(text[8 * index + at :][:8]).long() for at in (0, 1)]


def rolled_digits(_):
    digits, augment = samples_of({"name": "digits"}), {"shift": 2, "padding": 1, "crop": 7, "flip": True}
    problem = {"model": {"name": "mlp", "hidden": [5]}, "data": {"name": "digits", "augment": augment}}
    return problem, lambda i, key: (transformed(torch.tensor(digits.train_x[i]), key, **augment), digits.train_y[i])


def cifar_recipe(folder):
    """torchvision's RandomCrop(32, padding=4), RandomHorizontalFlip and Normalize, in this order."""
    directory, images, labels = cifar_files(folder)
    statistics = {"mean": [0.4914, 0.4822, 0.4465], "std": [0.2023, 0.1994, 0.201]}
    mean, std = (torch.tensor(numbers).view(3, 1, 1) for numbers in statistics.values())
    data = {"name": "cifar10", "directory": directory, "augment": {"padding": 4, "flip": True}}
    problem = {"model": LOGISTIC, "data": data | {"standardize": statistics, "partition": "disjoint"}}
    return problem, lambda i, key: ((transformed(images[i], key, padding=4, flip=True) - mean) / std, labels[i])


CASES = [random_dataset, dictionaries, sliding_windows, mapped_text, rolled_digits, cifar_recipe]
each_case = pytest.mark.parametrize("case", CASES, ids=lambda case: case.__name__)


def described(problem, **more):
    sections = {"workers": WORKERS, "until": {"gradient_steps": WORKERS * STEPS}, "probe": {"every_s": 0.3}}
    return scenario(problem={"batch_size": 4} | problem, algorithm={"name": "allreduce"}, **sections | more)


@pytest.mark.sample("random_dataset", "cifar_recipe")
@each_case
def test_both_executors_match_a_plain_loop(case, tmp_path):
    problem, read = case(tmp_path)
    arm = described(problem).arms["arm"]
    expected = parameters_to_vector(data_parallel_loop(arm, read, STEPS).parameters()).detach()
    for run in (trajectory, by_the_reference):
        rows = run(arm)[2]
        torch.testing.assert_close(rows[-1][0], expected, rtol=1e-11, atol=1e-13)
        assert not torch.allclose(rows[0][0], expected)


@pytest.mark.slow
@each_case
def test_resumed_parallel_and_real_runs_agree(case, tmp_path):
    problem, _ = case(tmp_path)
    settings = described(problem, repeats=2)
    whole = gossim.run(settings, tmp_path / "whole")
    with pytest.raises(KeyboardInterrupt):
        gossim.run(settings, tmp_path / "resumed", checkpoint_every_s=0, progress=Stopped(0, 0.5))
    gossim.run(settings, tmp_path / "resumed", progress=(progress := Stopped(NEVER)))
    assert progress.resumed_after
    gossim.run(settings, tmp_path / "parallel", jobs=2)
    assert table_bytes(tmp_path / "resumed") == table_bytes(tmp_path / "parallel") == table_bytes(tmp_path / "whole")
    real = gossim.run(described(problem), real=True, verify=True)
    for column in ("train_loss", "test_loss"):
        assert real.probes[column].iloc[-1] == pytest.approx(
            whole.probes.query("seed == 0")[column].iloc[-1], rel=1e-11
        )


def test_losses_of_dictionary_samples_match_a_plain_loop():
    arm = described(dictionaries(None)[0]).arms["arm"]
    problem, data = gradients_of(arm), samples_of(arm.problem.data)
    columns = {name: data.test_x[name].copy() for name in data.test_x.dtype.names} | {"labels": data.test_y.copy()}
    samples = [{name: column[index] for name, column in columns.items()} for index in range(6)]
    expected = loss_of(arm.problem.built().double(), samples).item()
    assert problem.losses(problem.initial()).test_loss == pytest.approx(expected, rel=1e-12)
    assert problem.losses(problem.initial()) == problem.losses(problem.initial())


def test_transforms_differ_between_seeds_workers_steps_and_positions_but_leave_the_samples():
    def drawn(seed, augment):
        arm = described({"model": LOGISTIC, "data": {"name": "digits", "augment": augment}}).arms["arm"]
        return gradients_of(arm, seed).minibatches.indices(np.arange(300) % 3, np.arange(300) // 3)

    (indices, keys), (_, other_keys) = (drawn(seed, {"shift": 2}) for seed in (0, 1))
    assert len({*keys.flat, *other_keys.flat}) == 2 * keys.size
    assert np.array_equal(indices, drawn(0, None)[0])
    counts = np.bincount(keys.ravel() % 25, minlength=25)
    assert abs(counts - 48).max() < 5 * np.sqrt(48 * 24 / 25)


def test_evaluated_digits_are_rolled_once_for_all_seeds():
    data = {"name": "digits", "standardize": True, "augment": {"shift": 2, "evaluation": True}}
    arm, plain = described({"model": LOGISTIC, "data": data}).arms["arm"], samples_of({"name": "digits"})
    first, second = (gradients_of(arm, seed).samples for seed in (0, 1))
    images, _ = first.read(first.test, slice(None))
    assert torch.equal(images, second.read(second.test, slice(None))[0])
    standardized = (plain.test_x - plain.train_x.mean()) / plain.train_x.std()
    rolls = np.stack([np.roll(standardized, (down - 2, right - 2), (2, 3)) for down, right in np.ndindex(5, 5)])
    matches = abs(rolls - images.numpy()).max(axis=(2, 3, 4)) < 1e-5
    assert (matches.sum(axis=0) == 1).all()
    assert matches.any(axis=1).all()


@pytest.mark.parametrize(
    ("keys", "side", "views"),
    [({}, 28, 50), ({"crop": 32}, 32, 2), ({"augment": {}}, 32, 1), ({"augment": {"crop": 36, "padding": 3}}, 36, 9)],
    ids=str,
)
def test_cifar_has_the_requested_size(tmp_path, keys, side, views):
    directory, images, _ = cifar_files(tmp_path)
    data = {"name": "cifar10", "directory": directory, "standardize": False} | keys
    samples = gradients_of(described({"model": LOGISTIC, "data": data}).arms["arm"]).samples
    inputs, _ = samples.batch(np.zeros(100, int), np.arange(100))
    assert (inputs.shape[1:], len(inputs.unique(dim=0))) == ((3, side, side), views)
    center = torch.nn.functional.pad(images, ((side - 32) // 2,) * 4)
    assert torch.equal(samples.read(samples.train, slice(None))[0], center.double())


@pytest.mark.parametrize(
    ("keys", "message"),
    [
        ({"augment": ["crop", "flip"]}, "must be a mapping, such as"),
        ({"augment": {"crop": 4}}, "augment.crop = 4: .* from 16 to 32; for a margin, set padding"),
        ({"augment": {"shift": 17}}, "must be at most 16"),
        ({"augment": {"flips": True}}, "did you mean 'flip'"),
        ({"augment": {"crop": 30}, "crop": 32}, "contradicts augment.crop"),
        ({"crop": 33}, "must be from 16 to 32"),
        ({"standardize": {"mean": [0.5], "std": [1, 1, 1]}}, "standardize.mean = .*one number per channel: 3"),
        ({"standardize": {"mean": [0, 0, 0], "std": [1, 0, 1]}}, r"standardize\.std"),
    ],
    ids=str,
)
def test_invalid_image_settings_are_rejected(keys, message):
    with pytest.raises(InputError, match=message):
        described({"model": LOGISTIC, "data": {"name": "cifar10"} | keys})


def test_a_redrawn_partition_is_read_in_epochs():
    problem = {"model": LOGISTIC, "data": {"name": "digits", "partition": REDRAWN}}
    assert described(problem).problem.sampling == "shuffled"
    with pytest.raises(InputError, match="samples with redraw.* are read in epochs"):
        described(problem | {"sampling": "with_replacement"})


def peak_heap(settings, out):
    tracemalloc.start()
    try:
        gossim.run(settings, out, figures=False)
        return tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "partition"), [("windows", "iid"), ("windows", REDRAWN), ("text", "iid"), ("text", "disjoint")], ids=str
)
def test_a_2_gb_token_file_takes_no_more_heap_than_a_small_one(tmp_path, source, partition):
    peaks = []
    for number, size_bytes in enumerate((20_000, 20_000, 2 * 10**9)):  # the first run imports modules
        path = token_file(tmp_path / f"{number}.bin", size_bytes)
        text = {"name": "text", "file": path, "context": 64}
        data = text if source == "text" else {"name": "support.datasets:windows", "path": path}
        model = {"name": "support.datasets:bigram", "vocabulary": 256}
        problem = {"model": model, "data": data | {"partition": partition, "validation": 4}, "evaluate": FEW}
        settings = described(problem | {"sampling": "shuffled"}, probe={"every_s": 0.3, "own_models": True})
        peaks.append(peak_heap(settings, tmp_path / str(number)))
    assert peaks[2] < peaks[1] + 10**6


@pytest.mark.slow
def test_what_cannot_be_known_about_a_large_dataset_is_reported(tmp_path):
    path = token_file(tmp_path / "train.bin", 10**8)

    def put(token):
        with open(path, "r+b") as file:
            file.seek(2 * 25_000_000)
            file.write(np.uint16(token).tobytes())

    put(77)
    model = {"name": "lstm", "width": 4}
    problem = {"model": model, "data": {"name": "support.datasets:windows", "path": path}}
    with pytest.raises(InputError, match=r"evaluate.train_samples: is required, because that split has 49,999,936"):
        gradients_of(described(problem).arms["arm"])
    arm = described(problem | {"evaluate": FEW}).arms["arm"]
    assert "number of tokens, 50, is inferred from 4,096 samples" in arm.problem.data.notes()[0]
    samples, digest = gradients_of(arm).samples, samples_of(arm.problem.data).digest
    with pytest.raises(InputError, match=r"token 77, but the model was built for 50 tokens.*`vocab_size`"):
        samples.batch(np.array([24_999_990]), np.array([0]))
    declared = samples_of(problem["data"] | {"task": "tokens", "vocab_size": 80})
    assert (declared.classes, declared.notes) == (80, ())

    put(78)
    with pytest.raises(RunError, match="was modified while the run was reading"):
        samples.require_unchanged()
    assert samples_of(problem["data"] | {"task": "tokens", "vocab_size": 81}).digest != digest
