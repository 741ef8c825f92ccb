"""An arm that continues from a checkpoint gives the same bytes, with every algorithm and optimizer."""

from __future__ import annotations

import json
import os
import sys
import time
import zipfile
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossim
from gossim import InputError, Scenario
from support.algorithms import ALGORITHMS
from support.commands import ENVIRONMENT, ROOT
from support.interrupted import NEVER, Stopped, checkpoint_times, table_bytes
from support.optimizers import OPTIMIZERS
from support.processes import ran
from support.scenarios import scenario
from support.stored import kept_in_earlier

pytestmark = pytest.mark.system

CHECKPOINT = Path("unfinished", "0-0-under-way.part")


@pytest.fixture(autouse=True)
def many_windows(pretend):
    """Some five windows in a short run, and a checkpoint after each. Tasks run alone, not in groups."""
    pretend.limits(steps_to_share=NEVER)
    pretend.checkpoints_after(gradients=20)


def asked(**sections: Any) -> Scenario:
    return scenario(**{"until": {"gradient_steps": 100}, "probe": {"every_s": 0.1, "layers": True}, **sections})


def cut_off(described: Scenario, out: Path, time_s: float, **options: Any) -> None:
    """Interrupt a run as soon as its clock has come to `time_s`."""
    with pytest.raises(KeyboardInterrupt):
        gossim.run(described, out=out, progress=Stopped(0, time_s), checkpoint_every_s=0.0, **options)


def require_the_same(described: Scenario, folder: Path, **options: Any) -> None:
    """Cut a run off twice, and go on: nothing is computed twice, and the tables are those of a run in one go."""
    end_s = gossim.run(described, out=folder / "whole", **options).probes["time_s"].max()
    out = folder / "cut"
    cut_off(described, out, 0.35 * end_s, **options)
    first = windows(out / CHECKPOINT)
    cut_off(described, out, 0.7 * end_s, **options)
    assert windows(out / CHECKPOINT) > first > 0
    gossim.run(described, out=out, checkpoint_every_s=0.0, **options)
    assert table_bytes(out) == table_bytes(folder / "whole")
    assert not (out / "unfinished").exists()


def windows(checkpoint: Path) -> int:
    with zipfile.ZipFile(checkpoint) as archive:
        return int(json.loads(archive.read("about.json"))["windows"])


def test_the_progress_of_a_resumed_run_starts_at_its_checkpoint(tmp_path: Path) -> None:
    begun_s = time.monotonic()
    cut_off(asked(), tmp_path, 2.0)
    took_s = time.monotonic() - begun_s
    watching = Stopped(1)
    gossim.run(asked(), out=tmp_path, progress=watching)
    ((time_s, steps, seconds),) = watching.resumed_after
    assert 0 < seconds < took_s
    assert 1.5 < time_s <= 2.0
    assert 0 < steps < 100
    assert min(watching.came) > time_s, "the clock that runs again is no progress"


@pytest.mark.sample("diloco")
@pytest.mark.parametrize("name", sorted(ALGORITHMS))
def test_every_algorithm_continues_from_a_checkpoint(name: str, tmp_path: Path) -> None:
    algorithm = ALGORITHMS[name]
    require_the_same(asked(algorithm=algorithm), tmp_path)


SAMPLED = {
    "local_sgd": {"period": 5, "compression": {"name": "top_k", "fraction": 0.4}, "error_feedback": 1.0},
    "diloco": {"period": 2, "outer": {"learning_rate": 0.7, "momentum": 0.9}},
    "fedbuff": {"local_steps": 2, "buffer": 2},
}


@pytest.mark.sample("local_sgd")
@pytest.mark.parametrize("name", sorted(SAMPLED))
def test_sampled_clients_continue_from_a_checkpoint(name: str, tmp_path: Path) -> None:
    algorithm = {"name": name, "clients_per_round": 2, **SAMPLED[name]}
    require_the_same(asked(algorithm=algorithm, optimizer=OPTIMIZERS["adam"]), tmp_path)


@pytest.mark.sample("adam")
@pytest.mark.parametrize("name", sorted(OPTIMIZERS))
def test_every_optimizer_continues_from_a_checkpoint(name: str, tmp_path: Path) -> None:
    require_the_same(asked(optimizer=OPTIMIZERS[name]), tmp_path)


def test_the_reference_executor_continues_from_a_checkpoint(tmp_path: Path) -> None:
    require_the_same(asked(), tmp_path, executor="reference")


def test_another_process_continues_an_algorithm_that_sends_fragments(tmp_path):
    """Their operations hold None, whose hash depends on the process in Python 3.11."""
    described = asked(algorithm=ALGORITHMS["shatter"])
    (tmp_path / "s.yaml").write_text(described.to_yaml())
    cut_off(described, tmp_path / "cut", 0.8 * gossim.run(described, gradients=False).probes["time_s"].max())
    assert windows(tmp_path / "cut" / CHECKPOINT) > 0
    code = "import gossim; from support.pretend import Pretend\n"
    code += "Pretend().checkpoints_after(gradients=20)\n"  # the same windows as in this process
    code += "print(gossim.run('s.yaml', 'cut', figures=False).manifest['runs'])"
    done = ran([sys.executable, "-c", code], tmp_path, ENVIRONMENT | {"PYTHONPATH": str(ROOT / "tests")})
    assert done.returncode == 0, done.stderr
    assert "restarted from the beginning" not in done.stdout + done.stderr


def test_a_network_with_faults_and_losses_continues_from_a_checkpoint(tmp_path: Path) -> None:
    model, loss = {"name": "mlp", "hidden": [8], "dropout": 0.2}, {"name": "independent", "probability": 0.2}
    sections = {
        "problem": {"model": model, "data": {"name": "digits"}, "batch_size": 4},
        "faults": [{"name": "crash", "workers": [1], "at_s": 0.7, "back_after_s": 0.8, "parameters": "fetched"}],
        "network": {"latency_s": 0.01, "bandwidth_bytes_per_s": 1e6, "sharing": "fair", "loss": loss},
        "dtype": "float32",
    }  # fmt: skip
    require_the_same(asked(**sections), tmp_path)


def test_a_resumed_arm_does_not_repeat_gradients(tmp_path, pretend):
    described, counts = asked(until={"gradient_steps": 400}, probe={"every_s": 100.0}), pretend.gradients_are_counted()
    cut_off(described, tmp_path, 7.0)
    gossim.run(described, out=tmp_path)
    assert 400 <= sum(counts) < 1.2 * 400


def test_a_task_restarts_if_the_replay_differs_from_its_checkpoint(tmp_path, pretend):
    """Another gossim may give other events. What had ended is kept."""

    cut_off(asked(), tmp_path / "cut", 2.0)
    pretend.a_merge_averages_twice()
    (entry,) = gossim.run(asked(), out=tmp_path / "cut").manifest["runs"]
    gossim.run(asked(), out=tmp_path / "whole")
    assert table_bytes(tmp_path / "cut") == table_bytes(tmp_path / "whole")
    assert entry["warnings"][0].startswith(
        "restarted from the beginning, because replaying its timing does not reproduce its checkpoint"
    )


@pytest.mark.sample("gone")
@pytest.mark.parametrize("damage", [
    lambda path: path.write_bytes(path.read_bytes()[:-200]), lambda path: path.unlink(),
    lambda path: path.write_bytes(b""),
], ids=["cut", "gone", "empty"])  # fmt: skip
def test_a_run_with_an_unusable_checkpoint_starts_again(damage: Any, tmp_path: Path) -> None:
    cut_off(asked(), tmp_path / "run", 2.0)
    damage(tmp_path / "run" / CHECKPOINT)
    gossim.run(asked(), out=tmp_path / "run")
    gossim.run(asked(), out=tmp_path / "whole")
    assert table_bytes(tmp_path / "run") == table_bytes(tmp_path / "whole")


def test_a_checkpoint_of_another_version_is_kept_but_not_continued(tmp_path, pretend):
    cut_off(asked(), tmp_path, 2.0)
    assert (tmp_path / CHECKPOINT).exists()
    pretend.versions(gossim="99.0")
    progress = Stopped(NEVER)
    with kept_in_earlier(tmp_path, "held the work of gossim"):
        gossim.run(asked(), out=tmp_path, progress=progress)
    assert not progress.resumed_after


class Trap:
    def __reduce__(self):
        return os.mkdir, ("unpickled",)


def test_nothing_in_a_checkpoint_is_executed(folder):
    cut_off(asked(), folder / "run", 2.0)
    before = (folder / "run" / CHECKPOINT).rename("before")
    with zipfile.ZipFile(before) as old, zipfile.ZipFile(folder / "run" / CHECKPOINT, "w") as new:
        for name in set(old.namelist()) - {"values.npy"}:
            new.writestr(name, old.read(name))
        with new.open("values.npy", "w") as file:
            np.save(file, np.array([Trap()]), allow_pickle=True)
    again = Stopped(NEVER)
    gossim.run(asked(), out="run", progress=again)
    assert (again.resumed_after, Path("unpickled").exists()) == ([], False)


def test_slow_checkpoints_are_written_less_often(tmp_path, pretend):
    """One that takes 3 s is 2 % of 150 s."""
    pretend.undo()
    assert checkpoint_times(tmp_path, every_s=60.0, takes_s=3.0, until_s=500) == [60, 213, 366]


def test_the_interval_of_checkpoints_must_be_a_time(tmp_path: Path) -> None:
    for wrong in (-1.0, float("nan")):
        with pytest.raises(InputError, match="checkpoint_every_s = .*: must be a number of seconds >= 0"):
            gossim.run(asked(), out=tmp_path, checkpoint_every_s=wrong)


class Interrupting(list):
    """Counts of gradients, which interrupt the run once there are `most`."""

    most = NEVER

    def append(self, count):
        if sum(self) >= self.most:
            raise KeyboardInterrupt
        super().append(count)


@pytest.mark.sample("gosgd_push")
@pytest.mark.parametrize("name", sorted(ALGORITHMS))
def test_slow_gradients_have_checkpoints_inside_a_window(name, tmp_path, pretend):
    pretend.checkpoints_after(gradients=1000)
    pretend.limits(timeline_intervals=0)  # so that steps are planned together
    described, counts = asked(algorithm=ALGORITHMS[name], probe={"every_s": 1.0}), Interrupting()
    pretend.gradients_are_counted(counts)
    whole, needed = gossim.run(described), sum(counts)
    pretend.limits(uncut_work_s=1e-9)
    for counts.most in (needed + 30, needed + 60):
        with pytest.raises(KeyboardInterrupt):
            gossim.run(described, tmp_path, checkpoint_every_s=0)
    counts.most = NEVER
    assert gossim.run(described, tmp_path).workers.equals(whole.workers)
    again = sum(counts) - 2 * needed - 2 * 7  # each call first checks seven gradients
    # A wave has a gradient per worker, or two if workers compute several at the same parameters.
    wave = described.workers * (2 if name in ("rennala", "ringleader") else 1)
    assert 0 <= again < 2 * wave  # each interruption may cut one wave
