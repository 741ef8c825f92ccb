"""The maps and rankings of earlier releases are shown as they were decided, and are kept beside any new work."""

from __future__ import annotations

import json
import shutil
from pathlib import Path

import pandas as pd
import pytest

from gossim import Results
from support.commands import gossim_command
from support.failing_disk import before_changes, shrink_commands
from support.rankings import keep_benchmarks
from support.stored import in_later_version, runs_in, twice, unpacked

pytestmark = [pytest.mark.system, pytest.mark.release]

SHORT = "--small --set until.gradient_steps=48 --set repeats=2 --set target.test_loss=2.27 --jobs 1 --out ranking"
RANKINGS = {"0.2": SHORT, "0.3": SHORT, "0.4": f"--set workers=8 {SHORT} --set target.hold_probes=1"}
MAPS = {
    "0.3": "map controls.yaml --factors 3 --bandwidths 1kB/s --seeds 2 --jobs 1 --out map",
    "0.4": "map cluster.yaml --vary network.latency_s=1ms,300ms --seeds 5 --jobs 1 --out map",
}


@pytest.fixture
def stored(release, folder, pretend):
    with in_later_version(unpacked(release), folder, pretend):
        yield folder


@pytest.fixture
def cheap(monkeypatch):
    shrink_commands(monkeypatch, {})
    keep_benchmarks(monkeypatch, "even", trial_seeds=1)


def succeed(command):
    """Return all that a command prints, on one line."""
    done = gossim_command(*command.split(), cwd=Path.cwd())
    assert done.returncode == 0, done.stderr
    return " ".join(f"{done.stdout} {done.stderr}".split())


def files_in(directory):
    paths = (path for path in Path(directory).rglob("*") if path.is_file())
    return {path.relative_to(directory): path.read_bytes() for path in paths}


@pytest.mark.usefixtures("stored")
@pytest.mark.parametrize("release", RANKINGS)
def test_a_finished_ranking_is_shown_with_its_release(release):
    before = files_in("ranking")
    output = twice(succeed, f"rank allreduce {RANKINGS[release]}")
    assert f"was made by gossim {release}" in output
    assert "tuned runs" not in output
    assert files_in("ranking").items() >= before.items()
    page = Path("ranking/ranking.html").read_text()
    assert f"was made by gossim {release}" in page
    for path in Path("ranking").glob("*/*.json"):
        assert f'id="{path.parent.name}-{path.stem}"' in page


@pytest.mark.usefixtures("stored", "cheap")
@pytest.mark.sample("0.3")
@pytest.mark.parametrize("release", RANKINGS)
def test_an_unfinished_ranking_is_kept_beside_a_new_one(release):
    unfinished = Path("ranking/failures/allreduce.json")
    unfinished.write_text(json.dumps({"asked": json.loads(unfinished.read_text())["asked"]}))
    before = files_in("ranking")
    command = f"rank allreduce {RANKINGS[release]}"
    assert f"it is kept in ranking/gossim_{release}" in twice(succeed, command)
    assert files_in(f"ranking/gossim_{release}").items() >= before.items()
    assert "unfinished: 1 entries" in Path(f"ranking/gossim_{release}/ranking.html").read_text()
    assert "was made by gossim" not in Path("ranking/ranking.html").read_text()
    assert "tuning" in json.loads(Path("ranking/even/allreduce.json").read_text())
    assert "gossim_" not in twice(succeed, command)


@pytest.mark.usefixtures("stored", "cheap")
@pytest.mark.slow
@pytest.mark.parametrize("release", ["0.4"])
def test_another_entrant_does_not_meet_the_scores_of_an_earlier_search(release):
    assert gossim_command("rank", "alreduce", *RANKINGS[release].split(), cwd=Path.cwd()).returncode == 2
    assert not Path("ranking/gossim_0.4").exists()
    twice(succeed, f"rank dpsgd {RANKINGS[release]}")
    assert not Path("ranking/even/allreduce.json").exists()
    assert "was made by gossim 0.4" in twice(
        succeed, f"rank allreduce {RANKINGS[release]}".replace("ranking", "ranking/gossim_0.4")
    )


@pytest.mark.usefixtures("stored", "cheap")
@pytest.mark.parametrize("has_table", [True, False])
@pytest.mark.parametrize("release", MAPS)
def test_a_finished_map_is_shown_as_it_was_decided(release, has_table):
    table = pd.read_csv("map/map.csv")
    table = table.drop(columns=["seeds_needed", "local_sgd"])  # without the table, these are worded as they are today
    if not has_table:
        Path("map/map.csv").unlink()
    before = files_in("map")
    assert f"was made by gossim {release}" in twice(succeed, MAPS[release])
    assert files_in("map").items() >= before.items()
    pd.testing.assert_frame_equal(pd.read_csv("map/map.csv")[[*table]], table)


@pytest.mark.usefixtures("stored", "cheap")
@pytest.mark.parametrize("release", ["0.3"])
def test_the_stored_verdict_of_a_map_counts_even_if_the_tests_have_changed(release):
    table = pd.read_csv("map/map.csv")
    table.loc[1, "resolved"] = True
    table.to_csv("map/map.csv", index=False)
    output = twice(succeed, MAPS[release])
    assert "are always slow: all three" in output
    assert "are slow: synchronous 1.07× faster" in output


@pytest.mark.usefixtures("stored", "cheap")
@pytest.mark.sample("0.4")
@pytest.mark.parametrize("release", MAPS)
def test_an_unfinished_map_is_kept_beside_a_new_one_even_if_moving_it_fails(release):
    shutil.rmtree(sorted(Path("map/cells").iterdir())[-1])
    before = files_in("map")

    def fail(change, path):
        if change == "rename" and path.name == "map.csv":
            raise OSError(28, "No space left")

    with before_changes(Path("map").resolve(), fail):
        failed = gossim_command(*MAPS[release].split(), cwd=Path.cwd())
    assert failed.returncode == 1
    assert f"it is kept in map/gossim_{release}" in " ".join(failed.stderr.split())
    assert "was made by" not in twice(succeed, MAPS[release])
    kept = Path(f"map/gossim_{release}")
    assert files_in(kept) == before
    assert all(len(Results.open(kept / run).probes) for run in runs_in(kept))
    assert len(pd.read_csv("map/map.csv")) == 2


@pytest.mark.usefixtures("stored")
@pytest.mark.parametrize("release", MAPS)
def test_another_scenario_leaves_an_earlier_map_alone(release):
    before = files_in("map")
    done = gossim_command(*MAPS[release].split(), "--set=until.time_s=13", cwd=Path.cwd())
    assert (done.returncode, files_in("map")) == (2, before)
    assert "until.time_s" in done.stderr


@pytest.mark.slow
@pytest.mark.usefixtures("stored", "cheap")
@pytest.mark.parametrize("release", ["0.4"])
def test_fewer_seeds_do_not_decide_an_earlier_map_again(release):
    table = Path("map/map.csv").read_bytes()
    done = gossim_command(*MAPS[release].replace("--seeds 5", "--seeds 2").split(), cwd=Path.cwd())
    assert done.returncode == 0, done.stderr
    assert Path("map/gossim_0.4/map.csv").read_bytes() == table
