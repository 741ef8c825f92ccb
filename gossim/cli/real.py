"""The options of `gossim run` for real runs, and for simulating with the times that they measured."""

from __future__ import annotations

import os
import sys
from datetime import timedelta
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from ..base.errors import InputError, ProcessLost
from .options import INTERRUPTED, quantity_parser

if TYPE_CHECKING:
    from ..runner.backends.real import RealProcesses
    from ..scenario.scenario import Scenario

Real = Annotated[bool, typer.Option("--real", help="Run on real processes, one for each worker, in real time.")]
Verify = Annotated[bool, typer.Option("--verify", help="With --real: replay the run, and compare its parameters.")]
Patience = Annotated[
    float,
    typer.Option(
        metavar="SECONDS", parser=quantity_parser("s"), help="With --real: timeout for an unresponsive process."
    ),
]
TimesOf = Annotated[Path | None, typer.Option(metavar="RUN_DIR", help="Simulate with the times of this real run.")]

LAUNCHERS = {"RANK": "WORLD_SIZE", "SLURM_PROCID": "SLURM_STEP_NUM_TASKS"}
"""For each launcher, the environment variables that hold the rank and the number of processes."""


def real_processes(context: typer.Context, verify: bool, patience_s: float) -> RealProcesses:
    """Return the backend of a real run. Under a launcher, ranks other than 0 do their work here and then exit."""
    os.environ.setdefault("TORCH_CPP_LOG_LEVEL", "ERROR")  # no C++ stack trace for a lost connection
    from ..runner.backends.real import RealProcesses, start_member
    from ..runner.real.launch import Launched

    processes = RealProcesses(verify, patience_s)
    names = next((pair for pair in LAUNCHERS.items() if {*pair} <= {*os.environ}), ())
    rank, size = (os.environ[name] for name in names) if names else ("0", "1")
    if not (rank.isdecimal() and size.isdecimal() and int(rank) < int(size)):
        raise InputError(
            f"{' and '.join(names)} are {rank} and {size}: must be integers, with the first less than the second"
        )
    if int(rank):
        try:
            Launched(int(rank), int(size), patience_s).follow(start_member, patience_s)
        except KeyboardInterrupt:
            os._exit(INTERRUPTED)  # here and below, a thread may still wait in torch's store
        except ProcessLost as error:
            print(f"failed: {error}", file=sys.stderr, flush=True)
            os._exit(1)
        raise typer.Exit
    if int(size) > 1 or "TORCHELASTIC_RUN_ID" in os.environ:
        processes.launched = context.with_resource(Launched(0, int(size), patience_s))
    return processes


def preface(scenario: Scenario, times_of: Path | None) -> str:
    """Describe how long a real run takes, and which scenario settings it or a `--times-of` simulation ignores."""
    from ..runner.real.ignored import real_run_warnings
    from ..scenario.estimates.cost import run_length

    if times_of:
        return (
            f"the times of {times_of} replace compute, stragglers, latency, bandwidth and collectives; "
            "each gradient takes as long as in that run, regardless of the model and batch size"
        )
    arms = scenario.arms.values()
    is_timed = all(
        arm.until.time_s and not (arm.until.steps or arm.until.gradient_steps or arm.until.epochs) for arm in arms
    )
    total = timedelta(seconds=round(min(1e12, scenario.repeats * sum(run_length(arm, 0)[1] for arm in arms))))
    duration = f"{total}" if is_timed else f"about {total} if no worker waits"
    if not is_timed and any(arm.compute.time_s == "measured" for arm in arms):
        duration = "as long as the machines need for the steps"
    return "\n".join(
        [f"real time: {duration}, plus a few seconds to start each arm and seed", *real_run_warnings(scenario.arms)]
    )
