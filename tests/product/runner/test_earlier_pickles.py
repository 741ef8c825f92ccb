"""The results that gossim 0.14 and later pickled still print. A pickle depends on pandas, so the test writes it."""

import io
import pickle
import shutil
import subprocess
import sys
import zipfile

import pytest

import gossim
from support.commands import ENVIRONMENT, ROOT
from support.processes import ran

pytestmark = [pytest.mark.system, pytest.mark.release]

SCRIPT = """
import pickle, gossim
scenario = {
    "workers": 3,
    "problem": {"model": {"name": "average", "values": [0, 1, 5]}},
    "until": {"steps": 8},
    "arms": {"push": {"algorithm": {"name": "gosgd_push", "push_probability": 0.5}}, "pairs": {"algorithm": "adpsgd"}},
}
grid = {"arms.push.algorithm.push_probability": [0.25, 1]}
options = {"jobs": 1, "quiet": True}
results = [gossim.run(scenario, **options), gossim.run(scenario, vary=grid, **options)]
results += [gossim.sweep(scenario, grid, **options), gossim.tune(scenario, grid, seeds=1, **options)]
cluster = {"step_time": 0.1, "workers": 2, "latency": "1ms", "bandwidth": "1Gbit/s", "model_size": "1MB"}
results.append(gossim.advise(**cluster, out="advice", **options))
with open("results.pickle", "wb") as file:
    pickle.dump((gossim.__version__, results), file)
"""


@pytest.mark.parametrize(
    ("version", "commit"),
    [
        ("0.14.0", "572bad65"),
        ("0.15.0", "270b2d2b"),
        ("0.16.0", "8ab88e84"),
        ("0.17.0", "d4a956f1"),
        ("0.18.0", "1a778a89"),
    ],
)
def test_pickled_results_print(version, commit, tmp_path):
    command = ["git", "archive", "--format=zip", commit, "gossim", "scenarios"]
    archive = shutil.which("git") and subprocess.run(command, cwd=ROOT, capture_output=True, check=False).stdout
    if not archive:
        pytest.skip(f"needs git, and commit {commit} in the history")
    with zipfile.ZipFile(io.BytesIO(archive)) as files:
        files.extractall(tmp_path)
    done = ran([sys.executable, "-c", SCRIPT], tmp_path, ENVIRONMENT)
    assert done.returncode == 0, done.stderr

    written_by, (run, varied, sweep, tuned, advice) = pickle.loads((tmp_path / "results.pickle").read_bytes())
    assert written_by == version
    assert advice.choice in advice.results.scenario.arms
    # A sweep without an averaging time shows the error, which reads "≈0" if its floor was stored.
    error, steps = run.summary().loc["pairs", ["mean_error", "averaging_time_s"]]
    for results in (run, varied, sweep, tuned.results, pickle.loads(pickle.dumps(sweep))):
        assert any(cell in str(results) for cell in (f"  {steps:g} steps", f"  {error:.3g}", "  ≈0"))

    for results in (sweep, pickle.loads(pickle.dumps(sweep))):
        if version >= "0.17":
            assert set(results.with_metric("alpha_sum").table["alpha_sum"].dropna()) == {1}
        else:
            with pytest.raises(gossim.InputError, match=r"not among the results that gossim 0\.16 or earlier pickled"):
                results.with_metric("alpha_sum")
