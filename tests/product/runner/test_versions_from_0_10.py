"""The work that gossim 0.10.0 and later releases stored opens, and its comparisons keep their entrants."""

import shutil
from pathlib import Path

import pandas as pd
import pytest

import gossim
from support.commands import gossim_command
from support.interrupted import NEVER, Stopped
from support.stored import (
    assert_read_completely,
    assert_same_but_for_samples,
    entries_in,
    in_later_version,
    runs_in,
    twice,
    unpacked,
)

pytestmark = [pytest.mark.system, pytest.mark.release]

RELEASES = ["0.10", "0.11", "0.12", "0.13", "0.14", "0.15", "0.16", "0.17", "0.18"]
COMPARISONS = ["controls", "tuned", "map", "ranking"]


def commands_in(folder):
    """Return the arguments of each stored command, by the directory that it wrote."""
    return {line.split()[-1]: line.split()[:-1] for line in (folder / "commands.txt").read_text().splitlines()}


WORK = [(release, out) for release in RELEASES for out in commands_in(unpacked(release))]


@pytest.fixture(autouse=True)
def stored(release, folder, pretend):
    with in_later_version(unpacked(release), folder, pretend):
        yield


def repeat(out):
    """Run the command that wrote a directory, and return all that it prints, on one line."""
    done = gossim_command(*commands_in(Path())[out.removeprefix("unfinished_")], out, "--jobs=1", cwd=Path.cwd())
    assert done.returncode == 0, done.stderr
    return " ".join(f"{done.stdout} {done.stderr}".split())


def computed(folder):
    return {path: path.stat().st_mtime_ns for path in [*Path(folder).rglob("probes.parquet"), *entries_in(folder)]}


def entrants_in(folder):
    return sorted(path.name for path in entries_in(folder))


def probes_in(folder):
    """Return the probes of all runs in a folder. They are sorted, because the names of a sweep's points may change."""
    frames = [pd.read_parquet(Path(folder, run, "probes.parquet")) for run in runs_in(Path(folder))]
    order = ["arm", "seed", "time_s", "gradient_steps", "consensus_distance", "train_loss", "bytes_sent"]
    return pd.concat(frames).sort_values(order, ignore_index=True) if frames else pd.DataFrame()


@pytest.mark.parametrize("release", RELEASES)
def test_every_stored_row_and_column_is_read(release):
    finished = [run for run in runs_in(unpacked(release)) if not run.startswith("unfinished_")]
    assert "unfinished" in finished
    assert {"varied", "tuned", "target"} & set(finished)
    for run in finished:
        assert_read_completely(unpacked(release) / run)


@pytest.mark.sample(
    "0.10-varied",
    "0.10-map",
    "0.11-controls",
    "0.11-map",
    "0.12-sweep",
    "0.12-controls",
    "0.12-map",
    "0.13-ranking",
    "0.14-averaging",
    "0.14-sweep",
    "0.15-tuned",
    "0.16-averaging",
    "0.17-target",
    "0.18-target",
)
@pytest.mark.parametrize(("release", "out"), WORK)
def test_finished_work_is_shown_without_running(release, out, caplog):
    before = computed(out)
    assert before
    printed = repeat(out)
    assert computed(out) == before
    assert caplog.text.count("was begun by gossim") == 1
    assert ("its baselines are older" in printed) == (out in COMPARISONS and release in RELEASES[:3])


@pytest.mark.sample(
    "0.10-varied",
    "0.10-tuned",
    "0.11-stopped",
    "0.11-controls",
    "0.12-detected",
    "0.12-sweep",
    "0.13-sweep",
    "0.14-averaging",
    "0.15-varied",
    "0.16-crash",
    "0.17-target",
    "0.18-target",
)
@pytest.mark.parametrize(("release", "name"), WORK)
def test_unfinished_work_ends_as_it_would_have(release, name):
    out = f"unfinished_{name}"
    repeat(out)
    assert entrants_in(out) == entrants_in(name)
    expected = probes_in(name)
    found = probes_in(out)[[*expected]]
    if release == "0.12" and name in COMPARISONS and len(expected):  # its collectives escaped the replayed delays
        assert gossim.Results.open(out).scenario.arms.keys() == gossim.Results.open(name).scenario.arms.keys()
        found, expected = (each[each["arm"] == "push"].reset_index(drop=True) for each in (found, expected))
    assert_same_but_for_samples(found, expected)


@pytest.mark.parametrize("release", [*RELEASES, "idle_clients"])
def test_a_run_continues_from_its_checkpoint(release):
    progress = Stopped(NEVER)
    results = twice(gossim.run, "unfinished/scenario.yaml", "unfinished", progress=progress)
    assert progress.resumed_after
    assert_same_but_for_samples(results.probes, gossim.run(results.scenario).probes)
    if release not in RELEASES[:3]:
        assert results.probes["mean_consensus_distance"][1:].notna().all()


def versions_of_points(out):
    return {gossim.Results.open(path).manifest["versions"]["gossim"] for path in Path(out, "points").iterdir()}


@pytest.mark.parametrize("out", ["sweep", "unfinished_sweep"])
@pytest.mark.parametrize("release", ["0.13"])
def test_an_edited_sweep_computes_all_points_with_one_version(out, caplog):
    gossim.sweep("sweep.yaml", {"compute.stragglers.0.factor": [1, 2, 5]}, out, jobs=1)
    assert versions_of_points(out) == {"99.0"}
    assert versions_of_points(f"{out}/earlier/1") == {"0.13.0.dev0"}
    assert "mixes" not in caplog.text


@pytest.mark.parametrize("release", ["0.13"])
def test_a_resumed_sweep_keeps_its_points_and_says_that_it_mixes_versions(caplog):
    repeat("sweep")
    assert "mixes" not in caplog.text
    shutil.rmtree(min(Path("sweep/points").iterdir()))
    repeat("sweep")
    assert "mixes results of gossim 0.13.0.dev0 and 99.0, which may not be comparable; --force" in caplog.text
    assert versions_of_points("sweep") == {"0.13.0.dev0", "99.0"}
