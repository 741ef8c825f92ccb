"""The work of every release opens whole, whatever today's defaults are."""

import json
import shutil
from contextlib import nullcontext
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
import torch
from safetensors.torch import load_file

import gossim
from gossim import Results
from support.commands import gossim_command
from support.drawing import only
from support.stored import ARCHIVES, another_default_progress, assert_read_completely, files_of, runs_in, unpacked

pytestmark = [pytest.mark.system, pytest.mark.release]


def directories_with(*markers):
    """Return the archive and the name of each stored directory that has one of these files."""
    found = [
        file.parent for archive in ARCHIVES for marker in markers for file in unpacked(archive).glob(f"*/{marker}")
    ]
    names = {unpacked(archive): archive for archive in ARCHIVES}
    return [
        f"{names[path.parent]}/{path.name}" for path in sorted(found, key=lambda path: (names[path.parent], path.name))
    ]


def copy_of(name, folder):
    archive, directory = name.split("/")
    return shutil.copytree(unpacked(archive) / directory, folder / directory)


@pytest.fixture(params=["today", "other"])
def default(request):
    with another_default_progress() if request.param == "other" else nullcontext():
        yield


@pytest.mark.sample("today-0.1", "other-0.2", "other-0.7", "today-0.14", "other-0.19")
@pytest.mark.parametrize("archive", ARCHIVES)
def test_every_run_is_read_and_printed(default, archive, caplog):
    data = unpacked(archive)
    runs = [data / run for run in runs_in(data)]
    begun = [run for run in runs if json.loads((run / "manifest.json").read_text()).get("recorded", 0) is not None]
    assert begun

    for run in begun:
        assert_read_completely(run)
        results = Results.open(run)
        stated = "progress: run" in (run / "scenario.yaml").read_text()
        progress = {arm.optimizer.progress for arm in results.scenario.arms.values() if arm.optimizer}
        assert stated or progress <= {"own"}
        if "trials" not in run.parts and results.manifest["status"] == "complete":
            assert list(results.summary().index) == list(results.scenario.arms)
            assert all(arm.partition(" (")[0] in str(results) for arm in results.scenario.arms)
    assert "changed after this run wrote it" not in caplog.text


@pytest.mark.sample("0.1/whole", "0.3/averaging", "0.19/question")
@pytest.mark.parametrize("name", [name for name in directories_with("manifest.json") if "unfinished" not in name])
def test_a_run_is_plotted_and_reported_in_place(name, folder):
    run = copy_of(name, folder)
    tables = {file: content for file, content in files_of(run).items() if not file.startswith(("figures/", "."))}
    with only("overview", "timeline"):
        plotted = gossim_command("plot", run, "--format", "svg", cwd=folder)
    reported = gossim_command("report", run, cwd=folder)

    assert (plotted.returncode, reported.returncode) == (0, 0), plotted.stderr + reported.stderr
    assert (run / "figures/overview.svg").stat().st_size > 1000
    assert Results.open(run).scenario.title in (run / "report.html").read_text()
    assert tables.items() <= files_of(run).items()


SWEEPS = directories_with("sweep.yaml")


@pytest.mark.sample("other-0.1/sweep", "other-0.8/swept", "other-edited_sweep/sweep", "today-edited_sweep/sweep")
@pytest.mark.parametrize("name", SWEEPS)
def test_a_sweep_has_the_points_of_its_stored_table(default, name, folder):
    sweep = copy_of(name, folder)
    stored = pd.read_parquet(sweep / "sweep.parquet")
    merged = gossim_command("merge", sweep, "--out", "merged", "--import", cwd=folder)

    if "points are not done" in merged.stderr:
        assert not stored.duplicated(["arm", "seed"]).any()  # it has fewer than two points
        return
    assert merged.returncode == 0, merged.stderr
    table = pd.read_parquet("merged/sweep.parquet")
    columns = [name for name in ("arm", "seed", "time_s", "train_loss", "consensus_distance") if name in stored]
    pd.testing.assert_frame_equal(table[columns], stored[columns], check_dtype=False)
    assert len(runs_in(Path("merged"))) == 2


@pytest.mark.sample("0.2/sweep", "0.7/tuned_sweep", "0.19/tuned_sweep")
@pytest.mark.parametrize("name", [*SWEEPS, *directories_with("tuned_sweep.yaml")])
def test_a_sweep_is_plotted(name, folder):
    sweep = copy_of(name, folder)
    with another_default_progress():
        done = gossim_command("plot", sweep, "--format", "svg", "--out", "drawn", cwd=folder)
    assert done.returncode == 0, done.stderr
    assert list(Path("drawn").glob("*.svg"))
    assert "without" not in done.stderr or name.split("/")[0] in ("0.1", "0.2", "earlier_form") or "unfinished" in name


@pytest.mark.parametrize("name", directories_with("cells", "rules.json", "advice.txt"))
def test_a_study_is_shown_from_its_files(name, caplog):
    archive, directory = name.split("/")
    path = unpacked(archive) / directory
    done = gossim_command("report", path)
    if directory.startswith("unfinished"):
        assert done.returncode == 2
        assert f"is unfinished; to finish it, repeat its command with gossim {archive}" in " ".join(done.stderr.split())
        return

    assert done.returncode == 0, done.stderr
    assert "is shown as gossim 0." in caplog.text
    if "map" in directory:
        table = pd.read_csv(path / "map.csv")
        assert all(f", with {finalist}" in done.stdout for finalist in table["synchronous"])
        assert done.stdout.count(" is fastest") == table["resolved"].sum()
    elif "ranking" in directory:
        assert sum(line.startswith("  ") for line in done.stdout.splitlines()) == len(list(path.glob("*/*.json")))
    else:
        assert done.stdout.splitlines() == (path / "advice.txt").read_text().splitlines()


def test_a_ranking_shows_its_medians_in_order():
    path = unpacked("0.13") / "ranking"
    entries = {file.stem: json.loads(file.read_text()) for file in path.glob("*/*.json")}
    times_s = {
        name: np.nan_to_num(entry["score"]["spent"]["time_to_model_s"], nan=np.inf) for name, entry in entries.items()
    }
    medians_s = sorted(np.median(times) for times in times_s.values())

    shown = [line.split()[1] for line in gossim_command("report", path).stdout.splitlines() if line.startswith("  ")]
    assert [float(text) for text in shown if text != "not"] == pytest.approx(
        [s for s in medians_s if s < np.inf], rel=5e-3
    )


def test_saved_models_load():
    results = Results.open(unpacked("0.3") / "models")
    files = [results.model_path("push", seed=0, worker=worker) for worker in (None, 0, 1)]
    mean, first, second = map(load_file, files)
    for name in mean:
        torch.testing.assert_close(mean[name], (first[name] + second[name]) / 2)


def test_values_and_logs_are_read_without_the_code_of_the_algorithm():
    results = Results.open(unpacked("0.4") / "logged")
    values = results.values()
    distances = np.linalg.norm(values - values.mean(axis=1, keepdims=True), axis=2)
    np.testing.assert_allclose(distances.mean(axis=1), results.probes["consensus_distance"], atol=1e-12)

    drifts = results.logs.pivot(index="time_s", columns="worker", values="value")
    np.testing.assert_allclose(drifts.loc[1.0], np.linalg.norm(values[1] - values[0], axis=1), atol=1e-12)


def test_the_times_of_a_real_run_are_replayed():
    data = unpacked("0.2")
    real = Results.open(data / "real")
    replayed = gossim.run(data / "real.yaml", times_of=data / "real")
    assert replayed.probes["time_s"].max() == pytest.approx(real.probes["time_s"].max(), rel=0.1)
