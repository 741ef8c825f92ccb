"""The work that gossim 0.8.0 (commit 38172275) stored is reused, although the defaults have changed."""

from contextlib import nullcontext
from importlib import import_module
from pathlib import Path

import pandas as pd
import pytest

import gossim
from gossim import Results
from support.interrupted import NEVER, Stopped
from support.stored import assert_read_completely, delete_final_run, in_later_version, runs_in, succeed, twice, unpacked

pytestmark = [pytest.mark.system, pytest.mark.release]

DATA = unpacked("0.8")
COMMANDS = {line.split()[-1]: f"{line} --jobs 1" for line in (DATA / "commands.txt").read_text().splitlines()}


@pytest.fixture(autouse=True)
def stored(folder, pretend):
    with in_later_version(DATA, folder, pretend):
        yield


def computed(folder):
    return {path: path.stat().st_mtime_ns for path in Path(folder).rglob("probes.parquet")}


def assert_same_probes(results, run):
    before = pd.read_parquet(run / "probes.parquet")
    pd.testing.assert_frame_equal(results.probes[[*before]], before, rtol=1e-9, atol=1e-12, check_dtype=False)


def test_every_stored_row_and_column_is_read():
    assert {"plain", "varied", "controls", "tuned", "loaders", "unfinished"} < set(runs_in(DATA))
    for run in runs_in(DATA):
        assert_read_completely(DATA / run)


@pytest.mark.sample("plain", "varied", "controls", "tuned_sweep", "small_tuned")
@pytest.mark.parametrize("out", COMMANDS)
def test_finished_work_is_shown_without_running(out):
    before = computed(out)
    twice(succeed, COMMANDS[out])
    assert computed(out) == before

    # The advice is reworded, and 0.8 has not recorded whether the user edited it.
    kept = {"1/advice.txt", "1/scenario.yaml"} if out == "advice" else set()
    assert list(Path(out).rglob("earlier")) == [Path(out, "earlier")] * bool(kept)
    assert {file.relative_to(Path(out, "earlier")).as_posix() for file in Path(out).glob("earlier/*/*")} == kept


@pytest.mark.parametrize("change", [0, 1e-12])
def test_the_table_of_a_tuned_sweep_is_set_aside_for_other_values_but_not_for_other_bytes(change):
    """Each version of pandas and PyArrow writes other bytes."""
    path = Path("tuned_sweep", "sweep.parquet")
    table = pd.read_parquet(path)
    table["train_loss"] += change
    table.to_parquet(path, compression="gzip")
    succeed(COMMANDS["tuned_sweep"])
    assert Path("tuned_sweep", "earlier").exists() == bool(change)


@pytest.mark.parametrize("out", ["swept", "small_swept"])
def test_a_continued_sweep_still_opens(out):
    twice(succeed, COMMANDS[out])
    succeed(f"merge {out} --import --out merged")
    before = pd.read_parquet(DATA / out / "sweep.parquet")
    assert pd.read_parquet("merged/sweep.parquet")["test_loss"].equals(before["test_loss"])


def test_an_unfinished_run_continues_and_names_its_defaults(caplog):
    progress = Stopped(NEVER)
    results = twice(gossim.run, "large.yaml", "unfinished", progress=progress)
    assert progress.before == [("allreduce", 0)]
    assert_same_probes(results, DATA / "plain")
    assert "`probe.every_s: 15.0 or 5.1`" in caplog.text
    assert "unequal intervals favor" in caplog.text


@pytest.mark.parametrize("out", ["tuned", "small_tuned"])
def test_an_unfinished_search_keeps_its_trials(out):
    delete_final_run(out)
    Path(out, "trials/search.json").unlink()
    before = computed(f"{out}/trials")
    twice(succeed, COMMANDS[out])
    assert computed(f"{out}/trials") == before
    assert Results.open(out).scenario == Results.open(DATA / out).scenario


def test_an_unfinished_screening_keeps_its_decided_trials():
    progress = Stopped(NEVER)
    scenario = gossim.load("large.yaml").override({"target.test_loss": 0.3})
    tuned = twice(
        gossim.tune, scenario, None, "unfinished_search", seeds=1, prune=True, progress=lambda _: nullcontext(progress)
    )
    assert progress.before[0] == ("allreduce (allreduce.optimizer.learning_rate=0.5)", 1)
    assert [arm.probe.every_s for arm in tuned.results.scenario.arms.values()] == [5, 1.7]


@pytest.mark.parametrize(("change", "is_kept"), [({"python": "3.11.99"}, True), ({"numpy": "99"}, False)])
def test_a_search_is_computed_once_after_an_update(change, is_kept, pretend):
    pretend.versions(**gossim.Results.open("plain").manifest["versions"] | {"gossim": "99.0"} | change)
    delete_final_run("tuned")
    twice(succeed, COMMANDS["tuned"])
    assert Path("tuned/earlier").exists() != is_kept


def test_undoing_an_edit_returns_to_the_stored_run():
    before = gossim.Results.open("plain").probes
    gossim.run(gossim.load("large.yaml").override({"optimizer.learning_rate": 0.123}), "plain")
    progress = Stopped(NEVER)
    assert twice(gossim.run, "large.yaml", "plain", progress=progress).probes.equals(before)
    assert not progress.began


def test_a_target_keeps_the_training():
    for goal in (0.69, 0.5):
        progress = Stopped(NEVER)
        results = twice(
            gossim.run, gossim.load("large.yaml").override({"target.test_loss": goal}), "plain", progress=progress
        )
        assert not progress.began
        assert_same_probes(results, DATA / "plain")
        assert results.manifest["versions"]["gossim"] == "0.8.0.dev0"
        assert results.scenario.target.goal == goal


@pytest.mark.parametrize("edit", [{"workers": 3}, {"repeats": 2}, {"arms.other": {"algorithm": "sgd"}}], ids=str)
def test_an_edit_that_trains_again_gets_the_current_defaults(edit):
    edited = gossim.load("large.yaml").override(edit)
    assert gossim.run(edited, "plain").scenario == edited


@pytest.mark.parametrize("out", ["loaders", "factory", "unfinished_loaders"])
def test_a_loader_is_still_sampled_with_replacement(out):
    module = import_module("stored_problem")
    data = module.loaders if out == "factory" else module.loaders()
    progress = Stopped(NEVER)
    results = twice(gossim.run, module.with_loaders(data), out, progress=progress)
    assert bool(progress.began) == bool(progress.resumed_after) == (out == "unfinished_loaders")
    assert_same_probes(results, DATA / out.removeprefix("unfinished_"))
