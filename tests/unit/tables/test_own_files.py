"""gossim knows the names of all files that it writes, or that an earlier release wrote."""

import pytest

import gossim
from gossim.analysis.measures.final_measures import TO_TARGET
from gossim.analysis.measures.metric import metrics_of
from gossim.plots import FIGURES, SHARES_FIGURE, WEIGHT_FIGURES
from gossim.tables.own_files import foreign_files, is_own
from support.stored import runs_in, unpacked


def test_every_figure_is_known(tmp_path):
    scenarios = map(gossim.load, ("straggler", "averaging", "crash_and_return"))
    metrics = [*TO_TARGET, *(metric for scenario in scenarios for metric in metrics_of(scenario))]
    names = [*FIGURES, *WEIGHT_FIGURES, SHARES_FIGURE, "speedup", "log_2", *(f"trends_{name}" for name in metrics)]
    assert [name for name in names if not is_own(tmp_path / "figures" / f"{name}.svg", tmp_path)] == []


@pytest.mark.parametrize(
    "name",
    [
        "loss.png",
        "figures/final/loss.pdf",
        "figures/loss_2.png",
        "figures/loss.jpg",
        "old/probes.parquet",
        "logs/a.csv",
    ],
)
def test_a_known_name_in_another_place_is_the_users(name, tmp_path):
    assert not is_own(tmp_path / name, tmp_path)


@pytest.mark.release
@pytest.mark.sample("0.1", "0.17")
@pytest.mark.parametrize("release", [f"0.{minor}" for minor in range(1, 18)])
def test_the_runs_of_every_release_are_known(release):
    runs = [unpacked(release) / run for run in runs_in(unpacked(release)) if "/cells/" not in run]
    assert runs
    assert [file for run in runs for file in foreign_files(run, run)] == []
