"""A DataLoader means what it means in a training script, and how it is read changes no number."""

import multiprocessing
import os
import signal
import sys
import time
from pathlib import Path

import psutil
import pytest
import torch
from matplotlib.font_manager import findfont, get_font
from torch.nn import functional
from torch.utils import data

import gossim
from gossim import InputError
from support.commands import ENVIRONMENT, ROOT
from support.interrupted import NEVER, Stopped
from support.loaders import BATCH, RATE, TRAIN, WORKERS, Bag, Sentences, loaders, pad, scenario, watched_batches
from support.processes import started

pytestmark = [
    pytest.mark.system,
    pytest.mark.usefixtures("folder", "plain_datasets"),
    pytest.mark.filterwarnings("ignore:This DataLoader will create"),
]
forks = pytest.mark.skipif(sys.platform != "linux", reason="only Linux reads in processes")

KINDS = ["shuffle", "random", "replacement", "distributed", "pad", "mask", "pack"]
BATCHES = 2 * TRAIN // BATCH
SLOW = {"wait_s": 0.001, "is_random": True}


def named(kind, **options):
    return {"name": "support.loaders:loaders", "kind": kind, **options}


def run_and_batches(described):
    """Return the results, and the inputs on which the reference executor has trained, in that order."""
    with watched_batches() as batches:
        gossim.run(described, jobs=1, executor="reference")
    return gossim.run(described), batches[:BATCHES]


@pytest.mark.sample("shuffle-named", "replacement-loaders", "distributed-loaders", "mask-loaders", "pack-named")
@pytest.mark.parametrize("make", [loaders, named])
@pytest.mark.parametrize("kind", KINDS)
def test_allreduce_is_a_plain_loop_over_epochs(kind, make, caplog):
    results, batches = run_and_batches(scenario(make(kind), is_packed=kind == "pack"))
    assert "unlike its DataLoader" not in caplog.text

    order = [words[0] - 1 for batch in batches for words in batch]
    assert order[:TRAIN] != order[TRAIN:]
    for epoch in (order[:TRAIN], order[TRAIN:]):
        assert (sorted(epoch) == list(range(TRAIN))) == (kind != "replacement")

    model = Bag()
    optimizer = torch.optim.SGD(model.parameters(), RATE)
    for first in range(0, BATCHES, WORKERS):
        optimizer.zero_grad()
        for words in map(torch.tensor, batches[first : first + WORKERS]):
            (functional.cross_entropy(model(words), (words[:, 0] - 1) % 3) / WORKERS).backward()
        optimizer.step()
    torch.testing.assert_close(results.model("allreduce").table, model.table, rtol=0, atol=1e-12)

    test = loaders("pad" if kind == "pack" else kind)[1]
    total = sum(functional.cross_entropy(model(words), labels, reduction="sum").item() for words, labels in test)
    assert results.probes["test_loss"].iloc[-1] == pytest.approx(total / len(test.dataset), abs=1e-12)


def test_every_algorithm_gets_the_same_masked_batches():
    sections = {
        "until": {"steps": BATCHES // WORKERS},
        "compute": {"time_s": 1, "stragglers": [{"workers": [0], "factor": 2.5}]},
        "network": {"latency_s": 0.1, "bandwidth_bytes_per_s": None},
    }
    _, together = run_and_batches(scenario(loaders("mask"), **sections))
    _, alone = run_and_batches(scenario(loaders("mask"), **sections, arms=["sgd"]))
    assert alone != together, "the workers take turns in another order"
    for worker in range(WORKERS):
        own = together[worker::WORKERS]
        shared = [batch for batch in alone if batch in own]
        assert len(shared) >= 3
        assert shared == own[: len(shared)]

    sentences = {tuple(filter(None, words)) for batch in together for words in batch}
    assert len(sentences) > TRAIN, "each epoch has new masks"
    assert {batch[0][1] == 0 for batch in together} == {True, False}, "each batch has its own first random number"


@pytest.mark.sample("mask")
@forks
@pytest.mark.parametrize("kind", ["distributed", "mask"])
def test_processes_and_resuming_change_no_number(kind, pretend):
    serial = gossim.run(scenario(loaders(kind, **SLOW)))
    assert os.listdir("readers") == [str(os.getpid())]

    pretend.checkpoints_after(2)
    with pytest.raises(KeyboardInterrupt):
        gossim.run(scenario(loaders(kind, 2, **SLOW)), "out", progress=Stopped(0, 4), checkpoint_every_s=0)
    assert len(os.listdir("readers")) > 1
    assert not multiprocessing.active_children()

    progress = Stopped(NEVER)
    resumed = gossim.run(scenario(loaders(kind, 3, **SLOW)), "out", progress=progress)
    assert progress.resumed_after
    assert resumed.probes.equals(serial.probes)
    assert not multiprocessing.active_children()


@pytest.mark.slow
def test_jobs_change_no_number():
    described = scenario(loaders("mask", 2, **SLOW), repeats=2)
    assert gossim.run(described, jobs=2).probes.equals(gossim.run(described, jobs=1).probes)


@forks
@pytest.mark.parametrize("name", ["SIGKILL", pytest.param("SIGINT", marks=pytest.mark.slow)])
def test_no_process_outlives_a_signal(name, folder):
    code = "import gossim; from support.loaders import *\n"
    code += "gossim.run(scenario(loaders('pad', 2, wait_s=0.01), until={'steps': 200}), quiet=True)"
    with started([sys.executable, "-c", code], folder, {**ENVIRONMENT, "PYTHONPATH": str(ROOT / "tests")}) as process:
        while len(list(folder.glob("readers/*"))) < 3:
            assert process.poll() is None, process.stderr.read()
            time.sleep(0.05)
        children = psutil.Process(process.pid).children(recursive=True)
        process.send_signal(getattr(signal, name))
        process.communicate(timeout=30)  # the pipes stay open as long as any child lives
        _, remaining = psutil.wait_procs(children, timeout=0.5)
        assert all(child.status() == psutil.STATUS_ZOMBIE for child in remaining)


@pytest.mark.parametrize("num_workers", [0, 2])
@pytest.mark.parametrize("kind", ["shuffle", "pad"])
def test_a_sample_that_raises_is_named(kind, num_workers):
    with pytest.raises(InputError, match="sample 17 cannot be read: OSError: truncated file"):
        gossim.run(scenario(loaders(kind, num_workers, broken=17, **SLOW)))
    assert not multiprocessing.active_children()


def test_without_processes_the_samples_are_read_serially(monkeypatch, caplog):
    monkeypatch.setitem(multiprocessing.current_process()._config, "daemon", True)
    gossim.run(scenario(loaders("pad", 2, **SLOW)))
    assert os.listdir("readers") == [str(os.getpid())]
    assert "the samples are read serially" in caplog.text


class InOpenFile(Sentences):
    def __init__(self, file):
        super().__init__(TRAIN, **SLOW)
        self.file = file

    def __getitem__(self, index):
        self.file.seek(index)
        words, _ = super().__getitem__(index)
        return words, self.file.read(1)[0] % 3


@forks
def test_processes_do_not_share_the_position_in_a_file():
    get_font(findfont("DejaVu Sans"))  # matplotlib keeps this file open, and closes it in a forked process
    Path("labels").write_bytes(bytes(range(256)))
    plain, test = loaders("pad", **SLOW)
    with open("labels", "rb", buffering=0) as file:
        train = data.DataLoader(InOpenFile(file), BATCH, shuffle=True, collate_fn=pad, num_workers=3)
        assert gossim.run(scenario((train, test))).probes.equals(gossim.run(scenario((plain, test))).probes)
    assert len(os.listdir("readers")) > 2


def pad_with_file(samples):
    words, labels = pad(samples)
    return words, torch.where(words[:, 0] == 20, int(Path("label").read_text()), labels)


def test_changed_batches_are_not_taken_for_stored_ones():
    loader = data.DataLoader(Sentences(TRAIN), BATCH, shuffle=True, collate_fn=pad_with_file)
    described = scenario((loader, loaders("pad")[1]))
    Path("label").write_text("0")
    before = gossim.run(described, "out").probes
    Path("label").write_text("2")
    after = gossim.run(described, "out").probes
    assert after.equals(gossim.run(described).probes)
    assert not after.equals(before)


@pytest.mark.sample("named")
@pytest.mark.parametrize("make", [loaders, named])
def test_searches_and_sweeps_train_as_runs_do(make):
    described = scenario(make("mask"))
    loss = gossim.run(described).probes["test_loss"].iloc[-1]
    rates = {"optimizer.learning_rate": [RATE / 100, RATE]}
    tuned = gossim.tune(described, rates, "tuned", seeds=1, strict=False, quiet=True)
    assert tuned.results.probes["test_loss"].iloc[-1] == loss
    for _ in range(2):  # the second call opens the stored sweep
        assert gossim.sweep(described, rates, "swept", quiet=True).table["test_loss"].iloc[-1] == loss


@pytest.mark.parametrize("kind", ["mask", "pack"])
def test_batches_move_to_the_gpu(kind, pretend):
    described = scenario(loaders(kind), is_packed=kind == "pack")
    expected = gossim.run(described).probes["test_loss"]
    pretend.gpu()
    assert list(gossim.run(described | {"device": "cuda"}).probes["test_loss"]) == pytest.approx(list(expected))


def test_an_override_implies_the_same_keys_and_stated_keys_win():
    plain = gossim.load(scenario(loaders("replacement")))
    assert plain.problem.sampling == "with_replacement"
    for given in (loaders("distributed"), named("distributed")):
        changed = plain.override({"problem.data": given})
        assert changed.problem.sampling == "shuffled"
        assert changed.problem.data.partition.redraw
        assert changed.override({"problem.sampling": "with_replacement"}).problem.sampling == "with_replacement"


@pytest.mark.parametrize("changes", [{"problem.reshuffle_every": 3}, {"workers": 12, "problem.data.validation": 0.6}])
def test_a_factory_whose_samples_are_not_divided_says_so(changes):
    warnings = gossim.load(scenario({"name": "support.loaders:shuffled"})).override(changes).warnings
    assert any("every worker has all" in line for line in warnings)


def test_a_failing_factory_is_not_reported_as_a_missing_batch_size():
    with pytest.raises(InputError, match="cannot be called: TypeError"):
        gossim.load(scenario(named("pad", unknown=1)))


def soften(samples):
    words, labels = pad(samples)
    return words, functional.one_hot(labels, 3).double()


def test_soft_training_labels_have_the_accuracy_of_their_classes():
    accuracies = []
    for collate_fn in (pad, soften):
        train = data.DataLoader(Sentences(TRAIN), BATCH, shuffle=True, collate_fn=collate_fn)
        described = scenario({"name": (train, loaders("pad")[1]), "validation": 0.5})
        accuracies.append(list(gossim.run(described).probes["validation_accuracy"]))
    assert accuracies[0] == accuracies[1]
    assert max(accuracies[0]) > 0


def test_a_task_that_the_batches_contradict_is_rejected():
    with pytest.raises(InputError, match="are those of classification"):
        gossim.run(scenario(named("pad", task="regression")))


def with_options(**options):
    return scenario((data.DataLoader(Sentences(TRAIN, 4), **options), loaders()[1]))


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ({"shuffle": False}, "shuffle=False"),
        ({"batch_size": 5, "drop_last": True}, "drop_last=True, set problem.reshuffle_every=2"),
        ({"batch_size": 5}, "drop_last=False, set problem.reshuffle_every=3"),
        ({"worker_init_fn": print, "pin_memory": True}, "worker_init_fn, pin_memory"),
        ({"generator": torch.Generator()}, "generator"),
        ({"sampler": data.DistributedSampler(range(TRAIN), 8, 0)}, "num_replicas=8"),
        ({"sampler": data.RandomSampler(range(TRAIN), num_samples=8)}, "sampler.num_samples"),
    ],
)
def test_options_that_are_not_followed_are_named_in_one_line(options, words):
    (line,) = [line for line in gossim.load(with_options(**options)).warnings if "DataLoader" in line]
    assert words in line


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ({"sampler": data.WeightedRandomSampler(torch.ones(TRAIN), TRAIN)}, "WeightedRandomSampler.*weight the loss"),
        ({"batch_sampler": [[0, 1]]}, "forms its own batches.*shuffle=True"),
        ({"collate_fn": list}, "the batch is a list.*step"),
    ],
)
def test_unsupported_loaders_are_rejected_with_a_remedy(options, words):
    with pytest.raises(InputError, match=words):
        gossim.run(with_options(**options))
