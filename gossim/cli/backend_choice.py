"""Select where a command runs its tasks: in local processes, on a Ray cluster, or on torchrun's ranks."""

from __future__ import annotations

import os
import signal
import sys
from contextlib import suppress
from types import FrameType
from typing import TYPE_CHECKING

import typer

from ..base.errors import InputError
from .options import INTERRUPTED

if TYPE_CHECKING:  # slow to import, and not needed for help
    from ..runner.scheduler import AnyCluster
    from ..scenario.scenario import Scenario

DISTRIBUTED_COMMANDS = ("run", "sweep", "tune")
"""The commands whose work can be distributed over torchrun's ranks."""


def world_size() -> int:
    """Return how many processes torchrun started, including this one, or 1 without torchrun."""
    return int(os.environ["WORLD_SIZE"]) if "TORCHELASTIC_RUN_ID" in os.environ else 1


def join_cluster(cluster: str | None, context: typer.Context, split: bool = False) -> AnyCluster:
    """Return the Ray cluster that `--cluster` names, or the processes of torchrun, or None for neither.

    They are released when the command exits. With `split`, each task is split among all ranks.
    """
    if split and world_size() == 1:
        raise InputError("--split: divides a simulation among torchrun's processes, but there is only one process")
    if cluster is not None or world_size() == 1:
        return cluster
    from ..runner.backends.torchrun import Ranks, Split

    ranks = context.with_resource(Ranks.of_torchrun())
    return Split(ranks) if split else ranks


def require_memory_for_ranks(scenario: Scenario, gradients: bool, split: bool = False) -> None:
    """Raise InputError if torchrun's local ranks do not fit into memory together, unless they split each task."""
    if world_size() == 1 or split:
        return
    from ..scenario.estimates.limits import affordable_jobs

    local_ranks = int(os.environ["LOCAL_WORLD_SIZE"])
    affordable = affordable_jobs(scenario, gradients, local_ranks)
    if affordable < local_ranks:
        raise InputError(
            f"torchrun --nproc-per-node {local_ranks}: there is memory for only {affordable} at a time; "
            "--no-limits runs it anyway"
        )


def follow_rank_0(arguments: list[str]) -> bool:
    """On torchrun's ranks other than 0, run the work that rank 0 sends. Returns whether this is such a rank.

    Raises:
        InputError: If torchrun started several processes of a command that does not support it.
    """
    if world_size() == 1 or not arguments or arguments[0].startswith("-") or "--help" in arguments:
        return False
    if arguments[0] in DISTRIBUTED_COMMANDS:
        _print_hint_on_sigterm()
    if arguments[0] == "run" and "--real" in arguments:
        return False
    is_first = os.environ["RANK"] == "0"
    if arguments[0] not in DISTRIBUTED_COMMANDS:
        if not is_first:
            sys.exit(2)
        raise InputError(f"gossim {arguments[0]} uses one process; call it without torchrun")
    if is_first:
        return False
    from ..runner.backends.torchrun import Ranks

    try:
        Ranks.of_torchrun().follow()
    except KeyboardInterrupt:
        sys.exit(INTERRUPTED)
    return True


def _print_hint_on_sigterm() -> None:
    """Print how to continue as soon as SIGTERM arrives, which torchrun sends to all ranks when one of them dies.

    The signal can interrupt anything, including the report of the lost connection, so the handler itself prints. Ranks
    0 and 1 both do this, because either may be the one that died.
    """
    rank = os.environ["RANK"]
    previous = signal.getsignal(signal.SIGTERM)
    if rank not in ("0", "1") or not callable(previous):
        return
    hint = f"rank {rank} was terminated; finished work is kept, and the same command continues from there\n"

    def handle(number: int, frame: FrameType | None) -> None:
        with suppress(OSError):
            os.write(2, hint.encode())  # sys.stderr is not reentrant
        previous(number, frame)

    signal.signal(signal.SIGTERM, handle)
