"""Write the measured scalars of a run for TensorBoard, Weights & Biases or a spreadsheet, against simulated time."""

from __future__ import annotations

import hashlib
import os
import re
import shutil
from collections.abc import Callable, Iterable, Iterator
from importlib.util import find_spec
from pathlib import Path
from typing import Any, NamedTuple

import pandas as pd

from ..errors import InputError, RunError, nearest
from ..files.guards import reject_symlinks
from ..tables.frames import write_frames
from ..tables.run_data import RunData
from ..tables.run_directory import RunDirectory


class Curve(NamedTuple):
    """The measurements of one arm with one seed: a row per probe, with `time_s`, `gradient_steps` and the scalars."""

    arm: str
    seed: int
    probes: pd.DataFrame

    @property
    def folder(self) -> str:
        """The name of its folder, which no other arm has."""
        safe = re.sub(r"[^\w.=,()+-]+", "-", self.arm)
        other = "" if safe == self.arm else f"-{hashlib.sha256(self.arm.encode()).hexdigest()[:8]}"
        return f"{safe}{other}/seed_{self.seed}"

    def rows(self) -> Iterator[dict[str, float]]:
        """Yield the measured scalars of each probe."""
        for row in self.probes.drop(columns=["arm", "seed"]).astype(float).to_dict("records"):
            yield {name: value for name, value in row.items() if value == value}


def tensorboard(results: RunData, folder: Path) -> None:
    """Write event files, with a run for each arm and seed.

    The step is the number of gradient steps. The time of an event, TensorBoard's axis "relative", is simulated time.
    """
    from torch.utils.tensorboard import SummaryWriter

    for curve in _curves(results):
        with SummaryWriter(str(folder / curve.folder)) as writer:
            for row in curve.rows():
                time_s = row.pop("time_s")
                for name, value in row.items():
                    writer.add_scalar(name, value, int(row["gradient_steps"]), walltime=time_s)


def wandb(results: RunData, folder: Path) -> None:
    """Write offline runs, one for each arm and seed, with the axis `time_s`.

    `wandb sync` uploads them. gossim sends nothing.
    """
    os.environ.setdefault("WANDB_ERROR_REPORTING", "false")
    import wandb as library

    folder.mkdir(parents=True)
    for curve in _curves(results):
        run = library.init(
            mode="offline",
            project="gossim",
            group=results.scenario.title or None,
            name=f"{curve.arm}, seed {curve.seed}",
            dir=str(folder),
            config={"arm": curve.arm, "seed": curve.seed, "scenario": results.scenario.to_data()},
            settings=library.Settings(console="off", silent=True, x_disable_stats=True, x_disable_meta=True),
            reinit="create_new",
        )
        run.define_metric("time_s")
        run.define_metric("*", step_metric="time_s")
        for row in curve.rows():
            run.log(row)
        run.finish()


def csv(results: RunData, folder: Path) -> None:
    """Write a single table, `scalars.csv`, with the probes of all arms and seeds."""
    folder.mkdir(parents=True)
    write_frames([results.probes], folder / "scalars.csv")


class Tracker(NamedTuple):
    """`write` writes the scalars of a run into a new folder. It needs the `package`."""

    write: Callable[[RunData, Path], None]
    package: str | None = None


TRACKERS = {"tensorboard": Tracker(tensorboard, "tensorboard"), "wandb": Tracker(wandb, "wandb"), "csv": Tracker(csv)}


def require_trackers(names: Iterable[str]) -> None:
    """Raise InputError for an unknown tracker, or one whose package is not installed."""
    for name in names:
        if name not in TRACKERS:
            raise InputError(f"--log {name}: unknown tracker{nearest(name, TRACKERS)}")
        package = TRACKERS[name].package
        if package and find_spec(package) is None:
            rule = f"needs the package '{package}', which `pip install {package}` brings"
            raise InputError(f"--log {name}: {rule}")


def write_logs(results: RunData, names: Iterable[str], store: RunDirectory) -> list[Path]:
    """Write the scalars of a run into folders of its directory. Earlier ones are replaced.

    Args:
        results: The results of the run.
        names: Some of TRACKERS.
        store: Its directory.

    Returns:
        The folders.

    Raises:
        RunError: If they cannot be written.
    """
    written = []
    for name in names:
        folder = store.logs / name
        try:
            with store.reserved():
                reject_symlinks(store.logs, folder)
                shutil.rmtree(folder, ignore_errors=True)
                TRACKERS[name].write(results, folder)
        except (OSError, InputError) as error:
            raise RunError(f"{folder}: cannot be written: {error}; the tables are complete") from None
        written.append(folder)
    return written


def _curves(results: RunData) -> Iterator[Curve]:
    for (arm, seed), probes in results.probes.groupby(["arm", "seed"], sort=False):
        yield Curve(str(arm), int(seed), _numeric(probes))


def _numeric(probes: pd.DataFrame) -> pd.DataFrame:
    """Drop the columns without any number for this arm and seed."""
    kept: Any = probes.loc[:, probes.notna().any()]
    return kept
