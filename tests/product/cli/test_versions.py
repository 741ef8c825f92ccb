"""The README's commands work with the lowest versions that pyproject.toml allows, and on each Python that it names.

Each environment takes several gigabytes from the package index.
"""

from __future__ import annotations

import re
import shutil
import signal
import subprocess
import sys
import tempfile
import tomllib
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from pathlib import Path

import pandas as pd
import pytest
from packaging.requirements import Requirement

import gossim
from gossim import Results
from support.commands import ENVIRONMENT, ROOT, options_by_command
from support.processes import ran, started
from support.speed import LONGEST_S

PYPROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))
PROJECT = PYPROJECT["project"]
PYTHONS = re.findall(r"Python :: (3\.\d+)", str(PROJECT["classifiers"]))
LOCKED_PYTHONS = PYTHONS[: PYTHONS.index("3.14") + 1]
PLATFORMS = ["x86_64-manylinux_2_28", "aarch64-manylinux_2_28", "aarch64-apple-darwin", "x86_64-pc-windows-msvc"]
README = (ROOT / "README.md").read_text(encoding="utf-8")

ISOLATED = {name: value for name, value in ENVIRONMENT.items() if name != "PYTHONPATH"} | {
    "WANDB_MODE": "offline",
    "HF_HUB_OFFLINE": "1",
}
"""The environment of commands, which must import the installed gossim and not the checkout."""

SHORT = "--set=until.time_s=4 --set=target.test_loss=2.27 --jobs=1"
COMMANDS = {
    "run": f"straggler {SHORT} --set=save_models=mean --log=tensorboard --log=wandb --out=run",
    "new": "straggler",
    "advise": "--step-time=1s --workers=2 --latency=1ms --bandwidth=1MB/s --model-size=1MB --jobs=1 --out=advice",
    "doctor": "",
    "reproduce": "base_graphs --jobs=1",
    "map": f"straggler {SHORT} --set=workers=8 --factors=2 --bandwidths=1MB/s --seeds=2 --out=map",
    "sweep": f"straggler_sweep {SHORT} --set=repeats=2 --out=sweep",
    "tune": f"straggler {SHORT} --set=repeats=2 --seeds=1 --over=optimizer.learning_rate=0.1,0.2 --out=tune",
    "rank": f"allreduce --small {SHORT} --set=repeats=2 --out=ranking",
}
"""The arguments of a short call of each command."""

TESTS = [
    "tests/product/numeric/test_gpu_path.py::test_a_resumed_run_has_the_bytes_of_an_uninterrupted_one",
    "tests/product/problems/test_transformers.py",
    "tests/product/runner/test_ray.py::test_a_sweep_on_a_cluster_equals_a_local_sweep",
    "tests/product/runner/test_trackers.py",
    "tests/unit/numeric/test_runtime.py",
]
"""The tests of the extras, and of PyTorch's settings for a GPU."""


def lowest_versions():
    """Return a pin for each requirement, except the development tools, whose versions requirements.lock states."""
    requirements = PYPROJECT["build-system"]["requires"] + PROJECT["dependencies"]
    for extra, added in PROJECT["optional-dependencies"].items():
        if extra != "dev":
            requirements += added
    pins = []
    for requirement in map(Requirement, requirements):
        bounds = [each.version for each in requirement.specifier if each.operator == ">="]
        assert len(bounds) == 1, f"{requirement} needs one lower bound"
        pins.append(f"{requirement.name}=={bounds[0]}")
    return pins


@contextmanager
def installed(python, pins=()):
    """Install gossim in a temporary environment, and return the folder of its programs."""
    if not shutil.which(f"python{python}") or ran([f"python{python}", "--version"]).returncode:  # a shim of pyenv
        pytest.skip(f"python{python} is not installed")
    with tempfile.TemporaryDirectory() as venv:
        subprocess.run([f"python{python}", "-m", "venv", venv], check=True)
        install = [f"{venv}/bin/pip", "install", "--quiet", "--no-compile"]
        if pins:
            subprocess.run([*install, *pins, "pytest", "hypothesis"], env=ISOLATED, check=True)
            install += ["--no-build-isolation", *pins]  # so that the pinned backend builds gossim
        subprocess.run([*install, ROOT], env=ISOLATED, check=True)
        yield Path(venv, "bin")


@pytest.fixture(scope="module")
def lowest():
    with installed(PYTHONS[0], lowest_versions()) as programs:
        yield programs


def succeeds(command, folder):
    done = ran(command, folder, ISOLATED)
    assert done.returncode == 0, done.stdout + done.stderr


def assert_the_first_experiment_gives_the_same_results(programs, folder):
    shutil.copytree(ROOT / "scenarios", folder / "scenarios")
    for arguments in ("run --help", "run scenarios/straggler.yaml", "report runs/straggler", "plot runs/straggler"):
        succeeds([programs / "gossim", *arguments.split()], folder)
    columns = ["time_s", "gradient_steps", "train_loss"]
    found = Results.open(folder / "runs" / "straggler").probes[columns]
    pd.testing.assert_frame_equal(found, gossim.run("straggler").probes[columns], rtol=1e-3)


def test_every_requirement_has_a_lowest_version_and_every_command_of_the_readme_a_call():
    assert len(lowest_versions()) > len(PROJECT["dependencies"])
    named = set(re.findall(r"gossim (\w+)", README)) & options_by_command().keys()
    assert {"tune"} <= named <= {*COMMANDS, "lab"}  # the lab has a test of its own


@pytest.mark.slow
@pytest.mark.installs
@pytest.mark.parametrize("platform", PLATFORMS)
@pytest.mark.parametrize("python", LOCKED_PYTHONS)
def test_the_lock_has_wheels_for_each_python_and_platform(python, platform):
    target = [f"--python-version={python}.0", f"--python-platform={platform}", "--only-binary=:all:"]
    command = [sys.executable, "-m", "uv", "pip", "compile", *target, "requirements.lock"]
    done = subprocess.run(command, cwd=ROOT, env=ISOLATED | {"MACOSX_DEPLOYMENT_TARGET": "14.0"}, capture_output=True)
    assert done.returncode == 0, done.stderr.decode()


@pytest.mark.slow
@pytest.mark.installs
@pytest.mark.parametrize("python", PYTHONS)
def test_each_python_gives_the_same_results(python, tmp_path):
    with installed(python) as programs:
        assert_the_first_experiment_gives_the_same_results(programs, tmp_path)


@pytest.mark.slow
@pytest.mark.installs
class TestLowestVersions:
    def test_the_first_experiment_gives_the_same_results(self, lowest, tmp_path):
        assert_the_first_experiment_gives_the_same_results(lowest, tmp_path)

    @pytest.mark.parametrize("command", COMMANDS)
    def test_commands_succeed(self, command, lowest, tmp_path):
        succeeds([lowest / "gossim", command, *COMMANDS[command].split()], tmp_path)

    def test_the_python_example_of_the_readme_runs(self, lowest, tmp_path):
        (tmp_path / "mine.py").write_text("".join(re.findall(r"```python\n(.*?)```", README, re.DOTALL)))
        arguments = f"run straggler {SHORT} --set=arms.mine.algorithm.name=mine:Mine"
        succeeds([lowest / "gossim", *arguments.split()], tmp_path)
        assert list(tmp_path.glob("runs/*/figures/loss.png"))

    @pytest.mark.parametrize("arguments", ["run", "run straggler --jobs=0", "run straggler --set=workers=many"])
    def test_invalid_input_gets_an_error_message(self, arguments, lowest, tmp_path):
        done = ran([lowest / "gossim", *arguments.split()], tmp_path, ISOLATED)
        assert done.returncode == 2, done.stderr
        assert "Traceback" not in done.stderr

    def test_the_lab_serves_its_page(self, lowest, tmp_path):
        with started([lowest / "gossim", "lab", "--no-open", "--port=0"], tmp_path, ISOLATED) as process:
            address = re.match(r"http://(127\.0\.0\.1:\d+)/ ", process.stdout.readline())
            assert address, process.stderr.read()
            with closing(HTTPConnection(address[1], timeout=LONGEST_S)) as connection:
                connection.request("GET", "/")
                page = connection.getresponse().read().decode()
            process.send_signal(signal.SIGINT)
            _, errors = process.communicate(timeout=LONGEST_S)
        assert "Traceback" not in errors
        assert "<title>gossim lab</title>" in page

    @pytest.mark.parametrize("test", TESTS)
    def test_tests_pass(self, test, lowest):
        # Old libraries use deprecated functions of their own dependencies, which pip installs in new versions.
        succeeds([lowest / "python", "-m", "pytest", "-m", "", "-o", "filterwarnings=", test], ROOT)
