"""`gossim.advise`: the command `gossim advise` as a function."""

from __future__ import annotations

import os
import sys
import tempfile
from collections.abc import Mapping
from dataclasses import fields
from pathlib import Path
from typing import TYPE_CHECKING, Any

from ...base.errors import InputError, did_you_mean
from .inputs.options import Options
from .inputs.parse import ask

if TYPE_CHECKING:
    from ...scenario.sources import Source
    from .answer import Answer
    from .inputs.summary import InputSummary


def advise(
    *files: Source,
    what_if: Mapping[str, Any] | None = None,
    seeds: int | None = None,
    minutes: float = 10.0,
    out: str | os.PathLike[str] | None = None,
    jobs: int | None = 1,
    force: bool = False,
    quiet: bool = False,
    dry_run: bool = False,
    **options: Any,
) -> Answer | InputSummary:
    """Compare algorithms by training time and cost on a cluster, as `gossim advise` does.

    Args:
        *files: Logs of step times, profiler traces, the output of ping, iperf3, nccl-tests or `gossim.measure`, and at
            most one scenario, in any form that `gossim.run` accepts.
        what_if: Changes to evaluate too, by dotted key. If a key ends in `*`, its value is a factor.
        seeds: The number of seeds of the final runs, at least 3. The default is 10. Runs without training may use fewer
            if the cluster is large or has no randomness.
        minutes: The time budget. If training would take longer, only times are simulated.
        out: The output directory; by default a temporary one, which lasts as long as the answer.
        jobs: The number of processes, as in `gossim.run`.
        force: Whether to overwrite different advice in `out`.
        quiet: Whether to print nothing. Otherwise, the interpreted input and the progress are printed on standard
            error.
        dry_run: Whether to stop after reading the input.
        **options: The other options of the command, with underscores: `step_time`, `workers`, `latency`, `bandwidth`,
            `network`, `places`, `model`, `data`, `batch_size`, `model_size`, `message_bits`, `optimizer`, `price`,
            `column`, `clock`, `worker`, `unit`, `pattern`, `where`, `steps_per_row`, `subtract`, `warm_up`,
            `drop_above` and `independent`. `overrides` is the mapping of `--set`. Strings are read as on the command
            line, and numbers are in seconds, bytes, and bytes per second.

    Returns:
        The advice. With `dry_run`, the result only describes how the input was interpreted, through `text()`, `html()`
        and `warnings`.

    Raises:
        InputError: If the input is invalid, incomplete or ambiguous.
    """
    valid = [option.name for option in fields(Options) if option.name not in ("files", "format_hint")]
    for key in options:
        if key not in valid:
            raise InputError(f"{key}: unknown argument{did_you_mean(key, valid)}")
    if seeds is not None and not (isinstance(seeds, int) and seeds >= 3):
        raise InputError(f"seeds = {seeds}: must be an integer >= 3")

    temporary = None
    if out is None and not dry_run:
        temporary = tempfile.TemporaryDirectory(prefix="gossim-advice-")
        folder = Path(temporary.name)
    else:
        folder = Path(out or "")

    try:
        request = ask(Options(files, **options), folder, what_if, seeds)
        if not quiet:
            print(request.understood.text(), file=sys.stderr)
        if dry_run:
            return request.understood

        from .give import give_advice  # imports the simulator

        request.save()
        answer = give_advice(
            request, folder, what_if=what_if or {}, seeds=seeds, minutes=minutes, jobs=jobs, force=force, quiet=quiet
        )
    except BaseException:
        if temporary:
            temporary.cleanup()
        raise

    answer.temporary_directory = temporary
    return answer
