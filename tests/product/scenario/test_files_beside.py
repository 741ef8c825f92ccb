"""A scenario uses the files and modules beside it, also in helper processes and when its stored copy runs."""

import subprocess
import sys
from pathlib import Path

import pytest

import gossim
from gossim import InputError
from support.commands import gossim_command

pytestmark = [pytest.mark.system, pytest.mark.usefixtures("folder")]

SCENARIO = """
workers: 2
until: {steps: 3}
repeats: 2
problem: {model: {name: average, values: {file: values.csv}}}
arms: {own: {algorithm: {name: "mine:Own"}}}
"""
MODULE = """
import gossim
from factors import FACTOR

open(__file__ + ".imported", "w").close()


class Own(gossim.Algorithm):
    def worker(self, w):
        w.x = FACTOR * w.x
        while True:
            yield from w.compute_gradient()
"""


def experiment(folder, value):
    """Write an experiment whose workers end with the square of `value`."""
    Path(folder).mkdir(exist_ok=True)
    Path(folder, "s.yaml").write_text(SCENARIO)
    Path(folder, "mine.py").write_text(MODULE)
    Path(folder, "factors.py").write_text(f"FACTOR = {value}\n")
    Path(folder, "values.csv").write_text(f"value\n{value}\n{value}\n")


def final_value(directory):
    return gossim.Results.open(directory).values(seed=0)[-1].mean()


def succeeds(folder, *arguments):
    done = gossim_command(*arguments, cwd=folder)
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("jobs", [1, 2])
def test_a_run_and_its_stored_copy_use_what_is_beside_the_scenario(jobs, folder):
    experiment(".", 2)
    experiment("second", 3)
    succeeds(folder, "run", "second/s.yaml", "--out=out", f"--jobs={jobs}")
    assert final_value("out") == 9

    experiment("out", 5)
    succeeds(folder, "run", "out/scenario.yaml", "--out=again", f"--jobs={jobs}")
    assert final_value("again") == 9


def test_a_path_in_an_option_is_relative_to_the_working_directory(folder):
    experiment(".", 2)
    experiment("second", 3)
    succeeds(folder, "run", "second/s.yaml", "--out=out", "--jobs=1", "--set=problem.model.values.file=values.csv")
    assert final_value("out") == 6


def test_nothing_is_imported_without_permission(folder):
    experiment("second", 3)
    succeeds(folder, "run", "second/s.yaml", "--out=out", "--jobs=1")
    marker = Path("second/mine.py.imported")
    for command in (["validate", "second/s.yaml"], ["trace", "out"]):
        marker.unlink()
        succeeds(folder, *command)
        assert not marker.exists()
        succeeds(folder, *command, "--import")
        assert marker.exists()


def test_two_scenarios_do_not_share_a_module():
    experiment("first", 2)
    experiment("second", 3)
    gossim.load("first/s.yaml")
    with pytest.raises(InputError, match="cannot use .*second.*already imported .*first"):
        gossim.load("second/s.yaml")

    del sys.modules["mine"]
    with pytest.raises(InputError, match=r"already imported .*factors\.py"):
        gossim.load("second/s.yaml")

    Path("second/mine.py").unlink()
    with pytest.raises(InputError, match="belongs to another scenario"):
        gossim.load("second/s.yaml")


def test_a_stored_run_does_not_guess_between_two_projects(folder):
    experiment("first", 2)
    experiment("copy", 3)
    succeeds(folder / "first", "run", "s.yaml", "--out=../copy/out", "--jobs=1")
    Path("copy/mine.py").write_text(MODULE + "# edited\n")
    done = gossim_command("run", "out/scenario.yaml", "--out=again", cwd=folder / "copy")
    assert done.returncode == 2
    assert "which differs from" in done.stderr


def test_the_folder_of_a_scenario_shadows_no_module_of_the_script():
    experiment("experiment", 2)
    Path("experiment/settings.py").write_text("RATE = 2\n")
    Path("settings.py").write_text("RATE = 1\n")
    script = "import gossim; gossim.load('experiment/s.yaml'); import settings; print(settings.RATE)"
    Path("script.py").write_text(script)
    assert subprocess.run([sys.executable, "script.py"], capture_output=True, text=True, check=True).stdout == "1\n"
